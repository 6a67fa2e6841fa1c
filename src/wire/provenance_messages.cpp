#include "wire/provenance_messages.hpp"

#include <algorithm>
#include <cmath>

#include "base/codec_traits.hpp"
#include "provenance.pb.h"
#include "wire/common.hpp"

namespace moshpit {
namespace {

constexpr int numbers_of_a_gauge = 4;

bool is_amount(double number) { return number >= 0 && std::isfinite(number); }

bool is_well_formed(const wire::Provenance& message) {
  const auto is_finite = [](double number) { return std::isfinite(number); };
  const auto gauges = static_cast<int>(Provenance().gauges.size());
  return is_amount(message.work()) && is_amount(message.step_work()) &&
         is_amount(message.weight()) && message.gauges_size() == gauges * numbers_of_a_gauge &&
         std::ranges::all_of(message.gauges(), is_amount) &&
         (message.sketch().empty() || message.sketch_size() == static_cast<int>(Sketch().size())) &&
         std::ranges::all_of(message.sketch(), is_finite);
}

constexpr std::array sent_costs{&Costs::local_step, &Costs::copying, &Costs::computing,
                                &Costs::latency,    &Costs::sending, &Costs::bytes};

void write_tempo(const Tempo& tempo, wire::Tempo& message) {
  for (const auto cost : sent_costs) message.add_costs(static_cast<float>(tempo.costs.*cost));
  message.set_packs_on_device(tempo.costs.packs_on_device);
  message.set_codec(static_cast<std::uint32_t>(tempo.codec));
  message.set_position(tempo.position);
  const Stride& stride = tempo.stride;
  message.mutable_change()->Add(stride.change.begin(), stride.change.end());
  message.set_steps(stride.steps);
  message.set_fastest_steps(stride.fastest_steps);
  message.set_fastest_length(stride.fastest_length);
  message.set_moments(tempo.moments);
  message.set_lacks_moments(tempo.lacks_moments);
  message.set_delays_moments(tempo.delays_moments);
  message.set_all_end(tempo.all_end);
  message.set_is_edited(tempo.is_edited);
  message.set_lacks_batch(tempo.lacks_batch);
  message.set_batch(tempo.batch);
  message.set_moment_scale(tempo.moment_scale);
  message.set_drifts(tempo.drifts);
}

// Numbers that make no sense count as no change.
Stride read_stride(const wire::Tempo& message) {
  Stride stride{{}, message.steps(), message.fastest_steps(), message.fastest_length()};
  const auto is_finite = [](float number) { return std::isfinite(number); };
  if (message.change_size() != std::ssize(stride.change) ||
      !std::ranges::all_of(message.change(), is_finite) || !is_amount(stride.steps) ||
      !is_amount(stride.fastest_steps) || !is_amount(stride.fastest_length)) {
    return {};
  }
  std::ranges::copy(message.change(), stride.change.begin());
  return stride;
}

// The bounds keep a cadence within the range of its integers.
std::optional<Tempo> read_tempo(const wire::Tempo& message) {
  constexpr double most_seconds = 1e6;
  constexpr double most_bytes = 1e15;
  const auto codec = codec_numbered(message.codec());
  if (!codec || !is_for_changes_only(*codec) || message.costs_size() != std::ssize(sent_costs) ||
      !std::ranges::all_of(message.costs(), is_amount)) {
    return std::nullopt;
  }
  Tempo tempo{.costs = {.packs_on_device = message.packs_on_device()},
              .codec = *codec,
              .position = message.position(),
              .stride = read_stride(message),
              .moments = message.moments(),
              .lacks_moments = message.lacks_moments(),
              .delays_moments = message.delays_moments(),
              .lacks_batch = message.lacks_batch(),
              .all_end = message.all_end(),
              .is_edited = message.is_edited(),
              .batch = is_amount(message.batch()) ? message.batch() : 0,
              .moment_scale = is_amount(message.moment_scale()) ? message.moment_scale() : 0,
              .drifts = message.drifts()};
  int next = 0;
  for (const auto cost : sent_costs) {
    const double most = cost == &Costs::bytes ? most_bytes : most_seconds;
    tempo.costs.*cost = std::min<double>(message.costs(next++), most);
  }
  return tempo;
}

void write_company(const Provenance& provenance, wire::Provenance& message) {
  const AnchorNews& anchors = provenance.anchors;
  message.mutable_kept_anchors()->Add(anchors.kept.begin(), anchors.kept.end());
  message.set_settled_until(anchors.settled_until);
  message.set_spoilt_step(anchors.spoilt_step);
  message.set_missed_samples(provenance.missed_samples);
  if (provenance.emphasis != 1) message.set_emphasis(provenance.emphasis);
}

void read_company(const wire::Provenance& message, Provenance& provenance) {
  provenance.anchors = {{message.kept_anchors().begin(), message.kept_anchors().end()},
                        message.settled_until(),
                        message.spoilt_step()};
  provenance.missed_samples =
      is_amount(std::abs(message.missed_samples())) ? message.missed_samples() : 0;
  if (message.emphasis() > 0) provenance.emphasis = message.emphasis();
}

}  // namespace

Bytes encode(const Provenance& provenance) {
  wire::Provenance message;
  message.set_has_state(provenance.has_state);
  message.set_work(provenance.work);
  message.set_step_work(provenance.step_work);
  if (provenance.sketch) {
    message.mutable_sketch()->Add(provenance.sketch->begin(), provenance.sketch->end());
  }
  for (const Gauge& gauge : provenance.gauges) {
    for (const Magnitude& magnitude : {gauge.now, gauge.usual}) {
      message.add_gauges(magnitude.norm);
      message.add_gauges(magnitude.scale);
    }
  }
  // Only collective runs compare settings, and a note has no room for them beside a tempo.
  const std::size_t settings_size = provenance.tempo ? 0 : optimizer_settings_limit;
  message.set_optimizer_settings(provenance.optimizer_settings.substr(0, settings_size));
  message.set_history(provenance.history);
  message.set_weight(provenance.weight);
  message.set_is_mean(provenance.is_mean);
  message.set_brings_state(provenance.brings_state);
  message.set_saw_apart(provenance.saw_apart);
  message.set_strikes(provenance.strikes);
  message.set_setup(provenance.setup);
  message.set_ends_run(provenance.ends_run);
  message.set_is_check(provenance.is_check);
  if (provenance.tempo) write_tempo(*provenance.tempo, *message.mutable_tempo());
  write_company(provenance, message);
  return serialise(message);
}

std::optional<Provenance> decode_provenance(ByteView bytes) {
  wire::Provenance message;
  if (!parse(message, bytes) || !is_well_formed(message)) return std::nullopt;
  Provenance provenance;
  provenance.has_state = message.has_state();
  provenance.work = message.work();
  provenance.step_work = message.step_work();
  if (!message.sketch().empty()) {
    std::ranges::copy(message.sketch(), provenance.sketch.emplace().begin());
  }
  int next = 0;
  for (Gauge& gauge : provenance.gauges) {
    gauge.now = {message.gauges(next), message.gauges(next + 1)};
    gauge.usual = {message.gauges(next + 2), message.gauges(next + 3)};
    if (gauge.now.scale == 0 || gauge.usual.scale == 0) return std::nullopt;
    next += numbers_of_a_gauge;
  }
  provenance.optimizer_settings = message.optimizer_settings();
  std::ranges::replace_if(
      provenance.optimizer_settings, [](char c) { return c < ' ' || c > '~'; }, '?');
  provenance.history = message.history();
  provenance.weight = message.weight();
  provenance.is_mean = message.is_mean();
  provenance.brings_state = message.brings_state();
  provenance.saw_apart = message.saw_apart();
  provenance.strikes = message.strikes();
  provenance.setup = static_cast<std::uint16_t>(message.setup());
  provenance.ends_run = message.ends_run();
  provenance.is_check = message.is_check();
  provenance.tempo = read_tempo(message.tempo());
  read_company(message, provenance);
  return provenance;
}

}  // namespace moshpit
