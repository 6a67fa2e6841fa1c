#include "net/tunnel.hpp"

#include <algorithm>
#include <utility>

#include "wire/envelope.hpp"

namespace moshpit {
namespace {

// Even an empty segment takes memory.
std::size_t segment_cost(ByteView payload) { return payload.size() + 256; }

}  // namespace

void Tunnel::route_up(const PeerId& helper) {
  send_again(helper);
  in_flight_[helper] = 0;
}

void Tunnel::route_down(const PeerId& helper) {
  if (in_flight_.erase(helper) > 0) send_again(helper);
}

void Tunnel::send_again(const PeerId& helper) {
  for (Outgoing& segment : bulk_.queue) {
    if (segment.through == helper) segment.through.reset();
  }
  control_.cursor = 0;
  bulk_.cursor = 0;
}

std::vector<PeerId> Tunnel::helpers() const {
  std::vector<PeerId> helpers;
  helpers.reserve(in_flight_.size());
  for (const auto& [helper, bytes] : in_flight_) helpers.push_back(helper);
  return helpers;
}

std::size_t Tunnel::in_flight() const {
  std::size_t most = 0;
  for (const auto& [helper, bytes] : in_flight_) most = std::max(most, bytes);
  return most;
}

// --- sending ---

void Tunnel::send(ByteView frame, bool is_bulk) {
  Lane& lane = is_bulk ? bulk_ : control_;
  lane.unsent += frame.size();
  lane.unacknowledged += frame.size();
  do {
    const ByteView part = frame.first(std::min(frame.size(), relay_segment_limit));
    frame = frame.subspan(part.size());
    const RelayHeader header{.kind = is_bulk ? RelayKind::bulk : RelayKind::control,
                             .control = control_.first + control_.queue.size(),
                             .bulk = bulk_.first + bulk_.queue.size(),
                             .ends_frame = frame.empty()};
    lane.queue.push_back({header, SharedBytes(to_bytes(part))});
  } while (!frame.empty());
}

void Tunnel::close() {
  const RelayHeader header{.kind = RelayKind::close,
                           .control = control_.first + control_.sent,
                           .bulk = bulk_.first + bulk_.sent};
  for (const PeerId& helper : helpers()) due_.push_back({helper, header});
}

// If the segment at the cursor may be sent, it counts as sent from now on.
bool Tunnel::may_send_next(Lane& lane) {
  if (lane.cursor < lane.sent) return true;
  if (lane.cursor == lane.queue.size()) return false;
  const ByteView payload = lane.queue[lane.cursor].payload.view();
  if (lane.span + segment_cost(payload) > span_limit) return false;
  lane.span += segment_cost(payload);
  lane.unsent -= payload.size();
  ++lane.sent;
  return true;
}

std::vector<Tunnel::Packet> Tunnel::take_packets(std::size_t window) {
  if (in_flight_.empty()) return {};
  while (may_send_next(control_)) {
    const Outgoing& segment = control_.queue[control_.cursor++];
    for (const PeerId& helper : helpers()) {
      due_.push_back({helper, segment.header, segment.payload});
    }
  }
  while (true) {
    const auto emptiest =
        std::ranges::min_element(in_flight_, {}, [](const auto& route) { return route.second; });
    if (emptiest->second >= window || !may_send_next(bulk_)) break;
    Outgoing& segment = bulk_.queue[bulk_.cursor++];
    if (segment.through || segment.has_arrived) continue;
    segment.through = emptiest->first;
    emptiest->second += segment.payload.view().size();
    due_.push_back({emptiest->first, segment.header, segment.payload});
  }
  return std::exchange(due_, {});
}

void Tunnel::take_ack(Lane& lane, std::uint64_t complete) {
  if (complete > lane.first + lane.sent) is_broken_ = true;
  for (; !is_broken_ && lane.first < complete; ++lane.first) {
    arrived(lane, lane.queue.front());
    lane.span -= segment_cost(lane.queue.front().payload.view());
    lane.queue.pop_front();
    --lane.sent;
    if (lane.cursor > 0) --lane.cursor;
  }
}

void Tunnel::arrived(Lane& lane, Outgoing& segment) {
  if (std::exchange(segment.has_arrived, true)) return;
  const std::size_t bytes = segment.payload.view().size();
  lane.unacknowledged -= bytes;
  if (const auto helper = std::exchange(segment.through, std::nullopt)) {
    in_flight_.at(*helper) -= bytes;
  }
}

// --- receiving ---

void Tunnel::receive(const PeerId& helper, const RelayHeader& header, Bytes payload) {
  if (is_broken_) return;
  if (header.kind == RelayKind::close) {
    their_close_ = header;
  } else if (header.kind == RelayKind::ack) {
    take_ack(control_, header.control);
    take_ack(bulk_, header.bulk);
    if (header.latest > bulk_.first && header.latest <= bulk_.first + bulk_.sent) {
      arrived(bulk_, bulk_.queue[header.latest - 1 - bulk_.first]);
    }
  } else {
    const bool is_bulk = header.kind == RelayKind::bulk;
    take_segment(is_bulk ? bulk_ : control_, is_bulk ? header.bulk : header.control,
                 {header, std::move(payload)});
    // A duplicate is answered too: the first answer may have been lost.
    const RelayHeader ack{.kind = RelayKind::ack,
                          .control = control_.complete,
                          .bulk = bulk_.complete,
                          .latest = is_bulk ? header.bulk + 1 : 0};
    due_.push_back({helper, ack});
  }
}

void Tunnel::take_segment(Lane& lane, std::uint64_t number, Incoming segment) {
  if (number < lane.complete || lane.early.contains(number)) return;
  lane.early_cost += segment_cost(segment.payload);
  lane.early.emplace(number, std::move(segment));
  if (lane.early_cost > span_limit) is_broken_ = true;
  put_in_order(control_);
  put_in_order(bulk_);
}

void Tunnel::put_in_order(Lane& lane) {
  while (!is_broken_ && !lane.early.empty()) {
    const auto& [number, segment] = *lane.early.begin();
    if (number != lane.complete || segment.header.control > control_.complete) return;
    append(lane.partial, segment.payload);
    is_broken_ = lane.partial.size() > message_limit + envelope_size + SealedFrame::overhead;
    if (segment.header.ends_frame && !is_broken_) {
      frames_.push_back(std::exchange(lane.partial, {}));
    }
    lane.early_cost -= segment_cost(segment.payload);
    lane.early.erase(lane.early.begin());
    ++lane.complete;
  }
}

std::optional<Bytes> Tunnel::next_frame() {
  if (frames_.empty()) return std::nullopt;
  Bytes frame = std::move(frames_.front());
  frames_.pop_front();
  return frame;
}

bool Tunnel::has_ended() const {
  const bool is_closed = their_close_ && control_.complete >= their_close_->control &&
                         bulk_.complete >= their_close_->bulk;
  return is_broken_ || is_closed || in_flight_.empty();
}

}  // namespace moshpit
