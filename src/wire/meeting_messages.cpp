#include "wire/meeting_messages.hpp"

#include <utility>

#include "meeting.pb.h"
#include "moshpit/invite.hpp"
#include "wire/common.hpp"

namespace moshpit {

Bytes encode(const CheckIn& check_in) {
  wire::CheckIn message;
  message.set_role(static_cast<std::uint32_t>(check_in.role));
  message.set_meeting_point(check_in.meeting_point);
  message.set_checkpoint_step(check_in.checkpoint_step);
  message.set_plan_digest(check_in.plan_digest);
  message.set_supporters(check_in.supporters);
  message.set_errand(check_in.errand);
  message.set_is_unvouched(check_in.is_unvouched);
  message.set_has_completed(check_in.has_completed);
  return serialise(message);
}

Bytes encode(const CheckInAnswer& answer) {
  wire::CheckInAnswer message;
  message.set_may_start(answer.may_start);
  message.set_supporters(answer.supporters);
  for (const Contact& member : answer.members) to_wire(member, *message.add_members());
  message.set_bar(static_cast<std::uint32_t>(answer.bar));
  message.set_awaits_final_model(answer.awaits_final_model);
  if (answer.kept) {
    wire::KeptCheckpoint& kept = *message.mutable_kept();
    kept.set_step(answer.kept->file.number);
    kept.set_size(answer.kept->file.size);
    kept.set_digest(to_wire(answer.kept->file.digest));
    kept.set_model(answer.kept->model);
    kept.set_rollback(answer.kept->rollback);
  }
  return serialise(message);
}

std::optional<CheckIn> decode_check_in(ByteView bytes) {
  wire::CheckIn message;
  if (!parse(message, bytes)) return std::nullopt;
  const bool has_role = message.role() >= static_cast<std::uint32_t>(VisitorRole::joiner) &&
                        message.role() <= static_cast<std::uint32_t>(VisitorRole::member);
  if (!has_role || message.meeting_point() >= Invite::most_addresses ||
      message.checkpoint_step() >= step_limit) {
    return std::nullopt;
  }
  return CheckIn{static_cast<VisitorRole>(message.role()),
                 message.meeting_point(),
                 message.checkpoint_step(),
                 message.plan_digest(),
                 message.supporters(),
                 message.errand(),
                 message.is_unvouched(),
                 message.has_completed()};
}

std::optional<CheckInAnswer> decode_check_in_answer(ByteView bytes) {
  wire::CheckInAnswer message;
  if (!parse(message, bytes) || !message.has_may_start()) return std::nullopt;
  if (std::cmp_greater(message.members_size(), named_members_limit)) return std::nullopt;
  CheckInAnswer answer{message.may_start(), message.supporters()};
  for (const wire::Contact& member : message.members()) {
    auto contact = contact_from_wire(member);
    if (!contact) return std::nullopt;
    answer.members.push_back(*std::move(contact));
  }
  if (message.bar() > static_cast<std::uint32_t>(StartBar::other_plan)) return std::nullopt;
  answer.bar = static_cast<StartBar>(message.bar());
  answer.awaits_final_model = message.awaits_final_model();
  if (!message.has_kept()) return answer;
  const wire::KeptCheckpoint& kept = message.kept();
  const auto digest = digest_from_wire(kept.digest());
  if (!digest) return std::nullopt;
  answer.kept = {{kept.step(), kept.size(), *digest}, kept.model(), kept.rollback()};
  return answer;
}

}  // namespace moshpit
