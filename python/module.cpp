// The Python module moshpit._moshpit: a run's plan, and what the other files add. What people use
// is the package around it (moshpit/__init__.py).
#include "python/module.hpp"

#include <future>

#include "python/conversions.hpp"

namespace moshpit {
namespace {

// A field of RunPlan that has two names in Python. help() and repr() show `name`.
struct FieldAlias {
  const char* name;
  const char* alias;
};
constexpr std::array plan_aliases = {FieldAlias{"min_peers", "members_to_begin"},
                                     FieldAlias{"outer_lr", "outer_rate"}};

bool is_plan_alias(const std::string& name) {
  return std::ranges::any_of(plan_aliases,
                             [&](const FieldAlias& one) { return name == one.alias; });
}

}  // namespace

void outlast_python() {
  std::promise<void> never;
  const auto end = never.get_future();
  while (true) end.wait();
}

void take_turn(PyThreadState* thread) noexcept {
  try {
    PyEval_RestoreThread(thread);
  } catch (...) {
    outlast_python();
  }
}

std::string in_words_of_python(std::string sentence) {
  for (const auto& [option, argument] :
       {std::pair<std::string, std::string>{"--advertise", "advertise="},
        {"--listen", "listen="},
        {"--identity", "identity="},
        {"--page", "`page`"},
        {"--outbound-only", "outbound_only=True"},
        {"Peer::start_run()", "Peer.start_run() as steps_begun"}}) {
    const auto at = sentence.find(option);
    if (at != std::string::npos) sentence.replace(at, option.size(), argument);
  }
  return sentence;
}

static const char* name_of_cause(ErrorCause cause) {
  constexpr std::array names{"other",
                             "unknown_host",
                             "connection_refused",
                             "connection_timeout",
                             "no_route",
                             "not_a_peer",
                             "unknown_invite",
                             "no_checkpoint",
                             "corrupt_checkpoints",
                             "checkpoint_ahead",
                             "proxy",
                             "dismissed",
                             "rolled_back",
                             "rollback_failed",
                             "run_complete",
                             "checkpoint_fetched"};
  return names.at(static_cast<std::size_t>(cause));
}

void raise(const Error& error) {
  rethrow_interruption();
  const py::object type = py::module_::import("moshpit").attr("Error");
  const std::string message = in_words_of_python(error.message());
  PyErr_SetObject(type.ptr(),
                  py::make_tuple(error.code(), message, name_of_cause(error.cause())).ptr());
  throw py::error_already_set();
}

void raise_given_twice(std::string_view name, std::string_view alias) {
  throw py::type_error(std::string(name) + " and " + std::string(alias) +
                       " are two names for the same argument: give only " + std::string(name) +
                       ".");
}

RunPlan with_plan_fields(RunPlan plan, const py::kwargs& fields) {
  for (const auto& [name, alias] : plan_aliases) {
    if (fields.contains(name) && fields.contains(alias)) raise_given_twice(name, alias);
  }
  return with(std::move(plan), fields);
}

py::str described(const py::object& object) {
  const py::handle type = py::type::handle_of(object);
  const py::handle property(reinterpret_cast<PyObject*>(&PyProperty_Type));
  std::string fields;
  for (const auto& [name, member] : py::dict(type.attr("__dict__"))) {
    if (!py::isinstance(member, property) || is_plan_alias(py::str(name))) continue;
    const std::string field = py::str(name);
    if (field == "layout" || field == "chunks") continue;  // they grow with the model
    fields += (fields.empty() ? "" : ", ") + std::string(py::str(name)) + "=" +
              std::string(py::repr(object.attr(name)));
  }
  return std::string(py::str(type.attr("__name__"))) + "(" + fields + ")";
}

namespace {

void add_plan(py::module_& module) {
  py::class_<RunPlan>(module, "RunPlan", R"(The settings that all peers of a run share.

The first peer chooses the plan, and the others receive it when they join. Use plan_for() to make
the plan for a model, or RunPlan(elements=1000, grid="4x4") to average arrays without training.
Every field below is also a keyword argument. Durations are in seconds.)")
      .def(py::init([](const py::kwargs& fields) { return with_plan_fields(RunPlan(), fields); }))
      .def_readwrite("mode", &RunPlan::mode,
                     "\"auto\", \"moshpit-sgd\" (local SGD), \"collective\" (one large batch) or "
                     "\"outer\" (DiLoCo).")
      .def_readwrite("grid", &RunPlan::grid,
                     "The grid that forms the groups. \"4x4\" has groups of 4 and 2 dimensions.")
      .def_readwrite("rounds", &RunPlan::rounds,
                     "All-reduce rounds per averaging step. 0 means one per grid dimension.")
      .def_readwrite("model", &RunPlan::model,
                     "A name for the model. A peer that joins with another name is refused.")
      .def_readwrite("settings", &RunPlan::settings,
                     "Free text that all peers receive, such as your hyperparameters.")
      .def_readwrite("elements", &RunPlan::elements,
                     "The length of the state: parameters, buffers and optimizer state.")
      .def_readwrite("changes", &RunPlan::changes,
                     "The length of the updates that collective and outer mode average.")
      .def_readwrite(
          "frozen", &RunPlan::frozen,
          "A fingerprint of the frozen weights, which all peers must match. 0 disables the check.")
      .def_readwrite("layout", &RunPlan::layout,
                     "The names and shapes of the model's tensors, one per line. A peer with other "
                     "tensors is refused. If it is empty, only the lengths are compared.")
      .def_readwrite("attachments", &RunPlan::attachments,
                     "The length of the data that late and resumed peers receive exactly and that "
                     "is never averaged, such as integer buffers.")
      .def_readwrite("outlier_factor", &RunPlan::outlier_factor,
                     "An update is left out if its norm is this many times larger than the other "
                     "peers' and the run's recent ones. 0 disables the check.")
      .def_readwrite("steps", &RunPlan::steps,
                     "Averaging steps in the run; see steps_for(). 0 means no limit.")
      .def_readwrite("samples", &RunPlan::samples,
                     "The run ends when all peers together have trained on so many; see "
                     "with_samples(). 0 means that only steps ends it.")
      .def_readwrite("min_peers", &RunPlan::members_to_begin,
                     "Trainer() waits for this many peers before the run's first step.")
      .def_readwrite("members_to_begin", &RunPlan::members_to_begin, "Alias of min_peers.")
      .def_readwrite("period", &RunPlan::period, "Local steps between two averaging steps.")
      .def_readwrite("period_time", &RunPlan::period_time,
                     "Seconds between two averaging steps. Unless it is 0, it replaces period.")
      .def_readwrite("overlap", &RunPlan::overlap,
                     "Local steps that may run during an averaging step before training blocks.")
      .def_readwrite("fragments", &RunPlan::fragments,
                     "Cuts the model into this many fragments, and averages the next one every "
                     "period / fragments local steps (Streaming DiLoCo). Not in collective mode.")
      .def_readwrite("merge", &RunPlan::merge,
                     "Whether local steps made during averaging are added to the average (\"add\") "
                     "or replaced by it (\"replace\"). \"auto\" replaces only with fragments.")
      .def_readwrite("slow_momentum", &RunPlan::slow_momentum,
                     "SlowMo momentum in moshpit-sgd mode. With 0.5, halve the learning rate.")
      .def_readwrite("target_batch", &RunPlan::target_batch,
                     "The global batch size in samples. Collective mode requires it.")
      .def_readwrite("state_every", &RunPlan::state_every,
                     "In collective and outer mode, every nth averaging step (with fragments: "
                     "period) averages the buffers, and the rest of the state if it differs.")
      .def_readwrite("outer_lr", &RunPlan::outer_rate, "The learning rate of the outer optimizer.")
      .def_readwrite("outer_rate", &RunPlan::outer_rate, "Alias of outer_lr.")
      .def_readwrite("outer_momentum", &RunPlan::outer_momentum,
                     "The Nesterov momentum of the outer optimizer.")
      .def_readwrite("seed", &RunPlan::seed, "A random seed that all peers receive.")
      .def_readwrite("weight_limit", &RunPlan::weight_limit,
                     "The largest averaging weight that a peer accepts.")
      .def_readwrite("codec", &RunPlan::codec,
                     "The compression of the values that are sent: \"fp32\", \"fp16\", \"bf16\", "
                     "\"int8\", \"int4\", \"int2\" or \"int1\".")
      .def_readwrite("state_codec", &RunPlan::state_codec,
                     "The compression of the state in collective and outer mode.")
      .def_readwrite("largest_group", &RunPlan::largest_group,
                     "The largest group size of a grid that adapts to the number of peers. 0 keeps "
                     "the grid fixed.")
      .def("__repr__", &described);
  module.def("with_samples", &with_samples, py::arg("plan"), py::arg("samples"),
             "Returns the plan of a run that ends when all peers together have trained on so many "
             "samples. Not for collective mode.");
  module.def("steps_for", &steps_for, py::arg("plan"), py::arg("local_steps"),
             R"(Converts a number of batches per peer to a value for RunPlan.steps.

In collective mode, local_steps counts the optimizer steps of the whole run. If the plan has a
period_time, it counts periods.)");
}

// What is older than pybind11 2.12 takes the arrays of NumPy 2 for others, and says nothing.
void check_numpy() {
  const auto version = py::module_::import("numpy").attr("__version__").cast<std::string>();
  if (PYBIND11_VERSION_HEX >= 0x020C0000 || version.starts_with("1.")) return;
  throw py::import_error("moshpit was built with a pybind11 that does not support NumPy " +
                         version + ": install moshpit with pip, which uses a newer pybind11");
}

}  // namespace
}  // namespace moshpit

PYBIND11_MODULE(_moshpit, module) {
  moshpit::check_numpy();
  // pybind11 loads NumPy's API at its first use, under guards that abort the process if that
  // happens in a daemon thread while the interpreter ends.
  pybind11::dtype::of<float>();
  module.attr("__version__") = MOSHPIT_VERSION;
  moshpit::add_plan(module);
  moshpit::add_peer(module);
  moshpit::add_trainer(module);
  moshpit::add_weights(module);
  moshpit::add_lifecycle(module);
  moshpit::add_owner(module);
  moshpit::add_buckets();
}
