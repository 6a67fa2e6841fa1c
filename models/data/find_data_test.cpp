#include "models/data/find_data.hpp"

#include <fstream>
#include <gtest/gtest.h>

#include "models/data/cifar_pickle.hpp"
#include "models/data/left_out.hpp"
#include "models/data/read.hpp"
#include "models/data/test_picture.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;
using namespace std::string_literals;

// One image, with the opcodes that Python 2 writes.
std::string pickled_batch(const std::string& key, char label) {
  return "\x80\x02}q\x01(U\x04"
         "datacnumpy.core.multiarray\n_reconstruct\n"
         "K\0\x85R(K\x01K\x01M\0\x0c\x86\x89T\0\x0c\0\0"s +
         std::string(3071, 'a') + "ztbU" + static_cast<char>(key.size()) + key + "]q\x02(K" +
         label + "eU\rcoarse_labels](K\x01" + "eu.";
}

class FindData : public testing::Test {
 protected:
  FindData() { fs::remove_all(folder_); }
  ~FindData() override { fs::remove_all(folder_); }

  void write(const std::string& name, std::string_view bytes = grey_pixel) {
    fs::create_directories((folder_ / name).parent_path());
    std::ofstream(folder_ / name, std::ios::binary) << bytes;
  }
  // One image of 2 x 3 pixels.
  void write_idx(const std::string& images, const std::string& labels, char label = 1) {
    write(images, "\0\0\x08\x03\0\0\0\x01\0\0\0\x02\0\0\0\x03uvwxyz"s);
    write(labels, "\0\0\x08\x01\0\0\0\x01"s + label);
  }
  void write_set(const std::string& prefix, char label) {
    for (const std::string part : {"train", "test"}) {
      write_idx(prefix + part + "-images-idx3-ubyte", prefix + part + "-labels-idx1-ubyte", label);
    }
  }
  Dataset read(const std::string& below = "") { return read_dataset(folder_ / below).value(); }
  testing::AssertionResult is_refused(const std::string& part) {
    const auto data = read_dataset(folder_);
    const std::string message = data ? "accepted" : data.error().message();
    return testing::AssertionResult(message.find(part) != std::string::npos) << message;
  }

  const fs::path& folder() const { return folder_; }

 private:
  fs::path folder_ = testing::TempDir() + "moshpit_find_data_" +
                     testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(FindData, IdxFilesWinOverFilesWithTheNamesOfCifar100) {
  write_set("", 12);
  write("train.bin");
  write("test.bin");
  EXPECT_EQ(read().classes, 13U);
}

TEST_F(FindData, TheOnlyDatasetBelowAFolder) {
  write("mnist.zip");
  EXPECT_TRUE(is_refused("mnist.zip is an archive"));
  write_set("MNIST/raw/", 3);
  fs::create_directory_symlink(folder(), folder() / "MNIST/loop");
  EXPECT_EQ(read().train.labels, std::vector<Label>{3});
  write_set("KMNIST/", 4);
  EXPECT_TRUE(is_refused("contains 2 datasets"));
}

TEST_F(FindData, IdxFilesUnderOtherNames) {
  write_idx("train-images.idx3-ubyte", "TRAIN_LABELS.gz", 2);
  write_idx("t10k-images-idx3-ubyte/t10k-images.idx3-ubyte", "test-labels.idx");
  EXPECT_EQ(read().train.labels, std::vector<Label>{2});
  EXPECT_EQ(dataset_warnings(folder()).at(0).substr(0, 15), "9 of 10 classes");
  write_idx("train-images-idx3-ubyte", "train-labels-idx1-ubyte", 5);
  EXPECT_EQ(read().train.labels, std::vector<Label>{5}) << "the usual name wins";
}

TEST_F(FindData, EmnistIsUprightAndItsSplitIsChosenByAFile) {
  write_set("emnist-letters-", 26);
  const Dataset data = read();
  EXPECT_EQ(data.classes, 27U);
  EXPECT_EQ(data.shape(), (ImageShape{1, 3, 2}));
  EXPECT_EQ(std::string(data.test.images.begin(), data.test.images.end()), "uxvywz");
  write_set("emnist-digits-", 9);
  EXPECT_TRUE(is_refused("emnist-digits, emnist-letters"));
  EXPECT_EQ(read("emnist-letters-test-images-idx3-ubyte").classes, 27U);
}

TEST_F(FindData, QmnistHasItsClassInTheFirstColumn) {
  write_set("qmnist-", 0);
  fs::remove(folder() / "qmnist-train-labels-idx1-ubyte");
  EXPECT_TRUE(is_refused("neither qmnist-train-labels"));
  write("qmnist-train-labels-idx2-int", "\0\0\x0c\x02\0\0\0\x01\0\0\0\x02\0\0\0\x07\0\0\x01\x01"s);
  EXPECT_EQ(read().train.labels, std::vector<Label>{7});
}

TEST_F(FindData, CifarInBothVersions) {
  write("ten/cifar-10-batches-py/data_batch_1", pickled_batch("labels", 9));
  write("ten/cifar-10-batches-py/test_batch", pickled_batch("labels", 2));
  EXPECT_EQ(read().train.labels, std::vector<Label>{9});
  EXPECT_EQ(read().test.images.at(3071), 'z');
  EXPECT_NE(dataset_warnings(folder()).at(0).find("lacks 4 of"), std::string::npos);
  write("ten/cifar-10-batches-py/test_batch", pickled_batch("labels", 10));
  EXPECT_TRUE(is_refused("has the label 10"));
  for (const std::string part : {"train", "test"}) {
    write("python/" + part, pickled_batch("fine_labels", 99));
    write("binary/" + part + ".bin", "\x01\x63" + std::string(3071, 'a') + "z");
  }
  EXPECT_EQ(read("python").classes, 100U);
  EXPECT_EQ(read("python").train.labels, std::vector<Label>{99});
  EXPECT_EQ(read("binary").train.labels, std::vector<Label>{99});
  EXPECT_EQ(read("binary").train.images, read("python").train.images);
}

TEST_F(FindData, ATruncatedPickleIsRefused) {
  const std::string whole = pickled_batch("labels", 1);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(unpickle_batch(whole.substr(0, size))) << size;
  }
}

