#include "reduce/all_reduce.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/assert.hpp"
#include "base/codec_traits.hpp"
#include "base/shared_draft.hpp"
#include "codec/codec.hpp"
#include "moshpit/peer.hpp"
#include "reduce/round.hpp"
#include "reduce/shares.hpp"
#include "wire/chunk.hpp"
#include "wire/reduce_messages.hpp"
#include "wire/relayed_members.hpp"

namespace moshpit {
namespace {

// Late frames of so many rounds are told from early ones. A step has a few rounds, and a frame is
// never late by a minute.
constexpr std::size_t remembered_rounds = 64;
// Of finished rounds that others may still ask about.
constexpr std::size_t most_finished_bytes = 32u << 20;
// Confirmations are n(n-1) messages. Below 1 MiB they would cost more than the memory is worth.
constexpr std::size_t least_confirmed_elements = 1u << 18;
// To free a large vector takes the processor milliseconds. First whoever waits for the new one gets
// it, and other members on this machine end their round.
constexpr Duration before_freeing = std::chrono::milliseconds(4);

// What a peer was told to stay within is what it has, if that is less than is assumed of everybody.
std::optional<double> slow_line(const Network& network) {
  const double limit = network.line_limit();
  return limit > 0 && limit < Goodput::at_first ? std::optional(limit) : std::nullopt;
}

std::uint64_t bytes_in_flight(Network& network, const Group& group) {
  double bytes = 0;
  for (const Contact& member : group.members) {
    bytes += static_cast<double>(network.on_its_way(member.id).value_or(0));
  }
  return static_cast<std::uint64_t>(bytes * network.bulk_weight());
}

// Beside relayed members, an open port begins with all slices. Its round can then end before its
// results have left, and the contributions can come too fast to be timed. So this times half of
// the backlog as one window, which evens out the stalls after lost packets.
Task<> measure_open_port(Network& network, MeasuredBandwidth& bandwidth, Group group, PeakRate up,
                         PeakRate down) {
  constexpr Duration between_looks = std::chrono::milliseconds(100);
  constexpr Duration longest_stall = std::chrono::seconds(1);
  Loop& loop = network.loop();
  const std::uint64_t backlog = bytes_in_flight(network, group);
  std::uint64_t least = backlog;
  Time least_at = loop.now();
  up.restart(0, least_at);
  while (least > backlog / 2 && loop.now() - least_at < longest_stall) {
    co_await loop.sleep_for(between_looks);
    const std::uint64_t left = bytes_in_flight(network, group);
    if (left == 0 || left > least + backlog / 4) break;  // idle since some time, or the next round
    if (left < least) least_at = loop.now();
    least = std::min(least, left);
  }
  up.moved(backlog - least, least_at);
  bandwidth.learn(up, down.bytes_per_second() > 0 ? down : up);
}

void learn_direct(const Round& round, const Group& group, double part, MeasuredBandwidth& bandwidth,
                  SmallRoundRate& small_rounds) {
  bandwidth.learn(round.traffic().up(), round.traffic().down(), part);
  std::uint64_t best = 0;
  for (std::size_t member = 0; member < group.bandwidths.size(); ++member) {
    if (member != group.self) best = std::max(best, group.bandwidths[member]);
  }
  small_rounds.learn(round.start(), static_cast<double>(best));
}

// False if the round measures this peer as one without relayed members would.
bool learn_beside_relays(Network& network, TaskGroup& tasks, MeasuredBandwidth& bandwidth,
                         const Group& group, const RoundTraffic& traffic) {
  if (!has_relayed_beside_open_port(group)) return false;
  const double share = shares_of(group)[group.self];
  if (const auto rate = traffic.rate_through_helpers()) {
    // Contributions to a slice that was taken over start late, and say nothing about the path.
    bandwidth.learn_relayed(share > 0 ? *rate : 0, traffic.up());
    return true;
  }
  if (share * static_cast<double>(group.size()) <= 1) return false;
  tasks.spawn(measure_open_port(network, bandwidth, group, traffic.up(), traffic.down()));
  return true;
}

}  // namespace

// Makes a round hear its frames, for as long as the coroutine lives that runs it.
class AllReduce::Running {
 public:
  Running(AllReduce& all_reduce, Round& round) : all_reduce_(all_reduce), id_(round.id()) {
    MOSHPIT_ASSERT(all_reduce_.running_ == nullptr);
    all_reduce_.running_ = &round;
  }
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;
  ~Running() {
    auto& finished = all_reduce_.finished_;
    finished.push_back(id_);
    if (finished.size() > remembered_rounds) finished.pop_front();
    all_reduce_.running_ = nullptr;
  }

