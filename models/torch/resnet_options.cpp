#include "models/torch/resnet_options.hpp"

namespace moshpit {
namespace {

// What a bottleneck's last convolution widens by (He et al. 2016, table 1).
constexpr std::int64_t expansion = 4;

}  // namespace

ResNetOptions resnet18(std::int64_t classes) { return {.classes = classes}; }

ResNetOptions resnet34(std::int64_t classes) {
  return {.classes = classes, .blocks = {3, 4, 6, 3}};
}

ResNetOptions resnet50(std::int64_t classes) {
  return {.classes = classes, .blocks = {3, 4, 6, 3}, .bottleneck = true};
}

ResNetOptions small_resnet(const ImageShape& shape, std::size_t classes) {
  return {.channels = static_cast<std::int64_t>(shape.channels),
          .classes = static_cast<std::int64_t>(classes),
          .width = 16,
          .blocks = {1, 1, 1},
          .small_images = true};
}

std::vector<BlockShape> block_shapes(const ResNetOptions& options) {
  std::vector<BlockShape> shapes;
  std::int64_t in = options.width;
  for (std::size_t stage = 0; stage < options.blocks.size(); ++stage) {
    const std::int64_t width = options.width << stage;
    for (std::int64_t block = 0; block < options.blocks[stage]; ++block) {
      shapes.push_back({in, width, stage > 0 && block == 0 ? 2 : 1});
      in = channels_out(options, width);
    }
  }
  return shapes;
}

std::int64_t channels_out(const ResNetOptions& options, std::int64_t width) {
  return options.bottleneck ? width * expansion : width;
}

std::int64_t features(const ResNetOptions& options) {
  return channels_out(options, options.width << (options.blocks.size() - 1));
}

}  // namespace moshpit
