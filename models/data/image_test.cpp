#include "models/data/image.hpp"

#include <algorithm>
#include <array>
#include <fstream>
#include <gtest/gtest.h>
#include <png.h>
#include <set>
#include <turbojpeg.h>

#include "base/random.hpp"
#include "models/data/image_folder.hpp"
#include "models/data/read.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

using Bytes = std::vector<std::uint8_t>;

Bytes png_of(const Bytes& pixels, unsigned width, unsigned height, png_uint_32 format) {
  png_image image{};
  image.version = PNG_IMAGE_VERSION;
  image.width = width;
  image.height = height;
  image.format = format;
  png_alloc_size_t size = 0;
  EXPECT_TRUE(png_image_write_to_memory(&image, nullptr, &size, 0, pixels.data(), 0, nullptr));
  Bytes file(size);
  EXPECT_TRUE(png_image_write_to_memory(&image, file.data(), &size, 0, pixels.data(), 0, nullptr));
  file.resize(size);
  return file;
}

Bytes jpeg_of(const Bytes& pixels, int width, int height, int format = TJPF_RGB,
              int subsampling = TJSAMP_444) {
  const tjhandle encoder = tjInitCompress();
  unsigned char* data = nullptr;
  unsigned long size = 0;
  EXPECT_EQ(tjCompress2(encoder, pixels.data(), width, 0, height, format, &data, &size, subsampling,
                        95, 0),
            0);
  Bytes file(data, data + size);
  tjFree(data);
  tjDestroy(encoder);
  return file;
}

// Every pixel of one colour.
Bytes plain(std::size_t count, Bytes colour) {
  Bytes pixels;
  for (std::size_t i = 0; i < count; ++i) {
    pixels.insert(pixels.end(), colour.begin(), colour.end());
  }
  return pixels;
}

void expect_near(const Bytes& found, const Bytes& expected, int tolerance) {
  ASSERT_EQ(found.size(), expected.size());
  for (std::size_t i = 0; i < found.size(); ++i) EXPECT_NEAR(found[i], expected[i], tolerance);
}

