// What `moshpit doctor` concludes from a Checkup, each finding with its fix. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "app/doctor/checkup.hpp"

namespace moshpit {

enum class Severity : std::uint8_t {
  ok,
  warning,
  error,  // this machine could not train
};

// `check`, `result` and the names of the figures appear in the JSON output.
struct Finding {
  Severity severity = Severity::ok;
  std::string check;
  std::string result;
  std::string message;
  std::string fix{};  // never empty for a warning or an error
  std::string address{};
  std::string peer{};
  std::map<std::string, double> figures{};  // seconds, bytes, and bytes per second
  std::string path{};
};

std::vector<Finding> findings_of(const Checkup& checkup);

bool can_train(const std::vector<Finding>& findings);

}  // namespace moshpit
