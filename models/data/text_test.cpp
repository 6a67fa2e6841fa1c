#include "models/data/text.hpp"

#include <fstream>
#include <gtest/gtest.h>
#include <zlib.h>

namespace moshpit {
namespace {

namespace fs = std::filesystem;

Text text_of(std::string_view lines) {
  Text text;
  add_lines(lines, text);
  return text;
}

TEST(Text, SentencesEndAtMarksAndLines) {
  EXPECT_EQ(text_of("One. Two! Three? Four"), (Text{{"One.", "Two!", "Three?", "Four"}}));
  EXPECT_EQ(text_of("\"Go!\" he said. (Or not.) \"Why?\" \"So.\""),
            (Text{{"\"Go!\" he said.", "(Or not.)", "\"Why?\"", "\"So.\""}}));
  EXPECT_EQ(text_of("It is 3.5 or e.g. less... Yes."),
            (Text{{"It is 3.5 or e.g. less...", "Yes."}}));
  EXPECT_EQ(text_of("a line\nanother line  \r\n"), (Text{{"a line", "another line"}}));
}

TEST(Text, ATitleEndsNoSentence) {
  EXPECT_EQ(text_of("Mr. Bennet and (Mrs. Hill) went. Dr. No did not."),
            (Text{{"Mr. Bennet and (Mrs. Hill) went.", "Dr. No did not."}}));
  EXPECT_EQ(text_of("\u201cMr. Hill!\u201d \u201cYes.\u201d He"),
            (Text{{"\u201cMr. Hill!\u201d", "\u201cYes.\u201d", "He"}}));
}

TEST(Text, WrappedLinesAreParagraphs) {
  const std::string paragraph =
      "It is a truth universally acknowledged, that a single man in possession\n"
      "of a good fortune, must be in want of a wife. However little known the\n"
      "feelings of such a man may be.\n"
      "\n";
  std::string chapters;
  for (int i = 0; i < 20; ++i) chapters += paragraph;
  chapters += "\nChapter 2\n\n\nA new one.\n";
  const Text text = text_of(chapters);
  ASSERT_EQ(text.size(), 2u);
  EXPECT_EQ(text[0].size(), 40u);
  EXPECT_EQ(text[1], (Document{"Chapter 2", "A new one."}));
}

TEST(Text, BlankLinesSeparateDocuments) {
  std::string article;
  for (int i = 0; i < 100; ++i) article += "A line of an article.\n";
  const Text text = text_of("\n\n" + article + " \t\n" + article + "\n");
  ASSERT_EQ(text.size(), 2u);
  EXPECT_EQ(text[0].size(), 100u);
  EXPECT_EQ(text[1], text[0]);
  EXPECT_EQ(text_of(""), Text{});
  EXPECT_EQ(text_of("\n \n"), Text{});
}

// As documents they would be too short for any example.
TEST(Text, ShortPartsGoWithTheNext) {
  EXPECT_EQ(text_of("One.\n\nTwo. Three.\n\n\nFour.\n"),
            (Text{{"One.", "Two.", "Three.", "Four."}}));
  std::string stories;
  for (int i = 0; i < 100; ++i) stories += std::string(599, 'a') + "\n\n";
  EXPECT_EQ(text_of(stories).size(), 25u);
}

// Chinese, Japanese and Hindi.
TEST(Text, SentencesEndWithoutABlank) {
  EXPECT_EQ(text_of("\u6211\u6765\u4e86\u3002\u4f60\u5462\uff1f\u6765"),
            (Text{{"\u6211\u6765\u4e86\u3002", "\u4f60\u5462\uff1f", "\u6765"}}));
  EXPECT_EQ(text_of("\u300c\u884c\u3051\uff01\u300d\u3068"),
            (Text{{"\u300c\u884c\u3051\uff01\u300d", "\u3068"}}));
  EXPECT_EQ(text_of("\u0935\u0939\u0964 \u0935\u0939"),
            (Text{{"\u0935\u0939\u0964", "\u0935\u0939"}}));
}

// Examples begin with a sentence: what is far behind its beginning would be in none.
TEST(Text, SentencesWithoutAnEndAreCut) {
  std::string words;
  for (int i = 0; i < 1'000; ++i) words += "word ";
  const Text cut_words = text_of(words);
  std::string again;
  for (const std::string& sentence : cut_words.at(0)) {
    EXPECT_LE(sentence.size(), 400u);
    again += sentence + " ";
  }
  EXPECT_EQ(again, words);
  std::string characters;
  for (int i = 0; i < 500; ++i) characters += "\u5b57";
  EXPECT_EQ(text_of(characters), (Text{{characters.substr(0, 402), characters.substr(0, 402),
                                        characters.substr(0, 402), characters.substr(0, 294)}}));
}

class TextFiles : public testing::Test {
 protected:
  TextFiles() {
    const auto* test = testing::UnitTest::GetInstance()->current_test_info();
    folder_ = fs::path(testing::TempDir()) / ("moshpit_text_" + std::string(test->name()));
    fs::remove_all(folder_);
    fs::create_directories(folder_);
  }
  ~TextFiles() override { fs::remove_all(folder_); }

  void write(const std::string& name, const std::string& bytes) {
    std::ofstream(folder_ / name, std::ios::binary) << bytes;
  }
  void write_gzip(const std::string& name, const std::string& bytes) {
    const gzFile file = gzopen((folder_ / name).c_str(), "wb");
    gzwrite(file, bytes.data(), static_cast<unsigned>(bytes.size()));
    gzclose(file);
  }
  void expect_error(const fs::path& path, const std::string& part, ErrorCode code) {
    const auto text = read_text(path);
    ASSERT_FALSE(text.ok());
    EXPECT_EQ(text.error().code(), code);
    EXPECT_NE(text.error().message().find(part), std::string::npos) << text.error().message();
  }

  fs::path folder_;
};

TEST_F(TextFiles, AFolderIsReadInTheOrderOfNames) {
  write("b.txt", "Third.");
  write_gzip("a.txt.gz", "First. Second.");
  write("notes.md", "Not this.");
  EXPECT_EQ(read_text(folder_).value(), (Text{{"First.", "Second."}, {"Third."}}));
  EXPECT_EQ(read_text(folder_ / "notes.md").value(), (Text{{"Not this."}}));
}

TEST_F(TextFiles, OnlyWhatPeopleKeepThereCounts) {
  write("BOOK.TXT", "One.");
  write("._BOOK.txt", "Two.");
  write("@BOOK.txt", "Three.");
  EXPECT_EQ(read_text(folder_).value(), (Text{{"One."}}));
}

TEST_F(TextFiles, WhatIsNoTextIsRefused) {
  expect_error(folder_ / "nothing", "give a text file", ErrorCode::io);
  expect_error(folder_, "contains no *.txt", ErrorCode::io);
  write("empty.txt", "\n\n");
  expect_error(folder_, "no sentence", ErrorCode::bad_data);
  write("binary.txt", std::string("ab\0cd", 5));
  expect_error(folder_ / "binary.txt", "not UTF-8 text", ErrorCode::bad_data);
}

TEST_F(TextFiles, OtherEncodingsAreRefused) {
  write("latin.txt", "Ein sch\xf6ner Tag.");
  expect_error(folder_ / "latin.txt", "iconv", ErrorCode::bad_data);
  write("wide.txt", std::string("A\0.\0", 4));  // UTF-16 without a byte order mark
  expect_error(folder_ / "wide.txt", "iconv", ErrorCode::bad_data);
  write("cut.txt", "Ein sch\u00f6ner Tag, sch\xc3");  // in the middle of a character
  EXPECT_TRUE(read_text(folder_ / "cut.txt").ok());
}

TEST_F(TextFiles, AreTheSameWhateverSystemSavedThem) {
  const Text expected{{"A", "B"}};
  using namespace std::string_literals;
  for (const std::string& bytes : {"\ufeffA\r\nB"s, "A\rB"s, "\xfe\xff\0A\0\n\0B"s}) {
    write("book.txt", bytes);
    EXPECT_EQ(read_text(folder_).value(), expected);
  }
}

TEST_F(TextFiles, DamagedCompressionIsASentence) {
  std::string plain;
  for (int i = 0; i < 2'000; ++i) plain += std::to_string(i * i) + " is a square.\n";
  write_gzip("whole.txt.gz", plain);
  std::ifstream file(folder_ / "whole.txt.gz", std::ios::binary);
  const std::string whole((std::istreambuf_iterator<char>(file)), {});
  write("cut.txt.gz", whole.substr(0, whole.size() / 2));
  expect_error(folder_ / "cut.txt.gz", "truncated", ErrorCode::bad_data);
  std::string damaged = whole;
  damaged[whole.size() - 6] ^= 0x55;
  write("damaged.txt.gz", damaged);
  expect_error(folder_ / "damaged.txt.gz", "cannot be decompressed", ErrorCode::bad_data);
}

}  // namespace
}  // namespace moshpit
