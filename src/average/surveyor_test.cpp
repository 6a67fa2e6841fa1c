// Surveyor: which grids a peer follows when it hears of them.
#include "average/surveyor.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "test/support/test_peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t newest_step = 10;

Task<> read(Roll& roll, Roll::Page page, std::vector<MemberNumber>& present) {
  std::vector<Roll::Page> pages{page};
  auto all = co_await roll.present(std::move(pages));
  present = std::move(all);
}

// Five peers on a grid for eight, all linked.
class SurveyorTest : public testing::Test {
 protected:
  SurveyorTest() {
    swarm.pass(10s);
    for (TestPeer* peer : swarm.peers) {
      EXPECT_EQ(peer->network.connected_peers().size(), 4u);
      survey(*peer);
    }
  }

  void survey(TestPeer& peer) {
    surveyors.push_back(std::make_unique<Surveyor>(
        peer.network, peer.directory, RunId{}, *Grid::parse("8"), 8, [] { return newest_step; }));
  }

  // The first one knows of a grid for so many, and tells of it. On which all are at a step then:
  std::vector<std::string> grids_after(std::size_t peers, std::uint64_t first_step,
                                       std::uint64_t step, Duration later = 1s) {
    Shape shape{first_step, Grid::fitting(peers, 8), {}};
    for (MemberNumber member = 1; member <= peers; ++member) shape.roster.push_back(member);
    surveyors.front()->learn({shape});
    swarm.pass(later);
    std::vector<std::string> grids;
    for (const auto& surveyor : surveyors) grids.push_back(surveyor->at(step)->grid.text());
    return grids;
  }

  // As the last peer reads it.
  bool is_on_the_roll(const TestPeer& peer) {
    std::vector<MemberNumber> present;
    Roll roll(swarm.peers.back()->network, swarm.peers.back()->directory, RunId{});
    TaskGroup tasks(swarm.hosts.back()->loop());
    tasks.spawn(read(roll, {newest_step, *Grid::parse("8")}, present));
    swarm.pass(1s);
    return std::ranges::count(present, member_number(peer.network.id())) > 0;
  }

  TestSwarm swarm{1, 5};
  std::vector<std::unique_ptr<Surveyor>> surveyors;
};

using Grids = std::vector<std::string>;

TEST_F(SurveyorTest, AGridThatLiesAheadIsForEverybody) {
  EXPECT_EQ(grids_after(2, newest_step + 2, newest_step + 2), Grids(5, "2"));
}

TEST_F(SurveyorTest, WhoHearsLateOfAGridThatIsInForceFollows) {
  EXPECT_EQ(grids_after(5, newest_step - 2, newest_step + 1), Grids(5, "5"));
}

TEST_F(SurveyorTest, WhoWasCutOffWithAnotherDoesNotBringTheirGridAlong) {
  EXPECT_EQ(grids_after(2, newest_step - 2, newest_step + 1), (Grids{"2", "8", "8", "8", "8"}));
}

TEST_F(SurveyorTest, WhoTellsOfGridsThatNobodyHasKeepsNobodyFromThoseOfOthers) {
  swarm.hosts[4]->freeze();  // so that it answers nothing
  for (int number = 0; number < 32; ++number) {
    ShapeNote made_up{newest_step + 2, 5, {}};
    made_up.digest[0] = static_cast<std::byte>(number);
    surveyors[1]->hear(swarm.peers[4]->network.id(), encode(made_up));
  }
  EXPECT_EQ(grids_after(2, newest_step + 2, newest_step + 2), (Grids{"2", "2", "2", "2", "8"}));
}

// Its roster takes longer than the answer to a small question.
TEST_F(SurveyorTest, AGridForThousandsReachesWhoeverHasASlowLine) {
  survey(swarm.add({.bytes_per_second_down = 40e3}));
  swarm.pass(10s);
  const std::string grid = Grid::fitting(8000, 8).text();
  EXPECT_EQ(grids_after(8000, newest_step + 2, newest_step + 2, 4s), Grids(6, grid));
}

TEST_F(SurveyorTest, WhoseLinkWasOneTooManyStaysOnTheRoll) {
  Group group;
  for (const TestPeer* peer : swarm.peers) group.members.push_back(peer->contact());
  surveyors.front()->first_round(newest_step, &group);
  swarm.pass(1s);
  surveyors.front()->disconnected(group.members[1].id, LinkEnd::given_up);
  surveyors.front()->disconnected(group.members[2].id, LinkEnd::lost);
  swarm.pass(1s);
  EXPECT_TRUE(is_on_the_roll(*swarm.peers[1]));
  EXPECT_FALSE(is_on_the_roll(*swarm.peers[2]));
}

}  // namespace
}  // namespace moshpit
