#include "moshpit/codec.hpp"

#include "base/assert.hpp"
#include "base/codec_traits.hpp"

namespace moshpit {

std::string_view name_of(Codec codec) {
  switch (codec) {
    case Codec::fp32:
      return "fp32";
    case Codec::fp16:
      return "fp16";
    case Codec::bf16:
      return "bf16";
    case Codec::int8:
      return "int8";
    case Codec::int4:
      return "int4";
    case Codec::int2:
      return "int2";
    case Codec::int1:
      return "int1";
  }
  MOSHPIT_ASSERT(false);
}

std::optional<Codec> codec_named(std::string_view name) {
  for (const Codec codec : all_codecs) {
    if (name_of(codec) == name) return codec;
  }
  return std::nullopt;
}

std::optional<Codec> codec_numbered(std::uint32_t number) {
  if (number >= all_codecs.size()) return std::nullopt;
  return static_cast<Codec>(number);
}

}  // namespace moshpit
