// PythonModel: a TrainedModel whose callbacks are the methods of a Python object
// (moshpit/trained_model.py). One thread at a time uses it.
#pragma once

#include <array>
#include <cstring>
#include <exception>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "moshpit/trained_model.hpp"
#include "python/conversions.hpp"

namespace moshpit {

// The model as the library sees it. What its functions raise does not pass through the library: the
// first exception is kept for the caller of the trainer, and none of them is called until then.
class PythonModel {
 public:
  explicit PythonModel(py::object model)
      : model_(std::move(model)),
        is_on_device_(py::getattr(model_, "_is_on_device", py::bool_(false)).cast<bool>()),
        hears_of_end_(py::hasattr(model_, "_end_training")) {
    for (std::size_t i = 0; i < parts_.size(); ++i) parts_[i] = array_of(part_names[i]);
    moments_ = array_of("_second_moments");
    for (const py::handle axis : py::getattr(model_, "_second_moment_axes", py::tuple())) {
      const auto at = [axis](int i) { return axis[py::int_(i)].cast<std::size_t>(); };
      axes_.push_back({at(0), at(1), at(2), at(3), at(4)});
    }
  }
  PythonModel(const PythonModel&) = delete;
  PythonModel& operator=(const PythonModel&) = delete;

  // Requires: this object outlives what is returned.
  TrainedModel trained() {
    TrainedModel trained;
    trained.parameters = span_of(0);
    trained.gradients = span_of(1);
    trained.statistics = span_of(2);
    trained.optimizer_state = span_of(3);
    trained.own_memory = span_of(4);
    trained.attachments = span_of(5);
    const py::object layout = py::getattr(model_, "layout", py::none());
    if (py::isinstance<py::str>(layout)) trained.layout = layout.cast<std::string>();
    trained.divides_by_state = model_.attr("divides_by_state").cast<bool>();
    trained.guards_statistics =
        py::getattr(model_, "_guards_statistics", py::bool_(false)).cast<bool>();
    trained.frozen = model_.attr("frozen").cast<std::uint64_t>();
    trained.optimizer_step = [this] { call("optimizer_step"); };
    trained.fetch = [this](std::span<float> part) { copy("fetch", part); };
    trained.store = [this](std::span<const float> part) { copy("store", part); };
    trained.fetches_ranges =
        py::hasattr(model_, "fetch_range") && py::hasattr(model_, "store_range");
    trained.has_failed = [this] { return failure_ != nullptr; };
    trained.gradients_are_finite = [this] { return call("gradients_are_finite"); };
    if (PyCallable_Check(py::getattr(model_, "optimizer_settings", py::none()).ptr()) != 0) {
      trained.optimizer_settings = [this] {
        text_.clear();
        call("optimizer_settings");
        return text_;
      };
    }
    if (py::hasattr(model_, "_locate_parameters")) {
      trained.tensors_in_place = [this] { return locate_parameters(); };
    }
    if (is_on_device_) trained.device = device_callbacks();
    if (py::getattr(model_, "_packs_on_device", py::bool_(false)).cast<bool>()) {
      trained.packer = device_packer();
    }
    if (moments_.size() > 0) {
      trained.second_moments = {
          {moments_.mutable_data(), static_cast<std::size_t>(moments_.size())},
          [this] { call("_read_second_moments"); },
          [this] { call("_write_second_moments"); },
          axes_};
    }
    return trained;
  }

  // These two require an Unlocked. While the model is held, only the Trainer changes it.
  void hold(bool is_held) {
    if (is_on_device_) call("_hold", "i", static_cast<int>(is_held));
  }
  void end_training() {
    if (hears_of_end_) call("_end_training");
  }

  std::exception_ptr take_failure() { return std::exchange(failure_, nullptr); }
  // Whether whoever asks is one of the model's functions, called by the library.
  bool is_calling() const { return caller_ == std::this_thread::get_id(); }

 private:
  using Array = py::array_t<float, py::array::c_style>;
  static constexpr std::array part_names = {"parameters",      "gradients",  "statistics",
                                            "optimizer_state", "own_memory", "attachments"};

  Array array_of(const char* name) const {
    // A model need not derive from TrainedModel, and may use this name for something else.
    const bool is_optional = std::string_view(name) == "attachments" || name[0] == '_';
    if (is_optional && !py::isinstance<py::array>(py::getattr(model_, name, py::none()))) {
      return Array(0);
    }
    const py::object part = model_.attr(name);
    if (py::isinstance<Array>(part) && part.cast<Array>().writeable()) return part.cast<Array>();
    raise(Error(ErrorCode::invalid_argument,
                "The model's `" + std::string(name) +
                    "` must be a writable, contiguous NumPy array of float32."));
  }

  std::span<float> span_of(std::size_t part) {
    return {parts_[part].mutable_data(), static_cast<std::size_t>(parts_[part].size())};
  }

  // The model answers with bytes: for each tensor a Located, and then its dimensions.
  std::vector<TensorView> locate_parameters() {
    struct Located {
      void* data;
      std::size_t type;
      std::size_t dimensions;
    };
    text_.clear();
    call("_locate_parameters");
    std::string_view rest = text_;
    const auto take = [&rest](auto& item) {
      rest.remove_prefix(rest.copy(reinterpret_cast<char*>(&item), sizeof(item)));
    };
    std::vector<TensorView> tensors;
    while (!rest.empty()) {
      Located one{};
      take(one);
      std::vector<TensorView::Dimension> dimensions(one.dimensions);
      std::ranges::for_each(dimensions, take);
      tensors.push_back({one.data, static_cast<Codec>(one.type), std::move(dimensions)});
    }
    return tensors;
  }

