// Feed: the mini-batches that a peer trains on. Pictures that are read from files are read for the
// next batch while this one is computed, unless they are to be read alone. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <future>
#include <vector>

#include "models/data/dataset.hpp"
#include "models/data/shard.hpp"

namespace moshpit {

class Feed {
 public:
  // `examples`, which outlives this, is the set that was cut.
  Feed(const Examples& examples, Shard shard, std::uint64_t seed);
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  // Begins anew, in an order of this seed and with other views of photographs.
  void reshuffle(std::uint64_t seed);

  // The next `count` examples, but for files that cannot be read. Valid until the next call.
  const Batch& next(std::size_t count);

 private:
  Batch read(std::size_t count);

  const Examples& examples_;
  Shard shard_;
  std::vector<std::uint32_t> ahead_;  // drawn and not yet given out
  Random views_;
  Batch batch_;
  std::size_t coming_count_ = 0;
  std::future<Batch> coming_;  // the last: it is waited for before the others go
};

}  // namespace moshpit
