#include "moshpit/values.hpp"

#include "base/shared_draft.hpp"

namespace moshpit {

Values Values::written(std::size_t size, Values spare,
                       const std::function<void(std::span<float>)>& write) {
  const SharedDraft draft(size, std::move(spare));
  write(draft.part(0, size));
  return draft.values();
}

}  // namespace moshpit
