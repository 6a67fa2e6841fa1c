// Owner::roll_back() (moshpit/owner.hpp).
#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <utility>

#include "checkpoint/file_system.hpp"
#include "codec/finite.hpp"
#include "moshpit/checkpoint.hpp"
#include "moshpit/typed_path.hpp"
#include "moshpit/weights.hpp"
#include "owner/owner_session.hpp"
#include "peer/plan_terms.hpp"

namespace moshpit {
namespace {

// A trainer comes back when its batch or its evaluation has ended.
constexpr Duration trainers_return_within = std::chrono::minutes(1);

struct ChosenCheckpoint {
  std::string file;
  std::uint64_t step = 0;
  RunPlan plan;
};

// After the order, every machine sets its own checkpoints aside. So this one must be usable.
Result<ChosenCheckpoint> choose_checkpoint(const std::string& typed, const RunId& run) {
  const auto path = typed_path_or_url(typed);
  const auto loaded = path ? load_file_or_newest(*path) : path.error();
  if (!loaded) return loaded.error();
  const Checkpoint& checkpoint = loaded->checkpoint;
  const Checkpoint::Section* const state = checkpoint.find("state");
  const char* fault = nullptr;
  if (state == nullptr || !all_finite(state->values)) fault = "has no finite model";
  if (checkpoint.step == 0) fault = "is from before the run's first average";
  const std::uint64_t last = checkpoint.plan.steps;
  if (last > 0 && checkpoint.step >= last) fault = "is from the end of the run";
  if (checkpoint.run != run) fault = "belongs to another run";
  if (fault == nullptr) return ChosenCheckpoint{loaded->file, checkpoint.step, checkpoint.plan};
  return Error(ErrorCode::invalid_argument,
               fmt::format("{} {}: choose another checkpoint.", loaded->file, fault));
}

Result<void> copy_all(FileSystem::Reader& reader, FileSystem::Writer& writer) {
  Bytes block(std::size_t{1} << 20);
  for (std::uint64_t left = reader.size(); left > 0; left -= block.size()) {
    block.resize(std::min<std::uint64_t>(block.size(), left));
    auto done = reader.read(block);
    if (done) done = writer.write(block);
    if (!done) return done;
  }
  return writer.sync();
}

// A trainer on this machine may move or delete the original at any time, and a user overwrite it.
Result<void> keep_copy(const std::string& file, const std::string& copy) {
  SystemFiles local;
  const std::string draft = draft_name_for(copy);
  const auto files = files_at(file);
  const auto reader = files ? (*files)->open(file) : files.error();
  const auto writer = reader ? local.create(draft) : reader.error();
  Result<void> done = writer ? copy_all(**reader, **writer) : writer.error();
  if (done) done = local.rename(draft, copy);
  if (done) return done;
  [[maybe_unused]] const auto removed = local.remove(draft);
  return Error(ErrorCode::io, done.error().message() + " Free some space, or set XDG_STATE_HOME.");
}

// The machines would go back to it, and then refuse their scripts.
Result<void> check_fit(const ChosenCheckpoint& chosen, const std::optional<RunPlan>& live,
                       const SignedPlan& signed_plan) {
  const bool fits = live
                        ? model_digest(*live) == model_digest(chosen.plan)
                        : signed_plan.elements == 0 || signed_plan.elements == chosen.plan.elements;
  if (fits) return {};
  return Error(ErrorCode::invalid_argument,
               chosen.file + " has another model or mode than the run: choose another checkpoint.");
}

}  // namespace

Result<OrderReceipt> Owner::roll_back(const std::string& checkpoint) const {
  const auto chosen = choose_checkpoint(checkpoint, own_invite_.run);
  auto session = chosen ? Session::open(*this) : chosen.error();
  if (!session) return session.error();
  Orders orders = session->next_orders();
  const auto fits = check_fit(*chosen, session->live_plan(), orders.plan);
  if (!fits) return fits.error();
  const auto copy = OrderStore(own_invite_.run, "").place_for_rollback(orders.number);
  const auto kept = copy ? keep_copy(chosen->file, *copy) : copy.error();
  const auto rollback = kept ? offer_of(*copy, orders.number) : kept.error();
  if (!rollback) return rollback.error();
  orders.rollback = {rollback->number, rollback->size, rollback->digest};
  if (orders.command == RunCommand::stop) orders.command = RunCommand::train;
  session->search_again();  // links do not last while a large file is read
  const bool has_trainers = std::ranges::any_of(
      session->machines(), [](const auto& found) { return !found.second.entry.is_helper; });
  auto given =
      session->give(orders, fmt::format("rolls the run back to averaging step {}", chosen->step));
  if (!given) return given;
  OrderReceipt receipt = *std::move(given);
  receipt.is_delivered =
      has_trainers && session->visit().hand_over_rollback(trainers_return_within);
  receipt.sentence += receipt.is_delivered
                          ? " A trainer has the checkpoint, and the run goes on from there."
                          : " No trainer has the checkpoint yet: train on this machine, or repeat "
                            "the rollback while another one waits for the run.";
  return receipt;
}

}  // namespace moshpit
