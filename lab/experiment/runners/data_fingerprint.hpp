// What tells data sets apart, for the keys of runs that are kept.
#pragma once

#include <span>
#include <string>

#include "base/hash.hpp"
#include "models/data/dataset.hpp"
#include "models/data/text.hpp"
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

// Of a file or a folder. Errors: those of read_text().
inline Result<std::string> fingerprint_of_text(const std::string& path) {
  const auto text = read_text(path);
  if (!text) return text.error();
  Hasher hasher;
  for (const Document& document : *text) {
    for (const std::string& sentence : document) hasher.add(as_bytes(sentence));
  }
  return RunId{hasher.digest()}.brief();
}

}  // namespace moshpit
