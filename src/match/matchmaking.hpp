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
  void hear_clock(const PeerId& from, std::uint64_t step);
  Event& clock_moved() { return clock_moved_; }
  void expect_end_at(std::uint64_t step) { clock_.expect_end_at(step); }
  void expect_frequent_steps() { clock_.expect_frequent_steps(); }

  // This peer begins the step. The others hear of it: peers that still look for a group of an
  // earlier step stop waiting.
  void step_begins(std::uint64_t step);

  // This peer comes to whatever step the others are at by then.
  void comes_at(Time time) { comes_ = time; }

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

  void begin(const Search& search, Scope& scope);
  void end();
  bool proceed();
  std::optional<Group> group() const;
  bool searching() const { return maker_ && !maker_->over(); }
  bool searches(const DirectoryKey& key) const {
    return searching() && maker_->search().key == key;
  }

  bool is_outdated(const Search& search) const;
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
  void advance_clock(std::uint64_t step);

  Time now() const { return network_.loop().now(); }

  Network& network_;
  RunId run_;
  std::optional<Matchmaker> maker_;  // of the last search, for which it still answers
  // A leader may announce a group twice, and its round may still run during the next search.
  std::optional<RoundId> joined_before_;
  Scope* scope_ = nullptr;  // of the search under way
  EarlyQuestions early_;
  Time comes_{};
  RunClock clock_;
  std::function<void(const RoundId&, const PeerId&)> declined_;
  Event changed_;
  Event clock_moved_;
  TaskGroup conversations_;
};

}  // namespace moshpit
