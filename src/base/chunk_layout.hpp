// ChunkLayout: how a round cuts a vector into chunks. That depends only on its size. Pure.
#pragma once

#include <cstddef>

namespace moshpit {

class ChunkLayout {
 public:
  explicit ChunkLayout(std::size_t elements);

  std::size_t elements() const { return elements_; }
  std::size_t count() const { return (elements_ + chunk_elements_ - 1) / chunk_elements_; }
  // The size of every chunk but the last, which may be smaller.
  std::size_t chunk_elements() const { return chunk_elements_; }

  std::size_t begin(std::size_t chunk) const { return chunk * chunk_elements_; }
  std::size_t end(std::size_t chunk) const;
  std::size_t size(std::size_t chunk) const { return end(chunk) - begin(chunk); }

 private:
  std::size_t elements_;
  std::size_t chunk_elements_;
};

}  // namespace moshpit
