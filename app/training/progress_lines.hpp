// ProgressLines: which progress lines are printed. A terminal gets all of them. A pipe or a file is
// a log, which gets one every few seconds, with the time. One thread.
#pragma once

#include <chrono>
#include <ctime>
#include <optional>
#include <string>

namespace moshpit {

// In UTC, so that the logs of different machines compare: "2026-01-31T09:30:00Z".
std::string timestamp(std::time_t time);
// The same for the present. It is only for people to read: the clocks of machines differ.
std::string timestamp();

class ProgressLines {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Kind { usual, last };

  explicit ProgressLines(bool into_log) : into_log_(into_log) {}

  // What to print, if anything. The first and the last line are always printed.
  std::optional<std::string> line(const std::string& progress, Kind kind, Clock::time_point now,
                                  const std::string& time);

 private:
  bool into_log_;
  std::optional<Clock::time_point> printed_;
};

}  // namespace moshpit
