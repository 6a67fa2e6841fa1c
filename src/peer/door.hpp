// Peer::Door: the one way from the callers' threads to the loop's thread and back. It owns that
// thread, and everything else of the peer lives on it. Callers post a function or a task and wait
// for its result.
#pragma once

#include <atomic>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "base/bytes.hpp"
#include "loop/real_loop.hpp"
#include "loop/task_group.hpp"
#include "moshpit/meeting.hpp"
#include "moshpit/peer.hpp"
#include "net/identity.hpp"
#include "net/tcp_transport.hpp"
#include "owner/order_keeper.hpp"
#include "owner/owner_board.hpp"
#include "peer/bell.hpp"
#include "peer/notice_board.hpp"
#include "peer/participant.hpp"
#include "peer/rendezvous.hpp"
#include "peer/step_handle.hpp"

namespace moshpit {

class Peer::Door {
 public:
  // Ignores the invite's addresses.
  static Result<std::unique_ptr<Door>> open(PeerOptions options, const Invite& invite);
  ~Door();

  // meet() with a pre-made invite (door_meeting.cpp).
  static Result<Peer> meet(const Invite& invite, const Arrival& arrival, const PeerOptions& options,
                           const WhileWaiting& while_waiting);
  // The same for code outside of Peer, which cannot name this class.
  friend Result<Peer> meet_at_door(const Invite& invite, const Arrival& arrival,
                                   const PeerOptions& options, const WhileWaiting& while_waiting) {
    return meet(invite, arrival, options, while_waiting);
  }

  // Calls function(participant) on the loop's thread and returns what it returns.
  template <class Function>
  auto call(Function function) {
    using Value = decltype(function(*participant_));
    std::packaged_task<Value()> task([&] { return function(*participant_); });
    auto result = task.get_future();
    loop_.post([&] { task(); });
    return result.get();
  }

  // The same, without waiting.
  template <class Function>
  void tell(Function function) {
    loop_.post([this, function = std::move(function)] { function(*participant_); });
  }

  // Runs the task make(participant, now) on the loop and returns its result, or `if_left` if the
  // peer leaves the run before that.
  template <class Value, class Make>
  Value run(Value if_left, Make make) {
    if (is_a_copy()) return if_left;
    Reply<Value> reply(std::move(if_left));
    auto result = reply.result();
    loop_.post([&] {
      Reply<Value> mine(std::move(reply));
      if (has_left_) return;
      tasks_->spawn(deliver(std::move(mine), make(*participant_, loop_.loop().now())));
    });
    return result.get();
  }

  // Whether another process opened it, and this one was forked off from that: nobody here would
  // answer a call.
  bool is_a_copy() const { return loop_.is_a_copy(); }

  // To be called once, when the participant is a member.
  void member(bool started_the_run);

  // Whoever waits for a step or a task is told; later ones do not begin. From any thread.
  void leave();
  void announce_completion();
  bool has_left() const { return is_a_copy() || has_left_; }

  StepHandle average(StepRequest request);
  // Hashes the state and offers it to late peers, after any that is still being hashed.
  // With fragments, Offering::soon hashes only when a late peer asks.
  void offer(RunState state, Offering offering);
  Invite invite();
  Snapshot snapshot();
  std::uint64_t newest_step() const { return newest_step_; }
  Bell& step_bell() { return step_bell_; }
  NoticeBoard& notices() { return notices_; }
  const OwnerBoard& owner() const { return owner_; }
  const PeerId& id() const { return identity_.id(); }
  const RunId& run_id() const { return access_.run; }
  const Invite& access() const { return access_; }
  const RunPlan& plan() const { return plan_; }
  bool started_the_run() const { return started_the_run_; }
  // Held by whoever downloads the state: one at a time.
  std::mutex& downloading() { return downloading_; }

 private:
  // What a thread waits for: it is told in any case.
  template <class Value>
  class Reply {
   public:
    explicit Reply(Value otherwise)
        : promise_(std::make_unique<std::promise<Value>>()), otherwise_(std::move(otherwise)) {}
    Reply(Reply&&) noexcept = default;
    ~Reply() {
      if (promise_) tell(std::move(otherwise_));
    }
    std::future<Value> result() { return promise_->get_future(); }
    void tell(Value value) { std::exchange(promise_, nullptr)->set_value(std::move(value)); }

   private:
    std::unique_ptr<std::promise<Value>> promise_;
    Value otherwise_;
  };

  Door(Identity identity, Invite access, BandwidthLimit limit);

  template <class T>
  static Task<> deliver(Reply<T> reply, Task<T> task) {
    Task<T> running(std::move(task));  // has ended before whoever waits is told, in any case
    auto value = co_await running;
    reply.tell(std::move(value));
  }
  static Result<std::unique_ptr<Door>> open_to_meet(const Invite& invite, PeerOptions options);
  void begin_rendezvous(const Invite& invite, const Arrival& arrival, const PeerOptions& options);
  Task<> run_step(StepRequest request, StepPromise promise);
  Task<> mirror_clock();
  // These five run on the loop (door_orders.cpp).
  void follow_orders(OrderStore store);
  Task<> watch_expiry();
  void post_orders();
  void leave_soon();
  Task<> fetch_rollback();
  std::optional<Error> reason_not_to_wait(const PeerOptions& options) const;
  bool start_hashing_on_demand();
  void defer(RunState state);
  void hash_on_demand(const std::stop_token& stop);
  bool hash_apart(const RunState& state);
  void hash_and_offer(RunState state, const std::stop_token& stop);
  void spill_outdated_states(const std::stop_token& stop);

  RealLoop loop_;
  Identity identity_;
  Invite access_;  // without addresses
  Bandwidth bandwidth_;
  RunPlan plan_;
  bool started_the_run_ = false;
  std::optional<Invite> premade_;     // that this peer came with
  bool missed_meeting_port_ = false;  // because another process had it
  std::mutex downloading_;
  NoticeBoard notices_;
  OwnerBoard owner_;
  Bell step_bell_;
  std::atomic<std::uint64_t> newest_step_{0};
  std::atomic<std::uint32_t> steps_under_way_{0};
  std::atomic<bool> has_left_{false};
  std::mutex leaving_;  // whoever asks for it too waits until it is done
  // These live on the loop's thread and are destroyed there, the last first.
  std::unique_ptr<TcpTransport> transport_;
  std::optional<Participant> participant_;
  std::optional<OrderKeeper> keeper_;
  bool has_fetched_rollback_ = false;
  std::optional<Rendezvous> rendezvous_;
  std::optional<TaskGroup> tasks_;
  std::thread thread_;
  std::jthread leaver_;  // the loop starts it, and only before leave()
  std::mutex offering_;
  // What hash_on_demand() has to do.
  struct Demand {
    std::optional<RunState> to_hash;
    bool spills = false;
  };
  std::mutex demanding_;
  std::condition_variable_any demanded_;
  Demand demand_;
  std::optional<HashedState> offered_;  // the latest, for its digests; of whichever thread hashes
  std::jthread hashing_;                // ends while the loop's thread still answers it
};

inline Result<Peer> meet_at_door(const Invite& invite, const Arrival& arrival,
                                 const PeerOptions& options, const WhileWaiting& while_waiting);

}  // namespace moshpit
