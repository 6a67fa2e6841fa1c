// What tells data sets apart, for the keys of runs that are kept.
#pragma once

#include <span>
#include <string>

#include "base/hash.hpp"
#include "data/dataset.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

// Requires: its images are held.
inline std::string fingerprint(const Dataset& dataset) {
  Hasher hasher;
  hasher.add(dataset.shape().height).add(dataset.shape().width).add(dataset.classes);
  for (const Examples* examples : {&dataset.train, &dataset.test}) {
    hasher.add(std::as_bytes(std::span(examples->images)));
    hasher.add(std::as_bytes(std::span(examples->labels)));
  }
  return RunId{hasher.digest()}.brief();
}

}  // namespace moshpit
