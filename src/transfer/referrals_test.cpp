// Late peers that download at the same time, in the simulated world.
#include <gtest/gtest.h>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t model_size = 4'000'000;
constexpr double model_bytes = model_size * sizeof(float);

class ReferralsTest : public ::testing::Test {
 protected:
  void offer(double link) {
    company.emplace(model_size, sim::NetworkModel{.bytes_per_second = link});
    company->first->participant.offer_state(1, HashedState(std::vector<float>(model_size, 1)));
  }

  // They begin one after the other.
  double seconds_until_all_have_it(const std::vector<Member*>& newcomers) {
    const Time began = company->world.now();
    for (Member* const newcomer : newcomers) {
      newcomer->download(300s);
      company->world.run_until(company->world.now() + 30ms);
    }
    for (Member* const newcomer : newcomers) {
      EXPECT_TRUE(company->downloads(*newcomer) && newcomer->state->ok());
    }
    return seconds(company->world.now() - began);
  }

  std::optional<Company> company;
};

TEST_F(ReferralsTest, FifteenNewcomersTakeLessThanThreeTimesAsLongAsOne) {
  offer(2e6);
  const double of_one = seconds_until_all_have_it({&company->add()});
  offer(2e6);
  std::vector<Member*> newcomers(15);
  for (Member*& newcomer : newcomers) newcomer = &company->add();
  EXPECT_LT(seconds_until_all_have_it(newcomers), 3 * of_one);
  const std::uint64_t uploaded = company->first->participant.network().counters().bytes_sent;
  EXPECT_GE(static_cast<double>(uploaded), model_bytes);
  EXPECT_LT(static_cast<double>(uploaded), 3 * model_bytes);
}

TEST_F(ReferralsTest, ACrowdTimesItsDonorWithDifferentPieces) {
  offer(2e6);
  std::vector<Member*> newcomers(15);
  for (Member*& newcomer : newcomers) newcomer = &company->add();
  seconds_until_all_have_it(newcomers);
  const std::uint64_t uploaded = company->first->participant.network().counters().bytes_sent;
  EXPECT_LT(static_cast<double>(uploaded), 1.25 * model_bytes);
}

TEST_F(ReferralsTest, NobodyStaysBehindASlowPeerWhileTheDonorHasBandwidthToSpare) {
  for (const double down : {2e5, 2e6}) {
    offer(2e6);
    Member& slow = company->add(company->application(),
                                {.bytes_per_second_up = 2e5, .bytes_per_second_down = down});
    Member& fast = company->add();
    slow.download(300s);
    company->world.run_until(company->world.now() + 3s);
    EXPECT_LT(seconds_until_all_have_it({&fast}), 2 * model_bytes / 2e6) << down;
  }
}

}  // namespace
}  // namespace moshpit
