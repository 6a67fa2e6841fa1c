#include "app/training/isolation.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace moshpit {
namespace {

// Now and then a round finds nobody, above all on a grid with holes.
constexpr int rounds_to_notice = 5;

std::string alone_among(std::size_t connected) {
  if (connected == 0) {
    return "No other peer is connected. This peer trains alone until one connects.";
  }
  return fmt::format(
      "The last {} rounds found no peer to average with, although {} other{} connected. Run "
      "'moshpit status INVITE' to see whether they make progress.",
      rounds_to_notice, connected, connected == 1 ? " is" : "s are");
}

}  // namespace

void Isolation::look() {
  const Snapshot snapshot = peer_.snapshot();
  take(snapshot.advice);
  if (snapshot.helper_trouble == helper_trouble_) return;
  helper_trouble_ = snapshot.helper_trouble;
  output_.event({{"event", "helper_trouble"}, {"message", helper_trouble_}});
  output_.say(helper_trouble_.empty() ? "A helper is in use again." : helper_trouble_);
}

void Isolation::take(const std::string& advice) {
  if (advice == advice_) return;
  advice_ = advice;
  output_.event({{"event", "unreachable"}, {"peer", peer_.id().text()}, {"advice", advice}});
  output_.say((advice.empty() ? "Others can connect to this peer now." : advice) + "\n");
}

void Isolation::partition_changed(const PartitionNotice& notice) const {
  nlohmann::json peers = nlohmann::json::array();
  for (const PeerId& peer : notice.peers) peers.push_back(peer.text());
  output_.event({{"event", "partition"},
                 {"healed", notice.healed},
                 {"peers", peers},
                 {"message", notice.sentence}});
  output_.say(notice.sentence);
}

void Isolation::tell_of_unreachable(const RoundReport& report) {
  for (std::size_t i = 0; i < report.members.size(); ++i) {
    if (report.view[i] && report.lost.empty()) unreachable_.erase(report.members[i]);
  }
  for (const LostPeer& lost : report.lost) {
    if (lost.reason != LossReason::unreachable || !unreachable_.insert(lost.peer).second) continue;
    output_.say(fmt::format("Peer {} is {}. If it is running, 'moshpit doctor' there shows why.",
                            lost.peer.brief(), lost.sentence));
  }
}

void Isolation::round_ended(const RoundReport& report) {
  tell_of_unreachable(report);
  if (report.outcome == RoundOutcome::averaged) {
    if (rounds_without_ >= rounds_to_notice) output_.say("Averaging with others again.");
    had_company_ = true;
    rounds_without_ = 0;
  } else if (had_company_ && ++rounds_without_ == rounds_to_notice) {
    output_.say(alone_among(peer_.snapshot().connected.size()));
  }
}

}  // namespace moshpit
