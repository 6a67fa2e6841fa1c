// A download whose only donor is away for a while.
#include <gtest/gtest.h>
#include <vector>

#include "test/support/download_test_state.hpp"
#include "transfer/download.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Thirty of forty pieces are here, 60 ms each, when their donor is away. Another one has another
// state.
class AlmostThere : public testing::Test {
 protected:
  AlmostThere() {
    download_.awaited_for(30s);
    download_.offered(peer(0), {given_.offer}, now_);
    for (int i = 0; i <= 30; ++i) answer_one();
    download_.offered(peer(1), {other_.offer}, now_);
    ask();
  }
  void ask() {
    for (const auto& question : download_.questions(now_)) open_.push_back(question);
  }
  void answer_one() {
    ask();
    const auto question = open_.front();
    open_.erase(open_.begin());
    download_.answered(question, given_.answer(question), now_ += 60ms);
  }
  // Whether nothing is asked of the other one meanwhile.
  bool waits_for(Duration time) {
    const Time end = now_ + time;
    while (now_ < end) {
      download_.tick(now_ += 100ms);
      if (!download_.questions(now_).empty()) return false;
    }
    return true;
  }

  const std::vector<float> values_ = values_of(40);
  const Given given_{5, values_};
  const Given other_{6, values_of(40, 1, 40)};
  Download download_{start};
  Time now_ = start;
  std::vector<Download::Question> open_;
};

TEST_F(AlmostThere, ADonorThatIsSilentForAMomentIsWaitedFor) {
  ASSERT_TRUE(waits_for(1500ms));
  while (!download_.complete()) answer_one();
  EXPECT_TRUE(is_of(download_.take(), given_, values_));
}

TEST_F(AlmostThere, ADonorWhoseLinkBreaksIsWaitedFor) {
  for (const auto& question : open_) download_.failed(question, now_);
  open_.clear();
  ASSERT_TRUE(waits_for(1s));
  EXPECT_EQ(download_.progress().dropped.size(), 1u);
  download_.offered(peer(0), {given_.offer}, now_);
  EXPECT_TRUE(download_.progress().dropped.empty()) << "it is back";
  while (!download_.complete()) answer_one();
  EXPECT_TRUE(is_of(download_.take(), given_, values_));
}

TEST_F(AlmostThere, NobodyIsWaitedForForLongerThanPiecesCame) {
  for (const auto& question : open_) download_.failed(question, now_);
  EXPECT_FALSE(waits_for(2s));
}

TEST_F(AlmostThere, WhoHasTheStateNoMoreIsNotWaitedFor) {
  download_.answered(open_.front(), Bytes(), now_);
  EXPECT_FALSE(waits_for(100ms));
}

// The state itself would take 17 GB, so the donor lies in the last digest.
TEST(Download, ALongManifestComesInPagesAndIsCheckedAsAWhole) {
  const std::uint64_t elements = (manifest_page + 1) * (largest_state_piece / sizeof(float));
  Download download(start, elements);
  download.offered(peer(0), {StateOffer{1, elements, Digest{}}}, start);
  for (const std::size_t first : {std::size_t{0}, manifest_page}) {
    EXPECT_FALSE(download.was_dropped(peer(0)));
    const auto questions = download.questions(start);
    ASSERT_EQ(questions.size(), 1u);
    EXPECT_EQ(questions[0].first, first);
    const StateManifest page{std::vector<Digest>(first == 0 ? manifest_page : 1)};
    download.answered(questions[0], encode(page), start);
  }
  EXPECT_TRUE(download.was_dropped(peer(0)));
}

}  // namespace
}  // namespace moshpit
