// FleetMember: this peer's rounds in auto mode (docs/internals/fleet.md). It takes the place of the
// grid and its matchmaking. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "average/reviewer.hpp"
#include "directory/directory.hpp"
#include "match/matchmaking.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

class FleetService;
class LinkGauge;
struct CalledStep;

class FleetMember {
 public:
  // All but the plan outlive it.
  FleetMember(Network& network, Directory& directory, Matchmaking& clock, const RunId& run,
              RunPlan plan);
  ~FleetMember();

  // Finds the leader, which then waits for this peer only in the run's first step.
  void enrol();
  bool is_enrolled() const;
  bool is_settled() const;
  // The leader forgets this peer.
  void withdraw();
  // From now on it gets the results, and nobody waits for it.
  void listen();
  bool listens() const;
  // The step after which it gets all of them, once the leader has answered.
  std::optional<std::uint64_t> listens_after() const;
  // Whether the leader has refused to merge this peer's replica since the last call.
  bool take_refusal();
  // It holds the fleet's state of this step, and will apply the later ones in their order.
  void resume_after(std::uint64_t step);
  void set_neighbors(Neighbors neighbors);

  // The step to begin after `latest` if that is a later one. `newest`: that anybody has begun.
  std::uint64_t step_to_join(std::uint64_t latest, std::uint64_t newest) const;
  // Until the leader waits for this step or a later one, however long that takes.
  Task<> await_due(std::uint64_t step);
  std::size_t size() const;
  // As in LinkGauge.
  bool sets_the_pace() const;
  void excuse_link();
  std::string explain() const;

  // How a step has begun.
  struct Start {
    std::optional<Group> group{};  // nothing if this peer is alone
    bool is_missed = false;        // it has no part in the step, and cannot apply it
    bool attends = false;
    bool has_exchange = false;
  };
  // Until the step is called. The reviewer, if any, gets the ruling. `content`: as in Group.
  Task<Start> begin(std::uint64_t step, const Submission* submission, std::uint64_t content,
                    WeightedVector& vector, Reviewer* reviewer);
  // Until the step's exchange is over. Then the vector and the reviewer have its means.
  Task<RoundReport> exchange(Group group, WeightedVector& vector, Reviewer* reviewer);
  void end(std::uint64_t step, bool is_applied);

 private:
  void announce(std::uint64_t step, const Submission* submission, std::uint64_t content,
                const Reviewer* reviewer);
  Start start_of(std::uint64_t step, WeightedVector& vector, Reviewer* reviewer);
  Duration measure(CalledStep& step);

  Network& network_;
  RunPlan plan_;
  std::unique_ptr<FleetService> service_;
  std::unique_ptr<LinkGauge> gauge_;
  std::uint64_t latest_begun_ = 0;
  bool is_in_sequence_ = false;       // its latest step was the fleet's
  std::uint64_t fails_until_ = 0;     // these steps began from a replica that lacks a sealed one
  std::optional<Time> behind_since_;  // it has been applying steps that were over already
  double local_step_ = 0;
};

}  // namespace moshpit
