#include "moshpit/invite.hpp"

#include <algorithm>
#include <array>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/meeting.hpp"
#include "net/authority.hpp"
#include "net/handshake.hpp"
#include "owner/personal_invite.hpp"
#include "peer/pasted_invite.hpp"
#include "peer/premade_invite.hpp"

namespace moshpit {
namespace {

constexpr std::string_view prefix = "moshpit1:";
constexpr std::string_view premade_prefix = "moshpit2:";  // its secret determines the run id
constexpr std::string_view watch_only_prefix = "moshpit3:";
constexpr std::string_view extended_prefix = "moshpit4:";  // pre-made, with more fields
constexpr std::size_t longest_address = 255;               // one byte tells its length
constexpr std::size_t checksum_size = 4;  // against typing and half a copy, not against malice

// The first byte of a watch-only invite is the version of the invite that it was derived from.
constexpr std::byte origin_plain{1};
constexpr std::byte origin_premade{2};

constexpr std::string_view alphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::string to_base64(ByteView bytes) {
  std::string out;
  std::uint32_t pending = 0;
  int bits = 0;
  for (std::byte byte : bytes) {
    pending = pending << 8 | std::to_integer<std::uint32_t>(byte);
    for (bits += 8; bits >= 6; bits -= 6) out += alphabet[pending >> (bits - 6) & 63];
  }
  if (bits > 0) out += alphabet[pending << (6 - bits) & 63];
  return out;
}

std::optional<Bytes> from_base64(std::string_view text) {
  Bytes out;
  std::uint32_t pending = 0;
  int bits = 0;
  for (char c : text) {
    const auto digit = alphabet.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    pending = pending << 6 | static_cast<std::uint32_t>(digit);
    bits += 6;
    if (bits >= 8) {
      bits -= 8;
      out.push_back(static_cast<std::byte>(pending >> bits));
    }
  }
  return out;
}

ByteView checksum_of(const Digest& digest) { return ByteView(digest).first(checksum_size); }

// Takes fields off the front; nothing once the bytes have run out.
class Reader {
 public:
  explicit Reader(ByteView bytes) : rest_(bytes) {}
  std::optional<ByteView> take(std::size_t size) {
    if (rest_.size() < size) return std::nullopt;
    const ByteView field = rest_.first(size);
    rest_ = rest_.subspan(size);
    return field;
  }
  bool empty() const { return rest_.empty(); }

