// Demo: starts the peers as processes, kills and adds some, and puts their logs and vectors
// together into a report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "app/demo/plan.hpp"
#include "app/demo/scoreboard.hpp"
#include "app/demo/screen.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/member_processes.hpp"
#include "app/system/output.hpp"
#include "app/system/temporary_folder.hpp"

namespace moshpit {

class Demo {
 public:
  Demo(const DemoOptions& options, const Output& output, const Interrupt& interrupt);

  // Returns the program's exit code: 0 only if all survivors finished.
  int run();

 private:
  struct Deed {
    double after;         // share of the run, which is over in seconds on a fast machine
    bool (Demo::*act)();  // false: it is too early
  };

  bool start(std::size_t index);
  bool start_all();
  void listen();
  void heard(std::size_t index, const nlohmann::json& event);
  std::uint64_t steps() const;  // averaging steps of the run, about
  void do_what_is_due();
  void kill(std::size_t index);
  bool kill_one_in_the_middle();
  bool kill_the_first();
  bool let_one_join();
  bool all_survivors_finished() const;
  int report();
  nlohmann::json training_report(const std::vector<std::vector<float>>& vectors) const;
  nlohmann::json averaging_report(const std::vector<std::vector<float>>& vectors) const;
  std::vector<std::vector<float>> vectors_of_survivors() const;
  std::string last_words(std::size_t index) const;
  void explain_failures() const;

  DemoOptions options_;
  const Output& output_;
  const Interrupt& interrupt_;
  Screen screen_;
  TemporaryFolder folder_{"moshpit-demo"};  // outlives those who write to it
  std::string invite_;
  MemberProcesses members_;
  Scoreboard board_;
  std::vector<Deed> deeds_;
  bool trains_ = false;
  std::vector<double> kills_;
};

}  // namespace moshpit
