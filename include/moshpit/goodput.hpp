// TimeUse: where a machine's time has gone since its Trainer began, without the owner's pauses.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace moshpit {

struct TimeUse {
  enum Kind : std::uint8_t {
    training,     // the caller's own time, validation included, if its work was kept
    joining,      // getting the run's model at the start
    waiting,      // for averages
    copying,      // the model to and from them
    checkpoints,  // saving them
    dropped,      // training whose work was thrown away
  };
  static constexpr std::array<std::string_view, 6> names{"training", "joining",     "waiting",
                                                         "copying",  "checkpoints", "dropped"};

  std::array<double, names.size()> seconds{};  // by Kind

  double total() const;
  // From 0 to 1; 0 without any time.
  double share(Kind kind) const;
  double goodput() const { return share(training); }
  Kind largest_loss() const;
  // "93%; 5% went into waiting for averages"
  std::string text() const;

  TimeUse& operator+=(const TimeUse& other);
  bool operator==(const TimeUse&) const = default;
};

}  // namespace moshpit
