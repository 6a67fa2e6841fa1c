// EarlyQuestions: peers that asked about a group before this peer looks for one. They are not asked
// to ask again: when the search begins they are known at once and hear from it. Pure, and bounded:
// foreign peers fill it.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>
#include <vector>

#include "base/address.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class EarlyQuestions {
 public:
  struct Asker {
    Contact peer;
    Time since;  // its last question
  };

  // Whoever asks about another group has given up the one before.
  void remember(Time now, const DirectoryKey& key, const Contact& asker) {
    std::erase_if(kept_, [&](const Kept& kept) {
      return now - kept.since >= longest || kept.asker.id == asker.id;
    });
    if (kept_.size() >= most) kept_.pop_front();
    kept_.push_back({now, key, asker});
  }

  // Those who asked about the key, in the order of asking. They are not kept any longer.
  std::vector<Asker> take(Time now, const DirectoryKey& key) {
    std::vector<Asker> askers;
    for (const Kept& kept : kept_) {
      if (kept.key == key && now - kept.since < longest) askers.push_back({kept.asker, kept.since});
    }
    std::erase_if(kept_, [&](const Kept& kept) { return kept.key == key; });
    return askers;
  }

  std::size_t size() const { return kept_.size(); }

 private:
  // Peers that train wait for one another's batches (Search::longest). Who gave up meanwhile is
  // asked in vain, which takes a moment.
  static constexpr Duration longest = std::chrono::minutes(5);
  // Two groups of the largest size. Whoever falls out is found through the directory.
  static constexpr std::size_t most = 512;

  struct Kept {
    Time since;
    DirectoryKey key;
    Contact asker;
  };

  std::deque<Kept> kept_;
};

}  // namespace moshpit