TEST(Image, PixelsBecomePlanes) {
  const Bytes file = png_of({1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, 2, 2, PNG_FORMAT_RGB);
  EXPECT_EQ(decode_image(file, {3, 2, 2}, "a.png").value(),
            (Bytes{1, 4, 7, 10, 2, 5, 8, 11, 3, 6, 9, 12}));
}

TEST(Image, BothFormatsAndChannels) {
  const Bytes colour = plain(16 * 8, {200, 100, 50});
  Bytes planes(64, 200);
  planes.resize(128, 100);
  planes.resize(192, 50);
  expect_near(decode_image(png_of(colour, 16, 8, PNG_FORMAT_RGB), {3, 8, 8}, "a").value(), planes,
              0);
  expect_near(decode_image(jpeg_of(colour, 16, 8), {3, 8, 8}, "a").value(), planes, 3);
  // 0.299 red + 0.587 green + 0.114 blue, as JPEG has it.
  expect_near(decode_image(jpeg_of(colour, 16, 8), {1, 4, 4}, "a").value(), Bytes(16, 124), 3);
  const Bytes grey = png_of(plain(9, {77}), 3, 3, PNG_FORMAT_GRAY);
  expect_near(decode_image(grey, {1, 5, 5}, "a").value(), Bytes(25, 77), 0);
  expect_near(decode_image(grey, {3, 5, 5}, "a").value(), Bytes(75, 77), 0);
  const Bytes glass = png_of(plain(4, {255, 255, 255, 0}), 2, 2, PNG_FORMAT_RGBA);
  expect_near(decode_image(glass, {3, 2, 2}, "a").value(), Bytes(12, 0), 0);
}

// A row of 12 pixels, 4 high: its middle third is what a square shows.
TEST(Image, WhatStandsOutIsCutOff) {
  Bytes pixels;
  for (int row = 0; row < 4; ++row) {
    for (int column = 0; column < 12; ++column) {
      pixels.push_back(column >= 4 && column < 8 ? 250 : 10);
    }
  }
  const Bytes file = png_of(pixels, 12, 4, PNG_FORMAT_GRAY);
  EXPECT_EQ(decode_image(file, {1, 4, 4}, "a").value(), Bytes(16, 250));
}

// The mean stays, however much is shrunk: no pixel is skipped.
TEST(Image, ShrinkingKeepsTheMean) {
  Bytes pixels;
  for (int i = 0; i < 64 * 64; ++i) pixels.push_back(i % 2 == 0 ? 0 : 200);
  const Bytes file = png_of(pixels, 64, 64, PNG_FORMAT_GRAY);
  expect_near(decode_image(file, {1, 4, 4}, "a").value(), Bytes(16, 100), 3);
}

// No ink is 255: a quarter of the cyan and a half of the black are left.
TEST(Image, PrintersColoursBecomeLight) {
  const Bytes file = jpeg_of(plain(16 * 8, {64, 255, 255, 128}), 16, 8, TJPF_CMYK);
  Bytes planes(64, 32);
  planes.resize(192, 128);
  expect_near(decode_image(file, {3, 8, 8}, "a").value(), planes, 3);
  expect_near(decode_image(file, {1, 4, 4}, "a").value(), Bytes(16, 99), 3);
}

// Four lines of brightness share one of colour. This encoder cannot write that, but so small a
// picture has the same blocks as with two by two pixels.
TEST(Image, AnySubsamplingIsDecoded) {
  Bytes file = jpeg_of(plain(8 * 8, {200, 100, 50}), 8, 8, TJPF_RGB, TJSAMP_420);
  const Bytes two_by_two{1, 0x22, 0};
  std::search(file.begin(), file.end(), two_by_two.begin(), two_by_two.end())[1] = 0x14;
  Bytes planes(64, 200);
  planes.resize(128, 100);
  planes.resize(192, 50);
  expect_near(decode_image(file, {3, 8, 8}, "a").value(), planes, 3);
}

TEST(Image, SixteenBitsAreAsBrightAsEight) {
  Bytes file = png_of(plain(4, {128, 128}), 2, 2, PNG_FORMAT_LINEAR_Y);
  const std::string_view gamma = "gAMA";  // which other programs leave out
  const auto chunk = std::search(file.begin(), file.end(), gamma.begin(), gamma.end()) - 4;
  file.erase(chunk, chunk + 16);
  EXPECT_EQ(decode_image(file, {1, 2, 2}, "a").value(), Bytes(4, 128));
}

// Of 8 x 4 pixels the right half, in a mirror.
TEST(Image, AViewShowsAPart) {
  Bytes pixels;
  for (int i = 0; i < 32; ++i) pixels.push_back(static_cast<std::uint8_t>(i % 8 * 10));
  const Bytes file = png_of(pixels, 8, 4, PNG_FORMAT_GRAY);
  const View right{.area = 0.5, .ratio = 1, .down = 0, .across = 1, .mirrored = true};
  const Bytes shown = decode_image(file, {1, 4, 4}, "a", right).value();
  for (std::size_t i = 0; i < 16; ++i) EXPECT_EQ(shown[i], 70 - 10 * (i % 4));
}

// A square of all the area of 8 x 4 pixels is higher than they are.
TEST(Image, AViewThatStandsOutShrinksAndKeepsItsPlace) {
  Bytes pixels;
  for (int i = 0; i < 32; ++i) pixels.push_back(static_cast<std::uint8_t>(i % 8 * 10));
  const Bytes file = png_of(pixels, 8, 4, PNG_FORMAT_GRAY);
  const View right{.area = 1, .ratio = 1, .down = 0, .across = 1};
  const Bytes shown = decode_image(file, {1, 4, 4}, "a", right).value();
  for (std::size_t i = 0; i < 16; ++i) EXPECT_EQ(shown[i], 40 + 10 * (i % 4));
}

TEST(Image, BytesTooManyAtTheEndOfAJpegHarmNothing) {
  const Bytes colour = plain(16 * 8, {200, 100, 50});
  const Bytes whole = jpeg_of(colour, 16, 8);
  Bytes file = whole;
  file.insert(file.end() - 2, 64, 1);  // more than the decoder reads ahead
  const auto decoded = decode_image(file, {3, 8, 8}, "a");
  ASSERT_TRUE(decoded.ok()) << decoded.error().message();
  EXPECT_EQ(*decoded, *decode_image(whole, {3, 8, 8}, "a"));
}

TEST(Image, NoDamageCrashes) {
  Random random(1);
  Bytes pixels;
  for (int i = 0; i < 20 * 12 * 3; ++i) pixels.push_back(static_cast<std::uint8_t>(random.next()));
  for (const Bytes& whole : {png_of(pixels, 20, 12, PNG_FORMAT_RGB), jpeg_of(pixels, 20, 12)}) {
    ASSERT_TRUE(decode_image(whole, {3, 8, 8}, "a").ok());
    for (std::size_t i = 0; i < whole.size(); ++i) {
      // An end that is missing altogether costs no pixel.
      const auto cut = decode_image(std::span(whole).first(i), {3, 8, 8}, "a");
      EXPECT_TRUE(i + 24 > whole.size() || !cut.ok()) << "cut after " << i;
      Bytes flipped = whole;
      flipped[i] = static_cast<std::uint8_t>(~flipped[i]);
      const auto result = decode_image(flipped, {3, 8, 8}, "a");
      EXPECT_TRUE(result.ok() || !result.error().message().empty());
    }
  }
}

TEST(Image, HugeClaimsAreRefused) {
  Bytes file = png_of(plain(4, {1}), 2, 2, PNG_FORMAT_GRAY);
  // The width and its checksum: 2^20 x 2^20 pixels of one byte.
  const Bytes header{0, 0x10, 0, 0, 0, 0x10, 0, 0, 8, 0, 0, 0, 0};
  std::copy(header.begin(), header.end(), file.begin() + 16);
  const auto result = decode_image(file, {1, 2, 2}, "huge.png");
  ASSERT_FALSE(result.ok());
  EXPECT_NE(result.error().message().find("huge.png"), std::string::npos);
}

class ImageFolder : public testing::Test {
 protected:
  ImageFolder() {
    const auto* test = testing::UnitTest::GetInstance()->current_test_info();
    folder_ = fs::path(testing::TempDir()) / ("moshpit_images_" + std::string(test->name()));
    fs::remove_all(folder_);
    write("train/cat/2.png", 20);
    write("train/cat/1.PNG", 10);
    write("train/dog/1.png", 30);
    write("val/dog/9.png", 40);
  }
  ~ImageFolder() override { fs::remove_all(folder_); }

  void write(const std::string& name, std::uint8_t grey) {
    const Bytes file = png_of(plain(4, {grey}), 2, 2, PNG_FORMAT_GRAY);
    write_bytes(name, {file.begin(), file.end()});
  }
  void write_bytes(const std::string& name, const std::string& bytes) {
    fs::create_directories((folder_ / name).parent_path());
    std::ofstream(folder_ / name, std::ios::binary) << bytes;
  }
  void expect_error(const std::string& part) {
    const auto data = read_image_folder(folder_, {1, 2, 2});
    ASSERT_FALSE(data.ok());
    EXPECT_NE(data.error().message().find(part), std::string::npos) << data.error().message();
  }

  fs::path folder_;
};

TEST_F(ImageFolder, ClassesAndPicturesInTheOrderOfNames) {
  write_bytes("train/cat/notes.txt", "not a picture");
  const Dataset data = read_image_folder(folder_, {1, 1, 1}).value();
  EXPECT_EQ(data.classes, 2u);
  EXPECT_EQ(data.class_names, (std::vector<std::string>{"cat", "dog"}));
  EXPECT_EQ(data.train.images, (Bytes{10, 20, 30}));
  EXPECT_EQ(data.train.labels, (std::vector<Label>{0, 0, 1}));
  EXPECT_EQ(data.test.images, Bytes{40});
  EXPECT_EQ(data.test.labels, std::vector<Label>{1});
}

TEST_F(ImageFolder, OnlyWhatPeopleKeepThereCounts) {
  write_bytes("train/.ipynb_checkpoints/1.png", "");
  write_bytes("train/cat/._1.png", "");
  write_bytes("val/@eaDir/9.png", "");
  const Dataset data = read_image_folder(folder_, {1, 1, 1}).value();
  EXPECT_EQ(data.class_names, (std::vector<std::string>{"cat", "dog"}));
  EXPECT_EQ(data.train.images, (Bytes{10, 20, 30}));
  EXPECT_EQ(data.test.images, Bytes{40});
}

// As on two machines, of which one has a picture that the other lacks.
TEST_F(ImageFolder, OnePictureMoreLeavesThePartsAsTheyAre) {
  for (int i = 0; i < 60; ++i) write("train/dog/" + std::to_string(100 + i) + ".png", 1);
  const auto part = [this](std::size_t peer) {
    Examples examples = read_image_folder(folder_, {1, 1, 1}, Pictures::in_files).value().train;
    keep_part(examples, peer, 3);
    EXPECT_EQ(examples.labels.size(), examples.files.size());
    return std::set<std::string>(examples.files.begin(), examples.files.end());
  };
  const std::array before{part(0), part(1), part(2)};
  EXPECT_EQ(before[0].size() + before[1].size() + before[2].size(), 63u);
  write("train/cat/0.png", 1);
  std::size_t more = 0;
  for (std::size_t peer = 0; peer < 3; ++peer) {
    const auto after = part(peer);
    EXPECT_TRUE(std::ranges::includes(after, before.at(peer)));
    more += after.size() - before.at(peer).size();
  }
  EXPECT_EQ(more, 1u);
}

TEST_F(ImageFolder, WhoGetsNoneOfFewPicturesKeepsAll) {
  const Examples one = read_image_folder(folder_, {1, 1, 1}, Pictures::in_files).value().test;
  for (std::size_t peer = 0; peer < 2; ++peer) {
    Examples examples = one;
    keep_part(examples, peer, 2);
    EXPECT_EQ(examples.files, one.files);
    EXPECT_EQ(examples.labels, one.labels);
  }
}

TEST_F(ImageFolder, IsToldFromOtherFormats) {
  EXPECT_EQ(read_dataset(folder_, {1, 1, 1}).value().train.images, (Bytes{10, 20, 30}));
  fs::remove_all(folder_ / "train");
  for (const char* format : {"IDX", "CIFAR-10", "images"}) {
    EXPECT_NE(read_dataset(folder_).error().message().find(format), std::string::npos) << format;
  }
  write_bytes("data_batch_1.bin", std::string(3073, '\1'));
  EXPECT_NE(read_dataset(folder_).error().message().find("test_batch.bin"), std::string::npos);
}

// Whatever is damaged is found when a batch needs it, and left out.
TEST_F(ImageFolder, PicturesMayStayInTheirFiles) {
  const Dataset held = read_image_folder(folder_, {1, 2, 2}).value();
  write_bytes("train/dog/0.jpg", "GIF89a");
  const Dataset data = read_image_folder(folder_, {1, 2, 2}, Pictures::in_files).value();
  EXPECT_TRUE(data.train.images.empty());
  EXPECT_EQ(data.train.labels, (std::vector<Label>{0, 0, 1, 1}));
  Batch batch;
  Batch expected;
  const std::vector<std::uint32_t> all{3, 2, 0, 1};
  const std::vector<std::uint32_t> same{2, 0, 1};
  gather(data.train, all, batch);
  gather(held.train, same, expected);
  EXPECT_EQ(batch.images, expected.images);
  EXPECT_EQ(batch.labels, expected.labels);
  EXPECT_NE(batch.problem.find("0.jpg is neither JPEG nor PNG"), std::string::npos);
  fs::remove_all(folder_);
  gather(data.train, all, batch);
  EXPECT_EQ(batch.size(), 0u);
  EXPECT_NE(batch.problem.find("cannot be read"), std::string::npos);
}

TEST_F(ImageFolder, FaultsAreSentences) {
  write_bytes("val/dog/broken.jpg", "\xff\xd8\xff nothing");
  expect_error("broken.jpg is a corrupt JPEG");
  write_bytes("val/dog/broken.jpg", "GIF89a");
  expect_error("neither JPEG nor PNG");
  fs::remove(folder_ / "val/dog/broken.jpg");
  write("val/bird/1.png", 1);
  expect_error("is a class that has no training images");
  fs::remove_all(folder_ / "val");
  expect_error("cannot be read");
  fs::create_directories(folder_ / "val/dog");
  expect_error("has no images");
}

}  // namespace
}  // namespace moshpit
