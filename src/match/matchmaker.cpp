#include "match/matchmaker.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <utility>

#include "match/assemble.hpp"
#include "moshpit/grid.hpp"

namespace moshpit {

Matchmaker::Matchmaker(Contact self, RunId run, Search search, Time now, Random random)
    : run_(run),
      search_(std::move(search)),
      random_(random),
      began_(now),
      grace_until_(now + std::min(search_.grace, search_.patience)),
      lead_until_(now + search_.patience),
      give_up_(lead_until_ + overtime),
      candidates_(std::move(self), search_),
      first_arrival_(now),
      last_arrival_(now) {}

void Matchmaker::expect_guests(Time until) {
  const bool waited_for_all = !search_.guests_expected && search_.grace >= search_.patience;
  search_.guests_expected = true;
  const Time end = std::min(until, lead_until_);
  grace_until_ = waited_for_all ? end : std::max(grace_until_, end);
}

void Matchmaker::early_candidate(const Contact& peer, Time since) {
  if (Candidate* const candidate = candidates_.learn(peer)) candidate->waits = true;
  first_arrival_ = std::min(first_arrival_, since);
}

// --- questions of others ---

MatchAnswer Matchmaker::answer_accepted(Time now) const {
  MatchAnswer answer;
  answer.reply = MatchReply::accepted;
  answer.remaining = over_ ? Duration{0} : patience_ends() - now;
  return answer;
}

MatchAnswer Matchmaker::answer_redirect() const {
  MatchAnswer answer;
  answer.reply = MatchReply::redirect;
  answer.leader = tie_->peer;
  return answer;
}

MatchAnswer Matchmaker::answer_when_over() const {
  MatchAnswer answer;
  answer.reply = assembled_ ? MatchReply::started : MatchReply::elsewhere;
  if (!assembled_) return answer;
  for (const Contact& member : assembled_->group.members) answer.members.push_back(member.id);
  return answer;
}

MatchAnswer Matchmaker::join(Time now, const Contact& peer, std::uint32_t number, JoinTerms terms) {
  const auto follower = followers_.find(peer.id);
  const bool follows_me = follower != followers_.end() && follower->second.number == number;
  if (over_) {
    if (follows_me && assembled_) act(MatchAction::Kind::assembled, peer);  // it was not told yet
    return answer_when_over();
  }
  if (follows_me) return answer_accepted(now);  // it makes sure that this peer is alive
  // The answer that it waited for came at this moment, or whoever asks can lead those who are left.
  const bool enough = !tie_ && peer.is_host();
  if (full() && (enough || should_start(now))) {
    start();
    return answer_when_over();
  }
  Candidate* const candidate = candidates_.hear_from(peer);
  if (candidate && peer.addresses.empty()) candidate->contact = peer;  // whatever its record says
  if (tie_ && (tie_->followed || full())) return answer_redirect();
  MatchAnswer refusal;
  const bool may_follow = candidate && can_lead() && candidates_.comes_after_me(*candidate);
  if (!may_follow || number <= candidate->withdrawn) return refusal;
  refusal.reply = MatchReply::elsewhere;
  if (is_crowded()) return refusal;
  followers_.insert_or_assign(peer.id, Follower{peer, number, std::move(terms)});
  last_arrival_ = now;
  if (should_start(now)) start();
  return answer_accepted(now);
}

// Also while the leader has not answered: nobody else may tell the one who hails of that leader, or
// the leader of it.
MatchAnswer Matchmaker::hail(const Contact& peer) {
  if (over_) return answer_when_over();
  candidates_.hear_from(peer);
  candidates_.set_standing(peer.id, Standing::fresh);
  if (tie_ && tie_->peer.id != peer.id) return answer_redirect();
  MatchAnswer answer;
  answer.reply = MatchReply::noted;
  return answer;
}

// --- answers to own questions ---

bool Matchmaker::is_tied_to(const PeerId& peer, std::uint32_t number) const {
  return tie_ && tie_->peer.id == peer && tie_->number == number;
}

void Matchmaker::answered(Time now, const PeerId& peer, std::uint32_t number,
                          const MatchAnswer& answer) {
  if (over_ || !is_tied_to(peer, number)) return;  // withdrawn meanwhile
  if (answer.reply == MatchReply::accepted) return follow(now, answer.remaining);
  // The group is with this peer in it, and comes again.
  if (tie_->followed && candidates_.names_me(answer)) return follow(now, Duration{0});
  lose_tie(now, Standing::later);
  candidates_.learn_from(peer, answer);
  await_who_comes(now, peer, answer);
}

// It trains, and is through with its batch by then.
void Matchmaker::await_who_comes(Time now, const PeerId& peer, const MatchAnswer& answer) {
  Candidate* const candidate = candidates_.find(peer);
  if (!candidate || answer.reply != MatchReply::later || answer.remaining == Duration{0}) return;
  const Time comes = now + answer.remaining;
  candidate->late = comes > began_ + search_.longest;
  if (candidate->late) return;
  lead_until_ = std::max(lead_until_, comes + leader_margin);
  give_up_ = std::max(give_up_, lead_until_ + overtime);
}

void Matchmaker::follow(Time now, Duration remaining) {
  const Time starts = now + remaining + leader_margin;
  give_up_ = std::max(give_up_, std::min(starts, began_ + search_.longest));
  tie_->until = std::min(give_up_, starts);
  tie_->check_at = now + check_interval;
  if (std::exchange(tie_->followed, true)) return;
  tie_->since = now;
  disband(tie_->peer);
}

void Matchmaker::unreachable(Time now, const PeerId& peer, std::uint32_t number) {
  if (!over_ && is_tied_to(peer, number)) give_up(now);
}

void Matchmaker::hail_answered(Time now, const PeerId& peer, const MatchAnswer& answer) {
  if (over_) return;
  await_who_comes(now, peer, answer);
  Candidate* const candidate = candidates_.find(peer);
  if (candidate) candidate->doubted = false;
  const bool is_back = candidate && candidate->standing == Standing::unreachable;
  if (is_back && answer.reply == MatchReply::noted) candidate->standing = Standing::fresh;
  candidates_.learn_from(peer, answer);
}

void Matchmaker::hail_failed(const PeerId& peer) {
  if (over_ || followers_.contains(peer)) return;
  // Nobody can dial one that accepts no connections: it comes by itself, or not at all.
  Candidate* const candidate = candidates_.find(peer);
  if (candidate && !candidate->contact.is_host()) {
    candidate->silent = true;
  } else {
    candidates_.set_standing(peer, Standing::unreachable);
  }
}

// --- notes of others ---

// It may have withdrawn because it took this peer for dead: another hail shows that it is not.
void Matchmaker::withdrew(const PeerId& peer, std::uint32_t number) {
  Candidate* const candidate = candidates_.find(peer);
  if (!candidate) return;
  candidate->hailed = false;
  candidate->withdrawn = std::max(candidate->withdrawn, std::optional(number));
  const auto follower = followers_.find(peer);
  if (follower != followers_.end() && follower->second.number <= number) followers_.erase(follower);
}

void Matchmaker::redirected(Time now, const PeerId& by, const Redirection& redirection) {
  if (over_ || !candidates_.find(by)) return;
  candidates_.learn_leader(redirection.leader);
  if (is_tied_to(by, redirection.number)) lose_tie(now, Standing::later);
}

// Also the group of a leader that this peer has given up because its answer was late: the others
// count on it there, and whomever it asks or follows now can still be told.
bool Matchmaker::joins(const PeerId& leader, const Assembled& assembled) {
  if (assembled_ && assembled_->group.id == assembled.group.id) return true;  // told twice
  const auto in_range = [&](std::uint32_t digit) { return digit < search_.group_size; };
  const std::vector<std::uint32_t>& digits = assembled.group.digits;
  const bool fits = assembled.key == search_.key && assembled.group.time == search_.time &&
                    digits.size() <= most_in_group(search_.group_size) &&
                    std::all_of(digits.begin(), digits.end(), in_range);
  const Candidate* const candidate = candidates_.find(leader);
  if (over_ || !fits || !candidate || !candidate->asked) return false;
  if (tie_ && tie_->peer.id != leader) withdraw();
  tie_.reset();
  disband(std::nullopt);
  assembled_ = assembled;
  over_ = true;
  return true;
}

// If it lives on, another hail brings it back, or this peer asks it once more.
void Matchmaker::disconnected(Time now, const PeerId& peer) {
  followers_.erase(peer);
  if (Candidate* const candidate = candidates_.find(peer)) {
    candidate->withdrawn.reset();
    candidate->doubted = true;
    candidate->hailed = false;
  }
  if (!follows() || tie_->peer.id != peer) return;
  give_up(now);
  if (!can_lead()) candidates_.set_standing(peer, Standing::fresh);  // nobody can hail this peer
}

// --- decisions ---

void Matchmaker::hurry(Time now) {
  search_.longest = Duration{0};
  lead_until_ = std::min(lead_until_, now + search_.courtesy);
  give_up_ = std::min(give_up_, lead_until_ + second_patience);
}

void Matchmaker::tick(Time now) {
  if (over_) return;
  grace_over_ = now >= grace_until_;
  if (tie_ && now >= tie_->until) give_up(now);
  if (should_start(now)) return start();
  if (now >= lead_until_ && !followers_.empty()) return withdraw();
  if (now >= give_up_) return abandon();
  if (tie_) return check_leader(now);
  if (Candidate* const best = candidates_.best_to_ask()) return ask(*best);
  if (now >= lead_until_ || nobody_missing()) return abandon();
  hail_the_others();
}

Time Matchmaker::next_deadline() const {
  if (follows()) return std::min(tie_->until, tie_->check_at);
  if (tie_ && followers_.empty()) return give_up_;
  const Time end = tie_ ? lead_until_ : patience_ends();
  return grace_over_ ? end : std::min(end, grace_until_);
}

bool Matchmaker::full() const { return followers_.size() + 1 >= search_.group_size; }

bool Matchmaker::is_crowded() const {
  return followers_.size() + 1 >= most_in_group(search_.group_size);
}

// Nobody waits for more: not even for guests, who have nowhere else to go.
bool Matchmaker::complete() const {
  const auto is_missing_guest = [this](const auto& entry) {
    return !entry.second.contact.is_host() && is_missing(entry.second);
  };
  // For those who are missing then there is no room, but the other groups wait as long.
  if (is_crowded()) return grace_over_ || !search_.guests_expected;
  if (!full() || search_.guests_expected) return nobody_missing();
  return std::ranges::none_of(candidates_.all(), is_missing_guest);
}

// Not while a question is open: the one that was asked may start its group with this peer at this
// moment. Only when patience is over the followers, who were promised that, come first.
bool Matchmaker::should_start(Time now) const {
  if (followers_.empty()) return false;
  return now >= patience_ends() || (complete() && !tie_);
}

// Whoever joined at the last moment may have led others and lost patience itself: that it takes
// back its question is known a round trip later. Followers grant a leader more than that.
Time Matchmaker::patience_ends() const {
  if (followers_.empty()) return lead_until_;
  const Time latest = std::min(lead_until_ + leader_margin / 2, give_up_);
  return std::clamp(last_arrival_ + search_.round_trip, lead_until_, latest);
}

// Whoever announced itself comes, unless it cannot be reached or is in another group.
bool Matchmaker::nobody_missing() const {
  const bool has_everybody = search_.everybody > 0 && followers_.size() + 1 >= search_.everybody;
  if (!has_everybody && (!informed_ || !grace_over_)) return false;
  return std::ranges::none_of(candidates_.all(),
                              [this](const auto& entry) { return is_missing(entry.second); });
}

bool Matchmaker::is_missing(const Candidate& candidate) const {
  const bool may_come =
      candidate.standing == Standing::fresh || candidate.standing == Standing::later;
  const bool given_up = candidate.doubted || candidate.late || (candidate.silent && grace_over_);
  return may_come && !given_up && !followers_.contains(candidate.contact.id);
}

void Matchmaker::ask(Candidate& candidate) {
  candidate.asked = true;
  tie_ = Tie{candidate.contact, ++questions_};
  act(MatchAction::Kind::join, candidate.contact, questions_);
}

void Matchmaker::hail_the_others() {
  if (!can_lead()) return;
  for (auto& [id, candidate] : candidates_.all()) {
    const bool knows_me = candidate.hailed || followers_.contains(id);
    if (knows_me || candidate.standing == Standing::gone) continue;
    candidate.hailed = true;
    act(MatchAction::Kind::hail, candidate.contact);
  }
}

void Matchmaker::forget_hails() {
  for (auto& [id, candidate] : candidates_.all()) candidate.hailed = false;
}

// Whoever waits for this peer goes to its leader, or on among themselves if there is none.
void Matchmaker::disband(const std::optional<Contact>& leader) {
  for (const auto& [id, follower] : followers_) {
    act(MatchAction::Kind::redirect, follower.contact, follower.number, leader);
  }
  followers_.clear();
  if (!leader) return;
  for (auto& [id, candidate] : candidates_.all()) {
    if (!std::exchange(candidate.waits, false)) continue;
    act(MatchAction::Kind::redirect, candidate.contact, 0, leader);
  }
}

// The next check is due when this one was answered.
void Matchmaker::check_leader(Time now) {
  if (now < tie_->check_at) return;
  tie_->check_at = Time::max();
  act(MatchAction::Kind::join, tie_->peer, tie_->number);
}

void Matchmaker::give_up(Time now) {
  act(MatchAction::Kind::withdraw, tie_->peer, tie_->number);
  lose_tie(now, Standing::unreachable);
  extend_patience(now);
}

// The others who lost the same leader may believe that this peer still follows it: they are hailed
// again.
void Matchmaker::lose_tie(Time now, Standing standing) {
  candidates_.set_standing(tie_->peer.id, standing);
  const bool followed = tie_->followed;
  tie_.reset();
  if (!followed) return;
  forget_hails();
  extend_patience(now);
}

void Matchmaker::withdraw() {
  if (!tie_) return;
  act(MatchAction::Kind::withdraw, tie_->peer, tie_->number);
  tie_.reset();
}

void Matchmaker::extend_patience(Time now) {
  lead_until_ = std::max(lead_until_, std::min(give_up_, now + second_patience));
}

void Matchmaker::start() {
  withdraw();
  const Contact& self = candidates_.self();
  Members members = {{self, {search_.bandwidth, search_.note}}};
  std::set<PeerId> apart;
  for (const auto& [id, follower] : followers_) {
    apart.insert(follower.terms.apart.begin(), follower.terms.apart.end());
    if (follower.terms.content != search_.content) search_.content = 0;  // from now on that of all
  }
  for (const auto& [id, follower] : followers_) {
    const bool is_apart = apart.contains(id);
    members[is_apart ? Contact{id, {}} : follower.contact] = {follower.terms.bandwidth,
                                                              follower.terms.note};
  }
  assembled_ = assemble(search_, run_, self.id, members, random_.next());
  assembled_->group.spread = last_arrival_ - first_arrival_;
  for (const auto& [id, follower] : followers_) {
    act(MatchAction::Kind::assembled, follower.contact);
  }
  over_ = true;
}

void Matchmaker::abandon() {
  if (std::exchange(over_, true)) return;
  withdraw();
  disband(std::nullopt);
}

void Matchmaker::act(MatchAction::Kind kind, const Contact& peer, std::uint32_t number,
                     std::optional<Contact> leader) {
  actions_.push_back(MatchAction{kind, peer, number, std::move(leader)});
}

std::vector<MatchAction> Matchmaker::take_actions() { return std::exchange(actions_, {}); }

std::string Matchmaker::explain(Time now) const {
  const auto spent = [now](Time since, Time until) {
    return fmt::format("{:.1f} s of at most {:.1f} s", seconds(now - since),
                       seconds(until - since));
  };
  if (assembled_) return fmt::format("in a group of {}", assembled_->group.size());
  if (over_) return "alone: no other peer joined in time";
  if (follows()) {
    return fmt::format("waiting for {} to start the group: {}", tie_->peer.id.brief(),
                       spent(tie_->since, tie_->until));
  }
  if (tie_) {
    return fmt::format("asking {} to join its group: {}", tie_->peer.id.brief(),
                       spent(began_, give_up_));
  }
  const std::size_t missing = full() ? 1 : search_.group_size - 1 - followers_.size();
  return fmt::format("waiting for {} more peer{}: {}", missing, missing == 1 ? "" : "s",
                     spent(began_, lead_until_));
}

}  // namespace moshpit
