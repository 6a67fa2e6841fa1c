#include "models/data/image.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <fmt/format.h>
#include <memory>
#include <png.h>
#include <string_view>
#include <turbojpeg.h>

#include "base/assert.hpp"

namespace moshpit {
namespace {

// Far beyond any camera's picture that makes sense in a data set; a header may claim 4 gigapixels.
constexpr std::uint64_t pixels_limit = std::uint64_t{1} << 26;

// Row by row, the channels of a pixel side by side.
struct Picture {
  std::size_t channels = 0;
  std::size_t height = 0;
  std::size_t width = 0;
  std::vector<std::uint8_t> bytes;
};

Error bad(const std::string& name, std::string_view why) {
  return Error(ErrorCode::bad_data,
               fmt::format("{} {}; download it again, or remove it from the folder", name, why));
}

bool fits(std::uint64_t height, std::uint64_t width) {
  return height > 0 && width > 0 && height <= pixels_limit && width <= pixels_limit &&
         height * width <= pixels_limit;
}

struct CloseDecoder {
  void operator()(void* decoder) const { tjDestroy(decoder); }
};

// Printers' colours, as some collections have them. By Adobe's convention, which all follow, 255 is
// no ink.
Picture without_inks(const Picture& inks, std::size_t channels) {
  Picture picture{channels, inks.height, inks.width, {}};
  picture.bytes.reserve(channels * inks.height * inks.width);
  for (std::size_t i = 0; i < inks.bytes.size(); i += 4) {
    const std::uint8_t* ink = &inks.bytes[i];
    const auto light = [&](int colour) { return ink[colour] * ink[3] / 255; };
    if (channels == 1) {
      const double grey = 0.299 * light(0) + 0.587 * light(1) + 0.114 * light(2);
      picture.bytes.push_back(static_cast<std::uint8_t>(grey + 0.5));
      continue;
    }
    for (int colour = 0; colour < 3; ++colour) {
      picture.bytes.push_back(static_cast<std::uint8_t>(light(colour)));
    }
  }
  return picture;
}

Result<Picture> decode_jpeg(std::span<const std::uint8_t> file, std::size_t channels,
                            const std::string& name) {
  const std::unique_ptr<void, CloseDecoder> decoder(tjInitDecompress());
  MOSHPIT_ASSERT(decoder != nullptr);
  int width = 0;
  int height = 0;
  int subsampling = 0;
  int colours = 0;
  const auto size = static_cast<unsigned long>(file.size());
  // It also fails where it has no name for the subsampling, which does not hinder decoding.
  tjDecompressHeader3(decoder.get(), file.data(), size, &width, &height, &subsampling, &colours);
  if (width < 1) {
    return bad(name, fmt::format("is a corrupt JPEG ({})", tjGetErrorStr2(decoder.get())));
  }
  if (!fits(static_cast<std::uint64_t>(height), static_cast<std::uint64_t>(width))) {
    return bad(name, fmt::format("declares an invalid size of {} x {} pixels", height, width));
  }
  const bool has_inks = colours == TJCS_CMYK || colours == TJCS_YCCK;
  Picture picture{has_inks ? 4 : channels,
                  static_cast<std::size_t>(height),
                  static_cast<std::size_t>(width),
                  {}};
  picture.bytes.resize(picture.channels * picture.height * picture.width);
  const int format = has_inks ? TJPF_CMYK : channels == 1 ? TJPF_GRAY : TJPF_RGB;
  const auto decode = [&](int flags) {
    return tjDecompress2(decoder.get(), file.data(), size, picture.bytes.data(), width, 0, height,
                         format, flags) == 0;
  };
  // Bytes too many before the end of the picture are in many a collection.
  const auto is_harmless = [&] {
    const std::string_view said = tjGetErrorStr2(decoder.get());
    return said.find("extraneous") != std::string_view::npos && said.ends_with("0xd9");
  };
  if (decode(TJFLAG_STOPONWARNING) || (is_harmless() && (decode(0) || is_harmless()))) {
    return has_inks ? without_inks(picture, channels) : std::move(picture);
  }
  return bad(name, fmt::format("is a corrupt JPEG ({})", tjGetErrorStr2(decoder.get())));
}

struct ClosePng {
  void operator()(png_image* image) const { png_image_free(image); }
};

Result<Picture> decode_png(std::span<const std::uint8_t> file, std::size_t channels,
                           const std::string& name) {
  png_image image{};
  image.version = PNG_IMAGE_VERSION;
  const std::unique_ptr<png_image, ClosePng> closed(&image);
  if (!png_image_begin_read_from_memory(&image, file.data(), file.size())) {
    return bad(name, fmt::format("is a corrupt PNG ({})", image.message));
  }
  if (!fits(image.height, image.width)) {
    return bad(
        name, fmt::format("declares an invalid size of {} x {} pixels", image.height, image.width));
  }
  image.format = channels == 1 ? PNG_FORMAT_GRAY : PNG_FORMAT_RGB;
  image.flags |= PNG_IMAGE_FLAG_16BIT_sRGB;  // else 16 bits without a gamma are taken for linear
  Picture picture{channels, image.height, image.width, {}};
  picture.bytes.resize(channels * picture.height * picture.width);
  const png_color black{0, 0, 0};
  if (!png_image_finish_read(&image, &black, picture.bytes.data(), 0, nullptr)) {
    return bad(name, fmt::format("is a corrupt PNG ({})", image.message));
  }
  return picture;
}

// Which pixels of a line an output pixel is the mean of: [first, first + weights.size()).
struct Window {
  std::size_t first = 0;
  std::vector<float> weights;  // 1 together
};

// One window a pixel of the output, for a line of `size` pixels of which a part is shrunk or
// stretched: `output` times `step`, from `begin` on. A triangle as wide as an output pixel, and at
// least as one of the input: bilinear where it grows, without aliasing where it shrinks.
std::vector<Window> windows(std::size_t size, std::size_t output, double begin, double step) {
  const double reach = std::max(step, 1.0);
  const auto last = static_cast<double>(size - 1);
  std::vector<Window> all(output);
  for (std::size_t i = 0; i < output; ++i) {
    const double centre = begin + (static_cast<double>(i) + 0.5) * step - 0.5;
    const double from = std::clamp(std::ceil(centre - reach), 0.0, last);
    const double to = std::clamp(std::floor(centre + reach), from, last);
    all[i].first = static_cast<std::size_t>(from);
    float sum = 0;
    for (double at = from; at <= to; ++at) {
      // At the very edge nothing may be within reach but the edge itself.
      const double weight = std::max(1 - std::abs(at - centre) / reach, 1e-6);
      all[i].weights.push_back(static_cast<float>(weight));
      sum += all[i].weights.back();
    }
    for (float& weight : all[i].weights) weight /= sum;
  }
  return all;
}

// The rows first, then the columns, where all channels lie side by side.
std::vector<std::uint8_t> resize(const Picture& picture, const ImageShape& shape,
                                 const std::vector<Window>& down,
                                 const std::vector<Window>& across) {
  const std::size_t channels = picture.channels;
  const std::size_t begin = across.front().first * channels;
  const std::size_t end = (across.back().first + across.back().weights.size()) * channels;
  std::vector<std::uint8_t> planes(shape.pixels());
  std::vector<float> line(picture.width * channels);
  for (std::size_t y = 0; y < shape.height; ++y) {
    std::fill(line.begin(), line.end(), 0.0f);
    for (std::size_t k = 0; k < down[y].weights.size(); ++k) {
      const float weight = down[y].weights[k];
      const std::uint8_t* row = &picture.bytes[(down[y].first + k) * line.size()];
      float* const sum = line.data();
      for (std::size_t i = begin; i < end; ++i) sum[i] += weight * static_cast<float>(row[i]);
    }
    for (std::size_t x = 0; x < shape.width; ++x) {
      const Window& columns = across[x];
      for (std::size_t channel = 0; channel < channels; ++channel) {
        float value = 0.5f;  // rounded; a mean of bytes is one
        const float* from = &line[columns.first * channels + channel];
        for (const float weight : columns.weights) {
          value += weight * *from;
          from += channels;
        }
        planes[(channel * shape.height + y) * shape.width + x] = static_cast<std::uint8_t>(value);
      }
    }
  }
  return planes;
}

struct Part {
  double top = 0;
  double left = 0;
  double height = 0;
  double width = 0;
};

// Where the picture is too low or too narrow for the view, that is as large as fits.
Part part_of(const Picture& picture, const ImageShape& shape, const View& view) {
  const auto high = static_cast<double>(picture.height);
  const auto wide = static_cast<double>(picture.width);
  const double ratio =
      view.ratio * static_cast<double>(shape.width) / static_cast<double>(shape.height);
  const double wanted = std::sqrt(view.area * high * wide / ratio);
  const double height = std::min({wanted, high, wide / ratio});
  const double width = height * ratio;
  return {view.down * (high - height), view.across * (wide - width), height, width};
}

bool begins_with(std::span<const std::uint8_t> file, std::string_view bytes) {
  return file.size() >= bytes.size() && std::memcmp(file.data(), bytes.data(), bytes.size()) == 0;
}

}  // namespace

Result<std::vector<std::uint8_t>> decode_image(std::span<const std::uint8_t> file,
                                               const ImageShape& shape, const std::string& name,
                                               const View& view) {
  MOSHPIT_ASSERT((shape.channels == 1 || shape.channels == 3) && shape.pixels() > 0);
  const bool is_jpeg = begins_with(file, "\xff\xd8\xff");
  if (!is_jpeg && !begins_with(file, "\x89PNG\r\n")) return bad(name, "is neither JPEG nor PNG");
  auto picture =
      is_jpeg ? decode_jpeg(file, shape.channels, name) : decode_png(file, shape.channels, name);
  if (!picture) return picture.error();
  const Part part = part_of(*picture, shape, view);
  const auto down = windows(picture->height, shape.height, part.top,
                            part.height / static_cast<double>(shape.height));
  const auto across = windows(picture->width, shape.width, part.left,
                              part.width / static_cast<double>(shape.width));
  std::vector<std::uint8_t> planes = resize(*picture, shape, down, across);
  if (view.mirrored) mirror(planes, shape);
  return planes;
}

}  // namespace moshpit
