// RunView: what somebody who watches a run has seen so far: who is there and how fast, how the loss
// went, who came and who was lost. Pure: it is told what the members say of themselves, and when,
// and says what the live page shows (docs/reference/json.md, "The live page").
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/peer.hpp"
#include "web/contributions.hpp"
#include "web/diagnosis.hpp"
#include "web/growth.hpp"
#include "web/run_history.hpp"

namespace moshpit {

class RunView {
 public:
  explicit RunView(const RunPlan& plan) : plan_(plan) {}

  // All members as they are now, the grid on which they average, and the newest step that anybody
  // is known to have begun: of whoever has just left only that one tells.
  void look(const std::vector<MemberStatus>& members, const Grid& grid, std::uint64_t newest_step,
            Time now, const std::vector<MemberStatus>& helpers = {}, const OwnerStatus& owner = {});

  // What became of the run when everybody had gone, in words; empty as long as somebody is there,
  // or nobody has come yet.
  std::string end() const;
  // Why the run does not advance, for /healthz; empty if it does, is paused or over, or has not
  // begun.
  std::string standstill() const;
  nlohmann::json as_json() const;
  std::string as_metrics() const;

 private:
  struct Member {
    MemberStatus status;
    Growth steps;  // local ones
    bool quiet = false;
    bool lost = false;         // others went on without it, and it has not moved since
    int looks_without_it = 0;  // a record may be missing once

    bool works() const { return !quiet && !lost; }
  };
  struct Event {
    double second;
    std::string kind;
    std::string peer;  // its id; empty for an order
    std::string sentence;
  };

  void update(const MemberStatus& status, Time now);
  void hear_of_losses(const std::vector<MemberStatus>& members);
  void look_for_the_quiet(Time now);
  void forget_those_gone(const std::set<PeerId>& there);
  void hear_of_order(const OwnerStatus& owner);
  void keep_figures();
  void add_event(std::string kind, std::string peer, std::string sentence);
  const char* state() const;
  void tell(const PeerId& peer, std::string kind, const std::string& what);
  std::uint64_t steps_done() const;
  std::optional<double> seconds_left() const;
  std::vector<MemberStatus> statuses() const;
  bool is_finished() const { return plan_.steps > 0 && step_ >= plan_.steps; }
  nlohmann::json json_of(const Member& member) const;

  RunPlan plan_;
  Grid grid_;
  std::optional<Time> began_;
  double second_ = 0;  // since the first look
  std::uint64_t step_ = 0;
  Growth clock_;
  std::map<PeerId, Member> members_;
  std::vector<MemberStatus> helpers_;
  Diagnosis diagnosis_;       // of members_
  double last_progress_ = 0;  // the second at which a member came or made a step
  bool somebody_came_ = false;
  std::set<std::pair<std::uint64_t, PeerId>> losses_;  // that were told of, by step
  std::uint64_t order_ = 0;
  RunHistory history_;
  Contributions contributions_;
  std::deque<Event> events_;  // the latest last
};

}  // namespace moshpit
