// moshpit/lifecycle.hpp in Python, and the parts of a checkpoint. All of it is for the package.
#include "moshpit/lifecycle.hpp"

#include <algorithm>
#include <array>
#include <pybind11/stl/filesystem.h>

#include "python/conversions.hpp"
#include "python/module.hpp"
#include "system/paths.hpp"
#include "web/odd_members.hpp"

namespace moshpit {
namespace {

template <auto Find>
std::vector<std::string> sentences_of(const std::vector<MemberStatus>& members) {
  std::vector<std::string> sentences;
  for (const RunFinding& one : Find(members)) sentences.push_back(one.sentence);
  return sentences;
}

Course decide_for(const RunPlan& wanted, std::uint64_t steps,
                  const std::optional<std::string>& invite, const Checkpoint* checkpoint) {
  Circumstances circumstances{wanted, steps, {}, checkpoint};
  if (invite) circumstances.invite = value_or_raise(Invite::parse(*invite));
  return value_or_raise(decide(circumstances));
}

void fit_to_peer(Checkpoint& checkpoint, const PythonPeer& peer, std::uint64_t steps,
                 const std::optional<std::filesystem::path>& folder) {
  const auto fitted = [&] {
    const Unlocked others_run;
    return fit_checkpoint(checkpoint, peer, steps, path_text(folder.value_or("")));
  }();
  if (!fitted) raise(fitted.error());
}

Checkpoint checkpoint_for(const std::optional<std::string>& invite,
                          const std::optional<std::filesystem::path>& folder) {
  const auto parsed = invite ? std::optional(value_or_raise(Invite::parse(*invite))) : std::nullopt;
  auto loaded = value_or_raise([&] {
    const Unlocked others_run;
    return checkpoint_to_continue(parsed, path_text(folder.value_or("")), Loading::spilled);
  }());
  for (const std::string& sentence : loaded.skipped) {
    if (PyErr_WarnEx(PyExc_UserWarning, sentence.c_str(), 1) != 0) throw py::error_already_set();
  }
  return std::move(loaded.checkpoint);
}

// Views, which keep the checkpoint alive. Only those of resized() may be written.
py::dict sections_of(const py::object& checkpoint) {
  py::dict sections;
  const auto& own = checkpoint.cast<const Checkpoint&>();
  for (const Checkpoint::Section& section : own.sections) {
    const std::span<const float> values = own.values_of(section.name);
    sections[py::str(section.name)] =
        py::array_t<float>(std::ssize(values), values.data(), checkpoint);
  }
  return sections;
}

// Its sections are zeros.
Checkpoint resized(const Checkpoint& old, const RunPlan& plan, std::size_t parameters,
                   const std::map<std::string, std::size_t>& sizes) {
  Checkpoint checkpoint{plan, old.run, old.step, old.local_steps, {}, old.notes};
  for (auto& [name, value] : checkpoint.notes) {
    if (name == "parameters") value = std::to_string(parameters);
  }
  for (const auto& [name, size] : sizes)
    checkpoint.sections.push_back({name, std::vector<float>(size)});
  return checkpoint;
}

void add_course(py::module_& module) {
  static constexpr std::array actions{"start", "meet", "join", "finished"};
  py::class_<Course>(module, "_Course")
      .def_property_readonly(
          "action",
          [](const Course& one) { return actions.at(static_cast<std::size_t>(one.action)); })
      .def_readonly("plan", &Course::plan)
      .def_readonly("step", &Course::step)
      .def_readonly("overtakes", &Course::overtakes)
      .def_readonly("reason", &Course::reason)
      .def_readonly("has_changes", &Course::has_changes);
  module.def("_decide", &decide_for);
  module.def("_default_mode", [](const std::optional<std::string>& invite) {
    return default_mode(invite ? std::optional(value_or_raise(Invite::parse(*invite)))
                               : std::nullopt);
  });
  module.def("_checkpoint_to_continue", &checkpoint_for);
  module.def("_fit_checkpoint", &fit_to_peer);
  module.def("_optimizer_steps_at", &optimizer_steps_at);
  module.def("_find_invite", [] {
    const auto invite = value_or_raise(find_invite());
    return invite ? std::optional(invite->text()) : std::nullopt;
  });
}

void add_bulletins(py::module_& module) {
  module.def("_post_bulletin", [](PythonPeer& peer, const py::bytes& bytes) {
    if (const auto posted = peer.post_bulletin(bytes); !posted) raise(posted.error());
  });
  module.def("_bulletins", [](const PythonPeer& peer) {
    const auto heard = [&] {
      const Unlocked others_run;
      return peer.bulletins();
    }();
    py::dict all;
    for (const auto& [id, bytes] : heard) all[py::cast(id)] = py::bytes(bytes);
    return all;
  });
}

void add_extras(py::module_& module) {
  // Nothing if none of the connected ones among these peers sends any.
  module.def(
      "_download_extras",
      [](PythonPeer& peer, const std::vector<std::string>& donors, Duration timeout) -> py::object {
        std::optional<std::string> bytes;
        {
          const Unlocked others_run;
          for (const PeerId& donor : peer.snapshot().connected) {
            if (bytes || std::ranges::count(donors, donor.text()) == 0) continue;
            if (auto got = peer.download_extras(donor, timeout)) bytes = *std::move(got);
          }
        }
        return bytes ? py::object(py::bytes(*bytes)) : py::none();
      });
  module.def(
      "_extras_are_wanted", [](const PythonPeer& peer) { return peer.extras_are_wanted(); },
      py::call_guard<Unlocked>());
  module.def("_offer_extras",
             [](PythonPeer& peer, const py::bytes& bytes) { peer.offer_extras(bytes); });
}

}  // namespace

void add_lifecycle(py::module_& module) {
  add_course(module);
  add_bulletins(module);
  add_extras(module);
  module.def("_odd_setups", &sentences_of<findings_on_setups>);
  module.def("_odd_losses", &sentences_of<findings_on_losses>);
  module.def("_has_company", [](const StepReport& report) { return !shared_with(report).empty(); });
  module.def("_sections", &sections_of);
  module.def("_resized", &resized);
  py::class_<CheckpointPolicy>(module, "_CheckpointPolicy")
      .def(py::init<std::optional<Duration>>())
      .def("is_due", &CheckpointPolicy::is_due)
      .def("save_began", &CheckpointPolicy::save_began)
      .def("save_ended", &CheckpointPolicy::save_ended);
}

}  // namespace moshpit
