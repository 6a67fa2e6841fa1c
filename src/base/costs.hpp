// Costs: what averaging costs in auto mode, and the cadence that follows from that. The members of
// a group combine their measurements, so they all make the same choice. Pure.
#pragma once

#include "moshpit/cadence.hpp"

namespace moshpit {

// Times are in seconds. All but the first are those of one period.
struct Costs {
  double local_step = 0;  // 0: unknown
  double copying = 0;     // lost by the training thread, to passes and for want of a core
  double computing = 0;   // on other threads, if no core is free
  double latency = 0;     // in which the link is idle
  double sending = 0;     // for each bit that a value has; 0: unknown
  double bytes = 0;       // likewise
  bool has_company = false;
  bool packs_on_device = false;  // whose kernels know only int1

  bool operator==(const Costs&) const = default;
};

// The fastest local step, and the largest of each cost. Order and repetition do not matter.
Costs combined(const Costs& one, const Costs& other);

Cadence cadence_for(const Costs& costs);

// Whether a site with this share of the machines adds more than the whole fleet loses by the period
// that the site's link needs.
bool is_worth_its_period(double share_of_machines, double period_in_steps);

// The period in local steps, without those that the machines' CPU time would need on any link.
double steps_for_links(const Costs& costs);

// The same costs, with a link that needs at least this period.
Costs slowed_to(Costs costs, Duration period);

// For a fragment that was last averaged so long ago. A delay makes its change larger than the next
// ones, which would need several periods to send the rounding error, so it gets more bits.
Codec codec_after(const Costs& costs, Duration since);

// A fragment is not averaged again sooner. This is the cadence's period without the latency, which
// passes by itself.
Duration shortest_period(const Costs& costs);

// The part of that which the link alone needs, with its headroom.
Duration period_of_link(const Costs& costs);

}  // namespace moshpit
