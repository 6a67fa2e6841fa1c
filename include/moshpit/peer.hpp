// Peer: one participant of a run, with a thread of its own for everything that touches the network.
//
// All functions may be called from any thread; none blocks longer than it says. A Peer never calls
// your code: you poll it with poll_notices(), snapshot() and the handle of a step. A Trainer does
// call the callbacks of its TrainedModel, but only inside its own functions, on the calling thread.
// Destroying a Peer leaves the run: it blocks until the others know and have read what it has sent
// them, which takes some round trips and at most 1 s.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/bandwidth_limit.hpp"
#include "moshpit/download.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/health.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/report.hpp"
#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/time.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

struct PeerOptions {
  // Others dial this address; port 0: any free one. "0.0.0.0:4000" is for all, and "[::]:4000" for
  // those who come over IPv6, too. Empty: at the port that is advertised, if one is; whoever joins
  // a run on other machines, at any port of all its addresses; else only for this machine.
  std::string listen{};
  // HOST:PORT under which others reach that address, where it is another one from outside, as when
  // a router forwards a port; empty: the same.
  std::string advertise{};
  bool outbound_only = false;  // accept no connections
  std::string identity{};      // key file, made on first use; empty: a new key for this run only
  // On the grid, in [0, M^d). Without it, and in a run that is joined and has no such place, a free
  // one is claimed.
  std::optional<std::uint64_t> place{};
  bool observer = false;  // watches: takes no place on the grid, and nobody counts it
  // It was a member of the run that it joins. Where nobody answers, it goes on trying: its network
  // may not be up yet, and the others look for it where it was.
  bool comes_back = false;
  BandwidthLimit bandwidth{};  // what it may use of its line; without it, all
  // For measuring only: identities are proven, and then nothing is encrypted. A peer with it and a
  // peer without it refuse one another.
  bool plaintext = false;
  // What the page and `moshpit status` call this machine: at most peer_name_limit bytes of UTF-8,
  // without control characters. Empty: the host name.
  std::string name{};
  // In auto mode, machines with the same site average among themselves first. Those with different
  // ones never do. Empty: sites are found by measurement. The limits are those of `name`.
  std::string site{};
  // In a run that has an owner: a folder that outlives this machine, such as that of its
  // checkpoints. The owner's orders are kept there, and in ~/.local/state/moshpit.
  std::string orders_folder{};
};

// What the owner of a run (owner.hpp) asks of this peer. A Trainer obeys by itself.
struct OwnerStatus {
  bool is_paused = false;
  bool is_stopped = false;
  // The order number of the rollback that this peer's model follows; 0 if there was none.
  std::uint64_t rollback = 0;
  // Why this peer leaves the run by itself: ErrorCause::dismissed or rolled_back.
  std::optional<Error> dismissal{};
  std::string problem{};       // with storing the orders; empty if there is none
  bool is_guest = false;       // the invite is not the owner's own, so it cannot end the run early
  std::uint64_t order = 0;     // the number of the latest one
  std::string latest_order{};  // as a sentence, such as "The owner paused the run"
};

// What a peer knows at one moment.
struct Snapshot {
  PeerId id;
  std::vector<std::string> addresses;  // where others can dial it; none: it accepts no connections
  // Others tried to connect to it and could not, although it was to accept connections: it takes
  // part as one that accepts none, and this sentence says what to do. Or some refuse it, because
  // another machine takes part with the same key. Otherwise empty.
  std::string advice;
  std::string partition;          // the sentence of the latest Notice of a partition or its healing
  Grid grid;                      // on which it averages, or will in the coming step
  std::string place;              // the grid key, as "(2,*)"
  std::uint64_t step = 0;         // the run's clock: averaging steps begun so far
  std::vector<PeerId> connected;  // with a standing link, but for observers
  // Where those accept connections whom it knows, an address each: for coming back when all are
  // gone whom its invite names.
  std::vector<std::string> known;
  std::string waiting_for;  // what it waits for at this moment, as a sentence
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  std::optional<DownloadProgress> download;  // of the state, present or last
  // A peer is downloading this one's state, or is about to. After a run's end, stay until this is
  // false, or a peer on a slow link does not get the final model.
  bool serves_late_peer = false;
  // A message about helpers that are lost or have damaged data; empty if there are none.
  std::string helper_trouble{};
  // The part of `bytes_received` that was whole weights: downloads, and repairs of replicas.
  std::uint64_t model_bytes_received = 0;
};

