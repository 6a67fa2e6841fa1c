// Owner::roll_back() (moshpit/owner.hpp).
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fmt/format.h>
#include <utility>

#include "base/running_sha256.hpp"
#include "checkpoint/file_system.hpp"
#include "codec/finite.hpp"
#include "moshpit/checkpoint.hpp"
#include "moshpit/typed_path.hpp"
#include "owner/owner_session.hpp"

namespace moshpit {
namespace {

// A trainer comes back when its batch or its evaluation has ended.
constexpr Duration trainers_return_within = std::chrono::minutes(1);

struct ChosenCheckpoint {
  std::string file;
  std::uint64_t step = 0;
};

Result<LoadedCheckpoint> load_file_or_folder(const std::string& path) {
  if (std::error_code unknown; std::filesystem::is_directory(path, unknown)) {
    return load_newest_checkpoint(path);
  }
  auto checkpoint = load_checkpoint(path);
  if (!checkpoint) return checkpoint.error();
  return LoadedCheckpoint{*std::move(checkpoint), path, {}};
}

// After the order, every machine sets its own checkpoints aside. So this one must be usable.
Result<ChosenCheckpoint> choose_checkpoint(const std::string& typed, const RunId& run) {
  const auto path = typed_path(typed);
  const auto loaded = path ? load_file_or_folder(*path) : path.error();
  if (!loaded) return loaded.error();
  const Checkpoint& checkpoint = loaded->checkpoint;
  const Checkpoint::Section* const state = checkpoint.find("state");
  const char* fault = nullptr;
  if (state == nullptr || !all_finite(state->values)) fault = "has no finite model";
  if (checkpoint.step == 0) fault = "is from before the run's first average";
  const std::uint64_t last = checkpoint.plan.steps;
  if (last > 0 && checkpoint.step >= last) fault = "is from the end of the run";
  if (checkpoint.run != run) fault = "belongs to another run";
  if (fault == nullptr) return ChosenCheckpoint{loaded->file, checkpoint.step};
  return Error(ErrorCode::invalid_argument,
               fmt::format("{} {}: choose another checkpoint.", loaded->file, fault));
}

// A trainer on this machine may move or delete the original at any time, and a user overwrite it.
Result<void> keep_copy(const std::string& file, const std::string& copy) {
  const std::string draft = draft_name_for(copy);
  std::error_code failure;
  std::filesystem::copy_file(file, draft, failure);
  if (!failure) std::filesystem::rename(draft, copy, failure);
  const std::error_code outcome = failure;
  std::filesystem::remove(draft, failure);
  if (!outcome) return {};
  return Error(ErrorCode::io,
               fmt::format("Cannot copy {} to {}: {}. Free some space, or set XDG_STATE_HOME.",
                           file, copy, outcome.message()));
}

Result<Rollback> rollback_to(const std::string& file, std::uint64_t order) {
  auto reader = SystemFiles().open(file);
  if (!reader) return reader.error();
  const std::uint64_t size = (*reader)->size();
  RunningSha256 digest;
  Bytes block(std::size_t{1} << 20);
  for (std::uint64_t done = 0; done < size; done += block.size()) {
    block.resize(std::min<std::uint64_t>(block.size(), size - done));
    if (const auto read = (*reader)->read(block); !read) return read.error();
    digest.add(block);
  }
  return Rollback{order, size, digest.finish()};
}

}  // namespace

Result<OrderReceipt> Owner::roll_back(const std::string& checkpoint) const {
  const auto chosen = choose_checkpoint(checkpoint, own_invite_.run);
  auto session = chosen ? Session::open(*this) : chosen.error();
  if (!session) return session.error();
  Orders orders = session->next_orders();
  const auto copy = OrderStore(own_invite_.run, "").place_for_rollback(orders.number);
  const auto kept = copy ? keep_copy(chosen->file, *copy) : copy.error();
  const auto rollback = kept ? rollback_to(*copy, orders.number) : kept.error();
  if (!rollback) return rollback.error();
  orders.rollback = *rollback;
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
