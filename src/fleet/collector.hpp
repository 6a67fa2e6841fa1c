// Collector: gathers the contributions to some chunks, at their owner or at a deputy. Pure.
//
// A sender counts at most once in a chunk, and a chunk is handed out once (R5).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "fleet/step_values.hpp"
#include "fleet/stragglers.hpp"

namespace moshpit {

class Collector {
 public:
  struct Gathered {
    std::uint32_t chunk = 0;
    std::vector<ChunkTerm> terms;  // in the order of their senders
  };

  // Requires: the stragglers expect exactly these senders.
  Collector(std::span<const std::uint32_t> chunks, const MemberSet& senders, Stragglers stragglers);

  // Ignores what it does not expect.
  void add(std::uint16_t sender, std::uint32_t chunk, ChunkTerm term, Time now);
  void excuse(std::uint16_t sender, Time now);
  void progress(std::uint16_t sender, Time at);
  // After the deadline, all chunks are ready with what they have.
  void tick(Time now);
  // No further mean is of any use.
  void close();

  std::optional<Gathered> take_ready();
  bool is_done() const { return open_ == 0; }
  Time deadline() const;

 private:
  struct Slot {
    MemberSet came;
    std::vector<std::pair<std::uint16_t, ChunkTerm>> terms;
    bool is_ready = false;
  };

  void look_at(std::uint32_t chunk, Slot& slot);

  FlatMap<std::uint32_t, Slot> slots_;
  MemberSet senders_;
  MemberSet awaited_;
  std::vector<std::size_t> received_;  // chunks, by sender
  Stragglers stragglers_;
  std::deque<std::uint32_t> ready_;
  std::size_t open_;
};

}  // namespace moshpit