// A member of the run, as it described itself in the directory.
struct MemberStatus {
  PeerId id;
  std::uint64_t step = 0;  // its averaging steps
  std::uint64_t local_steps = 0;
  double loss = 0;  // as its trainer last reported it
  std::string place;
  std::vector<std::string> addresses;
  std::vector<PastLoss> lost;  // whom it lost in its rounds: the last four, the newest last
  // The newest state that it offers to late peers: of which step, and the first bytes of its
  // digest, equal at members that hold the same bytes of the same step. 0: it offers none.
  // With fragments the digest covers only a sample of the values.
  std::uint64_t state_step = 0;
  std::uint64_t state_digest = 0;
  std::uint64_t data_digest = 0;  // see Peer::publish_data_digest(); 0: it has published none
  PeerHealth health{};
};

// How far the peers of a collective run are with the batch that they make together. In a large run
// a few watch that, and the others know of their own work only.
struct RunProgress {
  double samples = 0;  // that all have done towards the coming step, as far as this peer can tell
  double target = 0;
  double samples_per_second = 0;
  std::size_t peers = 0;  // that work on it
  bool reached = false;
  std::string sentence;  // "1480 of 4096 samples by 7 peers, 310 samples/s: 8.4 s to go"
};

// A round that ended, with a sentence for a person.
struct Notice {
  std::string sentence;
  RoundReport report;
};

// A quarter or more of the peers have fallen silent together, or some of them answer again.
struct PartitionNotice {
  std::string sentence;
  bool healed = false;
  std::vector<PeerId> peers{};  // who fell silent, or who is back
};

// What a run has come to at one of its steps: whatever a late peer needs in order to go on from
// there, in one vector: parameters, and where there are any, the optimizer's state and buffers. How
// they are laid out is for the trainer to know.
struct RunState {
  std::uint64_t step = 0;
  Values values;    // plan().elements values, followed by plan().attachments more
  double work = 0;  // the samples that the state was trained on
  // Only for offer_state(): these follow `values`, so that a state need not be copied into one
  // vector. What lies in the same memory as in the previous offer is not hashed again.
  std::vector<Values> more{};
  std::uint64_t position = 0;              // in auto mode: the run's optimizer steps so far
  std::vector<double> work_by_fragment{};  // where that is known; `work` is the least of them
};

// A state is hashed before it is offered, which takes one to three seconds a gigabyte. With
// fragments, `soon` hashes it only when a late peer asks.
enum class Offering : std::uint8_t {
  now,   // the caller waits for that
  soon,  // another thread hashes; until it is through the state before is kept, and the next waits
};

// What a step did to one chunk of the vector.
enum class ChunkOutcome : std::uint8_t {
  kept,      // no round averaged it: the value that came in still stands
  averaged,  // replaced by a mean that contains this peer's value
  left_out,  // replaced by a mean of the others: this peer's value came too late for its group
};

// What a Trainer tells its group about its contribution, and what the group decided. Both are
// opaque. A step without them is a plain weighted mean.
struct Submission;
struct Review;
class Bell;

// What an averaging step starts from.
struct StepRequest {
  Averaged what = Averaged::state;
  Values values;             // plan().elements of them, or plan().changes; all finite
  double weight = 1;         // 0 <= weight <= plan().weight_limit
  std::uint32_t rounds = 0;  // 0: as many as the plan says
  std::uint64_t step = 0;    // the run's clock goes on to this step; 0: to the next one
  // A number that is the same only where the values are, if somebody made one: a group whose
  // members all give the same one, and the same weight above 0, sends nothing. 0: none.
  std::uint64_t content = 0;
  // Settles the step, if this peer met a hole in the grid, only when its schedule is over or others
  // have begun the next one: between steps without local work, whoever was held up catches up.
  bool unhurried = false;
  bool keep_each_round = false;  // keeps the vector after every round, to look at how it converges
  std::shared_ptr<const Submission> submission{};
  std::uint32_t fragment = 0;  // of a plan that has several; `values` are then those of it alone
};

