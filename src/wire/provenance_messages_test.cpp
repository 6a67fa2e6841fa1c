#include "wire/provenance_messages.hpp"

#include <gtest/gtest.h>
#include <limits>

#include "wire/group.hpp"

namespace moshpit {
namespace {

Provenance full_provenance() {
  Provenance provenance{true, 1e9, 512, Sketch{1, -2, 3, -4, 5, -6, 7, -8}, {}, 0, {}};
  provenance.gauges = {Gauge{{1, 2}, {3, 4}}, Gauge{{5, 6}, {7, 8}}, Gauge{{9, 10}, {11, 12}}};
  provenance.optimizer_settings = "lr=0.1";
  provenance.weight = 33;
  provenance.is_mean = provenance.brings_state = provenance.saw_apart = provenance.ends_run = true;
  return provenance;
}

TEST(ProvenanceMessage, ComesBackAsItWasSent) {
  const Bytes sent = encode(full_provenance());
  const Provenance received = decode_provenance(sent).value();
  EXPECT_EQ(encode(received), sent);
  EXPECT_EQ(received.sketch, full_provenance().sketch);
  EXPECT_EQ(received.gauges[estimates_gauge].usual.norm, 11);
  EXPECT_TRUE(received.saw_apart);
  EXPECT_TRUE(received.ends_run);
}

TEST(ProvenanceMessage, FitsIntoANoteAndIsPrintable) {
  Provenance provenance = full_provenance();
  provenance.optimizer_settings = std::string(10'000, '\x1b');
  EXPECT_LE(encode(provenance).size(), member_note_limit);
  EXPECT_EQ(decode_provenance(encode(provenance)).value().optimizer_settings,
            std::string(optimizer_settings_limit, '?'));
}

TEST(ProvenanceMessage, TheLongestOfAutoModeFitsIntoANote) {
  constexpr auto most = std::numeric_limits<std::uint64_t>::max();
  Provenance provenance = full_provenance();
  provenance.tempo =
      Tempo{.costs = {}, .position = most, .all_end = true, .is_edited = true, .batch = 1};
  provenance.anchors = {std::vector(AnchorNews::most_kept, most), most, most - 1};
  provenance.missed_samples = 12;
  provenance.strikes = 24;
  provenance.setup = 0xffff;
  const Bytes sent = encode(provenance);
  EXPECT_LE(sent.size() + 40, member_note_limit) << "with room for the numbers that are 0 here";
  const Provenance received = decode_provenance(sent).value();
  EXPECT_EQ(received.missed_samples, 12);
  EXPECT_EQ(received.anchors.kept, provenance.anchors.kept);
  EXPECT_EQ(received.anchors.spoilt_step, most - 1);
}

TEST(ProvenanceMessage, NumbersThatCannotBeAreRefused) {
  for (const double wrong : {-1.0, std::numeric_limits<double>::quiet_NaN()}) {
    Provenance provenance = full_provenance();
    provenance.work = wrong;
    EXPECT_FALSE(decode_provenance(encode(provenance)));
    provenance = full_provenance();
    provenance.gauges[update_gauge].now.norm = wrong;
    EXPECT_FALSE(decode_provenance(encode(provenance)));
  }
  EXPECT_FALSE(decode_provenance({}));
}

}  // namespace
}  // namespace moshpit
