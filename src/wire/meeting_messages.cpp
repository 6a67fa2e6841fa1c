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
  return serialise(message);
}

Bytes encode(const CheckInAnswer& answer) {
  wire::CheckInAnswer message;
  message.set_may_start(answer.may_start);
  message.set_supporters(answer.supporters);
  for (const Contact& member : answer.members) to_wire(member, *message.add_members());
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
  return CheckIn{static_cast<VisitorRole>(message.role()), message.meeting_point(),
                 message.checkpoint_step(), message.plan_digest(), message.supporters()};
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
  return answer;
}

}  // namespace moshpit
