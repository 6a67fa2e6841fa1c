// Runs loops that the compiler vectorises with AVX2, where the processor has it. The order of their
// operations is the same either way, and so are the results. It has an effect only in the files of
// moshpit_vectorise(). Any thread.
#pragma once

#include <cstring>

namespace moshpit {

// For sums, which the compiler would keep in memory if they were arrays.
using EightFloats = float __attribute__((vector_size(32)));
using FourDoubles = double __attribute__((vector_size(32)));

// By reference, because the way to return such a vector depends on the instruction set.
inline void load_into(EightFloats& lanes, const float* values) {
  std::memcpy(&lanes, values, sizeof(lanes));
}
inline void load_into(FourDoubles& lanes, const float* values) {
  lanes = FourDoubles{values[0], values[1], values[2], values[3]};
}

#ifdef __x86_64__
template <class Loops>
[[gnu::target("avx2"), gnu::flatten]] auto compiled_for_avx2(Loops loops) {
  return loops();
}
#endif

template <class Loops>
auto with_wide_vectors(Loops loops) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return compiled_for_avx2(loops);
#endif
  return loops();
}

}  // namespace moshpit
