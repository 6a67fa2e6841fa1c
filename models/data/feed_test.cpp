#include "models/data/feed.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <numeric>
#include <png.h>
#include <set>
#include <string>

#include "models/data/view.hpp"

namespace moshpit {
namespace {

// Example i is grey i, and of class i.
Examples greys(std::size_t count, const ImageShape& shape) {
  Examples examples{.shape = shape, .images = {}, .labels = {}};
  for (std::size_t i = 0; i < count; ++i) {
    examples.images.insert(examples.images.end(), shape.pixels(), static_cast<std::uint8_t>(i));
    examples.labels.push_back(static_cast<Label>(i));
  }
  return examples;
}

std::vector<Label> labels_of(Feed& feed, std::size_t batches, std::size_t size) {
  std::vector<Label> all;
  for (std::size_t i = 0; i < batches; ++i) {
    const Batch& batch = feed.next(size);
    all.insert(all.end(), batch.labels.begin(), batch.labels.end());
  }
  return all;
}

// Each pass over the set has every example once, and a new order.
TEST(Feed, EveryExampleComesOnceAPass) {
  const Examples held = greys(12, {1, 2, 2});
  Feed feed(held, Shard(12, 0, 1, 7), 7);
  const auto first = labels_of(feed, 4, 3);
  EXPECT_EQ(std::set<Label>(first.begin(), first.end()).size(), 12u);
  feed.reshuffle(8);
  const auto again = labels_of(feed, 4, 3);
  EXPECT_EQ(std::set<Label>(again.begin(), again.end()).size(), 12u);
  EXPECT_NE(first, again);
}

void write_picture(const std::string& file) {
  png_image image{};
  image.version = PNG_IMAGE_VERSION;
  image.width = image.height = 2;
  image.format = PNG_FORMAT_GRAY;
  const std::array<std::uint8_t, 4> pixels{1, 2, 3, 4};
  ASSERT_TRUE(png_image_write_to_file(&image, file.c_str(), 0, pixels.data(), 0, nullptr));
}

// Twelve pictures in files, each of its own class.
class FeedOfFiles : public ::testing::Test {
 protected:
  FeedOfFiles() {
    const auto* test = testing::UnitTest::GetInstance()->current_test_info();
    folder = testing::TempDir() + "/moshpit_feed_" + test->name();
    std::filesystem::remove_all(folder);
    std::filesystem::create_directories(folder);
    for (Label label = 0; label < 12; ++label) {
      examples.files.push_back(folder + "/" + std::to_string(label) + ".png");
      examples.labels.push_back(label);
      write_picture(examples.files.back());
    }
  }
  ~FeedOfFiles() override { std::filesystem::remove_all(folder); }

  std::string folder;
  Examples examples{.shape = {1, 2, 2}, .images = {}, .labels = {}};
};

// As with parts of a batch that are not all equal.
TEST_F(FeedOfFiles, EveryExampleComesOnceAPassWhateverTheSizes) {
  Feed feed(examples, Shard(12, 0, 1, 7), 7);
  std::multiset<Label> all;
  for (const std::size_t size : {3, 2, 3, 2, 2}) {
    const Batch& batch = feed.next(size);
    EXPECT_EQ(batch.size(), size);
    all.insert(batch.labels.begin(), batch.labels.end());
  }
  EXPECT_EQ(all.size(), 12u);
  EXPECT_EQ(std::set<Label>(all.begin(), all.end()).size(), 12u);
}

// A share of one core is not exceeded by threads that read ahead.
TEST_F(FeedOfFiles, WhatIsReadAloneIsReadWhenItIsNeeded) {
  examples.read_alone = true;
  Feed feed(examples, Shard(12, 0, 1, 7), 7);
  EXPECT_EQ(feed.next(3).size(), 3u);
  // Meanwhile another thread would have read the next ones.
  Batch batch;
  for (int i = 0; i < 20; ++i) gather(examples, std::vector<std::uint32_t>{0, 1, 2, 3}, batch);
  for (const std::string& file : examples.files) std::filesystem::remove(file);
  EXPECT_EQ(feed.next(3).size(), 0u);
}

TEST_F(FeedOfFiles, AFolderIsNoPicture) {
  std::filesystem::remove(examples.files[5]);
  std::filesystem::create_directory(examples.files[5]);
  Feed feed(examples, Shard(12, 0, 1, 7), 7);
  const Batch& batch = feed.next(12);
  EXPECT_EQ(batch.size(), 11u);
  EXPECT_NE(batch.problem.find("5.png cannot be read"), std::string::npos) << batch.problem;
}

TEST(View, DrawsPartsOfEverySizeAndPlace) {
  Random random(3);
  double least = 1;
  double most = 0;
  int mirrored = 0;
  for (int i = 0; i < 1000; ++i) {
    const View view = draw_view(random);
    least = std::min(least, view.area);
    most = std::max(most, view.area);
    mirrored += view.mirrored ? 1 : 0;
    EXPECT_TRUE(view.ratio >= 0.749 && view.ratio <= 1.334) << view.ratio;
  }
  EXPECT_TRUE(least >= 0.08 && least < 0.09 && most > 0.99 && most <= 1);
  EXPECT_NEAR(mirrored, 500, 60);
}

// A single bright pixel in the middle: it goes at most an eighth of the side away, and black comes
// in from the edges.
TEST(View, SmallImagesMoveAnEighth) {
  const ImageShape shape{3, 16, 16};
  std::vector<std::uint8_t> image(shape.pixels());
  const std::size_t plane = 256;
  for (std::size_t channel = 0; channel < 3; ++channel) image[channel * plane + 8 * 16 + 8] = 200;
  std::vector<std::uint8_t> view(shape.pixels());
  Random random(4);
  std::set<std::size_t> places;
  for (int i = 0; i < 500; ++i) {
    move_at_random(image, shape, random, view);
    const auto at = static_cast<std::size_t>(std::ranges::find(view, 200) - view.begin());
    ASSERT_LT(at, plane);
    EXPECT_EQ(std::accumulate(view.begin(), view.end(), 0), 600);
    EXPECT_EQ(view[at + plane], 200);
    EXPECT_EQ(view[at + 2 * plane], 200);
    places.insert(at);
  }
  // Five rows, and with mirrors six columns.
  EXPECT_EQ(places.size(), 30u);
  EXPECT_TRUE(places.contains(6 * 16 + 5) && places.contains(10 * 16 + 10));
}

}  // namespace
}  // namespace moshpit
