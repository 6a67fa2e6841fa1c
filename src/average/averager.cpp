#include "average/averager.hpp"

#include <algorithm>
#include <bit>
#include <fmt/format.h>
#include <utility>

#include "average/outcome.hpp"
#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/provenance.hpp"
#include "codec/codec.hpp"
#include "reduce/agreement.hpp"
#include "reduce/partition.hpp"

namespace moshpit {
namespace {

StepOutcome outcome_of(StepReport report, WeightedVector vector, Reviewer* reviewer) {
  const ChunkLayout layout(vector.size());
  StepOutcome outcome;
  outcome.chunk_elements = layout.chunk_elements();
  for (std::size_t chunk = 0; chunk < layout.count(); ++chunk) {
    outcome.chunks.push_back(outcome_of_chunk(report, chunk));
    const bool lacks_mean = !vector.packed.empty() && outcome.chunks.back() == ChunkOutcome::kept;
    if (lacks_mean) vector.packed.chunks[chunk] = {};
  }
  if (reviewer) reviewer->keep_mean(std::move(vector.packed));
  outcome.values = std::move(vector.values);
  outcome.report = std::move(report);
  return outcome;
}

}  // namespace

Averager::Averager(Network& network, Directory& directory, AveragerOptions options)
    : network_(network),
      directory_(directory),
      surveyor_(network, directory, options.run, options.grid, options.largest_group,
                [this] { return newest_step(); }),
      choice_(surveyor_.at(0), options.largest_group),
      key_(GridKey::at_place(options.grid, 0)),
      claims_(network, directory, options.run, options.grid),
      matchmaking_(network, options.run),
      all_reduce_(network, options.weight_limit, options.state_codec),
      states_{options.state_codec, {}},
      changes_{options.change_codec, {}, std::move(options.change_tensor_starts)} {
  matchmaking_.when_declined(
      [this](const RoundId& round, const PeerId& member) { all_reduce_.declined(round, member); });
  surveyor_.when_lost([this](const PeerId& peer, LinkEnd end) { note_lost(peer, end); });
  surveyor_.when_changed([this] { move_to_coming_shape(); });
  if (options.fleet) {
    fleet_.emplace(network, directory, matchmaking_, options.run, *std::move(options.fleet));
    all_reduce_.expect_overlap();
    matchmaking_.expect_frequent_steps();
  }
  // A grid that follows its peers began for as many as were expected, about.
  patience_.expect_holes(options.largest_group > 0);
}

Task<StepOutcome> Averager::step(StepRequest request, Reviewer* reviewer) {
  reviewer_ = reviewer;
  begin_step(request);
  Travel& travel = travel_of(request.what);
  WeightedVector vector = prepare(request, travel);
  StepReport report{clock_, {}, Duration{0}};
  std::vector<Values> kept;
  const Time began = step_began_;
  for (std::uint32_t i = 0, rounds = fleet_ ? 1 : choice_.rounds(); i < rounds; ++i) {
    const RoundTime time{report.step, i};
    Task<RoundReport> next =
        fleet_ ? fleet_round(time, vector, request.submission.get()) : round(time, vector);
    auto round_report = co_await next;
    report.rounds.push_back(std::move(round_report));
    if (request.keep_each_round) kept.push_back(vector.values);
  }
  if (clock_ == report.step) co_await conclude_step(request.unhurried);
  report.duration = network_.loop().now() - began;
  if (travel.codec != Codec::fp32) travel.debts[request.fragment].take_back(vector);
  StepOutcome outcome = outcome_of(std::move(report), std::move(vector), reviewer);
  outcome.values_after_round = std::move(kept);
  co_return outcome;
}

Task<> Averager::conclude_step(bool is_unhurried) {
  const std::uint64_t step = clock_;
  if (is_unhurried && choice_.saw_hole() && anybody_there()) {
    const Time schedule_ends = step_began_ + patience_.until_end_of(choice_.rounds() - 1);
    co_await matchmaking_.await_newer_step(clock_, schedule_ends);
  }
  co_await sit_out_an_outage();
  if (clock_ == step) end_step();
}

// Whoever is cut off averages no faster than it did with the others: it is to be where they are
// when it is back, and neither to carry the run's clock away nor to end the run alone. Peers that
// accept no connections are cut off from one another when their host takes leave.
Task<> Averager::sit_out_an_outage() {
  const auto is_connected = [this](const PeerId& peer) { return network_.connected(peer); };
  const auto& others = encounters_.others();
  if (others.empty() || std::ranges::any_of(others, is_connected)) co_return;
  const Time until = encounters_.outage_ends(step_began_);
  co_await matchmaking_.await_newer_step(clock_, until);
}

bool Averager::anybody_there() const { return !network_.linked_trainers().empty(); }

Averager::Travel& Averager::travel_of(Averaged what) {
  return what == Averaged::state ? states_ : changes_;
}

WeightedVector Averager::prepare(StepRequest& request, Travel& travel) {
  // Members that do not weigh the same go into the next round with another weight, and where nobody
  // has any there is no mean.
  const bool has_content = request.content != 0 && request.weight > 0;
  content_ = has_content ? request.content ^ std::bit_cast<std::uint64_t>(request.weight) : 0;
  all_reduce_.use(travel.codec);
  const bool is_packed = request.submission && !request.submission->change.empty();
  WeightedVector vector =
      is_packed ? WeightedVector::of_packed(request.submission->change, request.weight)
                : WeightedVector(std::move(request.values), request.weight);
  vector_bytes_ = encoded_size(travel.codec, vector.size());
  // On a grid of one dimension all others were in the group that this peer comes from, if any.
  const bool one_group = encounters_.peers() && key_grid().dimensions() == 1;
  patience_.step_begins(vector_bytes_,
                        one_group ? Duration::max() : step_began_ - last_round_began_);
  if (request.fragment < travel.tensor_starts.size()) {
    vector.tensor_starts = travel.tensor_starts[request.fragment];
  }
  if (travel.codec != Codec::fp32) travel.debts[request.fragment].pay_with(vector);
  return vector;
}

void Averager::begin_step(const StepRequest& request) {
  MOSHPIT_ASSERT(fleet_ || !under_way_);
  if (under_way_) end_step();
  if (request.unhurried) patience_.works_for(Duration{0});  // nobody trains between such steps
  under_way_ = true;
  waited_ = Duration{0};
  encounters_.step_begins();
  clock_ = coming_step(request.step);
  step_began_ = network_.loop().now();
  matchmaking_.step_begins(clock_);
  if (fleet_) return matchmaking_.clock_moved().set();  // step_to_join() may have moved
  surveyor_.step_begins();
  take_standpoint(request.rounds);
}

void Averager::end_step() {
  under_way_ = false;
  patience_.saw_step(choice_.saw_hole());
  // By then the first round is over for everybody, and who was in it is written down.
  const Duration settled = patience_.until_end_of(0) + patience_.share();
  const Duration since = network_.loop().now() - step_began_;
  if (fleet_) return encounters_.step_ended(fleet_grid(fleet_->size()), 1, since);
  encounters_.step_ended(key_grid(), choice_.rounds(), since);
  surveyor_.step_ended(clock_, std::max(settled - since, patience_.share()), peers_there());
}

// The directory knows only of those who accept connections, but also where each is alone on a grid
// that is much too large.
double Averager::peers_there() const {
  const auto met = encounters_.peers();
  return met ? *met : static_cast<double>(directory_.estimated_peers());
}

Task<RoundReport> Averager::round(RoundTime time, WeightedVector& vector) {
  if (observer_) observer_->round_begins(time, vector);
  const Time began = network_.loop().now();
  auto group = co_await find_group(time);
  const Duration matching = network_.loop().now() - began;
  waited_ += matching;
  key_ = claims_.key();
  std::string key = key_.text();
  move_on(time, group);
  if (reviewer_) reviewer_->group_formed(group ? &*group : nullptr, choice_.grid(), vector);
  auto report = co_await reduce(std::move(group), vector);
  report.time = time;
  report.grid = choice_.grid();
  report.group = std::move(key);
  report.matching = matching;
  if (reviewer_) reviewer_->round_ended(report);
  if (observer_) observer_->round_ended(report, vector);
  co_return report;
}

Task<RoundReport> Averager::reduce(std::optional<Group> group, WeightedVector& vector) {
  RoundReport alone;
  alone.ended = network_.loop().this_instant();
  if (!group) co_return alone;
  const std::uint64_t content =
      std::exchange(content_, 0);  // of what comes now nobody has made one
  if (content != 0 && group->content == content) {
    content_ = content;
    co_return report_of_agreement(*group, vector, alone.ended);
  }
  const RoundLimits limits = all_reduce_.limits(*group, vector.size());
  auto report = co_await all_reduce_.reduce(*std::move(group), vector, limits);
  report.deadline = limits.round;
  // One that failed lasted until its deadline, and says nothing about lines.
  const bool averaged = report.outcome == RoundOutcome::averaged;
  // A pause of this peer is nothing that lines do.
  const Duration took = std::min(report.reducing, limits.round);
  if (averaged) patience_.saw_reduction(took, vector_bytes_);
  co_return report;
}

Task<RoundReport> Averager::average_state_in(Group group, WeightedVector& state, Extra what) {
  const std::string_view name = what == Extra::merge ? "merge" : "state";
  group.id = RoundId{Hasher().add(as_bytes(name)).add(group.id.bytes).digest()};
  all_reduce_.use(what == Extra::merge ? state.packed.chunks.front().codec : states_.codec);
  const RoundLimits limits = all_reduce_.limits(group, state.size());
  auto report = co_await all_reduce_.reduce(std::move(group), state, limits);
  co_return report;
}

Task<std::optional<Group>> Averager::find_group(RoundTime time) {
  // Without a link to anybody there is nobody to wait for; a newcomer dials first and comes to the
  // next round.
  if (!anybody_there()) co_return std::nullopt;
  const bool hosted = co_await find_host(time);
  if (!hosted) patience_.saw_guests();  // this peer is one, where others have room
  if (!hosted) co_return std::nullopt;
  presence_ = claims_.release();
  if (guests_are_there(time)) patience_.saw_guests();
  const Search search = search_for(time);
  TaskGroup guides(network_.loop());
  guides.spawn(guide(time));
  auto group = co_await matchmaking_.find_group(search);
  apart_in_vain_ = !search.apart.empty() && !group;
  co_return group;
}

// Where nobody accepts connections, nobody can ask anybody for a group: this peer waits, or goes on
// to another key (claims.hpp).
Task<bool> Averager::find_host(RoundTime time) {
  if (accepts()) co_return true;
  Event over(network_.loop());
  TaskGroup waits(network_.loop());
  host_until_ = network_.loop().now() + patience_left(time.round);
  waits.spawn(tell_when_hosted(over));
  waits.spawn(tell_of_newer_step(over, host_until_));
  co_await over.wait_until(host_until_);
  host_until_ = {};
  co_return claims_.hosted().is_set();
}

Duration Averager::patience_left(std::uint32_t round) const {
  const Duration since = network_.loop().now() - step_began_;
  return std::max(patience_.until_end_of(round) - since, patience_.share());
}

Duration Averager::grace_in(std::uint32_t round) const {
  const Duration since_last_round = network_.loop().now() - last_round_began_;
  return patience_.grace_in(round, waited_ + since_last_round, network_.usual_round_trip());
}

Task<> Averager::tell_when_hosted(Event& over) {
  co_await claims_.hosted().wait();  // no deadline: cancelled by whoever waits for `over`
  over.set();
}

Task<> Averager::tell_of_newer_step(Event& over, Time until) {
  co_await matchmaking_.await_newer_step(clock_, until);
  over.set();
}

Search Averager::search_for(RoundTime time) {
  Search search;
  search.key = presence_->key();
  search.time = time;
  search.group_size = choice_.group_size();
  search.everybody = choice_.everybody();
  search.oldest_digit = claims_.key().oldest_digit();
  search.guests_expected = patience_.expects_guests();
  search.content = content_;
  if (reviewer_) search.note = reviewer_->note();
  search.bandwidth = static_cast<std::uint64_t>(all_reduce_.bandwidth());
  search.patience = patience_left(time.round);
  search.longest = patience_.for_latecomers();
  search.grace = grace_in(time.round);
  search.courtesy = patience_.courtesy(network_.usual_round_trip());
  search.round_trip = network_.usual_round_trip();
  search.apart = those_apart();
  return search;
}

// Where everybody cannot reach somebody, nobody would lead: whoever stepped back in vain does not
// do so again in the next round.
std::vector<PeerId> Averager::those_apart() {
  std::vector<PeerId> apart;
  bool others_lead = false;
  std::vector<const Record*> present;
  for (const auto& [peer, record] : presence_->others()) {
    if (claim_kind(record) != ClaimKind::withdrawn) present.push_back(&record);
  }
  for (const Record* record : present) {
    const Contact& peer = record->publisher;
    const bool listens = !peer.addresses.empty();
    const bool misses_me = cannot_reach(*record, network_.id());
    const auto misses_it = [&peer](const Record* other) { return cannot_reach(*other, peer.id); };
    if ((listens && network_.is_out_of_reach(peer)) || misses_me) {
      apart.push_back(peer.id);
    } else if (listens && std::ranges::none_of(present, misses_it)) {
      others_lead = true;
    }
  }
  if (!others_lead || apart_in_vain_) apart.clear();
  return apart;
}

// Tells the matchmaking who else is under the key, before and after this peer.
Task<> Averager::guide(RoundTime time) {
  while (true) {
    presence_->news().reset();
    suggest_those_present();
    if (!patience_.expects_guests() && guests_are_there(time)) wait_for_guests(time);
    co_await presence_->news().wait();  // no deadline: cancelled when the group stands
  }
}

void Averager::suggest_those_present() {
  for (const auto& [peer, record] : presence_->others()) {
    if (claim_kind(record) == ClaimKind::withdrawn) {
      matchmaking_.left(peer);
    } else {
      matchmaking_.suggest(record.publisher);
    }
  }
  if (presence_->informed()) matchmaking_.informed();
}

// They were not known of when the search began.
void Averager::wait_for_guests(RoundTime time) {
  patience_.saw_guests();
  matchmaking_.expect_guests(network_.loop().now() + grace_in(time.round));
}

// The digits advance only if a group was assembled; a peer that stays alone redraws now and then
// (grid_key.hpp).
void Averager::move_on(RoundTime time, const std::optional<Group>& group) {
  note_group(time, group);
  last_round_began_ = network_.loop().now();
  refuge_ = group ? refuge_after(*group) : std::nullopt;
  presence_.reset();
  key_ = group ? key_.advanced(group->digits[group->self])
               : key_.stayed_alone(network_.loop().random());
  if (time.round + 1 < choice_.rounds()) {
    stand(RoundTime{time.step, time.round + 1}, key_);
  } else {
    claim_on_coming_shape();
  }
}

// Somebody of this group who accepts connections is there in the next round.
std::optional<GridKey> Averager::refuge_after(const Group& group) const {
  for (std::size_t i = 0; i < group.size(); ++i) {
    const bool accepts = group.members[i].is_host();
    if (accepts && i != group.self) return key_.advanced(group.digits[i]);
  }
  return std::nullopt;
}

// Whether more stand under the key of this round than the group has places, and not all can lead.
// Or whether somebody has left another key for this one: after the first round nobody else does.
bool Averager::guests_are_there(RoundTime time) const {
  if (!presence_) return false;
  std::size_t peers = 1;
  bool all_accept = accepts();
  bool came_from_elsewhere = false;
  for (const auto& [peer, record] : presence_->others()) {
    const auto kind = claim_kind(record);
    if (kind == ClaimKind::withdrawn) continue;
    ++peers;
    all_accept = all_accept && record.publisher.is_host();
    came_from_elsewhere = came_from_elsewhere || kind == ClaimKind::newcomer;
  }
  const bool left_another_key = time.round > 0 && came_from_elsewhere;
  return !all_accept && (left_another_key || peers > choice_.group_size());
}

void Averager::note_group(RoundTime time, const std::optional<Group>& group) {
  choice_.saw_group(group ? group->size() : 1);
  if (claims_.is_guest() || guests_are_there(time)) patience_.saw_guests();
  if (group) encounters_.met(network_.loop().now(), *group);
  if (time.round > 0) return;
  if (group) {
    patience_.saw_first_round(group->spread, network_.usual_round_trip());
  } else {
    patience_.saw_nobody(network_.usual_round_trip());
  }
  surveyor_.first_round(time.step, group ? &*group : nullptr);
}

void Averager::note_lost(const PeerId& peer, LinkEnd end) {
  if (end == LinkEnd::left) encounters_.left(peer);
  if (choice_.lost(peer, clock_)) patience_.expect_holes(true);
}

// The step under way goes on as the one that it is.
void Averager::learn_clock(std::uint64_t step) {
  if (!under_way_) clock_ = std::max(clock_, step);
  const bool comes_late = choice_.is_newcomer() && step > 0;
  if (comes_late) patience_.expect_holes(true);
  if (comes_late && anybody_there()) patience_.expect_long_rounds();
  matchmaking_.learn_clock(std::max(clock_, step));
}

bool Averager::leave_out(std::uint64_t step) {
  if (under_way_ || choice_.is_newcomer() || step <= clock_) return false;
  clock_ = step;
  claim_on_coming_shape();
  return true;
}

std::string Averager::explain() const {
  if (!under_way_) return "training locally until the next averaging step";
  if (!anybody_there()) return "no other peer is connected";
  if (fleet_) return fleet_->explain();
  const Time now = network_.loop().now();
  if (presence_ || accepts() || now >= host_until_) return matchmaking_.explain();
  return fmt::format(
      "waiting for a reachable peer: this peer and all others in group {} are outbound-only; at "
      "most {:.1f} s more",
      claims_.key().text(), seconds(host_until_ - now));
}

}  // namespace moshpit
