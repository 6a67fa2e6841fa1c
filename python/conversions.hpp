// What moshpit's types are in Python: words for enumerations, grids and ids, seconds for durations,
// arrays for values, and an exception for a Result that has none. Every file of the binding
// includes this, so that all convert alike.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <pybind11/numpy.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moshpit/goodput.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

namespace py = pybind11;

// Waits for this thread's turn to run Python, for ever if the interpreter has ended.
void take_turn(PyThreadState* thread) noexcept;

// Python's other threads run while it lives.
class Unlocked {
 public:
  Unlocked() : thread_(PyEval_SaveThread()) {}
  ~Unlocked() { take_turn(thread_); }
  Unlocked(const Unlocked&) = delete;
  Unlocked& operator=(const Unlocked&) = delete;

 private:
  PyThreadState* thread_;
};

// When the interpreter has ended, Python up to 3.13 ends every thread that asks for its turn, by
// unwinding its stack. What has objects of Python there does not stand that: whoever catches it
// stays here until the process ends.
[[noreturn]] void outlast_python();

// With the names of arguments where the library names the program's options.
std::string in_words_of_python(std::string sentence);

// Throws what has interrupted this thread's transfer to or from a bucket, if anything has.
void rethrow_interruption();

// Raises moshpit.Error.
[[noreturn]] void raise(const Error& error);

template <class T>
T value_or_raise(Result<T> result) {
  if (!result) raise(result.error());
  return *std::move(result);
}

// The object, with these of its fields set.
template <class T>
T with(T object, const py::kwargs& fields) {
  const py::object seen = py::cast(&object, py::return_value_policy::reference);
  for (const auto& [name, value] : fields) {
    if (!py::hasattr(py::type::handle_of(seen), name)) {
      throw py::attribute_error("Unknown argument '" + std::string(py::str(name)) +
                                "': help(moshpit.RunPlan) lists the plan's fields, and "
                                "help(moshpit.Peer.start_run) the peer's options.");
    }
    try {
      py::setattr(seen, name, value);
    } catch (const py::error_already_set& error) {
      if (!error.matches(PyExc_TypeError)) throw;
      throw py::type_error(std::string(py::str(name)) + " cannot be " +
                           std::string(py::repr(value)) +
                           ": the value has the wrong type or is out of range.");
    }
  }
  return object;
}

// Raises a TypeError for a call that gives an argument under both of its names.
[[noreturn]] void raise_given_twice(std::string_view name, std::string_view alias);

// Like with(), but rejects a field that is given under both of its names.
RunPlan with_plan_fields(RunPlan plan, const py::kwargs& fields);

// For __repr__: the name of its type and all of its fields.
py::str described(const py::object& object);

// The names of an enumeration's values in Python, in the order of their numbers.
template <class T>
struct Words;
template <>
struct Words<TrainingMode> {
  static constexpr std::array<std::string_view, 4> names = {"moshpit-sgd", "collective", "outer",
                                                            "auto"};
};
template <>
struct Words<Codec> {
  static constexpr std::array<std::string_view, 7> names = {"fp32", "fp16", "bf16", "int8",
                                                            "int4", "int2", "int1"};
};
template <>
struct Words<MergeRule> {
  static constexpr std::array<std::string_view, 3> names = {"auto", "add", "replace"};
};
template <>
struct Words<RoundOutcome> {
  static constexpr std::array<std::string_view, 3> names = {"averaged", "alone", "failed"};
};
template <>
struct Words<ErrorCode> {
  static constexpr std::array<std::string_view, 8> names = {
      "invalid_argument", "refused",  "unreachable", "address_in_use",
      "incompatible",     "bad_data", "io",          "cancelled"};
};

template <class T>
T named(std::string_view word) {
  const auto& names = Words<T>::names;
  const auto found = std::ranges::find(names, word);
  if (found != names.end()) return static_cast<T>(found - names.begin());
  std::string choice;
  for (const auto name : names) choice += (choice.empty() ? "'" : ", '") + std::string(name) + "'";
  raise(Error(ErrorCode::invalid_argument,
              "'" + std::string(word) + "' is not a valid choice: use one of " + choice + "."));
}

