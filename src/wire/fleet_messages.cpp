#include "wire/fleet_messages.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "fleet.pb.h"
#include "wire/common.hpp"
#include "wire/group.hpp"

namespace moshpit {
namespace {

namespace proto = wire::fleet;
using ProtoSeals = google::protobuf::RepeatedPtrField<proto::Seal>;
using ProtoIds = google::protobuf::RepeatedPtrField<std::string>;

// A call of the largest fleet with all its addresses is shorter.
constexpr std::size_t longest_fleet_message = 1 << 20;
constexpr std::uint32_t longest_slack_ms = 120'000;

std::string bitmap_of(const MemberSet& set) {
  std::string bytes;
  for (MemberSet rest = set; rest.any(); rest >>= 8)
    bytes.push_back(static_cast<char>((rest & MemberSet(0xff)).to_ulong()));
  return bytes;
}

MemberSet set_in(std::string_view bitmap) {
  std::array<std::byte, group_size_limit / 8> bytes{};
  std::ranges::copy(as_bytes(bitmap.substr(0, bytes.size())), bytes.begin());
  MemberSet set;
  for (std::size_t at = 0; at < bytes.size(); at += 8)
    set |= MemberSet(read_little_endian<std::uint64_t>(ByteView(bytes).subspan(at))) << (8 * at);
  return set;
}

std::vector<PeerId> peers_in(const ProtoIds& fields) {
  std::vector<PeerId> peers;
  for (const std::string& field : fields) {
    const auto peer = id_from_wire<PeerId>(field);
    if (peer && peers.size() < fleet_limit) peers.push_back(*peer);
  }
  return peers;
}

Neighbors neighbors_in(const google::protobuf::RepeatedField<std::uint32_t>& field) {
  return {field.begin(), field.begin() + std::min<int>(field.size(), most_neighbors)};
}

// NaN counts as unknown.
float measurement_in(float field) { return field > 0 ? std::min(field, 1e6F) : 0; }

void write_seal(const Seal& seal, proto::Seal& out) {
  out.set_step(seal.step);
  out.set_call(seal.call);
  out.mutable_left_out()->Add(seal.left_out.begin(), seal.left_out.end());
  out.set_gone(bitmap_of(seal.gone));
  for (const PeerId& peer : seal.lost) out.add_lost(to_wire(peer));
}

Seal seal_in(const proto::Seal& in) {
  return {in.step(),
          in.call(),
          {in.left_out().begin(), in.left_out().end()},
          set_in(in.gone()),
          peers_in(in.lost())};
}

std::vector<Seal> seals_in(const ProtoSeals& fields) {
  std::vector<Seal> seals(static_cast<std::size_t>(fields.size()));
  std::ranges::transform(fields, seals.begin(), seal_in);
  return seals;
}

void write_to(proto::Message& message, const Banner& banner) {
  proto::Banner& out = *message.mutable_banner();
  to_wire(banner.leader, *out.mutable_leader());
  out.set_size(banner.size);
  out.set_has_stepped(banner.has_stepped);
  if (banner.unreached) out.set_unreached(to_wire(*banner.unreached));
}

void write_to(proto::Message& message, const Join& join) {
  proto::Join& out = *message.mutable_join();
  out.set_listens(join.listens);
  out.set_is_stepping(join.is_stepping);
  out.mutable_neighbors()->Add(join.neighbors.begin(), join.neighbors.end());
  for (const Seal& seal : join.seals) write_seal(seal, *out.add_seals());
}

void write_to(proto::Message& message, const Welcome& welcome) {
  proto::Welcome& out = *message.mutable_welcome();
  out.set_called(welcome.called);
  for (const Seal& seal : welcome.seals) write_seal(seal, *out.add_seals());
}

void write_to(proto::Message& message, const Ready& ready) {
  proto::Ready& out = *message.mutable_ready();
  out.set_step(ready.step);
  out.set_note(std::string(as_text(ready.note)));
  out.set_content(ready.content);
  out.set_is_packed(ready.is_packed);
  out.set_is_catching_up(ready.is_catching_up);
  out.set_speed(ready.speed);
  out.set_upload(ready.times.upload);
  out.set_round(ready.times.round);
  out.mutable_neighbors()->Add(ready.neighbors.begin(), ready.neighbors.end());
  for (const PeerId& peer : ready.unreached) out.add_unreached(to_wire(peer));
}

void write_to(proto::Message& message, const StepCall& call) {
  proto::Call& out = *message.mutable_call();
  out.set_step(call.step);
  out.set_id(call.id);
  out.set_base(call.roster.base);
  for (const Contact& contact : call.roster.added) to_wire(contact, *out.add_added());
  for (const RosterChange::Run& run : call.roster.runs) {
    out.add_runs(run.first);
    out.add_runs(run.count);
  }
  out.set_attendees(call.attendees);
  out.mutable_owners()->Add(call.owners.begin(), call.owners.end());
  out.mutable_sites()->Add(call.sites.begin(), call.sites.end());
  out.mutable_bandwidths()->Add(call.bandwidths.begin(), call.bandwidths.end());
  out.set_content(call.content);
  out.set_slack_ms(static_cast<std::uint32_t>(call.slack / std::chrono::milliseconds(1)));
  out.set_upload(call.usual.upload);
  out.set_round(call.usual.round);
  out.set_ruling(std::string(as_text(call.ruling)));
}

void write_to(proto::Message& message, const StepPart& part) {
  proto::Part& out = *message.mutable_part();
  out.set_step(part.step);
  out.set_call(part.call);
  out.set_kind(static_cast<std::uint32_t>(part.kind));
  out.set_wants_receipt(part.wants_receipt);
  out.set_weight(part.weight);
  out.set_contributors(bitmap_of(part.contributors));
  out.set_codec(static_cast<std::uint32_t>(part.codec));
  for (const StepPart::Chunk& chunk : part.chunks) {
    out.add_chunks(chunk.index);
    out.add_values(std::string(as_text(chunk.values.view())));
  }
}

void write_to(proto::Message& message, const Seal& seal) {
  write_seal(seal, *message.mutable_seal());
}

void write_to(proto::Message& message, const Fetch& fetch) {
  proto::Fetch& out = *message.mutable_fetch();
  out.set_step(fetch.step);
  out.set_call(fetch.call);
  out.mutable_chunks()->Add(fetch.chunks.begin(), fetch.chunks.end());
}

void write_to(proto::Message& message, const Signal& signal) {
  message.mutable_signal()->set_kind(static_cast<std::uint32_t>(signal.kind));
  message.mutable_signal()->set_step(signal.step);
  message.mutable_signal()->set_took_us(
      static_cast<std::uint32_t>(signal.took / std::chrono::microseconds(1)));
}

std::optional<FleetMessage> read_from(const proto::Banner& in) {
  auto leader = contact_from_wire(in.leader());
  if (!leader || in.size() > fleet_limit) return std::nullopt;
  return Banner{*std::move(leader), in.size(), in.has_stepped(),
                id_from_wire<PeerId>(in.unreached())};
}

std::optional<FleetMessage> read_from(const proto::Ready& in) {
  if (in.step() == 0 || in.step() > step_limit || in.note().size() > member_note_limit)
    return std::nullopt;
  return Ready{in.step(),
               to_bytes(in.note()),
               in.content(),
               in.is_packed(),
               in.is_catching_up(),
               measurement_in(in.speed()),
               {measurement_in(in.upload()), measurement_in(in.round())},
               neighbors_in(in.neighbors()),
               peers_in(in.unreached())};
}

bool is_in_range(const proto::Call& in) {
  std::uint64_t members = 0;
  for (int i = 1; i < in.runs_size(); i += 2) members += in.runs(i);
  const auto is_attendee = [&](std::uint32_t member) { return member < in.attendees(); };
  const auto is_member = [&](std::uint32_t member) { return member < members; };
  // A listener's report names it after the attendees.
  const std::uint64_t reported = std::min(members, std::uint64_t{in.attendees()} + 1);
  return in.step() > 0 && in.step() <= step_limit && members <= fleet_limit && in.attendees() > 0 &&
         in.attendees() <= members && reported <= group_size_limit &&
         in.slack_ms() <= longest_slack_ms && std::ranges::all_of(in.owners(), is_attendee) &&
         std::ranges::all_of(in.sites(), is_member) &&
         (in.sites().empty() || std::cmp_equal(in.sites_size(), members));
}

std::optional<FleetMessage> read_from(const proto::Call& in) {
  if (!is_in_range(in)) return std::nullopt;
  RosterChange roster{in.base()};
  for (const wire::Contact& field : in.added()) {
    auto contact = contact_from_wire(field);
    if (!contact) return std::nullopt;
    roster.added.push_back(*std::move(contact));
  }
  for (int i = 1; i < in.runs_size(); i += 2) roster.runs.push_back({in.runs(i - 1), in.runs(i)});
  return StepCall{in.step(),
                  in.id(),
                  std::move(roster),
                  in.attendees(),
                  {in.owners().begin(), in.owners().end()},
                  {in.sites().begin(), in.sites().end()},
                  {in.bandwidths().begin(), in.bandwidths().end()},
                  in.content(),
                  std::chrono::milliseconds(in.slack_ms()),
                  {measurement_in(in.upload()), measurement_in(in.round())},
                  to_bytes(in.ruling())};
}

std::optional<FleetMessage> read_from(const proto::Part& in) {
  const auto codec = codec_numbered(in.codec());
  if (!codec || in.kind() > static_cast<std::uint32_t>(StepPart::Kind::result) ||
      in.chunks().empty() || in.chunks_size() != in.values_size() || !std::isfinite(in.weight()) ||
      in.weight() < 0)
    return std::nullopt;
  StepPart part{in.step(), in.call(),         static_cast<StepPart::Kind>(in.kind()),
                *codec,    in.weight(),       set_in(in.contributors()),
                {},        in.wants_receipt()};
  for (int i = 0; i < in.chunks_size(); ++i)
    part.chunks.push_back({in.chunks(i), SharedBytes(to_bytes(in.values(i)))});
  return part;
}

std::optional<FleetMessage> read_from(const proto::Signal& in) {
  if (in.kind() > static_cast<std::uint32_t>(Signal::Kind::refuses) || in.step() > step_limit)
    return std::nullopt;
  return Signal{static_cast<Signal::Kind>(in.kind()), in.step(),
                std::chrono::microseconds(in.took_us())};
}

}  // namespace

Bytes encode(const FleetMessage& message) {
  InOneBlock<proto::Message> out;
  std::visit([&](const auto& content) { write_to(*out, content); }, message);
  return serialise(*out);
}

std::optional<FleetMessage> decode_fleet_message(ByteView bytes) {
  InOneBlock<proto::Message> in;
  if (bytes.size() > longest_fleet_message || !parse_long(*in, bytes)) return std::nullopt;
  if (in->has_part()) return read_from(in->part());
  if (in->has_banner()) return read_from(in->banner());
  if (in->has_ready()) return read_from(in->ready());
  if (in->has_call()) return read_from(in->call());
  if (in->has_signal()) return read_from(in->signal());
  if (in->has_seal()) return seal_in(in->seal());
  if (const auto& welcome = in->welcome(); in->has_welcome() && welcome.called() <= step_limit)
    return Welcome{welcome.called(), seals_in(welcome.seals())};
  if (const auto& join = in->join(); in->has_join())
    return Join{join.listens(), join.is_stepping(), neighbors_in(join.neighbors()),
                seals_in(join.seals())};
  if (const auto& fetch = in->fetch(); in->has_fetch())
    return Fetch{fetch.step(), fetch.call(), {fetch.chunks().begin(), fetch.chunks().end()}};
  return std::nullopt;
}

}  // namespace moshpit
