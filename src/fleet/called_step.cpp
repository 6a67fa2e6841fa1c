#include "fleet/called_step.hpp"

#include <algorithm>
#include <utility>

#include "base/codec_traits.hpp"

namespace moshpit {

void CalledStep::count_sent(const Letter& letter, std::size_t bytes) {
  if (!std::holds_alternative<StepPart>(letter.message)) return;
  for (const PeerId& peer : letter.to) {
    if (const auto member = lineup.members().find(peer)) traffic[*member].bytes_sent += bytes;
  }
}

void CalledStep::count_received(const PeerId& from, const StepPart& part, std::size_t bytes,
                                Time now) {
  const auto member = lineup.members().find(from);
  if (!member) return;
  MemberTraffic& line = traffic[*member];
  line.bytes_received += bytes;
  if (now > called) line.goodput = static_cast<double>(line.bytes_received) / seconds(now - called);
  if (part.kind == StepPart::Kind::result) return;
  line.contributed = now - called;
  line.waited += now - std::max(called, std::exchange(latest_contribution, now));
}

// Where few owners serve many members, an upload shows the owners' links, which take in more.
LinkGauge::Step CalledStep::measured(double local_step) {
  const StepCall& call = lineup.call();
  const double bits = bits_per_value(exchange->values().codec());
  LinkGauge::Step step{{0, static_cast<float>(seconds(exchange->until_last_result()) / bits)},
                       call.usual,
                       local_step,
                       !call.sites.empty() && lineup.site_of(lineup.self()).count() > 1,
                       lineup.is_beside_main_site()};
  step.has_majority = call.attendees > 2;
  const std::vector<Contact>& members = lineup.members().all();
  step.has_few_hosts = 2 * std::ranges::count_if(members, &Contact::is_host) < std::ssize(members);
  const Upload* const upload = exchange->upload();
  if (upload == nullptr) return step;
  step.own.upload = static_cast<float>(upload->seconds_a_bit().value_or(0));
  MemberSet owners;
  for (const std::uint16_t owner : call.owners) owners.set(owner);
  step.is_owner = owners[lineup.self()];
  const double share = static_cast<double>(std::ranges::count(call.owners, lineup.self())) /
                       static_cast<double>(call.owners.size());
  const double others = std::max(1.0, call.attendees - 1.0);
  const double sent = (1 - share) * upload->bits() / bits +
                      static_cast<double>(lineup.children(lineup.self()).size()) * share;
  step.load = call.sites.empty()
                  ? sent / std::max(1 - share, others / static_cast<double>(owners.count()))
                  : 2;
  return step;
}

RoundReport failed_round(const Group& group, Time now) {
  RoundReport report;
  report.id = group.id;
  for (const Contact& member : group.members) report.members.push_back(member.id);
  report.self = group.self;
  report.sites = group.sites;
  report.outcome = RoundOutcome::failed;
  report.traffic.resize(group.size());
  report.ended = now;
  return report;
}

RoundReport CalledStep::report(Time now) const {
  RoundReport report = failed_round(lineup.group(), now);
  std::copy_n(traffic.begin(), lineup.call().attendees, report.traffic.begin());
  for (const std::uint16_t owner : lineup.call().owners)
    report.traffic[owner].is_owner = owner != lineup.self();
  for (const MemberTraffic& line : traffic) {
    report.bytes_sent += line.bytes_sent;
    report.bytes_received += line.bytes_received;
  }
  report.reducing =
      std::max(summing, (lineup.attends() ? now - called : exchange->until_last_result()));
  report.phases.sum = summing;
  report.phases.transfer =
      std::clamp(exchange->until_last_result(), summing, report.reducing) - summing;
  report.phases.waiting = report.reducing - summing - report.phases.transfer;
  for (const PeerId& peer : exchange->refused())
    report.lost.push_back({peer, LossReason::refused, "sent malformed, NaN or infinite values"});
  if (!exchange->is_complete()) return report;
  const Seal& seal = *exchange->seal();
  for (const PeerId& peer : seal.lost)
    report.lost.push_back({peer, LossReason::disconnected, "its connection closed"});
  for (std::size_t i = 0; i < report.members.size(); ++i)
    report.view[i] = !seal.gone[i] || i == report.self;
  const ChunkLayout& layout = exchange->values().change();
  for (std::size_t i = 0; i < layout.count(); ++i) {
    const ChunkTerm& result = exchange->results()[i];
    ChunkReport& chunk =
        report.chunks.emplace_back(ChunkReport{layout.begin(i), layout.end(i), false, {}});
    if (result.values.bytes.empty() || result.contributors.none()) continue;
    chunk = {chunk.begin, chunk.end, true, result.contributors,
             result.weight / static_cast<double>(result.contributors.count())};
    report.outcome = RoundOutcome::averaged;
  }
  return report;
}

}  // namespace moshpit
