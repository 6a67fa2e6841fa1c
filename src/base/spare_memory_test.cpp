#include "base/spare_memory.hpp"

#include <gtest/gtest.h>
#include <thread>
#include <utility>
#include <vector>

namespace moshpit {
namespace {

constexpr std::size_t large = 64 * 1024;

Bytes frame_of(std::size_t size) {
  Bytes frame = take_memory(size);
  frame.resize(size);
  return frame;
}

TEST(SpareMemory, WhatIsGivenServesForFramesOfAboutThatSize) {
  Bytes frame = frame_of(large - 6);
  const std::byte* const memory = frame.data();
  give_memory(std::move(frame));
  const Bytes next = take_memory(large - 38);
  EXPECT_EQ(next.data(), memory);
  EXPECT_GE(next.capacity(), large - 6);
}

TEST(SpareMemory, ThereIsRoomForWhatIsAskedAndNotMuchMore) {
  give_memory(frame_of(large));
  for (const std::size_t size : {std::size_t{10}, large / 4, large, 2 * large}) {
    const Bytes memory = take_memory(size);
    EXPECT_GE(memory.capacity(), size);
    EXPECT_LT(memory.capacity(), size + 4096);
  }
}

TEST(SpareMemory, NoMoreIsKeptThanSomeMegabytes) {
  std::vector<Bytes> frames;
  for (int i = 0; i < 1000; ++i) frames.push_back(frame_of(large));
  for (Bytes& frame : frames) give_memory(std::move(frame));
  std::size_t kept = 0;
  while (!take_memory(large).empty()) ++kept;  // fresh memory holds nothing
  EXPECT_EQ(kept, (16u << 20) / large);
}

TEST(SpareMemory, FramesOfASizeThatIsNoLongerUsedGiveWay) {
  std::vector<Bytes> download(200);
  for (Bytes& frame : download) frame = frame_of(2 * large);
  for (Bytes& frame : download) give_memory(std::move(frame));
  give_memory(frame_of(large));
  EXPECT_FALSE(take_memory(large).empty());
}

TEST(SpareMemory, AnotherThreadHasItsOwn) {
  give_memory(frame_of(large));
  std::thread([] { EXPECT_TRUE(take_memory(large).empty()); }).join();
  EXPECT_FALSE(take_memory(large).empty());
}

TEST(SpareMemory, WhatOutlivesItsThreadGetsFreshMemory) {
  struct Late {
    ~Late() { EXPECT_TRUE(take_memory(large).empty()); }
  };
  std::thread([] {
    static thread_local const Late late;  // is destroyed after the spare memory
    give_memory(frame_of(large));
  }).join();
}

}  // namespace
}  // namespace moshpit
