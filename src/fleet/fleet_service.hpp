// FleetService: carries the messages between this peer's Election, its Leader while it leads, and
// its StepBook. It decides nothing. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "average/presence.hpp"
#include "fleet/election.hpp"
#include "fleet/step_book.hpp"
#include "match/matchmaking.hpp"

namespace moshpit {

class FleetService final : public Service {
 public:
  // The arguments outlive it. `clock` spreads the global step to peers outside the fleet.
  FleetService(Network& network, Directory& directory, Matchmaking& clock, const RunId& run,
               const RunPlan& plan);
  FleetService(const FleetService&) = delete;
  FleetService& operator=(const FleetService&) = delete;
  ~FleetService() override;

  // `listens` and `is_stepping`: as in Join.
  void enrol(bool listens, bool is_stepping);
  void withdraw();
  void set_neighbors(Neighbors neighbors) { neighbors_ = std::move(neighbors); }
  // Tells the leader, and any that succeeds it before the step is called.
  void announce(Ready ready);

  bool is_enrolled() const { return election_.role() != Election::Role::aside; }
  bool listens() const { return listens_; }
  bool take_refusal() { return std::exchange(is_refused_, false); }
  // A leader has taken it in, and has other members.
  bool is_in_company() const;
  // It has been linked to other trainers for too short a time to know their leader.
  bool is_looking_around() const;
  bool is_passed(std::uint64_t step) const { return step <= passed_; }
  std::uint64_t due() const { return due_; }
  std::string explain() const;
  StepBook& book() { return book_; }
  const StepBook& book() const { return book_; }
  // Wakes its waiters whenever one of the above may have changed.
  Event& news() { return news_; }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void connected(const PeerId& peer) override;
  bool needs_link_to(const PeerId& peer) const override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  void take(const PeerId& from, const Banner& banner);
  void take(const PeerId& from, Join join);
  void take(const PeerId& from, const Welcome& welcome);
  void take(const PeerId& from, Ready ready);
  void take(const PeerId& from, StepCall call);
  void take(const PeerId& from, StepPart part, std::size_t bytes = 0);
  void take(const PeerId& from, const Seal& seal);
  void take(const PeerId& from, const Fetch& fetch) { book_.hear(from, fetch); }
  void take(const PeerId& from, const Signal& signal);
  std::optional<Contact> as_member(const PeerId& peer);
  void lose(const PeerId& peer, bool is_lost);
  void send(Letters letters);
  void send_join();
  void repeat_notes();
  void follow_election();
  Time lead();
  Time advance();
  std::vector<PeerId> strangers() const;
  Task<> keep_advancing();
  Task<> keep_greeting();
  Task<> court_other_leaders();
  Time now() const { return network_.loop().now(); }

  Network& network_;
  Directory& directory_;
  Matchmaking& clock_;
  DirectoryKey leaders_key_;
  const RunPlan& plan_;
  Courier courier_;
  StepBook book_;
  Election election_;
  std::optional<Leader> leader_;
  std::deque<FleetMessage> own_mail_;
  bool listens_ = false;
  bool is_refused_ = false;
  bool is_stepping_ = false;
  bool is_welcome_ = false;  // since its latest Join
  Neighbors neighbors_;
  std::vector<Ready> announced_;
  std::uint64_t due_ = 0;
  std::uint64_t passed_ = 0;
  Time looks_around_until_{};
  Time advances_at_{};
  Event changed_;
  Event news_;
  TaskGroup while_leading_;
  TaskGroup tasks_;
};

}  // namespace moshpit
