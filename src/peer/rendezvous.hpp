// Rendezvous: brings a participant with a pre-made invite into its run, or starts that run. It
// checks in at every meeting point for as long as the peer trains, and it is a meeting point itself
// for whoever reaches it. Pure parts: meeting_point.hpp, seeker.hpp. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/meeting.hpp"
#include "peer/meeting_point.hpp"
#include "peer/participant.hpp"
#include "peer/seeker.hpp"

namespace moshpit {

class Rendezvous final : public Service {
 public:
  struct Options {
    std::vector<Address> meeting_points;
    Arrival arrival{};
    std::optional<std::uint64_t> place{};
    bool observer = false;  // it never starts the run, and does not keep it alive
    // Called when this peer turns out to be the meeting point at this address.
    std::function<void(const Address&)> is_reached_at{};
    bool may_start = true;       // false: it lacks the checkpoint that the run was rolled back to
    std::string fetched_file{};  // where a helper's checkpoint goes; empty: it takes none
  };

  struct Status {
    std::optional<Result<void>> outcome{};  // nothing while the peer waits
    bool started_the_run = false;
    bool nobody_answers = false;
    std::string waiting_for{};
  };

  // Requires: the participant outlives this, and is no member yet.
  Rendezvous(Participant& participant, Options options);
  Rendezvous(const Rendezvous&) = delete;
  Rendezvous& operator=(const Rendezvous&) = delete;
  Rendezvous(Rendezvous&&) = delete;
  Rendezvous& operator=(Rendezvous&&) = delete;
  ~Rendezvous() override;

  Status status() const;
  bool has_found_run() const { return !seeker_.members().empty(); }
  // The same, once there is an outcome or the deadline has come.
  Task<Status> await_status(Time deadline);

  // Tells the meeting points that the run has ended, so that nobody trains it again.
  Task<bool> announce_completion();
  // Since then, by a helper that has not begun to download the final model.
  bool is_awaited() const;

  Task<Bytes> answer(Contact from, Bytes question) override;
  Task<Bytes> answer_watcher(PeerId from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

 private:
  Task<> seek();
  Task<> test_reachability();
  Task<> join();
  void start();
  std::optional<Error> reason_to_give_up() const;
  std::optional<std::size_t> keeper() const;
  Task<> fetch_kept(Contact helper, FileOffer offer);
  CheckIn check_in_for(std::size_t point) const;
  std::uint64_t rollback() const;
  Task<> visit_once(std::size_t point);
  void finish(Result<void> outcome);
  Application application() const;

  Task<> keep_visiting(std::size_t point);
  Task<Result<Contact>> reach(std::size_t point);
  Task<Result<CheckInAnswer>> visit(std::size_t point);
  Task<> merge_with(std::vector<Contact> members);
  void note(std::size_t point, const Result<CheckInAnswer>& answer);
  void recognise(std::size_t point);
  bool is_self(std::size_t point) const;
  Duration pause();

  Participant& participant_;
  Network& network_;
  Options options_;
  CheckIn own_;
  MeetingPoint meeting_point_;
  Seeker seeker_;
  std::vector<std::optional<Contact>> hosts_;  // who was last found at each meeting point
  std::set<std::size_t> awaiting_;             // meeting points
  Time completed_{};
  std::string join_failure_;
  std::string fetch_failure_;
  bool is_fetching_ = false;
  Status status_;
  Event news_;
  Event finished_;
  TaskGroup tasks_;
};

}  // namespace moshpit
