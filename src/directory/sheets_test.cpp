// Sheets: those of a large run are read side by side.
#include "directory/sheets.hpp"

#include <gtest/gtest.h>

#include "loop/task_group.hpp"
#include "test/support/test_directory.hpp"

namespace moshpit {
namespace {

std::vector<Record> its_own_key(const DirectoryKey& key) {
  Record record;
  record.value = Bytes(key.bytes.begin(), key.bytes.end());
  return {record};
}

Task<> read_all(Loop& loop, Directory& directory, std::vector<DirectoryKey> sheets,
                std::vector<Record>& out) {
  auto all = co_await read_sheets(loop, directory, &Directory::look_up, std::move(sheets));
  out = std::move(all);
}

TEST(Sheets, SomeAreReadAtTheSameTime) {
  Loop loop(1);
  TestDirectory directory(loop, its_own_key);
  std::vector<DirectoryKey> sheets(20);
  for (std::size_t i = 0; i < sheets.size(); ++i) sheets[i].bytes[0] = static_cast<std::byte>(i);
  std::vector<Record> all;
  TaskGroup tasks(loop);
  tasks.spawn(read_all(loop, directory, sheets, all));
  for (loop.run_ready(); loop.next_timer(); loop.run_ready()) loop.advance(*loop.next_timer());
  ASSERT_EQ(all.size(), sheets.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(all[i].value, its_own_key(sheets[i]).front().value);
  }
  EXPECT_EQ(loop.now(), Time{} + 5 * TestDirectory::reading_takes);
  EXPECT_EQ(directory.most_at_once, 4u);
}

}  // namespace
}  // namespace moshpit
