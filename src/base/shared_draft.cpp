#include "base/shared_draft.hpp"

#include <cstring>
#include <sys/mman.h>
#include <unistd.h>

namespace moshpit {
namespace {

constexpr std::size_t huge_page = std::size_t{2} << 20;

// For the whole pages among these values. The system is free to ignore it.
void advise(float* values, std::size_t size, std::size_t page, int advice) {
  void* memory = values;
  std::size_t bytes = size * sizeof(float);
  if (std::align(page, page, memory, bytes) == nullptr) return;
  madvise(memory, bytes - bytes % page, advice);
}

std::size_t small_page() { return static_cast<std::size_t>(sysconf(_SC_PAGESIZE)); }

// Owns a draft's memory. It has room for one more value, so that it can serve all fragments of a
// model, whose lengths differ by one.
struct Allocation {
  float* begin;
  std::size_t size;
  bool is_hidden = false;  // from forks

  bool fits(std::size_t wanted) const { return wanted + 1 >= size && wanted <= size + 1; }
  void operator()(float* memory) const {
    if (is_hidden) advise(memory, size, small_page(), MADV_KEEPONFORK);  // for its next owner
    std::allocator<float>().deallocate(memory, size + 1);
  }
};

}  // namespace

void give_back_pages(std::span<float> values) {
  advise(values.data(), values.size(), small_page(), MADV_DONTNEED);
}

SharedDraft::SharedDraft(std::size_t size) : size_(size) {
  float* const memory = std::allocator<float>().allocate(size + 1);
  memory_.reset(memory, Allocation{memory, size});
  advise(memory, size, huge_page, MADV_HUGEPAGE);  // which take 512 times fewer page faults
}

void SharedDraft::hide_from_forks(const Values& values) {
  auto* const allocation = std::get_deleter<Allocation>(values.memory_);
  if (!allocation || allocation->is_hidden || allocation->size * sizeof(float) < huge_page) return;
  allocation->is_hidden = true;
  advise(allocation->begin, allocation->size, small_page(), MADV_WIPEONFORK);
}

SharedDraft::SharedDraft(std::size_t size, Values spare) {
  const auto* const allocation = std::get_deleter<Allocation>(spare.memory_);
  if (allocation && allocation->begin == spare.data() && allocation->fits(size)) spare.size_ = size;
  const bool serves = spare.size() == size && is_free(spare);
  *this = serves ? SharedDraft(std::move(spare)) : SharedDraft(size);
}

SharedDraft::SharedDraft(Values begun) : size_(begun.size_) {
  const bool alone = begun.memory_.use_count() == 1;
  memory_ = std::const_pointer_cast<float[]>(begun.memory_);
  // Letting go of a copy waits for what other threads did before they let go of theirs.
  begun.memory_.reset();
  if (!alone) *this = SharedDraft(*this);
}

SharedDraft::SharedDraft(const SharedDraft& other) : SharedDraft(other.size_) {
  if (size_ > 0) std::memcpy(memory_.get(), other.memory_.get(), size_ * sizeof(float));
}

SharedDraft& SharedDraft::operator=(const SharedDraft& other) { return *this = SharedDraft(other); }

}  // namespace moshpit