inline std::map<std::string, double> by_name(const TimeUse& use) {
  std::map<std::string, double> all;
  for (std::size_t i = 0; i < use.seconds.size(); ++i)
    all.emplace(TimeUse::names[i], use.seconds[i]);
  return all;
}

}  // namespace moshpit

namespace pybind11::detail {

template <class T>
struct WordCaster {
  PYBIND11_TYPE_CASTER(T, const_name("str"));
  bool load(handle source, bool) {
    if (!isinstance<str>(source)) return false;
    value = moshpit::named<T>(source.cast<std::string>());
    return true;
  }
  static handle cast(T word, return_value_policy, handle) {
    return str(std::string(moshpit::Words<T>::names[static_cast<std::size_t>(word)])).release();
  }
};
template <>
struct type_caster<moshpit::TrainingMode> : WordCaster<moshpit::TrainingMode> {};
template <>
struct type_caster<moshpit::Codec> : WordCaster<moshpit::Codec> {};
template <>
struct type_caster<moshpit::MergeRule> : WordCaster<moshpit::MergeRule> {};
template <>
struct type_caster<moshpit::RoundOutcome> : WordCaster<moshpit::RoundOutcome> {};
template <>
struct type_caster<moshpit::ErrorCode> : WordCaster<moshpit::ErrorCode> {};

template <>
struct type_caster<moshpit::Grid> {
  PYBIND11_TYPE_CASTER(moshpit::Grid, const_name("str"));
  bool load(handle source, bool) {
    if (!isinstance<str>(source)) return false;
    value = moshpit::value_or_raise(moshpit::Grid::parse(source.cast<std::string>()));
    return true;
  }
  static handle cast(const moshpit::Grid& grid, return_value_policy, handle) {
    return str(grid.text()).release();
  }
};

template <class Tag>
struct type_caster<moshpit::Id<Tag>> {
  static constexpr auto name = const_name("str");
  static handle cast(const moshpit::Id<Tag>& id, return_value_policy, handle) {
    return str(id.text()).release();
  }
};

template <>
struct type_caster<moshpit::Duration> {
  PYBIND11_TYPE_CASTER(moshpit::Duration, const_name("float"));
  bool load(handle source, bool convert) {
    make_caster<double> seconds;
    if (!seconds.load(source, convert)) return false;
    // What has more nanoseconds than a Duration can count is for ever.
    value = moshpit::from_seconds(std::fmin(std::fmax(static_cast<double>(seconds), -9e9), 9e9));
    return true;
  }
  static handle cast(moshpit::Duration duration, return_value_policy, handle) {
    return float_(moshpit::seconds(duration)).release();
  }
};

// Read-only, and in the same memory: the library may still be sending it.
template <>
struct type_caster<moshpit::Values> {
  using Array = array_t<float, array::c_style | array::forcecast>;
  PYBIND11_TYPE_CASTER(moshpit::Values, const_name("numpy.ndarray[numpy.float32]"));
  bool load(handle source, bool) {
    const Array numbers = Array::ensure(source);
    if (!numbers) return false;
    value = std::vector<float>(numbers.data(), numbers.data() + numbers.size());
    return true;
  }
  static handle cast(const moshpit::Values& values, return_value_policy, handle) {
    const capsule owner(new moshpit::Values(values),
                        [](void* kept) { delete static_cast<moshpit::Values*>(kept); });
    Array view(static_cast<ssize_t>(values.size()), values.data(), owner);
    view.attr("flags").attr("writeable") = false;
    return view.release();
  }
};

template <class T>
struct type_caster<moshpit::Result<T>> {
  static constexpr auto name = make_caster<T>::name;
  static handle cast(moshpit::Result<T> result, return_value_policy policy, handle parent) {
    return make_caster<T>::cast(moshpit::value_or_raise(std::move(result)), policy, parent);
  }
};

}  // namespace pybind11::detail
