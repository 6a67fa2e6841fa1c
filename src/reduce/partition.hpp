// How a vector is cut into chunks, and who owns which. Pure; every member computes the same.
//
// The chunking depends on the vector's size only, not on the group: a weight is carried per chunk
// from round to round, and the groups of two rounds differ. A slice is a run of whole chunks.
#pragma once

#include <cstddef>
#include <vector>

#include "base/chunk_layout.hpp"

namespace moshpit {

// The chunks [begin, end) that one member owns.
struct Slice {
  std::size_t begin = 0;
  std::size_t end = 0;

  std::size_t size() const { return end - begin; }
};

class Partition {
 public:
  // `shares[i]`: the part that member i owns, in whole chunks. They sum up to 1.
  Partition(std::size_t chunks, const std::vector<double>& shares);

  const Slice& slice(std::size_t member) const { return slices_[member]; }
  std::size_t owner(std::size_t chunk) const { return owner_of_[chunk]; }
  std::size_t members() const { return slices_.size(); }
  std::size_t chunks() const { return owner_of_.size(); }

 private:
  std::vector<Slice> slices_;
  std::vector<std::size_t> owner_of_;
};

}  // namespace moshpit
