// TLS records under a fixed key: bytes as an outsider sends them, and sealed as a peer would.
#include <openssl/evp.h>

#include "fuzz/fuzzer.hpp"
#include "net/tls_records.hpp"

namespace moshpit {
namespace {

using Came = RecordReader::Came;

constexpr Digest traffic_secret{std::byte{7}};

struct RecordSetup {
  explicit RecordSetup(FuzzInput& in)
      : cipher(in.byte() % 2 == 0 ? EVP_aes_128_gcm() : EVP_chacha20_poly1305()),
        room(1 + in.two_bytes()),
        piece(1 + in.two_bytes()) {}

  const EVP_CIPHER* cipher;
  std::size_t room;   // for the plaintext of one read
  std::size_t piece;  // of the ciphertext arrives at a time
};

struct Opened {
  Bytes plaintext;
  Came end = Came::nothing;
};

Opened open_records(const RecordSetup& setup, ByteView ciphertext) {
  RecordReader reader(setup.cipher, traffic_secret);
  Bytes room(setup.room);
  Opened opened;
  std::size_t taken = 0;
  for (std::size_t arrived = 0; arrived < ciphertext.size() && opened.end == Came::nothing;) {
    arrived = std::min(arrived + setup.piece, ciphertext.size());
    ByteView rest = ciphertext.first(arrived).subspan(taken);
    RecordReader::Read read = reader.read(rest, room);
    for (; read.came == Came::data; read = reader.read(rest, room)) {
      MOSHPIT_ASSERT(read.size > 0 && read.size <= room.size());
      append(opened.plaintext, ByteView(room).first(read.size));
    }
    taken = arrived - rest.size();
    opened.end = read.came;
  }
  return opened;
}

constexpr std::string_view authentic_text = "the only text that was ever sealed with this key";

Bytes authentic_records(const EVP_CIPHER* cipher) {
  RecordWriter writer(cipher, traffic_secret, 2);
  Buffer out;
  for (FuzzInput text(as_bytes(authentic_text)); !text.rest().empty();) {
    const ByteView piece = text.take(16);
    writer.write(std::span(&piece, 1), out);
  }
  return to_bytes(out.view());
}

bool check_raw_records(ByteView input) {
  FuzzInput in(input);
  const RecordSetup setup(in);
  const Opened opened = open_records(setup, in.rest());
  MOSHPIT_ASSERT(authentic_text.starts_with(as_text(opened.plaintext)));
  MOSHPIT_ASSERT(opened.end != Came::farewell);
  return as_text(opened.plaintext) == authentic_text;
}

void seal_record(RecordKey& key, ByteView inside, Buffer& out) {
  constexpr std::size_t tag_length = 16;
  const std::size_t size = inside.size() + tag_length;
  const Bytes header =
      byte_list({23, 3, 3, static_cast<std::uint8_t>(size >> 8), static_cast<std::uint8_t>(size)});
  out.append(header);
  key.begin(header);
  if (!inside.empty()) key.apply(inside, out.grow(inside.size()).data());
  key.make_tag(out.grow(tag_length));
}

// What RFC 8446, sections 5.2 and 5.4, makes of a record's inner plaintext.
void expect_record(std::string_view inside, RecordKey& key, Opened& expected) {
  using namespace std::string_view_literals;
  const std::string_view typed = inside.substr(0, inside.find_last_not_of('\0') + 1);
  if (inside.size() > record_size + 1) {
    expected.end = Came::rubbish;
  } else if (typed.ends_with('\x17')) {
    append(expected.plaintext, as_bytes(typed.substr(0, typed.size() - 1)));
  } else if (typed == "\x18\0\0\1\0\x16"sv) {
    key.renew();
  } else {
    expected.end = typed.ends_with("\0\x15"sv) ? Came::farewell : Came::rubbish;
  }
}

// Each record is a number of filler bytes, so that short inputs reach the size limit, and a field.
bool check_sealed_records(ByteView input) {
  FuzzInput in(input);
  const RecordSetup setup(in);
  RecordKey key(RecordKey::Use::seal, setup.cipher, traffic_secret);
  Buffer ciphertext;
  Opened expected;
  while (!in.rest().empty() && expected.end == Came::nothing && ciphertext.size() < record_size) {
    Bytes inside(in.two_bytes() % (record_size + 8), std::byte{'x'});
    append(inside, in.take(in.byte()));
    seal_record(key, inside, ciphertext);
    expect_record(as_text(inside), key, expected);
  }
  const Opened opened = open_records(setup, ciphertext.view());
  MOSHPIT_ASSERT(opened.end == expected.end && same_bytes(opened.plaintext, expected.plaintext));
  return opened.end != Came::rubbish;
}

}  // namespace

Parsers record_parsers() {
  const Bytes aes = byte_list({0, 0, 1, 20, 0});
  const Bytes chacha = byte_list({1, 9, 0, 0, 1});
  const Bytes padded = byte_list({5, 0, 3, 23, 0, 0});
  const Bytes longest = byte_list({0, 0x40, 1, 23});
  const Bytes new_key = byte_list({0, 0, 6, 24, 0, 0, 1, 0, 22});
  const Bytes farewell = byte_list({0, 0, 3, 1, 0, 21});
  return {{"TLS records",
           check_raw_records,
           {joined({aes, authentic_records(EVP_aes_128_gcm())}),
            joined({chacha, authentic_records(EVP_chacha20_poly1305())})}},
          {"sealed TLS records",
           check_sealed_records,
           {joined({aes, padded, new_key, padded, farewell}), joined({chacha, longest})}}};
}

}  // namespace moshpit
