// Output: sentences for a person, or with --json one object a line for a machine, and nothing else,
// on standard output. Errors go to standard error as one sentence, and with --json to standard
// output as an object too. Any thread.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "moshpit/result.hpp"

namespace moshpit {

class Output {
 public:
  explicit Output(bool json) : json_(json) {}

  bool json() const { return json_; }
  void event(const nlohmann::json& line) const;
  void say(const std::string& sentence) const;
  // For a person and for a machine.
  void warn(const std::string& sentence) const;

  // Returns the program's exit code for it: 2 if what the caller asks for is impossible, else 1.
  // A rollback is no failure: it gives enter_again, and the command must start over.
  int fail(const Error& error) const;
  static constexpr int enter_again = -1;

 private:
  bool json_;
};

// On standard output. Where nobody reads any more, as after `| head`, the program is told to leave,
// as by kill.
void print(const std::string& text);

// As it was written: JSON knows no number that is none, and has null in its place.
double number_in(const nlohmann::json& value);

}  // namespace moshpit
