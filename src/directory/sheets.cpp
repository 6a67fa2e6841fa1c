#include "directory/sheets.hpp"

#include <iterator>
#include <utility>

#include "loop/task_group.hpp"

namespace moshpit {
namespace {

// Each comes from several holders, and their answers share the line of whoever reads: more of them
// would come too late on a slow one.
constexpr std::size_t read_at_once = 4;

Task<> read_sheet(Directory& directory, SheetReader reader, DirectoryKey sheet,
                  std::vector<Record>& records) {
  auto reading = (directory.*reader)(sheet);  // g++ 15 crashes on this call inside co_await
  auto found = co_await reading;
  records = std::move(found);
}

}  // namespace

Task<std::vector<Record>> read_sheets(Loop& loop, Directory& directory, SheetReader reader,
                                      std::vector<DirectoryKey> sheets) {
  std::vector<Record> all;
  for (std::size_t first = 0; first < sheets.size(); first += read_at_once) {
    std::vector<std::vector<Record>> found(std::min(read_at_once, sheets.size() - first));
    TaskGroup readers(loop);
    for (std::size_t i = 0; i < found.size(); ++i) {
      readers.spawn(read_sheet(directory, reader, sheets[first + i], found[i]));
    }
    co_await readers.join();  // every look-up ends by its own deadlines
    for (auto& records : found) std::ranges::move(records, std::back_inserter(all));
  }
  co_return all;
}

}  // namespace moshpit
