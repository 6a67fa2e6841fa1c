#include "peer/standings.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "base/hash.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Sixteen records a second, where that is not too seldom.
constexpr double told_a_peer = 0.06;  // seconds
constexpr Duration most_often = 250ms;
constexpr Duration most_seldom = 20s;
constexpr Duration lives_at_least = 20s;

}  // namespace

Duration Standings::told_every(double peers) {
  return std::clamp(from_seconds(told_a_peer * peers), most_often, most_seldom);
}

// One record may be late, and even lost, before the next one must stand.
Duration Standings::lives(double peers) {
  return std::max(lives_at_least, told_every(peers) * 5 / 2);
}

Task<> Standings::tell(PeerId self, Progress progress, std::uint64_t places, Duration lives) {
  const DirectoryKey where =
      key(read_little_endian<std::uint64_t>(self.bytes) % sheets_for(places));
  Bytes value = encode(progress);
  co_await directory_.publish(where, std::move(value), lives);
}

Task<std::vector<Standing>> Standings::all(std::uint64_t places) {
  return read(&Directory::look_up, places);
}

Task<std::vector<Standing>> Standings::most(std::uint64_t places) {
  return read(&Directory::glance, places);
}

// A member that told under another key before the grid changed stands there for a while: the record
// of the later step counts.
Task<std::vector<Standing>> Standings::read(SheetReader reader, std::uint64_t places) {
  std::vector<DirectoryKey> sheets;
  for (std::uint64_t sheet = 0; sheet < sheets_for(places); ++sheet) sheets.push_back(key(sheet));
  const auto records = co_await read_sheets(loop_, directory_, reader, std::move(sheets));
  std::map<PeerId, Standing> newest;
  for (const Record& record : records) {
    auto progress = decode_progress(record.value);
    if (!progress) continue;
    const auto found = newest.find(record.publisher.id);
    const bool older = found != newest.end() && progress->step < found->second.progress.step;
    if (!older) newest[record.publisher.id] = {record.publisher, *std::move(progress)};
  }
  std::vector<Standing> standings;
  for (auto& [peer, standing] : newest) standings.push_back(std::move(standing));
  seen_ = standings.size();
  co_return standings;
}

DirectoryKey Standings::key(std::uint64_t sheet) const {
  return DirectoryKey{Hasher().add(run_.bytes).add(as_bytes(role_)).add(sheet).digest()};
}

}  // namespace moshpit
