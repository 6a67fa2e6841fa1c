// LinkGauge: how this member's link compares with the usual one of its fleet. Pure.
//
// Queues and a busy machine only add to a time, so the best of several steps counts. A slower
// uplink owns fewer chunks, then none, and then sends only a part of each change.
#pragma once

#include <cstddef>
#include <deque>

#include "wire/fleet_messages.hpp"

namespace moshpit {

class LinkGauge {
 public:
  struct Step {
    LinkTimes own{};
    LinkTimes usual{};
    double local_step = 0;             // the fastest one, in seconds
    bool shares_its_link = false;      // with its site
    bool is_beside_main_site = false;  // whose members need no time to reach each other
    bool is_owner = false;
    bool has_majority = false;   // of two attendees, neither can tell whose link is slow
    double load = 0;             // all that it has sent, in uploads of a whole fragment
    bool has_few_hosts = false;  // so the usual upload is one that waits for their downlinks
  };

  void step_ended(const Step& step);
  // In its place if this member has missed the call, and then had to wait for the results.
  void listened(const Step& step, Time called);

  LinkTimes latest() const { return recent_.empty() ? LinkTimes() : recent_.back(); }
  // For how long a step fills its uplink, in seconds a bit; 0: unknown.
  double sending() const { return sending_; }
  // As in Ready. It changes seldom, because chunks move with it.
  double speed() const { return speed_; }
  double share_to_send() const;
  // Even so it holds up the others, or its link cannot carry the results.
  bool sets_the_pace() const { return sets_the_pace_; }
  // The steps so far are not to count for that.
  void excuse() {
    steps_judged_ = late_listenings_ = 0;
    sets_the_pace_ = false;
  }

 private:
  double least(float LinkTimes::*time, std::size_t steps) const;
  double best_usual_upload() const;
  void judge(const Step& step);
  void follow_speed(const Step& step);

  std::deque<LinkTimes> recent_;
  double speed_ = 1;
  double harmless_share_ = 0;         // of a change
  std::deque<double> usual_uploads_;  // newest first
  LinkTimes slowest_usual_;           // of recent steps
  double load_ = 0;
  double sending_ = 0;
  std::size_t faster_steps_ = 0;  // in a row
  std::size_t steps_judged_ = 0;
  std::size_t steps_untimed_ = 0;    // in a row
  std::size_t late_listenings_ = 0;  // in a row
  // Late rounds are compared in spans of a few seconds, to see whether the backlog shrinks.
  struct LateSpan {
    Time first_call{};
    float longest_before = 0;  // the longest round of the previous span
    float longest = 0;
  };
  LateSpan late_;
  bool sets_the_pace_ = false;
};

}  // namespace moshpit