struct StepOutcome {
  StepReport report;  // without rounds if the run has come to a step that averages something else
  Values values;      // what came in, with chunks replaced as `chunks` says; none without rounds
  std::vector<ChunkOutcome> chunks;  // one for each `chunk_elements` elements
  std::size_t chunk_elements = 1;
  std::vector<Values> values_after_round;  // only if asked for
  std::shared_ptr<const Review> review{};  // only if the request had a submission
};

// Puts the outcome of a step into the caller's vector so that no local work is lost (promise R6).
// Of an averaged chunk, an element that still equals `snapshot`, what the step was given, is
// assigned the mean, and one that has moved meanwhile gets the change added. An element that was
// left out gets (mean - carried) added, where `carried` is the mean that the work of this peer
// began from: its work survives and is contributed next time. Kept elements keep their value.
// An outcome without rounds changes nothing. own: the first elements of the outcome, as many as it
// has. snapshot and carried have the same length. carried and own may not overlap; carried is
// brought up to date.
void apply_outcome(const StepOutcome& outcome, std::span<const float> snapshot,
                   std::span<float> carried, std::span<float> own);

// One averaging step under way.
class StepHandle {
 public:
  bool ready() const;
  // Blocks until the step is settled: for each of its rounds until a group was found, some seconds
  // at most or twice as long as this peer works at a time (Peer::works_for), and until the deadline
  // that the group then has (RoundReport::deadline); as long again for who comes to a step that is
  // over, and takes part in the next one. Call it once.
  // Errors: cancelled if the peer left, and those of Peer::average().
  Result<StepOutcome> wait();

  struct Shared;  // opaque
  explicit StepHandle(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}

 private:
  std::shared_ptr<Shared> shared_;
};

class Peer {
 public:
  // Starts a run and is its first member. A run that goes on from a checkpoint begins with the
  // averaging steps that were begun before. Errors: address_in_use, io, and invalid_argument, also
  // if it would accept no connections: nobody could join.
  static Result<Peer> start_run(RunPlan plan, PeerOptions options, std::uint64_t steps_begun = 0);

  // Joins the run of the invite. Blocks until this peer is in the directory and has a place on the
  // grid: at most 15 s, or 90 s if it comes back. `model` and `elements` are what this peer
  // brought: ErrorCode::incompatible if the run trains something else; an empty model and 0
  // elements mean "whatever the run trains", and Trainer::begin() compares what the plan says with
  // the model. It is incompatible too if another machine takes part with the same key. Errors:
  // refused, unreachable, and those of start_run.
  static Result<Peer> join_run(const Invite& invite, std::string model, std::uint64_t elements,
                               PeerOptions options);

  Peer(Peer&&) noexcept;
  Peer& operator=(Peer&&) noexcept;  // the one before leaves, as if destroyed
  ~Peer();

  // Leaves the run at once and lets the others know: at most 1 s. Destroying the peer does the
  // same; this is for a machine that is about to be taken back, while another thread waits for a
  // step, a download or a meeting: that thread is told (ErrorCode::cancelled; a Trainer is
  // finished()), and can bring into safety what it holds. Nothing that needs the others works from
  // then on. Any thread.
  void leave();
  bool has_left() const;
  // Cheap. The default in a run without an owner.
  OwnerStatus owner_status() const;
  // Blocks while the run is paused and this peer is in it. True if it still is after `timeout`.
  bool wait_while_paused(Duration timeout) const;

  const PeerId& id() const;
  const RunId& run() const;
  const RunPlan& plan() const;
  bool started_the_run() const;  // or joined it

  // A fresh invite to this run, with this peer's address first. It has none, and lets nobody in,
  // while neither this peer accepts connections nor anybody to whom it has a link.
  Invite invite() const;

  // Starts an averaging step, one at a time. The handle says invalid_argument if another one is
  // under way, if values are not finite or not as many as the plan says, and if the weight is not
  // within its limit.
  StepHandle average(StepRequest request);

  // The newest step that this peer or any other is known to have begun. Cheap: may be asked after
  // every local step. If it is ahead of this peer's own, it is time to begin it too, with the work
  // done so far.
  std::uint64_t newest_step() const;
  // For a Trainer: it rings when newest_step() has risen. Opaque.
  Bell& step_bell() const;

