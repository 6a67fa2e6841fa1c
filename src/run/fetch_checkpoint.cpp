// fetch_checkpoint() (moshpit/lifecycle.hpp).
#include <chrono>
#include <fmt/format.h>
#include <utility>

#include "checkpoint/rollback_note.hpp"
#include "moshpit/lifecycle.hpp"
#include "train/attachments.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/state_download.hpp"

namespace moshpit {
namespace {

// A donor hashes its state before it offers it, and a member checks in every few seconds.
constexpr Duration without_progress = std::chrono::seconds(60);
constexpr Duration finding_takes = std::chrono::seconds(20);

Checkpoint checkpoint_from(const RunState& state, const Peer& peer) {
  const RunPlan& plan = peer.plan();
  const std::span<const float> values = state.values;
  Checkpoint checkpoint{plan, peer.run(), state.step, 0, {}, {}};
  const auto add = [&](const char* name, std::span<const float> part) {
    if (!part.empty()) checkpoint.sections.push_back({name, {part.begin(), part.end()}});
  };
  add(state_section, values.first(plan.elements));
  add(attachments_section, values.subspan(plan.elements));
  const auto note = [&](const char* name, auto amount) {
    if (amount > 0) checkpoint.notes.emplace_back(name, fmt::format("{}", amount));
  };
  note(work_note, state.work);
  note(position_note, state.position);
  note(rollback_note, peer.owner_status().rollback);
  note(finished_note, plan.steps > 0 && state.step >= plan.steps ? 1 : 0);
  return checkpoint;
}

}  // namespace

Result<Checkpoint> fetch_checkpoint(const Invite& invite, const BandwidthLimit& bandwidth,
                                    const std::stop_token& stop) {
  if (const auto allowed = check_full_access(invite); !allowed) return allowed.error();
  PeerOptions options;
  options.observer = options.outbound_only = true;
  options.bandwidth = bandwidth;
  auto peer = meet(invite, {.timeout = finding_takes}, options,
                   [&stop](const std::string& /*news*/) { return !stop.stop_requested(); });
  if (!peer) return peer.error();
  const std::stop_callback leaving(stop, [&peer] { peer->leave(); });
  const auto state = download_while_it_comes(*peer, without_progress, {});
  if (!state) return state.error();
  return checkpoint_from(*state, *peer);
}

}  // namespace moshpit
