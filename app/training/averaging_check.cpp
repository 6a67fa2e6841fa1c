#include "app/training/averaging_check.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <span>
#include <string>

#include "app/system/write_file.hpp"
#include "app/training/assembly.hpp"
#include "app/training/round_events.hpp"
#include "app/training/training_files.hpp"
#include "base/bytes.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

std::vector<float> random_vector(std::uint64_t size, std::uint64_t seed) {
  Random random(seed);
  std::vector<float> values(size);
  for (float& value : values) value = static_cast<float>(random.normal());
  return values;
}

std::string_view bytes_of(std::span<const float> values) { return as_text(std::as_bytes(values)); }

bool save(const std::string& file, const Values& before, const StepOutcome& outcome) {
  std::string bytes(bytes_of(before));
  for (const Values& values : outcome.values_after_round) bytes += bytes_of(values);
  return write_file(file, bytes);
}

}  // namespace

RunPlan averaging_check_plan(const Grid& grid) {
  RunPlan plan;
  plan.grid = grid;
  plan.model = "averaging-check";
  plan.elements = 100'003;  // a prime
  plan.steps = 1;
  return plan;
}

int check_averaging(Peer& peer, const AveragingCheckOptions& options, const Output& output,
                    const Interrupt& interrupt) {
  const auto all_came = wait_for_members(peer, {}, output, interrupt);
  if (interrupt.requested()) return Interrupt::exit_code;
  if (!all_came) return output.fail(all_came.error());
  StepRequest request;
  request.values = random_vector(peer.plan().elements, options.index + 1);
  request.weight = options.weight;
  request.keep_each_round = true;
  const Values before = request.values;
  const auto outcome = peer.average(std::move(request)).wait();
  if (!outcome) return output.fail(outcome.error());
  for (const RoundReport& report : outcome->report.rounds) output.event(round_event(report));
  if (!options.save.empty() && !save(options.save, before, *outcome)) {
    return output.fail(not_written(options.save));
  }
  output.event({{"event", "finished"}, {"peer", peer.id().text()}});
  output.say(fmt::format("averaged in {} rounds", outcome->report.rounds.size()));
  return 0;
}

}  // namespace moshpit
