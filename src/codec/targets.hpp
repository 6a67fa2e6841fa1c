// The sets of instructions that the kernels are compiled for. It stands before any of Highway's
// headers. Private to codec/.
//
// The first processors with AVX-512, Skylake and Cascade Lake, lower their clock for milliseconds
// after each use of it: the cipher and TCP then lose more than the kernels gain. So those run AVX2,
// and AVX-512 is for Ice Lake, Zen 4 and what came later (docs/internals/data-path.md).
#pragma once

#define HWY_WANT_AVX3_DL
#ifndef HWY_DISABLED_TARGETS
#define HWY_DISABLED_TARGETS HWY_AVX3
#endif
