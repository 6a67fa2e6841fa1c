// Matchmaking: this peer's conversations with the others that share its grid key, until a group
// stands.
//
// Who announced under the key is learnt elsewhere (the directory) and suggested here. The pure
// Matchmaker (matchmaker.hpp) decides whom to ask, whom to accept, when to start; the coroutines
// here only carry. One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/address.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "match/early_questions.hpp"
#include "match/kept_group.hpp"
#include "match/late_rounds.hpp"
#include "match/matchmaker.hpp"
#include "match/run_clock.hpp"
#include "match/search.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"
#include "net/network.hpp"
#include "wire/group.hpp"
#include "wire/match_messages.hpp"

namespace moshpit {

class Matchmaking final : public Service {
 public:
  Matchmaking(Network& network, RunId run);
  ~Matchmaking() override;

  // Finds a group. Nothing if nobody else came in time: at most Matchmaker::overtime after the
  // patience. Destroying the task takes leave of everybody. One search at a time.
  Task<std::optional<Group>> find_group(Search search);

  // Tries to renew the kept group. If that gives nothing, call find_group() for the same time.
  // Terms queue behind the previous round's chunks, so their deadline counts from the latest one.
  // They may wait for `queue` behind those between other peers.
  Task<std::optional<Group>> renew_group(RoundTime time, RenewalTerms terms,
                                         std::function<Time()> latest_chunk, Duration queue);
  // Until another member of the kept group has begun this step, however long that takes.
  Task<> await_member_in(std::uint64_t step);
  KeptGroup& kept() { return kept_; }
  // Whether a linked peer that accepts connections is known to be averaging.
  bool expects_host() const;

  // The following four tell of the key of the search under way, and are ignored at other times.
  // Somebody announced itself there.
  void suggest(const Contact& peer);
  // It has taken its leave.
  void left(const PeerId& peer);
  // Everybody who had announced itself before has been suggested.
  void informed();
  // Peers that accept no connections and find no group elsewhere are there: they are waited for
  // until then.
  void expect_guests(Time until);

  // What the current search waits for, as a sentence: "waiting for 1 more peer: 0.3 s of at most
  // 1.5 s".
  std::string explain() const;

  // The newest step that any peer mentioned: the run's clock as others see it.
  std::uint64_t newest_step_seen() const { return clock_.newest(); }

  // The run was at this step when this peer joined it. What others say is measured by it.
  void learn_clock(std::uint64_t step);
  void expect_end_at(std::uint64_t step) { clock_.expect_end_at(step); }
  void expect_frequent_steps() { clock_.expect_frequent_steps(); }

  // This peer begins the step. The others hear of it: peers that still look for a group of an
  // earlier step stop waiting.
  void step_begins(std::uint64_t step);

  // This peer comes to whatever step the others are at by then.
  void comes_at(Time time) { comes_ = time; }

  // While it is busy, this peer asks those that search for a later round to wait for it.
  void set_busy(bool is_busy) { attending_ = is_busy ? Attending::busy : Attending::idle; }
  // Until then, or until knock(), it tells them not to wait.
  void stand_aside();
  // It is busy, and will come to the first step after this one that waits for it.
  void knock(std::uint64_t step, bool tells_kept_group);
  // The newest step in whose first round it has asked somebody to wait.
  std::uint64_t awaited_in() const { return awaited_in_; }

  // Until some peer has mentioned a step newer than this one; earlier if the deadline comes.
  Task<> await_newer_step(std::uint64_t step, Time deadline);

  // Calls `listener`, from the loop, when a member of a round tells that it does not take part: it
  // had stopped waiting for the leader when the group was assembled, and may be in another one.
  // Nothing will come from it.
  void when_declined(std::function<void(const RoundId&, const PeerId&)> listener) {
    declined_ = std::move(listener);
  }

  // Questions about groups that this peer does not look for yet, that it keeps at the moment.
  std::size_t early_questions() const { return early_.size(); }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  class Scope;
  enum class Attending : std::uint8_t { idle, busy, aside };

  void begin(const Search& search, Scope& scope);
  void end();
  bool proceed();
  std::optional<Group> group() const;
  bool searching() const { return maker_ && !maker_->over(); }
  bool searches(const DirectoryKey& key) const {
    return searching() && maker_->search().key == key;
  }

  bool is_outdated(const Search& search) const;
  Task<> report_delays();
  void follow_kept();
  void carry_out_all();
  void carry_out(const MatchAction& action);
  void tell(const PeerId& to, const MatchNote& note);
  Task<> ask(Contact to, MatchQuestion question);
  void conclude(const PeerId& peer, const MatchQuestion& question,
                const std::optional<MatchAnswer>& answer);

  MatchAnswer answer_for_key(const Contact& from, const MatchQuestion& question);
  MatchAnswer answer_for_another_key(const Contact& from, const MatchQuestion& question);
  void hear(const PeerId& from, const Assembled& assembled);
  void hear(const PeerId& from, const Withdrawal& withdrawal);
  void hear(const PeerId& from, const Redirection& redirection);
  void hear(const PeerId& from, const Declined& declined);
  void hear(const PeerId& from, const StepBegun& begun);
  void hear(const PeerId& from, const Renewal& renewal);
  void hear(const PeerId& from, const RoundLate& late);
  void hear_clock(const PeerId& from, std::uint64_t step);
  void advance_clock(std::uint64_t step);

  Time now() const { return network_.loop().now(); }

  Network& network_;
  RunId run_;
  std::optional<Matchmaker> maker_;  // of the last search, for which it still answers
  // A leader may announce a group twice, and its round may still run during the next search.
  std::optional<RoundId> joined_before_;
  Scope* scope_ = nullptr;  // of the search under way
  KeptGroup kept_{run_};
  EarlyQuestions early_;
  LateRounds late_;
  Time comes_{};
  Attending attending_ = Attending::idle;
  std::uint64_t awaited_in_ = 0;
  std::uint64_t left_out_ = 0;  // this peer comes to no step up to this one
  std::uint64_t knocked_in_ = 0;
  RunClock clock_;
  std::function<void(const RoundId&, const PeerId&)> declined_;
  Event changed_;
  Event clock_moved_;
  TaskGroup conversations_;
};

}  // namespace moshpit
