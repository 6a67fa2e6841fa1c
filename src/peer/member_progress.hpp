// MemberProgress: how far the members of a run are. Tells them of this one, hears of theirs, and
// calls all to a step. One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "average/averager.hpp"
#include "average/lookout.hpp"
#include "directory/directory.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "moshpit/peer.hpp"
#include "net/network.hpp"
#include "peer/average_log.hpp"
#include "peer/health_log.hpp"
#include "peer/overdue_work.hpp"
#include "peer/progress_board.hpp"
#include "peer/recent_rate.hpp"
#include "peer/standings.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

class MemberProgress {
 public:
  // All but the run outlive it.
  MemberProgress(Network& network, Directory& directory, const RunId& run, const RunPlan& plan,
                 Averager& averager, std::string name, std::string site);

  // To be told by follow(), which takes the latest if this is called often.
  void publish(std::uint64_t local_steps, double loss);
  // The newest state that this peer offers.
  void note_state(const StateOffer& offer);
  // A hash of this peer's first batches.
  void note_data(std::uint64_t digest);
  // What a peer of a collective run has done since it last handed over work, and what all have.
  void note_work(double samples, double samples_per_second);
  RunProgress of_the_batch();
  // The work of all goes into a step now.
  void hand_over();
  // The others hear of whom it lost, and how its rounds went.
  void step_ended(const StepOutcome& outcome);
  void note_checkpoint(std::uint64_t step);
  void note_time_use(const TimeUse& use) { time_use_ = use; }
  void note_optimizer_settings(std::string settings) { optimizer_settings_ = std::move(settings); }
  const std::string& optimizer_settings() const { return optimizer_settings_; }
  void note_batch_size(double samples) { batch_size_ = samples; }
  // What this peer does from now on. `explain` gives the details whenever a record is made.
  void turn_to(Activity activity, std::function<std::string()> explain = {});

  // Without end: goes on telling the others what was published, however long a batch lasts, and in
  // a collective run what work was noted, and hears of theirs.
  Task<> follow();
  Task<std::vector<MemberStatus>> members();
  Task<std::vector<MemberStatus>> helpers();

  // Calls everybody to this step of the run's clock, and waits until all have come to it who
  // published progress and can be reached, or until somebody has gone on from it. False if the
  // deadline came first.
  Task<bool> meet(std::uint64_t step, Time deadline);

  // Others look for who is there, and need not find out by themselves that this peer is not.
  Task<> say_farewell(Time deadline);

 private:
  Task<> tell();
  PeerHealth health();
  std::vector<MemberStatus> those_present(const std::vector<Standing>& standings) const;
  Duration pause_without_news();
  Task<bool> await_all_at(std::uint64_t step, Time deadline);
  Duration pause_in_step();
  Duration pause_between_glances() const;
  bool looks();
  Task<> watch_the_batch();
  void hear_of_work(const Standing& standing);
  bool must_see_all_come();
  bool may_be_cut_off();
  Task<bool> everybody_is_at(std::uint64_t step);
  bool is_read_in_vain(const std::vector<Standing>& standings) const;
  bool is_behind(const Standing& standing, std::uint64_t step) const;
  bool is_awaited(const Standing& standing, std::uint64_t step) const;
  std::uint64_t places() const { return averager_.agreed_grid().places(); }

  Network& network_;
  Directory& directory_;
  RunId run_;
  const RunPlan& plan_;
  Averager& averager_;
  Standings standings_;
  std::optional<ProgressBoard> board_;  // of a collective run
  Lookout lookout_;
  bool published_ = false;
  Progress progress_;  // to be told
  Event news_;         // some of it has not been
  std::string name_;
  std::string site_;
  TimeUse time_use_;
  std::string optimizer_settings_;
  double batch_size_ = 0;
  HealthLog log_;
  AverageLog averages_;
  OverdueWork overdue_;
  RecentRate merged_rate_;  // of samples
  RecentRate send_rate_;
  Activity activity_ = Activity::training;
  Time activity_began_{};
  std::function<std::string()> explain_;
};

}  // namespace moshpit