  // To be called before a computation, with the time until newest_step() is asked again: others who
  // begin an averaging step meanwhile wait for this peer, if they compute for half as long
  // themselves. Everybody is awaited for some seconds. A Trainer does so itself.
  void works_for(Duration duration);

  // What a late peer may download from this one, until the next call. Peers that settled a step
  // alike and offer the same bytes for it are donors of one state. Error: invalid_argument if it
  // has not plan().elements values, and what was offered before still is.
  Result<void> offer_state(RunState state, Offering offering = Offering::now);

  // Downloads the state that most peers offer of the newest step, from all of them at once, and
  // checks it piece by piece. snapshot().download tells how far it is. Blocks for at most
  // `patience`. Errors: unreachable if nobody offers any, or if it takes longer: the next call goes
  // on from there, unless offer_state() came in between. Pieces that are the same in `own`, what
  // this peer has, do not travel; invalid_argument if that has another length.
  Result<RunState> download_state(Duration patience, Values own = {});

  // For a Trainer that starts in auto mode: catches up with the members while they go on. Opaque.
  Review catch_up(RunState own);

  // Tells the others how far this peer is, from now on until it leaves; also what `members()`
  // elsewhere shows. May be called after every batch: they hear of the latest within seconds, and
  // in a run of hundreds within half a minute.
  void publish_progress(std::uint64_t local_steps, double loss);
  // Adds a hash of this peer's first batches to what it publishes. Peers with equal hashes train on
  // the same data in the same order, and gain nothing from each other.
  void publish_data_digest(std::uint64_t digest);
  // Tells the others that this peer has just saved a checkpoint of that step, for its age on the
  // page. Trainer::save_checkpoint() does so itself.
  void publish_checkpoint(std::uint64_t step);
  // Tells the meeting points that this peer has the run's final model, and waits up to 3 s for
  // them. Trainer::finish() does so itself.
  void publish_completion();
  // Adds this peer's goodput to what it publishes. A Trainer does so itself.
  void publish_time_use(const TimeUse& use);

  // Adds the optimizer's first settings, as words such as "lr=0.001", and the samples of a batch.
  // `moshpit status` names a peer whose values differ from the others'. A Trainer adds the batch.
  void publish_optimizer_settings(std::string settings);
  void publish_batch_size(double samples);

  // Tells the connected peers a few bytes at once, such as which data this peer has used. Each
  // bulletin replaces the one before. Error: invalid_argument, if it is empty or too long.
  static constexpr std::size_t bulletin_limit = 4096;
  Result<void> post_bulletin(std::string bytes);
  // The latest one of each connected peer.
  std::map<PeerId, std::string> bulletins() const;

  // Extras are what a caller keeps beside the run's state, such as an EMA of the weights. A late
  // peer asks a connected one, whose caller looks for that now and then, and offers them. The
  // download is given up after `timeout` without progress, with ErrorCode::unreachable.
  Result<std::string> download_extras(const PeerId& donor, Duration timeout);
  bool extras_are_wanted() const;
  void offer_extras(std::string bytes);

  // Of a collective run: the samples that this peer has worked on since it last handed any over,
  // and its speed. The others hear of it within seconds.
  void note_work(double samples, double samples_per_second);
  // Nothing but zeros in other runs.
  RunProgress run_progress() const;

  // Calls everybody to this step of the run's clock, and blocks until all have come to it who
  // published progress and can be reached, or until somebody has gone on from it; at most for
  // `patience`. True if they came.
  bool meet(std::uint64_t step, Duration patience);

  // Everybody who published progress lately, and has neither left nor been removed, this peer
  // included. Blocks for one look-up in the directory.
  std::vector<MemberStatus> members() const;
  // The same for the run's helpers, which members() leaves out.
  std::vector<MemberStatus> helpers() const;

  // The rounds that ended since the last call, oldest first. At most 1,024 are kept;
  // notices_dropped() counts the others.
  std::vector<Notice> poll_notices();
  std::uint64_t notices_dropped() const;
  // The same for network partitions and their healing.
  std::vector<PartitionNotice> poll_partitions();

  Snapshot snapshot() const;

 private:
  class Door;
  explicit Peer(std::unique_ptr<Door> door);
  std::unique_ptr<Door> door_;
};

}  // namespace moshpit