 private:
  ByteView rest_;
};

// The default mode, the grant's length, and unless that is 0 the personal part.
void write_extension(const Invite& invite, Bytes& payload) {
  payload.push_back(static_cast<std::byte>(invite.default_mode.value_or(TrainingMode::automatic)));
  const PersonalPart part = invite.personal.value_or(PersonalPart());
  payload.push_back(static_cast<std::byte>(part.grant.size()));
  for (const Bytes* field : {&part.owner_key, &part.private_key, &part.grant}) {
    append(payload, *field);
  }
}

bool read_extension(Reader& reader, Invite& invite) {
  const auto head = reader.take(2);
  if (!head || head->front() > static_cast<std::byte>(TrainingMode::automatic)) return false;
  invite.default_mode = static_cast<TrainingMode>(head->front());
  if (head->back() == std::byte{0}) return true;
  const auto owner_key = reader.take(signing_key_size);
  const auto private_key = reader.take(signing_key_size);
  const auto grant = reader.take(std::to_integer<std::size_t>(head->back()));
  if (!owner_key || !private_key || !grant || !decode_signed_grant(*grant)) return false;
  invite.personal = {to_bytes(*owner_key), to_bytes(*private_key), to_bytes(*grant)};
  invite.run = owned_run_id(*owner_key);
  return true;
}

std::optional<Invite> read_payload(ByteView payload, std::string_view version) {
  const bool premade = version == premade_prefix || version == extended_prefix;
  const bool watch_only = version == watch_only_prefix;
  Reader reader(payload);
  const auto origin = reader.take(watch_only ? 1 : 0);
  const auto run = reader.take(premade ? 0 : 32);
  const auto secret = reader.take(Invite::secret_size);
  if (!origin || !run || !secret) return std::nullopt;
  Invite invite;
  invite.watch_only = watch_only;
  invite.from_premade = watch_only && origin->front() == origin_premade;
  if (watch_only && !invite.from_premade && origin->front() != origin_plain) return std::nullopt;
  std::copy(run->begin(), run->end(), invite.run.bytes.begin());
  invite.secret = to_bytes(*secret);
  if (premade) invite.run = premade_run_id(invite.secret);
  if (version == extended_prefix && !read_extension(reader, invite)) return std::nullopt;
  while (!reader.empty()) {
    const auto size = reader.take(1);
    const auto text = reader.take(std::to_integer<std::size_t>((*size)[0]));
    if (!text || !Address::parse(as_text(*text))) return std::nullopt;
    invite.addresses.emplace_back(as_text(*text));
  }
  const bool sound = !invite.addresses.empty() && invite.addresses.size() <= Invite::most_addresses;
  return sound ? std::optional(std::move(invite)) : std::nullopt;
}

Error not_an_invite() {
  return Error(ErrorCode::invalid_argument,
               "The invite is incomplete or invalid: copy the whole string that begins with "
               "'moshpit1:', 'moshpit2:', 'moshpit3:' or 'moshpit4:'. Any peer of the run can "
               "print it, or its owner if it has one.");
}

}  // namespace

std::string Invite::text() const {
  const bool premade = !watch_only && is_premade(*this);
  const bool is_extended = premade && (default_mode || personal);
  Bytes payload;
  if (watch_only) payload.push_back(from_premade ? origin_premade : origin_plain);
  if (!premade) append(payload, run.bytes);
  append(payload, secret);
  if (is_extended) write_extension(*this, payload);
  std::size_t written = 0;
  for (const std::string& address : addresses) {
    if (written == most_addresses || address.size() > longest_address) continue;
    payload.push_back(static_cast<std::byte>(address.size()));
    append(payload, as_bytes(address));
    ++written;
  }
  const Digest digest = sha256(payload);
  append(payload, checksum_of(digest));
  const std::string_view full_prefix = is_extended ? extended_prefix
                                       : premade   ? premade_prefix
                                                   : prefix;
  return std::string(watch_only ? watch_only_prefix : full_prefix) + to_base64(payload);
}

bool is_premade(const Invite& invite) {
  if (invite.watch_only) return invite.from_premade;
  return invite.personal || invite.run == premade_run_id(invite.secret);
}

bool is_for_helper(const Invite& invite) {
  const auto grant = invite.personal ? decode_signed_grant(invite.personal->grant) : std::nullopt;
  return grant && grant->role == GrantRole::helper;
}

Invite watch_only_invite(Invite invite) {
  if (invite.watch_only) return invite;
  invite.from_premade = is_premade(invite);
  invite.watch_only = true;
  invite.default_mode.reset();
  invite.personal.reset();
  invite.secret = watch_secret_of(invite.secret);
  return invite;
}

Result<void> check_full_access(const Invite& invite) {
  if (is_for_helper(invite)) {
    return Error(ErrorCode::invalid_argument,
                 "This invite only relays: it works with 'moshpit helper' and 'doctor', but cannot "
                 "train or download the model. Ask the run's owner for a member's invite.");
  }
  if (!invite.watch_only) return {};
  return Error(ErrorCode::invalid_argument,
               "This invite is watch-only: it works with 'moshpit status', 'watch' and 'doctor', "
               "but cannot train, help or download the model. Ask for the run's full invite.");
}

namespace {

Result<Invite> parse_exactly(std::string_view text) {
  const std::string_view version = text.substr(0, prefix.size());
  constexpr std::array versions{prefix, premade_prefix, watch_only_prefix, extended_prefix};
  if (std::ranges::count(versions, version) == 0) return not_an_invite();
  const auto bytes = from_base64(text.substr(prefix.size()));
  if (!bytes || bytes->size() < checksum_size) return not_an_invite();
  const ByteView payload = ByteView(*bytes).first(bytes->size() - checksum_size);
  const Digest digest = sha256(payload);
  const bool intact = std::ranges::equal(checksum_of(digest), ByteView(*bytes).last(checksum_size));
  auto invite = intact ? read_payload(payload, version) : std::nullopt;
  if (!invite) return not_an_invite();
  return *std::move(invite);
}

Result<Invite> parse_pasted(const PastedInvite& pasted) {
  for (const std::size_t end : pasted.ends) {
    if (auto invite = parse_exactly(std::string_view(pasted.text).substr(0, end))) return invite;
  }
  return not_an_invite();
}

}  // namespace

Result<Invite> Invite::parse(std::string_view text) {
  std::optional<Invite> found;
  for (const PastedInvite& pasted : invites_pasted_in(text)) {
    auto invite = parse_pasted(pasted);
    if (!invite) continue;
    if (found && (found->run != invite->run || found->secret != invite->secret)) {
      return Error(ErrorCode::invalid_argument,
                   "The text contains the invites of several runs: pass only one of them.");
    }
    if (found && found->personal != invite->personal) {
      return Error(ErrorCode::invalid_argument,
                   "The text contains the invites of several members: pass only your own.");
    }
    found = *std::move(invite);
  }
  if (!found) return not_an_invite();
  return *std::move(found);
}

}  // namespace moshpit
