// Messages of Protocol::meeting: a peer with a pre-made invite checks in at a meeting point.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {

// The numbers are part of the wire format, where 0 is no role.
enum class VisitorRole : std::uint8_t {
  joiner = 1,     // waits for a run, and cannot start one
  candidate = 2,  // starts the run if there is none
  member = 3,     // trains in a run
};

struct CheckIn {
  VisitorRole role = VisitorRole::joiner;
  std::uint32_t meeting_point = 0;    // the index in the invite of the address that was dialled
  std::uint64_t checkpoint_step = 0;  // 0: it has no checkpoint
  std::uint64_t plan_digest = 0;
  std::uint32_t supporters = 0;  // the most that any meeting point has reported to it
  // A digest of the plan that it came with, and of the latest rollback. 0 without a plan.
  std::uint64_t errand = 0;
  bool is_unvouched = false;   // a guest of a run whose owner has signed no plan
  bool has_completed = false;  // a member that has the run's final model

  bool operator==(const CheckIn&) const = default;
};

// Enough to find one that is still alive.
inline constexpr std::size_t named_members_limit = 4;

// Why a candidate may not start a run. The numbers are part of the wire format.
enum class StartBar : std::uint8_t { none = 0, completed = 1, other_plan = 2 };

// Of a helper.
struct KeptCheckpoint {
  FileOffer file;           // its number is the checkpoint's step
  std::uint64_t model = 0;  // model_digest()
  std::uint64_t rollback = 0;

  bool operator==(const KeptCheckpoint&) const = default;
};

struct CheckInAnswer {
  bool may_start = false;
  std::uint32_t supporters = 0;    // candidates with the visitor's plan, including the visitor
  std::vector<Contact> members{};  // some of the run's; none if there is no run
  StartBar bar = StartBar::none;
  std::optional<KeptCheckpoint> kept{};
  bool awaits_final_model = false;  // a helper is about to download it

  bool operator==(const CheckInAnswer&) const = default;
};

Bytes encode(const CheckIn& check_in);
// Never empty, because an empty answer means that the question was not understood.
Bytes encode(const CheckInAnswer& answer);

std::optional<CheckIn> decode_check_in(ByteView bytes);
std::optional<CheckInAnswer> decode_check_in_answer(ByteView bytes);

}  // namespace moshpit
