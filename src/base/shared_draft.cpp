#include "base/shared_draft.hpp"

#include <cstring>
#include <sys/mman.h>

namespace moshpit {
namespace {

constexpr std::size_t huge_page = std::size_t{2} << 20;

// Fresh memory then takes 512 times fewer page faults. The system is free to ignore this.
void ask_for_huge_pages(void* memory, std::size_t bytes) {
  if (std::align(huge_page, huge_page, memory, bytes) == nullptr) return;
  madvise(memory, bytes - bytes % huge_page, MADV_HUGEPAGE);
}

// Owns a draft's memory. It has room for one more value, so that it can serve all fragments of a
// model, whose lengths differ by one.
struct Allocation {
  const float* begin;
  std::size_t size;

  bool fits(std::size_t wanted) const { return wanted + 1 >= size && wanted <= size + 1; }
  void operator()(float* memory) const { std::allocator<float>().deallocate(memory, size + 1); }
};

}  // namespace

SharedDraft::SharedDraft(std::size_t size) : size_(size) {
  float* const memory = std::allocator<float>().allocate(size + 1);
  memory_.reset(memory, Allocation{memory, size});
  ask_for_huge_pages(memory_.get(), size * sizeof(float));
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
