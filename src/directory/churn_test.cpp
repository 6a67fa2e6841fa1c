// Three thousand peers, of whom a tenth is replaced within a minute, without a word: do look-ups
// stay right and short meanwhile? MOSHPIT_DIRECTORY_PEERS asks for another number: 10000 take
// 12 minutes and 4 GB (2292 of 2295 right in 3 hops, 95 % in 4).
#include <cstdio>
#include <cstdlib>
#include <gtest/gtest.h>

#include "test/support/test_peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t usual_size = large_swarm(3000, 300, 100);
constexpr Duration observed = 60s;
constexpr double replaced_share = 0.1;  // within that time
constexpr Duration tick = 500ms;
constexpr std::size_t look_ups_per_tick = 20;

std::size_t size_asked_for() {
  const char* asked = std::getenv("MOSHPIT_DIRECTORY_PEERS");
  return asked ? std::strtoul(asked, nullptr, 10) : usual_size;
}

class Churn {
 public:
  explicit Churn(std::size_t size)
      : size_(size), swarm_(29, 0, {.latency_min = 1ms, .latency_max = 5ms}), random_(31) {}

  bool begin() {
    for (std::size_t i = 0; i < size_; ++i) {
      add();
      if (i % 50 == 49 || i < 20) swarm_.pass(200ms);
    }
    if (!swarm_.settle_joins()) return false;
    swarm_.pass(5s);
    std::vector<Call*> published;
    for (std::size_t i = 0; i < size_; ++i) {
      published.push_back(&swarm_.peers[i]->publish(key_of(i), "record", 10min));
    }
    return swarm_.settle(published);
  }

  // A tenth of the peers vanish, one after the other, and as many come.
  void run() {
    const auto ticks = static_cast<std::size_t>(observed / tick);
    const double replaced = replaced_share * static_cast<double>(size_);
    double due = 0;
    for (std::size_t i = 0; i < ticks; ++i) {
      for (due += replaced / static_cast<double>(ticks); due >= 1; --due) replace_one();
      for (std::size_t j = 0; j < look_ups_per_tick; ++j) look_up();
      swarm_.pass(tick);
    }
    swarm_.pass(5s);
  }

  std::size_t asked() const { return looks_.size(); }
  std::size_t replaced() const { return swarm_.peers.size() - size_; }

  // Of those whose asker lived on.
  std::size_t right() const {
    return static_cast<std::size_t>(
        std::count_if(looks_.begin(), looks_.end(), [&](const Look& look) {
          return look.call->has(swarm_.hosts[look.wanted]->id(), "record");
        }));
  }

  std::vector<std::uint64_t> hops() const {
    std::vector<std::uint64_t> all;
    for (const Look& look : looks_) all.push_back(look.call->hops);
    std::sort(all.begin(), all.end());
    return all;
  }

 private:
  struct Look {
    const Call* call;
    std::size_t asker;
    std::size_t wanted;
  };

  void add() {
    std::optional<Contact> member;
    if (!living_.empty()) member = swarm_.peers[any_living()]->contact();
    swarm_.add_through(std::move(member));
    living_.push_back(swarm_.peers.size() - 1);
    looking_.push_back(nullptr);
  }

  std::size_t any_living() { return living_[random_.below(living_.size())]; }

  void replace_one() {
    const std::size_t place = random_.below(living_.size());
    const std::size_t victim = living_[place];
    std::erase_if(looks_, [&](const Look& look) { return look.asker == victim; });
    swarm_.hosts[victim]->vanish();
    living_[place] = living_.back();
    living_.pop_back();
    add();
  }

  // One at a time of each peer, so that its counters tell about this one.
  void look_up() {
    const std::size_t asker = any_living();
    if (looking_[asker] && !looking_[asker]->done) return;
    const std::size_t wanted = random_.below(size_);
    looking_[asker] = &swarm_.peers[asker]->look_up(key_of(wanted));
    looks_.push_back({looking_[asker], asker, wanted});
  }

  std::size_t size_;
  TestSwarm swarm_;
  Random random_;
  std::vector<std::size_t> living_;
  std::vector<const Call*> looking_;  // the latest of each peer
  std::vector<Look> looks_;
};

TEST(Kademlia, LookUpsAreRightWhileATenthOfThePeersIsReplacedEachMinute) {
  Churn churn(size_asked_for());
  ASSERT_TRUE(churn.begin());
  churn.run();
  const auto hops = churn.hops();
  const std::uint64_t most = hops[hops.size() * 95 / 100];
  std::printf(
      "%zu peers, %zu replaced within a minute: %zu of %zu look-ups right, hops %llu / %llu (p50 / "
      "p95)\n",
      size_asked_for(), churn.replaced(), churn.right(), churn.asked(),
      static_cast<unsigned long long>(hops[hops.size() / 2]),
      static_cast<unsigned long long>(most));
  EXPECT_GE(static_cast<double>(churn.right()), 0.99 * static_cast<double>(churn.asked()));
  EXPECT_LE(most, 6u);
}

}  // namespace
}  // namespace moshpit
