// SpareVectors: vectors of earlier rounds whose memory the next round can reuse, because fresh
// memory costs as much as a copy. Pure.
//
// A result is usable only after the caller has dropped it, which many callers do when they have the
// next one. So the latest two are remembered. That costs nothing while the caller holds them.
#pragma once

#include <utility>

#include "base/shared_draft.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

class SpareVectors {
 public:
  // One unused vector is enough, so this one is dropped if there is one.
  void offer(Values values) {
    if (values.empty() || SharedDraft::is_free(older_) || SharedDraft::is_free(newer_)) return;
    older_ = std::exchange(newer_, std::move(values));
  }

  // A vector that nobody else holds, or an empty one. A second such vector is freed.
  Values take() {
    Values taken;
    for (Values* candidate : {&older_, &newer_}) {
      if (SharedDraft::is_free(*candidate)) taken = std::move(*candidate);
    }
    return taken;
  }

 private:
  Values older_;
  Values newer_;
};

}  // namespace moshpit
