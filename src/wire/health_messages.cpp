#include "wire/health_messages.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>

#include "base/plain_text.hpp"
#include "base/provenance.hpp"
#include "health.pb.h"
#include "wire/common.hpp"

namespace moshpit {
namespace {

// The rest of the longest progress record fits into what this leaves of record_value_limit.
constexpr std::size_t health_size_limit = 640;
constexpr std::size_t waiting_text_limit = 128;
constexpr std::size_t unreached_address_limit = 80;  // a cloud machine's DNS name has about 60

// 35 years, which nanoseconds can still hold.
constexpr std::int64_t most_microseconds = std::int64_t{1} << 50;

std::uint64_t to_microseconds(Duration duration) {
  const std::int64_t count = duration / std::chrono::microseconds(1);
  return static_cast<std::uint64_t>(std::clamp<std::int64_t>(count, 0, most_microseconds));
}

Duration from_microseconds(std::uint64_t count) {
  return std::chrono::microseconds(std::min<std::uint64_t>(count, most_microseconds));
}

void write_totals(const RoundTotals& totals, wire::RoundTotals& message) {
  message.set_rounds(totals.rounds);
  message.set_complete(totals.complete);
  message.set_matching(to_microseconds(totals.matching));
  message.set_reducing(to_microseconds(totals.reducing));
}

RoundTotals read_totals(const wire::RoundTotals& message) {
  return {message.rounds(), std::min(message.complete(), message.rounds()),
          from_microseconds(message.matching()), from_microseconds(message.reducing())};
}

void write_other_peers(const PeerHealth& health, wire::PeerHealth& message) {
  for (std::size_t i = 0; i < std::min(health.awaited.size(), PeerHealth::most_listed); ++i) {
    wire::AwaitedPeer& one = *message.add_awaited();
    one.set_peer(health.awaited[i].peer);
    one.set_waited(to_microseconds(health.awaited[i].waited));
  }
  for (std::size_t i = 0; i < std::min(health.unreached.size(), PeerHealth::most_listed); ++i) {
    wire::UnreachedPeer& one = *message.add_unreached();
    one.set_peer(health.unreached[i].peer);
    one.set_address(plain_text(health.unreached[i].address, unreached_address_limit));
    one.set_is_relayed(health.unreached[i].is_relayed);
  }
}

void read_other_peers(const wire::PeerHealth& message, PeerHealth& health) {
  for (const wire::AwaitedPeer& one : message.awaited()) {
    if (health.awaited.size() == PeerHealth::most_listed) break;
    health.awaited.push_back({one.peer(), from_microseconds(one.waited())});
  }
  for (const wire::UnreachedPeer& one : message.unreached()) {
    if (health.unreached.size() == PeerHealth::most_listed) break;
    health.unreached.push_back(
        {one.peer(), plain_text(one.address(), unreached_address_limit), one.is_relayed()});
  }
}

void write_paths(const PeerHealth& health, wire::PeerHealth& message) {
  for (std::size_t i = 0; i < std::min(health.paths.size(), PeerHealth::most_paths); ++i) {
    message.add_path_peers(health.paths[i].peer);
    message.mutable_paths()->push_back(static_cast<char>(health.paths[i].path));
  }
}

std::vector<PeerPath> read_paths(const wire::PeerHealth& message) {
  std::vector<PeerPath> paths;
  for (const std::uint64_t peer : message.path_peers()) {
    if (paths.size() == std::min(message.paths().size(), PeerHealth::most_paths)) break;
    const auto number = static_cast<std::uint8_t>(message.paths()[paths.size()]);
    if (number > static_cast<std::uint8_t>(Path::relayed)) break;
    paths.push_back({peer, static_cast<Path>(number)});
  }
  return paths;
}

void write_setup(const PeerHealth& health, wire::PeerHealth& message) {
  message.set_optimizer_settings(plain_text(health.optimizer_settings, optimizer_settings_limit));
  message.set_batch_size(static_cast<float>(health.batch_size));
  message.set_usual_loss(static_cast<float>(health.usual_loss));
  message.set_is_paused(health.is_paused);
  message.set_member(plain_text(health.member, peer_name_limit));
  message.set_invited_after(health.invited_after);
}

// Not negative, and so small that the sum of all peers' is finite.
double amount(double one) { return one >= 0 && one <= std::numeric_limits<float>::max() ? one : 0; }

void write_work(const PeerHealth& health, wire::PeerHealth& message) {
  message.set_samples(static_cast<float>(health.samples));
  message.set_merged_samples(health.merged_samples);
  message.set_merged_samples_per_second(static_cast<float>(health.merged_samples_per_second));
  if (health.work_overdue) message.set_work_overdue(to_microseconds(*health.work_overdue));
  message.set_sent_bytes_per_second(static_cast<float>(health.sent_bytes_per_second));
}

void read_work(const wire::PeerHealth& message, PeerHealth& health) {
  health.samples = amount(message.samples());
  health.merged_samples = amount(message.merged_samples());
  health.merged_samples_per_second = amount(message.merged_samples_per_second());
  if (message.has_work_overdue()) health.work_overdue = from_microseconds(message.work_overdue());
  health.sent_bytes_per_second = amount(message.sent_bytes_per_second());
}

void read_setup(const wire::PeerHealth& message, PeerHealth& health) {
  health.optimizer_settings = plain_text(message.optimizer_settings(), optimizer_settings_limit);
  health.batch_size = amount(message.batch_size());
  health.usual_loss = amount(message.usual_loss());
  health.is_paused = message.is_paused();
  health.member = plain_text(message.member(), peer_name_limit);
  health.invited_after = message.invited_after();
}

void shorten(wire::PeerHealth& message) {
  if (message.ByteSizeLong() > health_size_limit) message.clear_optimizer_settings();
  while (message.ByteSizeLong() > health_size_limit && message.unreached_size() > 0) {
    message.mutable_unreached()->RemoveLast();
  }
  if (message.ByteSizeLong() > health_size_limit) message.clear_waiting_for();
  while (message.ByteSizeLong() > health_size_limit && message.path_peers_size() > 0) {
    message.mutable_path_peers()->RemoveLast();
    message.mutable_paths()->pop_back();
  }
}

void write_cadence(const Cadence& cadence, wire::Cadence& message) {
  message.set_period(to_microseconds(cadence.period));
  message.set_local_step(to_microseconds(cadence.local_step));
  message.set_codec(static_cast<std::uint32_t>(cadence.codec));
  message.set_limit(static_cast<std::uint32_t>(cadence.limit));
  message.set_bytes_per_second(cadence.bytes_per_second);
}

std::optional<Cadence> read_cadence(const wire::Cadence& message) {
  const auto codec = codec_numbered(message.codec());
  if (!codec || message.limit() > static_cast<std::uint32_t>(CadenceLimit::alone)) {
    return std::nullopt;
  }
  return Cadence{from_microseconds(message.period()), from_microseconds(message.local_step()),
                 *codec, static_cast<CadenceLimit>(message.limit()), message.bytes_per_second()};
}

TimeUse read_time_use(const wire::PeerHealth& message) {
  TimeUse use;
  const auto is_time = [](float one) { return one >= 0 && std::isfinite(one); };
  if (message.time_use_size() == std::ssize(use.seconds) &&
      std::ranges::all_of(message.time_use(), is_time)) {
    std::ranges::copy(message.time_use(), use.seconds.begin());
  }
  return use;
}

}  // namespace

Bytes encode(const PeerHealth& health) {
  wire::PeerHealth message;
  message.set_name(plain_text(health.name, peer_name_limit));
  message.set_activity(static_cast<std::uint32_t>(health.activity));
  message.set_activity_time(to_microseconds(health.activity_time));
  message.set_waiting_for(plain_text(health.waiting_for, waiting_text_limit));
  write_totals(health.total, *message.mutable_total());
  write_totals(health.recent, *message.mutable_recent());
  if (health.usual_matching) message.set_usual_matching(to_microseconds(*health.usual_matching));
  message.set_largest_group(health.largest_group);
  message.set_steps_apart(health.steps_apart);
  message.set_bytes_sent(health.bytes_sent);
  message.set_bytes_received(health.bytes_received);
  write_other_peers(health, message);
  if (health.checkpoint_age) {
    message.mutable_checkpoint()->set_age(to_microseconds(*health.checkpoint_age));
    message.mutable_checkpoint()->set_step(health.checkpoint_step);
  }
  if (health.cadence) write_cadence(*health.cadence, *message.mutable_cadence());
  message.set_position(health.position);
  if (health.time_use.total() > 0) {
    for (const double one : health.time_use.seconds) message.add_time_use(static_cast<float>(one));
  }
  write_paths(health, message);
  if (health.average_age) message.set_average_age(to_microseconds(*health.average_age));
  write_work(health, message);
  message.set_site(plain_text(health.site, peer_name_limit));
  write_setup(health, message);
  shorten(message);
  return serialise(message);
}

std::optional<PeerHealth> decode_health(ByteView bytes) {
  wire::PeerHealth message;
  if (!parse(message, bytes)) return std::nullopt;
  if (message.activity() > static_cast<std::uint32_t>(Activity::following)) return std::nullopt;
  PeerHealth health;
  health.name = plain_text(message.name(), peer_name_limit);
  health.activity = static_cast<Activity>(message.activity());
  health.activity_time = from_microseconds(message.activity_time());
  health.waiting_for = plain_text(message.waiting_for(), waiting_text_limit);
  health.total = read_totals(message.total());
  health.recent = read_totals(message.recent());
  if (message.has_usual_matching()) {
    health.usual_matching = from_microseconds(message.usual_matching());
  }
  health.largest_group = message.largest_group();
  health.steps_apart = message.steps_apart();
  health.bytes_sent = message.bytes_sent();
  health.bytes_received = message.bytes_received();
  read_other_peers(message, health);
  if (message.has_checkpoint()) {
    health.checkpoint_age = from_microseconds(message.checkpoint().age());
    health.checkpoint_step = message.checkpoint().step();
  }
  if (message.has_cadence()) health.cadence = read_cadence(message.cadence());
  health.position = message.position();
  health.paths = read_paths(message);
  health.time_use = read_time_use(message);
  if (message.has_average_age()) health.average_age = from_microseconds(message.average_age());
  read_work(message, health);
  health.site = plain_text(message.site(), peer_name_limit);
  read_setup(message, health);
  return health;
}

}  // namespace moshpit
