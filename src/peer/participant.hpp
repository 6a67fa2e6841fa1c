// Participant: one peer's part in a run, put together from the floors below over any loop and
// transport. The real Peer and the simulated hosts run exactly this. One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "directory/kademlia.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/peer.hpp"
#include "net/bandwidth_probe.hpp"
#include "net/dial_back.hpp"
#include "net/network.hpp"
#include "net/puncher.hpp"
#include "net/tunnels.hpp"
#include "peer/bulletins.hpp"
#include "peer/entrance.hpp"
#include "peer/extras.hpp"
#include "peer/helper_contacts.hpp"
#include "peer/member_progress.hpp"
#include "transfer/catch_up.hpp"
#include "transfer/donor.hpp"
#include "transfer/download.hpp"
#include "transfer/hashed_state.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

class AttendanceDriver;
class StepRunner;

class Participant {
 public:
  Participant(Loop& loop, Transport& transport, const Credentials& credentials,
              Membership membership);
  ~Participant();

  // PeerOptions::name and site. Requires: not a member yet.
  void set_name(std::string name) { name_ = std::move(name); }
  void set_site(std::string site) { site_ = std::move(site); }

  // Begins the run as its first member. An observer takes no place on the grid.
  void found(RunPlan plan, std::optional<std::uint64_t> place, std::uint64_t steps_begun = 0,
             bool observer = false);

  // Becomes a member: link, plan, directory, place on the grid.
  Task<Result<void>> join(Application application, Time deadline);

  // From all who give the newest state, as soon as somebody does. If the deadline comes first, the
  // next call goes on with what is here. What it has in common with `own`, if there is any, does
  // not travel; that is taken over.
  Task<Result<RunState>> download_state(Time deadline, OwnState* own = nullptr);
  // Of the last or present download_state(); nothing if that brought nothing.
  std::optional<DownloadProgress> download_progress() const;
  // As Snapshot's.
  std::uint64_t model_bytes_received() const;
  // What a download that was given up has left here, which may be as large as the model: it is for
  // the caller's thread to free. Requires: none is under way.
  std::optional<Download> take_unfinished_download();
  // As Donor::offer().
  std::vector<HashedState> offer_state(std::uint64_t step, HashedState state, double work = 0,
                                       std::uint64_t position = 0);
  // As Donor::defer().
  Donor::Leftovers defer_state(RunState state, std::function<void(const RunState&)> hash);
  std::size_t states_offered() const { return donor_.states(); }
  Donor& donor() { return donor_; }
  // As Donor::replace(), also in the anchors that are kept for late peers.
  // What only late and missing peers need, and still lies in main memory.
  std::vector<Values> outdated_parts();
  void replace_outdated(const Values& part, const Values& copy);
  bool serves_late_peer() const;
  // As AttendanceDriver::join() and note(). They do nothing outside auto mode.
  Task<Review> catch_up(RunState own);
  void note_replica(const RunState& replica);

  // One averaging step. An outcome without rounds if the run has come to a step that averages
  // something else (averaged_at): what to average must be chosen anew then.
  // Without a step's number the next one that others come to, too.
  Task<StepOutcome> average(StepRequest request);

  // How far the members are: as the functions of MemberProgress.
  void publish(std::uint64_t local_steps, double loss) { progress_->publish(local_steps, loss); }
  void note_data(std::uint64_t digest) { progress_->note_data(digest); }
  void note_checkpoint(std::uint64_t step) { progress_->note_checkpoint(step); }
  void note_optimizer_settings(std::string text) {
    progress_->note_optimizer_settings(std::move(text));
  }
  void note_batch_size(double samples) { progress_->note_batch_size(samples); }
  void note_time_use(const TimeUse& use) { progress_->note_time_use(use); }
  void note_work(double samples, double samples_per_second) {
    progress_->note_work(samples, samples_per_second);
  }
  RunProgress run_progress() { return progress_->of_the_batch(); }
  Task<> follow_progress() { return progress_->follow(); }
  Task<std::vector<MemberStatus>> members() { return progress_->members(); }
  Task<std::vector<MemberStatus>> helpers() { return progress_->helpers(); }
  Task<bool> meet(std::uint64_t step, Time deadline) { return progress_->meet(step, deadline); }

  // Goes once the others have read what this peer has sent them, at the deadline at the latest.
  Task<bool> leave(Time deadline);

  // Requires: found() or a successful join().
  const RunPlan& plan() const { return *plan_; }
  Averager& averager() { return *averager_; }
  const Averager& averager() const { return *averager_; }
  bool is_member() const { return averager_.has_value(); }
  // Why others cannot connect to this peer and what to do about it; empty unless they cannot.
  std::string advice() const { return dial_back_.advice(); }
  std::string helper_trouble() const { return helper_contacts_ ? helper_contacts_->trouble() : ""; }
  Network& network() { return network_; }
  const Network& network() const { return network_; }
  Bulletins& bulletins() { return bulletins_; }
  Extras& extras() { return extras_; }
  DialBack& dial_back() { return dial_back_; }
  KademliaDirectory& directory() { return directory_; }

 private:
  Task<> take_place(Time deadline);
  Task<Result<RunState>> fetch_state(Time deadline, OwnState* own);
  void become_member(RunPlan plan);
  Result<RunState> take_state();
  void lend_anchors();
  DirectoryKey donors_key() const;

  RunId run_;
  std::string name_;
  std::string site_;
  Network network_;
  Tunnels tunnels_;
  Puncher puncher_{network_};
  DialBack dial_back_;
  BandwidthProbe probe_{network_};
  Bulletins bulletins_{network_};
  Extras extras_{network_};
  KademliaDirectory directory_;
  PieceRelay relay_{network_.loop()};
  Donor donor_;
  std::uint64_t model_bytes_received_ = 0;
  std::optional<CatchUp> catch_up_;  // the last or present one
  std::optional<RunPlan> plan_;
  std::optional<Averager> averager_;
  std::optional<MemberProgress> progress_;
  std::unique_ptr<StepRunner> steps_;
  std::unique_ptr<AttendanceDriver> attendance_;
  std::optional<HelperContacts> helper_contacts_;
  std::optional<std::uint64_t> place_;  // that it was told to take
};

}  // namespace moshpit
