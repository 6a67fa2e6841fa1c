// Standings: how far the members of a run are, as records in the directory. A key holds the records
// of some hundred members, so that those of a large run lie under several. One thread: the loop's.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "directory/sheets.hpp"
#include "loop/task.hpp"
#include "moshpit/ids.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

struct Standing {
  Contact member;
  Progress progress;
};

// `places` are those of the run's grid: they say under how many keys the records lie.
class Standings {
 public:
  // `role`: a literal. Each one has keys of its own.
  Standings(Loop& loop, Directory& directory, RunId run, std::string_view role = "members")
      : loop_(loop), directory_(directory), run_(run), role_(role) {}

  // How often each of about so many tells how far it is, if it has news all the time. A few hold
  // what all tell, and keep links to some hundred: in a larger run each record costs a dial.
  static Duration told_every(double peers);
  // Whoever told nothing for so long is not shown any more.
  static Duration lives(double peers);

  // Returns once the record stands.
  Task<> tell(PeerId self, Progress progress, std::uint64_t places, Duration lives);
  // Of all who told theirs, this peer included, and those who said that they left
  // (Progress::left).
  Task<std::vector<Standing>> all(std::uint64_t places);
  // The same for a fraction of the cost; what was told just now may be missing.
  Task<std::vector<Standing>> most(std::uint64_t places);
  // So many there were, by the last look.
  std::size_t seen() const { return seen_; }

 private:
  Task<std::vector<Standing>> read(SheetReader reader, std::uint64_t places);
  DirectoryKey key(std::uint64_t sheet) const;

  Loop& loop_;
  Directory& directory_;
  RunId run_;
  std::string_view role_;
  std::size_t seen_ = 0;
};

}  // namespace moshpit