 private:
  AllReduce& all_reduce_;
  RoundId id_;  // a confirmed round is destroyed before this
};

AllReduce::AllReduce(Network& network, double weight_limit, Codec codec)
    : network_(network),
      weight_limit_(weight_limit),
      codec_(codec),
      goodput_(slow_line(network).value_or(Goodput::at_first)),
      bandwidth_(slow_line(network).value_or(0)),
      early_came_(network.loop()),
      tasks_(network.loop()) {
  MOSHPIT_ASSERT(weight_limit > 0 && weight_limit <= largest_weight_limit);
  tasks_.spawn(forget_early());
  network_.serve(Protocol::reduce, *this);
}

AllReduce::~AllReduce() { network_.stop_serving(Protocol::reduce); }

RoundLimits AllReduce::limits(const Group& group, std::size_t elements) const {
  RoundMeasurements measured;
  measured.members = group.size();
  measured.elements = elements;
  measured.goodput = goodput_.bytes_per_second();
  const auto shares = shares_of(group);
  measured.claimed = seconds_a_byte(group, shares);
  measured.largest_share = std::ranges::max(shares);
  measured.compression = bits_per_value(Codec::fp32) / bits_per_value(codec_);
  measured.bulk_weight = network_.bulk_weight();
  for (const Contact& member : group.members) {
    if (member.id == network_.id()) continue;
    measured.patience = std::max(measured.patience, network_.patience(member.id));
    const Duration round_trip = network_.round_trip(member.id).value_or(Duration{0});
    measured.round_trip = std::max(measured.round_trip, round_trip);
  }
  measured.has_full_queues = overlaps_;
  return round_limits(measured);
}

void AllReduce::learn_from(const RoundReport& round) {
  const auto moved = static_cast<double>(std::max(round.bytes_sent, round.bytes_received));
  goodput_.learn(static_cast<std::uint64_t>(moved * network_.bulk_weight()), round.reducing);
}

RoundPlan AllReduce::plan(const Group& group, std::size_t elements, RoundLimits limits) const {
  RoundPlan plan;
  plan.id = group.id;
  plan.self = group.self;
  plan.limits = limits;
  plan.weight_limit = weight_limit_;
  plan.codec = codec_;
  for (const Contact& member : group.members) plan.owners.push_back(member.is_host());
  plan.shares = shares_of(group);
  plan.sites = group.sites;
  const auto chunk_bytes =
      static_cast<double>(encoded_size(codec_, ChunkLayout(elements).chunk_elements()));
  plan.window = window_.value_or(send_window(group.size(), chunk_bytes * network_.bulk_weight()));
  plan.confirms = window_ || elements >= least_confirmed_elements;
  return plan;
}

Task<RoundReport> AllReduce::reduce(Group group, WeightedVector& vector, RoundLimits limits) {
  let_go_before(group);
  let_go_of_surplus();  // they may hold the spare values too
  RoundPlan terms = plan(group, vector.size(), limits);
  const double part = terms.shares[group.self] * static_cast<double>(group.size());
  terms.spare = spare_.take();
  auto round = std::make_unique<Round>(network_, group, std::move(terms), vector);
  Running running(*this, *round);
  replay_early(*round);
  co_await round->run();
  Values before = vector.values;  // others take their place
  co_await round->assign(vector);
  if (!before.empty()) keep_spare(std::move(before), vector.values);
  RoundReport report = round->report();
  most_buffered_ = round->reducer().counters().most_buffered;
  const std::uint64_t moved = std::max(report.bytes_sent, report.bytes_received);
  const RoundTraffic& traffic = round->traffic();
  goodput_.learn(traffic.on_the_wire(moved), report.reducing);
  // Deadlines follow what a peer says of its line: one that never owns anything, or came to no end,
  // takes what it has seen as it is.
  const bool compares = group.members[group.self].is_host() && round->reducer().finished();
  if (!learn_beside_relays(network_, tasks_, bandwidth_, group, traffic))
    learn_direct(*round, group, compares ? part : 1, bandwidth_, small_rounds_);
  if (round->reducer().finished()) go_on_answering(std::move(round));
  co_return report;
}

// Who is in this group is through with the rounds before: what a codec wrote in one that had no
// other members is of no use any more. To free it here takes some milliseconds and leaves the next
// round as much room. Plain values are memory for that one.
void AllReduce::let_go_before(const Group& group) {
  std::erase_if(finished_rounds_, [&](const auto& round) {
    if (overlaps_ && round->id() == latest_finished_) return false;
    return !round->reducer().has_results_in_place() && round->has_no_members_besides(group);
  });
}

// What the caller has kept a hold of it may write its next values over (Values::written). Then what
// a codec has decoded serves, as soon as the caller has let go of that; and of plain values those
// of a round that answers no more.
void AllReduce::keep_spare(Values before, const Values& after) {
  if (SharedDraft::is_free(before)) {
    spare_.offer(std::move(before));
  } else if (codec_ != Codec::fp32 && after.data() != before.data()) {
    spare_.offer(after);
  }
}

void AllReduce::go_on_answering(std::unique_ptr<Round> round) {
  finished_rounds_.push_back(std::move(round));
  const Round& last = *finished_rounds_.back();
  latest_finished_ = last.id();
  tasks_.spawn(let_go(last.id(), last.answers_until()));
  let_go_of_confirmed();
}

void AllReduce::let_go_of_confirmed() {
  const auto is_confirmed = [](const auto& round) { return round->reducer().is_confirmed(); };
  for (const auto& round : finished_rounds_) {
    if (is_confirmed(round)) spare_.offer(round->reducer().held_values());
  }
  std::erase_if(finished_rounds_, is_confirmed);
}

// The last one stays always; each holds as much as its vector.
bool AllReduce::has_surplus() const {
  const std::size_t rounds = finished_rounds_.size();
  return rounds > 1 && rounds * finished_rounds_.back()->bytes() > most_finished_bytes;
}

void AllReduce::let_go_of_surplus() {
  while (has_surplus()) {
    spare_.offer(finished_rounds_.front()->reducer().held_values());
    finished_rounds_.pop_front();
  }
}

Task<> AllReduce::let_go(RoundId id, Time deadline) {
  if (has_surplus()) co_await network_.loop().sleep_for(before_freeing);
  let_go_of_surplus();
  co_await network_.loop().sleep_until(deadline);
  std::erase_if(finished_rounds_, [&](const auto& round) { return round->id() == id; });
  if (id == latest_finished_) spare_ = {};
}

Round* AllReduce::finished_round(const RoundId& id) const {
  const auto found =
      std::ranges::find_if(finished_rounds_, [&](const auto& round) { return round->id() == id; });
  return found == finished_rounds_.end() ? nullptr : found->get();
}

void AllReduce::replay_early(Round& round) {
  for (EarlyFrames::Frame& frame : early_.take(round.id(), network_.loop().now())) {
    round.hear(frame.from, std::move(frame.bytes));
  }
  for (const auto& [id, member] : early_declined_) {
    if (id == round.id()) round.declined(member);
  }
  early_declined_.clear();
}

// A frame that is no chunk at all is shown to a running round, which names its sender.
void AllReduce::hear(const PeerId& from, Bytes message) {
  const auto round = round_of(message);
  if (running_ && (!round || *round == running_->id()))
    return running_->hear(from, std::move(message));
  if (!round) return;
  if (Round* finished = finished_round(*round)) {
    finished->hear(from, std::move(message));
    return let_go_of_confirmed();
  }
  const bool is_over = std::ranges::find(finished_, *round) != finished_.end();
  if (is_over) return decline(from, message);
  early_.keep(from, *round, std::move(message), network_.loop().now());
  early_came_.set();
}

// Who takes stock of a round that this peer has let go of is not to wait for its answer.
void AllReduce::decline(const PeerId& to, ByteView message) {
  const auto note = decode_reduce_note(message, std::nullopt);
  if (!note || !std::holds_alternative<TakeStock>(note->content)) return;
  const Bytes answer = encode(ReduceNote{note->round, note->ballot, LeftOut{}});
  network_.tell(to, Protocol::reduce, answer, Priority::control);
}

// A peer that rests hears nothing more, and would keep for ever what came last.
Task<> AllReduce::forget_early() {
  Loop& loop = network_.loop();
  while (true) {
    co_await early_came_.wait();  // no deadline: others are early or they are not
    early_came_.reset();
    for (auto oldest = early_.forgets_at(); oldest; oldest = early_.forgets_at()) {
      co_await loop.sleep_until(*oldest);
      early_.forget_old(loop.now());
    }
  }
}

void AllReduce::declined(const RoundId& round, const PeerId& member) {
  if (running_ && running_->id() == round) return running_->declined(member);
  early_declined_.emplace_back(round, member);
  if (early_declined_.size() > group_size_limit) early_declined_.pop_front();
}

// There is nothing to ask: chunks are one-way.
Task<Bytes> AllReduce::answer(Contact, Bytes) {
  Bytes nothing;
  co_return nothing;
}

// A link that was given up is dialled again: the other side did not know of this round yet.
void AllReduce::disconnected(const PeerId& peer, LinkEnd end) {
  if (end == LinkEnd::given_up) return;
  if (running_) running_->disconnected(peer, end);
  for (const auto& round : finished_rounds_) round->disconnected(peer, end);
}

}  // namespace moshpit
