#include "checkpoint/tensor_types.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>

#include "base/assert.hpp"

namespace moshpit {
namespace {

constexpr std::array<TensorType, 21> tensor_types{{
    {"float32", "Float", "F32", 4},
    {"float64", "Double", "F64", 8},
    {"float16", "Half", "F16", 2},
    {"bfloat16", "BFloat16", "BF16", 2},
    {"complex32", "ComplexHalf", "", 4, "float16"},
    {"complex64", "ComplexFloat", "C64", 8, "float32"},
    {"complex128", "ComplexDouble", "", 16, "float64"},
    {"int64", "Long", "I64", 8},
    {"int32", "Int", "I32", 4},
    {"int16", "Short", "I16", 2},
    {"int8", "Char", "I8", 1},
    {"uint64", "UInt64", "U64", 8},
    {"uint32", "UInt32", "U32", 4},
    {"uint16", "UInt16", "U16", 2},
    {"uint8", "Byte", "U8", 1},
    {"bool", "Bool", "BOOL", 1},
    {"float8_e4m3fn", "Float8_e4m3fn", "F8_E4M3", 1},
    {"float8_e5m2", "Float8_e5m2", "F8_E5M2", 1},
    {"float8_e4m3fnuz", "Float8_e4m3fnuz", "F8_E4M3FNUZ", 1},
    {"float8_e5m2fnuz", "Float8_e5m2fnuz", "F8_E5M2FNUZ", 1},
    {"float8_e8m0fnu", "Float8_e8m0fnu", "F8_E8M0", 1},
}};

// These two keep infinities, which masks contain and a codec never sees.
std::uint16_t nearest_bfloat16(float value) {
  if (std::isnan(value)) return 0x7FC0;
  const auto bits = std::bit_cast<std::uint32_t>(value);
  return static_cast<std::uint16_t>((bits + 0x7FFF + ((bits >> 16) & 1)) >> 16);
}

std::uint16_t nearest_float16(float value) {
  if (std::isnan(value)) return 0x7E00;
  const int sign = std::signbit(value) ? 0x8000 : 0;
  const float size = std::min(std::abs(value), 0x1p16F);  // which becomes infinity
  const int exponent = std::ilogb(std::max(size, 0x1p-14F));
  // Its leading 1 adds the last step to the exponent, and a subnormal number has none.
  const auto significand = static_cast<int>(std::nearbyint(std::ldexp(size, 10 - exponent)));
  return static_cast<std::uint16_t>(sign | (((exponent + 14) << 10) + significand));
}

std::int64_t nearest_count(float value) {
  constexpr float largest = 1e15F;  // as a TorchModel has it
  return value > 0 ? std::llrint(std::min(value, largest)) : 0;
}

template <class Convert>
Bytes each_converted(std::span<const float> values, Convert convert) {
  constexpr std::size_t size = sizeof(convert(0.0F));
  Bytes bytes(values.size() * size);
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto value = convert(values[i]);
    std::memcpy(&bytes[i * size], &value, size);
  }
  return bytes;
}

}  // namespace

const TensorType* tensor_type(std::string_view name) {
  const auto* const found = std::ranges::find_if(tensor_types, [name](const TensorType& type) {
    return type.name == name || type.libtorch == name;
  });
  return found == tensor_types.end() ? nullptr : found;
}

bool is_convertible_to(const TensorType& type) {
  const bool is_float = type.name.find("float") != std::string_view::npos && type.size > 1;
  return is_float || !type.part.empty() || type.name == "int64";
}

Bytes converted(std::span<const float> values, const TensorType& type) {
  MOSHPIT_ASSERT(is_convertible_to(type));
  const std::string_view name = type.part.empty() ? type.name : type.part;
  if (name == "bfloat16") return each_converted(values, nearest_bfloat16);
  if (name == "float16") return each_converted(values, nearest_float16);
  if (name == "int64") return each_converted(values, nearest_count);
  if (name == "float64") return each_converted(values, [](float value) { return double{value}; });
  return each_converted(values, [](float value) { return value; });
}

}  // namespace moshpit
