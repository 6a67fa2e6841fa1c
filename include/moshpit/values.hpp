// Values: the floats of a vector, which nobody changes any more. Copies are cheap: all are the same
// memory, and it lasts as long as the last of them. Copies may be used on several threads.
//
// What is averaged is handed over and handed out like this, so that no vector is copied on its way
// between the caller, the network and the next round.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <utility>
#include <vector>

namespace moshpit {

class Values {
 public:
  Values() = default;  // none
  // Takes the vector over.
  Values(std::vector<float> values) {
    const auto kept = std::make_shared<const std::vector<float>>(std::move(values));
    size_ = kept->size();
    memory_ = Memory(kept, kept->data());
  }
  Values(std::initializer_list<float> values) : Values(std::vector<float>(values)) {}
  // So many, as `write` makes them: it is called once, at once, and sets all of them. They lie in
  // the memory of the spare ones if those are as many and nobody else holds them. Fresh memory
  // costs more than a copy: whoever averages step after step hands in what it gave the step before.
  static Values written(std::size_t size, Values spare,
                        const std::function<void(std::span<float>)>& write);
  Values(const Values&) = default;
  Values& operator=(const Values&) = default;
  // Leaves none behind.
  Values(Values&& other) noexcept { *this = std::move(other); }
  Values& operator=(Values&& other) noexcept {
    memory_ = std::exchange(other.memory_, nullptr);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }
  ~Values() = default;

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  const float* data() const { return memory_.get(); }
  const float* begin() const { return data(); }
  const float* end() const { return data() + size_; }
  const float& operator[](std::size_t i) const { return memory_[static_cast<std::ptrdiff_t>(i)]; }
  operator std::span<const float>() const { return {data(), size_}; }

  // Some of them, in the same memory. Requires: first + count <= size().
  Values part(std::size_t first, std::size_t count) const {
    return {Memory(memory_, data() + first), count};
  }

  // A copy that its owner may change.
  std::vector<float> copied() const { return {begin(), end()}; }

  // The same numbers, wherever they lie.
  friend bool operator==(const Values& one, const Values& other) {
    return std::equal(one.begin(), one.end(), other.begin(), other.end());
  }

 private:
  friend class SharedBytes;  // the library's, for parts of it on their way to others
  friend class SharedDraft;  // and for what it is made from
  friend class SpillFile;    // and for those that lie in a file
  using Memory = std::shared_ptr<const float[]>;

  Values(Memory memory, std::size_t size) : memory_(std::move(memory)), size_(size) {}

  Memory memory_;
  std::size_t size_ = 0;
};

}  // namespace moshpit
