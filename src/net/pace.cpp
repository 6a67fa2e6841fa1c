#include "net/pace.hpp"

#include <algorithm>
#include <utility>

#include "moshpit/bandwidth_limit.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Of what is sent. Full lines lose more, and bad ones less.
constexpr double much_lost = 0.02;
// Of what was sent and lost, from look to look: half a second counts.
constexpr double memory = 0.9;

// Times what the line carries. The news of a queue travel for a round trip; a pace that followed
// its length faster than that would swing.
constexpr double slope = 0.05;  // for each wanted queue more or less
constexpr double least = 0.75;
constexpr double slowest = BandwidthLimit::least;

// Where there was no queue in so many looks, the end of the line is far.
constexpr std::size_t many_free_looks = 8;
constexpr double searching = 1.5;

// Times the queue that is wanted. Then what arrives now is what the line carries, whatever it did
// before.
constexpr int full = 2;
constexpr Duration arrives_now = 1s;

// A loss is known a round trip later, and until then it would count again.
constexpr Duration loss_counts = 300ms;
constexpr Duration shortest_queue = 5ms;
constexpr double forgetting = 1.01;  // from look to look

// A queue that stays although this peer holds back is somebody else's, and losses that do are the
// line's. Whoever gives way to those for long ends with nothing, so TCP fights for its part for a
// while.
constexpr Duration holds_back = 4s;
constexpr Duration left_to_tcp = 10s;

Duration longer(Duration queue, double by) { return from_seconds(by * seconds(queue)); }

}  // namespace

void Pace::see(const LineLook& look, Time now) {
  const Duration since = now - std::exchange(seen_, now);
  line_.add(look.sent, look.delivered, look.busy > 0 || look.waited, now);
  if (look.under_way == 0) line_.nothing_is_under_way();
  const bool loses = loses_much(look);
  if (now < left_until_) return;
  // One link alone may be delayed, and lose something, at its other end. To follow that
  // does no harm if there is no other link.
  const Duration queue = look.busy > 1 || look.has_one_link ? look.queue : Duration{0};
  if (loses && now >= lossy_until_) lost(queue, now);
  if (queue > usual_queue) begun_ = true;
  if (!begun_ || (look.busy == 0 && !look.waited)) return;
  wanted_queue_ = std::min(usual_queue, longer(wanted_queue_, forgetting));
  free_looks_ = queue < wanted_queue_ / 4 ? free_looks_ + 1 : 0;
  const bool is_full = queue > full * wanted_queue_;
  if (is_full || look.waited) line_.age(since);
  if (is_full) line_.forget_before(arrives_now);
  const double times = now < lossy_until_ ? least : gain(queue);
  if (since > arrives_now) full_since_.reset();  // nobody sent
  rate_ = times * line_.best();                  // 0 if it is not known yet
  if (rate_ > 0) rate_ = std::max(rate_, slowest);
  if (is_left_to_tcp(is_full || now < lossy_until_, now)) rate_ = 0;
}

bool Pace::loses_much(const LineLook& look) {
  sent_ = memory * sent_ + static_cast<double>(look.sent);
  resent_ = memory * resent_ + static_cast<double>(look.resent);
  return look.lossy > 1 && resent_ > much_lost * sent_;
}

double Pace::gain(Duration queue) const {
  if (free_looks_ > many_free_looks) return searching;
  const double excess = seconds(queue - wanted_queue_) / seconds(wanted_queue_);
  return std::max(least, 1 - slope * excess);
}

void Pace::lost(Duration queue, Time now) {
  begun_ = true;
  wanted_queue_ = std::clamp(queue / 2, shortest_queue, wanted_queue_);
  lossy_until_ = now + loss_counts;
}

bool Pace::is_left_to_tcp(bool is_full, Time now) {
  if (!is_full) full_since_.reset();
  if (is_full && !full_since_) full_since_ = now;
  if (!full_since_ || now - *full_since_ < holds_back) return false;
  full_since_.reset();
  left_until_ = now + left_to_tcp;
  return true;
}

}  // namespace moshpit
