// Peer in Python, with what it tells of steps, members and itself.
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <pybind11/stl/filesystem.h>

#include "python/conversions.hpp"
#include "python/module.hpp"

namespace moshpit {
namespace {

// Peers that have threads, or are about to.
std::atomic<int> open_peers{0};

// Daemon threads and cycles hold peers beyond the interpreter's end. Nothing is torn down under
// their threads then, as OpenSSL would be if somebody used it before this module.
void end_under_peers(int status, void*) {
  if (open_peers == 0) return;
  ::fcloseall();  // as exit() does last
  std::_Exit(status);
}

// Leaving blocks until the others know.
struct Farewell {
  void operator()(PythonPeer* peer) const {
    const Unlocked others_run;
    delete peer;
    --open_peers;
  }
};

// A peer that is still there when the interpreter ends leaves before that: other threads may wait
// in it.
template <class Open>
py::object opened(Open open) {
  ++open_peers;
  auto peer = [&] {
    const Unlocked others_run;
    return open();
  }();
  if (!peer) --open_peers;
  const py::object object = py::cast(PythonPeer(value_or_raise(std::move(peer))));
  const py::cpp_function leave([known = py::weakref(object)] {
    const py::object left = known();
    if (!left.is_none()) left.attr("leave")();
  });
  py::module_::import("atexit").attr("register")(leave);
  return object;
}

py::object start_run(const RunPlan& plan, std::uint64_t steps_begun, const py::kwargs& options) {
  const auto chosen = with(PeerOptions(), options);
  return opened([&] { return Peer::start_run(plan, chosen, steps_begun); });
}

py::object join_run(const std::string& invite, const std::string& model, std::uint64_t elements,
                    const py::kwargs& options) {
  const auto chosen = with(PeerOptions(), options);
  const Invite parsed = value_or_raise(Invite::parse(invite));
  const py::object peer = opened([&] { return Peer::join_run(parsed, model, elements, chosen); });
  const std::string advice = in_words_of_python(peer.cast<const PythonPeer&>().snapshot().advice);
  if (!advice.empty() && !chosen.observer &&
      PyErr_WarnEx(PyExc_UserWarning, advice.c_str(), 1) != 0) {
    throw py::error_already_set();
  }
  return peer;
}

// Takes whatever join_run() does not: pybind11 would print all arguments, and an invite is a
// password.
void refuse_to_join(const py::args&, const py::kwargs&) {
  throw py::type_error(
      "join_run() takes an invite, and maybe the name of a model, its number of "
      "elements and options: one of these is missing or of another type");
}

// What a peer answers to a function that blocks.
template <class Function>
auto asking(Function function) {
  return [=](const PythonPeer& peer) {
    if (peer.is_a_copy()) {
      raise(Error(ErrorCode::cancelled,
                  "This process was forked off from the one that has the peer: ask it there."));
    }
    const Unlocked others_run;
    return std::invoke(function, peer);
  };
}

std::vector<std::string> sentences(PythonPeer& peer) {
  std::vector<std::string> all;
  for (Notice& notice : peer.poll_notices()) all.push_back(in_words_of_python(notice.sentence));
  return all;
}

void add_reports(py::module_& module) {
  py::class_<LostPeer>(module, "LostPeer", "Who was lost in a round, and how.")
      .def_readonly("peer", &LostPeer::peer)
      .def_readonly("sentence", &LostPeer::sentence)
      .def("__repr__", &described);
  py::class_<RoundReport>(module, "RoundReport", "One all-reduce in one group. Times in seconds.")
      .def_readonly("outcome", &RoundReport::outcome)
      .def_readonly("group", &RoundReport::group)
      .def_readonly("members", &RoundReport::members)
      .def_readonly("lost", &RoundReport::lost)
      .def_readonly("bytes_sent", &RoundReport::bytes_sent)
      .def_readonly("bytes_received", &RoundReport::bytes_received)
      .def_readonly("matching", &RoundReport::matching)
      .def_readonly("reducing", &RoundReport::reducing)
      .def("__repr__", &described);
  py::class_<StepReport>(module, "StepReport", "What an averaging step did. Times in seconds.")
      .def_readonly("step", &StepReport::step)
      .def_readonly("rounds", &StepReport::rounds)
      .def_readonly("duration", &StepReport::duration)
      .def("__repr__", &described);
}

void add_step(py::module_& module) {
  py::class_<StepOutcome>(module, "StepOutcome", "The mean, as a read-only array, and a report.")
      .def_readonly("values", &StepOutcome::values)
      .def_readonly("report", &StepOutcome::report);
  py::class_<StepHandle>(module, "StepHandle", "One averaging step under way.")
      .def(
          "ready", [](const StepHandle& self) { return self.ready(); },
          "Whether wait() would return at once.")
      .def(
          "wait", [](StepHandle& self) { return self.wait(); }, py::call_guard<Unlocked>(),
          R"(Blocks until the step is settled: for each round until a group is found, and then until
its deadline, which is several times what the vector takes on the slowest line. Call it once.)");
}

void add_standings(py::module_& module) {
  py::class_<Snapshot>(module, "Snapshot", "What a peer knows at one moment.")
      .def_readonly("id", &Snapshot::id)
      .def_readonly("addresses", &Snapshot::addresses)
      .def_property_readonly("advice",
                             [](const Snapshot& self) { return in_words_of_python(self.advice); })
      .def_readonly("grid", &Snapshot::grid)
      .def_readonly("place", &Snapshot::place)
      .def_readonly("step", &Snapshot::step)
      .def_readonly("connected", &Snapshot::connected)
      .def_readonly("waiting_for", &Snapshot::waiting_for)
      .def_readonly("bytes_sent", &Snapshot::bytes_sent)
      .def_readonly("bytes_received", &Snapshot::bytes_received)
      .def("__repr__", &described);
  py::class_<MemberStatus>(module, "MemberStatus", "A member of the run, as it described itself.")
      .def_readonly("id", &MemberStatus::id)
      .def_readonly("step", &MemberStatus::step)
      .def_readonly("local_steps", &MemberStatus::local_steps)
      .def_readonly("loss", &MemberStatus::loss)
      .def_readonly("place", &MemberStatus::place)
      .def_readonly("addresses", &MemberStatus::addresses)
      .def_readonly("state_step", &MemberStatus::state_step)
      .def_readonly("state_digest", &MemberStatus::state_digest)
      .def("__repr__", &described);
}

void add_options(py::module_& module) {
  const auto set_bandwidth = [](PeerOptions& options, const std::string& text) {
    options.bandwidth = value_or_raise(BandwidthLimit::parse(text));
  };
  const auto set_identity = [](PeerOptions& options, const std::filesystem::path& file) {
    options.identity = file.string();
  };
  py::class_<PeerOptions>(module, "PeerOptions")
      .def_readwrite("listen", &PeerOptions::listen)
      .def_readwrite("advertise", &PeerOptions::advertise)
      .def_readwrite("outbound_only", &PeerOptions::outbound_only)
      .def_property("identity", nullptr, set_identity)
      .def_readwrite("place", &PeerOptions::place)
      .def_readwrite("observer", &PeerOptions::observer)
      .def_readwrite("comes_back", &PeerOptions::comes_back)
      .def_property("bandwidth", nullptr, set_bandwidth);
}

}  // namespace

void add_peer(py::module_& module) {
  add_reports(module);
  add_step(module);
  add_standings(module);
  add_options(module);
  ::on_exit(&end_under_peers, nullptr);
  using MayBlock = py::call_guard<Unlocked>;
  // A reference to the peer refuses None, which a pointer to a function of its class takes.
  py::class_<PythonPeer, std::unique_ptr<PythonPeer, Farewell>>(module, "Peer",
                                                                R"(One participant of a run.

All functions may be called from any thread, and let the others run while they block. Ctrl+C is
heard when the call returns; another thread's leave() ends it at once. A peer that nobody refers to
any more leaves the run, too.)")
      .def_static("start_run", &start_run, py::arg("plan"), py::arg("steps_begun") = 0,
                  R"(Starts a run and is its first member.

Options, here and in join_run():
  listen="0.0.0.0:4000"  where others dial; without it, who starts a run is reached from its own
                         machine only, and who joins one on other machines from everywhere
  advertise="HOST:PORT"  where that is another address from outside
  outbound_only=True     accept no connections
  identity="FILE"        of the key by which others know it again, made on first use
  bandwidth="10M/50M"    send and receive so many bytes a second at most
and place, observer and comes_back, as in include/moshpit/peer.hpp.)")
      .def_static("join_run", &join_run, py::arg("invite"), py::arg("model") = "",
                  py::arg("elements") = 0,
                  R"(Joins the run of the invite.

Blocks for at most 15 s, or 90 s with comes_back=True, and hears Ctrl+C after that. Of a run that
trains another model than this, or has another number of elements, it is an Error. Where others
cannot connect to this peer it takes part all the same, and a UserWarning says what to do.)")
      .def_static("join_run", &refuse_to_join, "Whatever else is a TypeError.")
      .def_property_readonly("id", [](const PythonPeer& peer) { return peer.id(); })
      .def_property_readonly("run", [](const PythonPeer& peer) { return peer.run().text(); })
      .def_property_readonly("plan", [](const PythonPeer& peer) { return peer.plan(); })
      .def("invite", asking([](const Peer& peer) { return peer.invite().text(); }),
           "A fresh invite to this run. Whoever has it can join: treat it as a password.")
      .def(
          "average",
          [](PythonPeer& peer, Values values, double weight) {
            return peer.average({.values = std::move(values), .weight = weight});
          },
          py::arg("values"), py::arg("weight") = 1.0, MayBlock(),
          R"(Begins to average an array of plan.elements numbers with the other peers.

peer.average(values).wait().values is the mean, weighted by each peer's weight. One step at a time,
and not beside a Trainer.)")
      .def("publish_progress", &Peer::publish_progress, py::arg("local_steps"), py::arg("loss"),
           MayBlock(), "Tells the others how far this peer is, for their members().")
      .def("members", asking(&Peer::members),
           "Everybody who trains, or published progress, and has not left: this peer too, from "
           "then on.")
      .def("snapshot", asking(&Peer::snapshot), "What this peer knows at the moment.")
      .def("poll_notices", &sentences, MayBlock(),
           "What became of the rounds that ended since the last call, a sentence each.")
      .def(
          "leave", [](PythonPeer& peer) { peer.leave(); }, MayBlock(),
          "Leaves the run at once: at most 1 s. Whoever waits for a step is told.")
      .def("has_left", [](const PythonPeer& peer) { return peer.has_left(); });
}

}  // namespace moshpit
