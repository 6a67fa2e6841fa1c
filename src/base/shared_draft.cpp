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

}  // namespace

SharedDraft::SharedDraft(std::size_t size)
    : memory_(std::make_shared_for_overwrite<float[]>(size)), size_(size) {
  ask_for_huge_pages(memory_.get(), size * sizeof(float));
}

SharedDraft::SharedDraft(std::size_t size, Values spare) {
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
