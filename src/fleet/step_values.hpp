// StepValues: the arithmetic of one step at one member. Pure.
//
// A step's chunks are those of the packed change, followed now and then by those of the second
// moments and of the buffers. So these need no round of their own.
// What a member brings to a step, or takes from it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "base/chunk_layout.hpp"
#include "base/ruling.hpp"
#include "codec/packing.hpp"
#include "moshpit/run_plan.hpp"
#include "wire/fleet_messages.hpp"

namespace moshpit {

struct StepVectors {
  Packed change{};
  Values moments{};
  Values buffers{};
};

// A chunk as one member or several have made it. Without bytes, it has no weight.
struct ChunkTerm {
  PackedChunk values{};
  double weight = 0;  // of all contributors
  MemberSet contributors{};
};

// What a member keeps of a fragment from one turn to the next.
struct FragmentMemory {
  struct Residual {
    std::vector<float> values;
    std::uint64_t step = 0;  // of its latest use
    bool is_owners = false;  // and not a deputy's
  };

  std::vector<std::size_t> tensor_starts;
  std::map<std::uint32_t, Residual> residuals{};  // by chunk
};

class StepValues {
 public:
  // The memory outlives it. Without `carry`, this member drops its residuals.
  StepValues(const RunPlan& plan, std::uint64_t step, const Ruling& ruling, FragmentMemory& memory,
             std::optional<Carry> carry);

  std::size_t chunks() const { return change_.count() + moments_.count() + buffers_.count(); }
  const ChunkLayout& change() const { return change_; }
  Codec codec() const { return codec_; }

  // For each of these chunks that is new to this member, it drops the residual of one that it owns
  // no more. So a new division of the chunks takes no more memory. Requires: they are sorted.
  void make_room_for(std::span<const std::uint32_t> owned);

  // This member's values. Empty if it has none, or they are not finite.
  PackedChunk own(std::size_t chunk, const StepVectors& vectors) const;
  // Whether foreign bytes fit the chunk, and are finite.
  bool is_sound(std::size_t chunk, const PackedChunk& values) const;
  // With the weight that the ruling allows, whatever the member sends. Requires: is_sound().
  ChunkTerm contribution(std::size_t member, std::size_t chunk, PackedChunk values);
  double weight_of(const MemberSet& members, std::size_t chunk) const;
  // `deputy`: this member, unless it owns the chunk.
  ChunkTerm mean(std::uint32_t chunk, std::span<const ChunkTerm> terms,
                 std::optional<std::uint16_t> deputy);
  // Moments and buffers are taken whole or not at all.
  StepVectors vectors_of(std::span<const ChunkTerm> results) const;

 private:
  struct Allowance {
    double weight = 0;
    double squares = 0;  // what is left for its weighted norms here
    bool gives_state = false;
  };
  struct DenseChunk {
    Codec codec;
    Values StepVectors::*vector;
    std::size_t length;
    std::size_t begin;
    std::size_t size;
  };

  ChunkShape shape_of(std::size_t chunk) const;
  DenseChunk dense(std::size_t chunk) const;
  double weight_of(std::size_t member, std::size_t chunk) const;
  PackedChunk packed_mean(std::uint32_t chunk, std::span<const WeightedChunk> shares,
                          std::optional<std::uint16_t> deputy);
  Values decoded(std::span<const ChunkTerm> results, const ChunkLayout& layout) const;

  std::uint64_t step_;
  FragmentMemory* memory_;
  std::optional<Carry> carry_;
  Codec codec_;
  ChunkLayout change_;
  ChunkLayout moments_;
  ChunkLayout buffers_;
  std::vector<Allowance> allowances_;  // by attendee
};

}  // namespace moshpit
