#include "wire/ruling_messages.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "fleet.pb.h"
#include "moshpit/report.hpp"
#include "wire/common.hpp"
#include "wire/group.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

// Norm limits are sent as quarters of their binary logarithm, counted from 2^-200. 0 is no limit.
constexpr double quarters_of_one = 800;
// One byte. An older spoilt step counts as so old, which only keeps an anchor for longer.
constexpr std::uint64_t oldest_news = 127;

std::uint32_t code_of_limit(double limit) {
  constexpr double rounding = 1e-9;
  if (!(limit > 0)) return 0;
  return static_cast<std::uint32_t>(std::clamp(
      std::ceil(4 * std::log2(limit) - rounding) + quarters_of_one, 1.0, 2 * quarters_of_one));
}

double limit_of_code(std::uint32_t code) {
  return code == 0 ? 0 : std::exp2(std::min(code - quarters_of_one, quarters_of_one) / 4);
}

std::uint32_t steps_since(std::uint64_t earlier, std::uint64_t step) {
  return static_cast<std::uint32_t>(std::min(step - std::min(step, earlier), oldest_news));
}

wire::fleet::Standing standing_of(const Provenance& member, const MemberVerdict& verdict,
                                  bool repairs) {
  wire::fleet::Standing out;
  out.set_has_state(member.has_state);
  out.set_work(member.work);
  for (const double value : member.sketch.value_or(Sketch())) out.add_sketch(value);
  if (repairs)
    out.mutable_kept_anchors()->Add(member.anchors.kept.begin(), member.anchors.kept.end());
  out.set_is_in_line(verdict.is_in_line);
  out.set_gives_state(verdict.gives_state);
  out.set_factor(verdict.factor);
  out.set_conduct(static_cast<std::uint32_t>(verdict.conduct));
  if (verdict.outlier) {
    out.set_outlier_gauge(static_cast<std::uint32_t>(verdict.outlier->gauge));
    out.set_times(static_cast<float>(verdict.outlier->times));
  } else if (verdict.conduct == Conduct::beyond_limit) {
    out.set_strikes(member.strikes);
    out.set_times(static_cast<float>(verdict.update_ratio));
  }
  return out;
}

bool is_size(double number) { return std::isfinite(number) && number >= 0; }

bool is_plausible(const wire::fleet::Standing& in) {
  return is_size(in.work()) && is_size(in.factor()) && in.factor() <= 1 &&
         in.conduct() <= static_cast<std::uint32_t>(Conduct::outlier) &&
         in.outlier_gauge() <= estimates_gauge &&
         std::cmp_less_equal(in.kept_anchors_size(), AnchorNews::most_kept) &&
         std::cmp_less_equal(in.sketch_size(), Sketch().size());
}

bool is_plausible_ruling(const wire::fleet::Ruling& in) {
  const int size = in.standing_size();
  const auto exists = [&](std::uint32_t standing) {
    return std::cmp_less(standing, in.standings_size());
  };
  return std::cmp_less_equal(size, group_size_limit) && in.weight_size() == size &&
         in.norm_limit_size() == size && in.steps_since_settled_size() == size &&
         in.steps_since_spoilt_size() == size && is_size(in.samples()) &&
         std::ranges::all_of(in.standing(), exists) && std::ranges::all_of(in.weight(), is_size) &&
         std::ranges::all_of(in.standings(), is_plausible);
}

