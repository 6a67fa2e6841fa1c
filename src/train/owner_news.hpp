// OwnerNews: the lines in which a Trainer tells its user of the owner's orders, each once. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

class OwnerNews {
 public:
  void add_orders(const OwnerStatus& status, std::vector<std::string>& lines) {
    if (!std::exchange(was_paused_, status.is_paused) && status.is_paused) {
      lines.emplace_back(
          "The owner has paused the run. Training goes on after 'moshpit continue'.");
    }
    if (status.is_stopped && !std::exchange(was_stopped_, true)) {
      lines.emplace_back("The owner has stopped the run.");
    }
  }

  void add_problem(const OwnerStatus& status, std::vector<std::string>& lines) {
    if (status.problem != std::exchange(problem_, status.problem) && !problem_.empty()) {
      lines.push_back(problem_);
    }
  }

 private:
  bool was_paused_ = false;
  bool was_stopped_ = false;
  std::string problem_;
};

}  // namespace moshpit