TEST_F(FindData, NestedClassFoldersAndWhatIsLeftOut) {
  for (const char* name : {"Train/Train/cat/1.png", "Train/Train/cat/more/2.png", "valid/cat/3.png",
                           "Train/Train/dog/4.webp", "Train/Train/5.png", "Train/__MACOSX/6.png"}) {
    write(name);
  }
  fs::create_directory_symlink(folder(), folder() / "valid/cat/loop");
  EXPECT_EQ(read().train.labels, (std::vector<Label>{0, 0}));
  EXPECT_EQ(read().test.size(), 1U);
  const auto warnings = dataset_warnings(folder());
  ASSERT_EQ(warnings.size(), 2U);
  EXPECT_TRUE(warnings[0].starts_with("Skipped 2 files")) << warnings[0];
  EXPECT_EQ(warnings[1], "1 of 2 classes has no training images on this machine: 'dog'.");
}

TEST_F(FindData, AClassMayHaveTheNameOfItsSplit) {
  for (const std::string name : {"train", "val"}) {
    fs::remove_all(folder());
    write("train/" + name + "/1.png");
    write("val/" + name + "/2.png");
    EXPECT_EQ(read().class_names, std::vector{name});
    write("train/" + name + "/more/3.png");
    EXPECT_EQ(read().train.labels, (std::vector<Label>{0, 0}));
    EXPECT_EQ(read().test.size(), 1U);
  }
}

TEST_F(FindData, TinyImageNetListsTheClassesOfItsTestImages) {
  for (const char* name : {"train/n1/images/a.JPEG", "train/n2/images/b.JPEG", "val/images/c.JPEG",
                           "test/images/d.JPEG"}) {
    write(name);
  }
  write("val/val_annotations.txt", "c.JPEG\tn2\t0\t0\t9\t9\r\n");
  EXPECT_EQ(read().test.labels, std::vector<Label>{1});
  EXPECT_TRUE(dataset_warnings(folder()).empty());
}

TEST_F(FindData, TextInSubfoldersIsReadOrReported) {
  write("books/a.txt");
  EXPECT_EQ(find_text_files(folder()).value().files, std::vector{folder() / "books/a.txt"});
  EXPECT_TRUE(text_warnings(folder()).empty());
  write("b.txt");
  write("c.md");
  EXPECT_EQ(find_text_files(folder()).value().files, std::vector{folder() / "b.txt"});
  EXPECT_TRUE(text_warnings(folder()).at(0).starts_with("Skipped 2 files"));
}

}  // namespace
}  // namespace moshpit
