// What people type or paste, and what a browser sends to the live page.
#include <openssl/evp.h>

#include "base/hash.hpp"
#include "base/plain_text.hpp"
#include "base/typed_address.hpp"
#include "base/typed_duration.hpp"
#include "base/typed_number.hpp"
#include "base/typed_text.hpp"
#include "fuzz/fuzzer.hpp"
#include "moshpit/bandwidth_limit.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/invite.hpp"
#include "owner/owner_key.hpp"
#include "web/http_message.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {
namespace {

// Whatever `parse` accepts, `print` writes in a form that `parse` reads back as the same.
template <class Parse, class Print>
Parser text_parser(std::string name, Parse parse, Print print,
                   std::initializer_list<std::string> seeds) {
  const auto check = [=](ByteView input) {
    const auto value = parse(as_text(input));
    if (!value) return false;
    const std::string printed = print(*value);
    const auto again = parse(printed);
    MOSHPIT_ASSERT(again && print(*again) == printed);
    return true;
  };
  Parser parser{std::move(name), check, {}};
  for (const std::string& seed : seeds) parser.seeds.push_back(to_bytes(seed));
  return parser;
}

std::string base64_for_urls(ByteView bytes) {
  std::string text(4 * (bytes.size() / 3 + 1) + 1, '\0');
  const int size = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                                   reinterpret_cast<const unsigned char*>(bytes.data()),
                                   static_cast<int>(bytes.size()));
  text.resize(static_cast<std::size_t>(size));
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  std::erase(text, '=');
  return text;
}

// The input is an invite's version and payload, and gets the right checksum here.
Result<Invite> parse_with_checksum(std::string_view input) {
  FuzzInput in(as_bytes(input));
  const std::string prefix = "moshpit" + std::to_string(in.byte()) + ":";
  const Digest digest = sha256(in.rest());
  return Invite::parse(prefix + base64_for_urls(joined({in.rest(), ByteView(digest).first(4)})));
}

bool check_invite_payload(ByteView input) {
  const auto invite = parse_with_checksum(as_text(input));
  if (!invite) return false;
  const auto again = Invite::parse(invite->text());
  MOSHPIT_ASSERT(again && again->run == invite->run && again->secret == invite->secret);
  MOSHPIT_ASSERT(again->addresses == invite->addresses && again->watch_only == invite->watch_only);
  MOSHPIT_ASSERT(again->default_mode == invite->default_mode &&
                 again->personal == invite->personal);
  return true;
}

bool check_text_file(ByteView input) {
  const std::string text = decoded_text(std::string(as_text(input)));
  MOSHPIT_ASSERT(text.find('\r') == std::string::npos);
  MOSHPIT_ASSERT(trimmed(trimmed(text)) == trimmed(text));
  const std::string plain = plain_text(text, 16);
  MOSHPIT_ASSERT(plain.size() <= 16 && plain_text(plain, 16) == plain);
  return !unquoted(text).empty();
}

bool check_http_request(ByteView input) {
  bool was_routed = false;
  const auto response = response_to(as_text(input), [&](const HttpRequest& request) {
    MOSHPIT_ASSERT(request.path.starts_with('/'));
    was_routed = true;
    return HttpResponse{};
  });
  MOSHPIT_ASSERT(response ? response->starts_with("HTTP/1.1 ") : input.size() < request_size_limit);
  return was_routed;
}

}  // namespace

Parsers text_parsers() {
  const auto text = [](const auto& value) { return value.text(); };
  const auto decimal = [](std::uint64_t number) { return std::to_string(number); };
  const auto completed = [](const TypedAddress& typed) { return typed.completed("h", 1).text(); };
  const auto both_ways = [](const BandwidthLimit& limit) {
    return std::to_string(limit.up) + "/" + std::to_string(limit.down);
  };
  const std::string secret(Invite::secret_size, 's');
  const std::string addresses = "\3a:1\7[::1]:2";
  const std::string old_payload = "\1" + std::string(sizeof(RunId), 'r') + secret + addresses;
  const std::string premade_payload = "\2" + secret + addresses;
  const std::string watch_payload = "\3" + old_payload;
  const Bytes grant = joined({encode(Grant{"alice", GrantRole::member, Bytes(signing_key_size)}),
                              Bytes(owner_signature_size)});
  const std::string mode_payload = "\4" + secret + std::string{'\3', '\0'} + addresses;
  const std::string personal_payload = "\4" + secret + '\3' + static_cast<char>(grant.size()) +
                                       std::string(2 * signing_key_size, 'k') +
                                       std::string(as_text(grant)) + addresses;
  const Invite personal = parse_with_checksum(personal_payload).value();
  const auto key_text = [](const OwnerKey& key) { return text_of(key); };
  const auto in_seconds = [](Duration time) {
    return std::to_string(time / std::chrono::seconds(1)) + "s";
  };
  const std::string invite = parse_with_checksum(old_payload)->text();
  const std::string premade = parse_with_checksum(premade_payload)->text();
  const std::string wrapped = "join '" + invite.substr(0, 40) + "\r\n " + invite.substr(40) + "' x";
  return {
      text_parser("invites", Invite::parse, text,
                  {invite, premade + " " + premade, wrapped, personal.text()}),
      {"invite payloads",
       check_invite_payload,
       {to_bytes(old_payload), to_bytes(premade_payload), to_bytes(watch_payload),
        to_bytes(mode_payload), to_bytes(personal_payload)}},
      text_parser("counts", typed_count, decimal, {"010", "2.5e3", "10,000", "1_000", "0xff"}),
      text_parser("sizes", typed_size, decimal, {"1.5M", "'64 MB'", "2GiB"}),
      text_parser("rates", typed_rate, decimal, {"1.5 MB/s", "8MiB", "100Mbit", "100 Mbps"}),
      text_parser("addresses", Address::parse, text, {"example.org:4000", "[fe80::1%eth0]:1"}),
      text_parser("typed addresses", typed_address, completed, {"tcp://010.0.0.1:80/", "*", "80"}),
      text_parser("bandwidth limits", BandwidthLimit::parse, both_ways, {"10M/50M", "1 MB/s"}),
      text_parser("grids", Grid::parse, text, {"8", "2x2x2"}),
      text_parser("peer ids", PeerId::parse, text, {PeerId().text()}),
      {"text files",
       check_text_file,
       {to_bytes("\ufeff\u201ca\r\nb\u201d"), byte_list({255, 254, 'a', 0, 61, 216, 0, 222})}},
      {"HTTP requests",
       check_http_request,
       {to_bytes("GET /metrics?a=1 HTTP/1.1\r\nAccept: */*\r\nHost: localhost:8080\r\n\r\n"),
        to_bytes("HEAD / HTTP/1.0\nhost: [::1]\n\n")}},
      text_parser("owner keys", parse_owner_key, key_text,
                  {text_of({Bytes(signing_key_size), personal})}),
      text_parser("durations", typed_duration, in_seconds, {"30d", "1.5 hours"}),
  };
}

}  // namespace moshpit
