// PreemptionStore: the finished runs of real processes, so that an experiment that is interrupted
// costs one of them. No two such runs are alike: what is found is what came out that time.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "lab/experiment/runners/keyed_lines.hpp"
#include "lab/experiment/runners/preemption_run.hpp"

namespace moshpit {

class PreemptionStore {
 public:
  // For runs on the data of this plan, as they are now. Errors: those of reading them; io.
  static Result<PreemptionStore> open(const std::filesystem::path& folder,
                                      const PreemptionPlan& plan);

  std::optional<PreemptionOutcome> find(const PreemptionPlan& plan) const;
  void add(const PreemptionPlan& plan, const PreemptionOutcome& outcome);

 private:
  PreemptionStore(KeyedLines lines, std::string data)
      : lines_(std::move(lines)), data_(std::move(data)) {}

  std::string key_of(const PreemptionPlan& plan) const;

  KeyedLines lines_;
  std::string data_;  // their fingerprint
};

}  // namespace moshpit