void add_member(const wire::fleet::Ruling& in, int i, const Sketch& sketch, std::uint64_t step,
                Ruling& ruling) {
  const wire::fleet::Standing& standing = in.standings(static_cast<int>(in.standing(i)));
  const auto before = [step](std::uint64_t steps) { return step - std::min(step, steps); };
  Provenance& member = ruling.members.emplace_back(ruling.common);
  member.has_state = standing.has_state();
  member.work = standing.work();
  member.sketch = sketch;
  member.weight = in.weight(i);
  member.strikes = standing.strikes();
  member.anchors = {{standing.kept_anchors().begin(), standing.kept_anchors().end()},
                    in.steps_since_settled(i) < oldest_news ? before(in.steps_since_settled(i)) : 0,
                    before(in.steps_since_spoilt(i))};
  MemberVerdict& verdict = ruling.verdict.members.emplace_back();
  if (standing.has_outlier_gauge())
    verdict.outlier = Excess{standing.outlier_gauge(), standing.times()};
  verdict.is_in_line = standing.is_in_line();
  verdict.gives_state = standing.gives_state();
  verdict.factor = standing.factor();
  verdict.conduct = static_cast<Conduct>(standing.conduct());
  verdict.update_ratio = standing.times();
  verdict.norm_limit = limit_of_code(in.norm_limit(i));
}

wire::fleet::Ruling message_of(const Ruling& ruling, std::uint64_t step) {
  wire::fleet::Ruling out;
  out.set_common(std::string(as_text(encode(ruling.common))));
  out.set_has_company(ruling.common.tempo && ruling.common.tempo->costs.has_company);
  out.set_samples(ruling.samples);
  out.set_repairs(ruling.repairs);
  std::map<std::string, std::uint32_t> standings;
  std::optional<Sketch> latest;
  for (std::size_t i = 0; i < ruling.members.size(); ++i) {
    const Provenance& member = ruling.members[i];
    const MemberVerdict& verdict = ruling.verdict.members[i];
    wire::fleet::Standing standing = standing_of(member, verdict, ruling.repairs);
    const auto [known, is_new] =
        standings.try_emplace(standing.SerializeAsString(), out.standings_size());
    if (is_new && std::exchange(latest, member.sketch) == member.sketch) standing.clear_sketch();
    if (is_new) *out.add_standings() = std::move(standing);
    out.add_standing(known->second);
    out.add_weight(static_cast<float>(member.weight));
    out.add_norm_limit(code_of_limit(verdict.norm_limit / verdict.update_share));
    out.add_steps_since_settled(steps_since(member.anchors.settled_until, step));
    out.add_steps_since_spoilt(steps_since(member.anchors.spoilt_step, step));
  }
  return out;
}

}  // namespace

Bytes encode(const Ruling& ruling, std::uint64_t step) {
  return serialise(message_of(ruling, step));
}

Bytes encode_for_listeners(const Ruling& ruling, std::uint64_t step) {
  wire::fleet::Ruling out = message_of(ruling, step);
  out.clear_weight();
  out.clear_norm_limit();
  return serialise(out);
}

std::optional<Ruling> decode_ruling(ByteView bytes, std::uint64_t step) {
  wire::fleet::Ruling in;
  if (!parse(in, bytes)) return std::nullopt;
  if (in.weight().empty() && in.norm_limit().empty()) {
    in.mutable_weight()->Resize(in.standing_size(), 0);
    in.mutable_norm_limit()->Resize(in.standing_size(), 0);
  }
  if (!is_plausible_ruling(in) || in.common().size() > member_note_limit) return std::nullopt;
  auto common = decode_provenance(as_bytes(in.common()));
  if (!common) return std::nullopt;
  if (common->tempo) common->tempo->costs.has_company = in.has_company();
  Ruling ruling{{}, {{}, common->work, common->step_work}, *common, in.samples(), in.repairs()};
  std::vector<Sketch> sketches;
  Sketch latest{};
  for (const wire::fleet::Standing& standing : in.standings()) {
    std::ranges::copy(standing.sketch(), latest.begin());
    sketches.push_back(latest);
  }
  ruling.members.reserve(static_cast<std::size_t>(in.standing_size()) + 1);  // and a listener
  for (int i = 0; i < in.standing_size(); ++i)
    add_member(in, i, sketches[in.standing(i)], step, ruling);
  return ruling;
}

}  // namespace moshpit
