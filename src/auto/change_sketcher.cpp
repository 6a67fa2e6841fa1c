#include "auto/change_sketcher.hpp"

#include "base/random.hpp"
#include "base/wide_vectors.hpp"
#include "codec/rotation.hpp"

namespace moshpit {
namespace {

constexpr std::array sign_of_bit{1.0F, -1.0F};  // a branch on a random bit is slow
constexpr std::size_t rows_of_a_block = Rotation::block / ChangeSketcher::lanes;

void add_block(const float* values, std::uint32_t draw, ChangeSketch& sums) {
#pragma GCC unroll 4
  for (std::size_t lane = 0; lane < sums.size(); lane += 8) {
    EightFloats sum = *eight_at(&sums[lane]);
#pragma GCC unroll 4
    for (std::size_t row = 0; row < rows_of_a_block; ++row) {
      sum += sign_of_bit[draw >> row & 1U] * *eight_at(values + row * sums.size() + lane);
    }
    *eight_at(&sums[lane]) = sum;
  }
}

}  // namespace

std::uint32_t ChangeSketcher::draw_at(std::size_t first) {
  constexpr std::uint64_t golden_ratio = 0x9e3779b97f4a7c15;  // of Fibonacci hashing
  const std::uint64_t mixed = (first + 1) * golden_ratio;
  const auto bits = static_cast<std::uint32_t>((mixed ^ mixed >> 32U) * golden_ratio >> 48U);
  return bits % (lanes << rows_of_a_block);
}

void ChangeSketcher::add(std::size_t first, std::span<const float> values) {
  const std::size_t whole = values.size() - values.size() % Rotation::block;
  with_wide_vectors([=, this] {
    for (std::size_t i = 0; i < whole; i += Rotation::block) {
      const std::uint32_t draw = draw_at(first + i);
      add_block(&values[i], draw, sums_[draw >> rows_of_a_block]);
    }
  });
  const std::uint32_t draw = draw_at(first + whole);
  for (std::size_t i = 0; whole + i < values.size(); ++i) {
    sums_[draw >> rows_of_a_block][i % lanes] +=
        sign_of_bit[draw >> i / lanes & 1U] * values[whole + i];
  }
}

ChangeSketch ChangeSketcher::sketch_of(const SumsByTurn& sums) {
  ChangeSketch sketch{};
  Random random(1);
  for (std::size_t turn = 0; turn < lanes; ++turn) {
    const std::uint64_t signs = random.next();
    for (std::size_t lane = 0; lane < lanes; ++lane) {
      sketch[(lane + turn) % lanes] += sign_of_bit[signs >> lane & 1U] * sums[turn][lane];
    }
  }
  return sketch;
}

}  // namespace moshpit
