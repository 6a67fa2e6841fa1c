#include "fleet/collector.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {

Collector::Collector(std::span<const std::uint32_t> chunks, const MemberSet& senders,
                     Stragglers stragglers)
    : senders_(senders),
      awaited_(senders),
      stragglers_(std::move(stragglers)),
      open_(chunks.size()) {
  for (const std::uint32_t chunk : chunks) slots_.add(chunk, {});
}

void Collector::add(std::uint16_t sender, std::uint32_t chunk, ChunkTerm term, Time now) {
  const auto found = slots_.find(chunk);
  if (found == slots_.end() || !senders_[sender] || found->second.came[sender]) return;
  Slot& slot = found->second;
  slot.came.set(sender);
  if (!slot.is_ready) slot.terms.emplace_back(sender, std::move(term));
  received_.resize(std::max<std::size_t>(received_.size(), sender + 1U));
  if (++received_[sender] == slots_.size()) stragglers_.came(sender, now);
  stragglers_.progress(now);
  look_at(chunk, slot);
}

void Collector::look_at(std::uint32_t chunk, Slot& slot) {
  if (slot.is_ready || (awaited_ & ~slot.came).any()) return;
  slot.is_ready = true;
  ready_.push_back(chunk);
}

void Collector::excuse(std::uint16_t sender, Time now) {
  stragglers_.excuse(sender, now);
  awaited_.reset(sender);
  for (auto& [chunk, slot] : slots_) look_at(chunk, slot);
}

void Collector::progress(std::uint16_t sender, Time at) {
  if (stragglers_.awaits(sender)) stragglers_.progress(at);
}

void Collector::tick(Time now) {
  if (awaited_.none() || !stragglers_.is_over(now)) return;
  awaited_.reset();
  for (auto& [chunk, slot] : slots_) look_at(chunk, slot);
}

void Collector::close() {
  for (auto& [chunk, slot] : slots_) slot = {slot.came, {}, true};
  ready_.clear();
  open_ = 0;
}

std::optional<Collector::Gathered> Collector::take_ready() {
  if (ready_.empty()) return std::nullopt;
  Gathered gathered{ready_.front(), {}};
  ready_.pop_front();
  --open_;
  auto terms = std::exchange(slots_.at(gathered.chunk).terms, {});
  std::ranges::sort(terms, {}, [](const auto& one) { return one.first; });
  for (auto& [sender, term] : terms) gathered.terms.push_back(std::move(term));
  return gathered;
}

Time Collector::deadline() const {
  if (is_done()) return Time::max();
  return ready_.empty() ? stragglers_.deadline() : Time::min();
}

}  // namespace moshpit
