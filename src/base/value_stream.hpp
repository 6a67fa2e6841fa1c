// ValueStream: a long vector that is produced piece by piece, so that it needs no whole copy. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <vector>

namespace moshpit {

// Takes the next piece, which is valid only during the call.
using ValueSink = std::function<void(std::span<const float>)>;
// Gives all pieces to the sink, in order. It may be called several times.
using ValueStream = std::function<void(const ValueSink&)>;

// Requires: the values outlive the stream.
inline ValueStream stream_of(std::span<const float> values) {
  return [values](const ValueSink& sink) { sink(values); };
}

// `expected`: room for so many values is reserved at once.
inline std::vector<float> collected(const ValueStream& stream, std::size_t expected) {
  std::vector<float> all;
  all.reserve(expected);
  stream([&](std::span<const float> piece) { all.insert(all.end(), piece.begin(), piece.end()); });
  return all;
}

}  // namespace moshpit