  DeviceCallbacks device_callbacks() {
    DeviceCallbacks device;
    device.prefetch = [this](std::span<float> part) {
      for (const Place& at : places_of(part)) call("_prefetch", "snn", at.name, at.begin, at.end);
    };
    device.blend = [this](std::span<const float> part, double kept) {
      for (const Place& at : places_of(part)) call("_blend", "nnd", at.begin, at.end, kept);
    };
    device.defer_batch = [this](double samples) {
      return call("_defer_batch", "d", samples) && !failure_;
    };
    device.settle_batches = [this] {
      BadBatches bad;
      text_.clear();
      call("_settle_batches");
      if (text_.size() == sizeof(bad)) std::memcpy(&bad, text_.data(), sizeof(bad));
      return bad;
    };
    return device;
  }

  // Python only reads the views, and only during the call.
  DevicePacker device_packer() {
    PyObject* (*const to_bytes)(void*) = [](void* given) {
      const auto& text = *static_cast<std::string_view*>(given);
      return PyBytes_FromStringAndSize(text.data(), static_cast<Py_ssize_t>(text.size()));
    };
    PyObject* (*const to_view)(void*) = [](void* given) {
      const auto& values = *static_cast<std::span<const float>*>(given);
      if (values.empty()) return PyByteArray_FromStringAndSize("", 0);
      const auto size = static_cast<Py_ssize_t>(values.size_bytes());
      return py::memoryview::from_memory(const_cast<float*>(values.data()), size).release().ptr();
    };
    DevicePacker packer;
    packer.prepare = [this](bool is_trusted) {
      return call("_prepare_packer", "i", static_cast<int>(is_trusted)) && !failure_;
    };
    packer.load = [this, to_bytes](std::span<const float> part, std::string_view message) {
      const Py_ssize_t begin = part.empty() ? 0 : part.data() - span_of(0).data();
      call("_describe_fragment", "nO&", begin, to_bytes, &message);
    };
    packer.pass = [this, to_bytes, to_view](std::span<const float> base, std::string_view message) {
      text_.clear();
      call("_pass_on_device", "O&O&", to_view, &base, to_bytes, &message);
      return std::exchange(text_, {});
    };
    return packer;
  }

  struct Place {
    const char* name;
    Py_ssize_t begin;
    Py_ssize_t end;
    bool is_whole;
  };

  std::vector<Place> places_of(std::span<const float> part) {
    std::vector<Place> places;
    for (std::size_t i = 0; i < parts_.size() && !part.empty(); ++i) {
      const std::span<const float> whole = span_of(i);
      const bool is_inside = !whole.empty() && std::less_equal()(whole.data(), part.data()) &&
                             std::less_equal()(&part.back(), &whole.back());
      if (!is_inside) continue;
      const Py_ssize_t begin = part.data() - whole.data();
      places.push_back(
          {part_names[i], begin, begin + std::ssize(part), part.size() == whole.size()});
    }
    return places;
  }

  void copy(const std::string& function, std::span<const float> part) {
    for (const Place& at : places_of(part)) {
      if (at.is_whole) {
        call(function.c_str(), "s", at.name);
      } else {
        call((function + "_range").c_str(), "snn", at.name, at.begin, at.end);
      }
    }
  }

  // Whether what the model's function returned is true; also if it raised. Requires: an Unlocked of
  // this thread.
  template <class... Arguments>
  bool call(const char* function, const char* format = nullptr, Arguments... arguments) {
    take_turn(PyGILState_GetThisThreadState());
    int answer = 1;
    if (!failure_) {
      caller_ = std::this_thread::get_id();
      answer = ask(function, format, arguments...);
      if (answer < 0) failure_ = std::make_exception_ptr(py::error_already_set());
      caller_ = {};
    }
    PyEval_SaveThread();
    return answer != 0;
  }

  // Less than 0 if it raised. It holds no object of C++ that unwinding would destroy.
  template <class... Arguments>
  int ask(const char* function, const char* format, Arguments... arguments) noexcept {
    try {
      PyObject* const answer = PyObject_CallMethod(model_.ptr(), function, format, arguments...);
      const int truth = answer == nullptr ? -1 : PyObject_IsTrue(answer);
      const bool is_text = truth > 0 && PyUnicode_Check(answer);
      const char* text = is_text ? PyUnicode_AsUTF8(answer) : "";
      if (text != nullptr) text_ = text;
      if (truth > 0 && PyBytes_Check(answer)) {
        text_.assign(PyBytes_AsString(answer), static_cast<std::size_t>(PyBytes_Size(answer)));
      }
      if (truth > 0 && PyMemoryView_Check(answer)) {
        Py_buffer* const view = PyMemoryView_GET_BUFFER(answer);
        text_.resize(static_cast<std::size_t>(view->len));
        if (PyBuffer_ToContiguous(text_.data(), view, view->len, 'C') < 0) text = nullptr;
      }
      Py_XDECREF(answer);
      return text == nullptr ? -1 : truth;
    } catch (...) {
      outlast_python();
    }
  }

  py::object model_;
  bool is_on_device_;
  bool hears_of_end_;
  std::array<Array, part_names.size()> parts_;
  std::vector<SecondMoments::Axis> axes_;
  Array moments_;
  std::string text_;  // what the latest call returned, if that was a string, bytes or a memoryview
  std::exception_ptr failure_;
  std::thread::id caller_;
};

}  // namespace moshpit
