// checkpoint_to_continue() (moshpit/lifecycle.hpp).
#include <filesystem>
#include <string>
#include <utility>

#include "checkpoint/checkpoint_folder.hpp"
#include "checkpoint/rollback_note.hpp"
#include "moshpit/lifecycle.hpp"
#include "moshpit/typed_path.hpp"
#include "owner/personal_invite.hpp"
#include "owner/visit.hpp"
#include "train/checkpoint_notes.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {
namespace {

bool is_a_folder(const std::string& folder) {
  std::error_code unknown;
  return is_url(folder) || std::filesystem::exists(folder, unknown);
}

// The peer's loop writes orders, and must not wait for a bucket.
std::string orders_folder_for(const std::string& folder) { return is_url(folder) ? "" : folder; }

Result<LoadedCheckpoint> newest_if_any(const std::string& folder, Loading loading) {
  if (is_a_folder(folder)) return load_newest_checkpoint(folder, loading);
  return Error(ErrorCode::io, "There is no checkpoint.", ErrorCause::no_checkpoint);
}

// The work that its machine had not shared yet is left out, so that all begin with equal weights.
Result<LoadedCheckpoint> load_rollback(const std::string& file, std::uint64_t order,
                                       Loading loading) {
  SystemFiles files;
  auto checkpoint = read_checkpoint(files, file, loading);
  if (!checkpoint) {
    return Error(checkpoint.error().code(),
                 checkpoint.error().message() + " Delete it, and this machine fetches it again.");
  }
  std::erase_if(checkpoint->sections, [](const auto& one) { return one.name == local_section; });
  checkpoint->spilled.erase(local_section);
  std::erase_if(checkpoint->notes, [](const auto& note) {
    return note.first == rollback_note || note.first == period_samples_note;
  });
  checkpoint->notes.emplace_back(rollback_note, std::to_string(order));
  return LoadedCheckpoint{*std::move(checkpoint), file, {}};
}

Result<LoadedCheckpoint> newest_since_rollback(const Invite& invite, const std::string& folder,
                                               Loading loading) {
  const OrderStore store(invite.run, orders_folder_for(folder));
  const auto membership = membership_from(invite, store, "");
  if (!membership) return newest_if_any(folder, loading);  // entering the run gives that error
  const std::uint64_t rollback =
      decode_signed_orders(membership->ownership->orders).value_or(Orders()).rollback.order;
  if (rollback == 0) return newest_if_any(folder, loading);
  if (is_a_folder(folder)) {
    auto found = CheckpointFolder::at(folder);
    const auto moved = found ? found->move_away_before(rollback, invite.run) : found.error();
    if (!moved)
      return Error(moved.error().code(), moved.error().message(), ErrorCause::rollback_failed);
  }
  auto own = newest_if_any(folder, loading);
  const auto file = store.find_rollback(rollback);
  if (own || !file) return own;
  auto loaded = load_rollback(*file, rollback, loading);
  if (loaded) return loaded;
  return Error(loaded.error().code(), loaded.error().message(), ErrorCause::rollback_failed);
}

}  // namespace

Result<LoadedCheckpoint> checkpoint_to_continue(const std::optional<Invite>& invite,
                                                const std::string& folder) {
  return checkpoint_to_continue(invite, folder, Loading::in_memory);
}

Result<LoadedCheckpoint> checkpoint_to_continue(const std::optional<Invite>& invite,
                                                const std::string& folder, Loading loading) {
  if (!invite || !invite->personal || !Identity::check_system())
    return newest_if_any(folder, loading);
  auto loaded = newest_since_rollback(*invite, folder, loading);
  if (!loaded || noted_amount(loaded->checkpoint, finished_note) == 0) return loaded;
  // A machine whose run is complete would never meet the others, nor hear of a rollback.
  const auto visit = Visit::open(*invite, orders_folder_for(folder));
  if (!visit) return loaded;
  const std::uint64_t known = (*visit)->orders().number;
  (*visit)->exchange_orders();
  if ((*visit)->orders().number == known) return loaded;
  return newest_since_rollback(*invite, folder, loading);
}

}  // namespace moshpit
