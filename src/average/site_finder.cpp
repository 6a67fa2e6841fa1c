#include "average/site_finder.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/hash.hpp"

namespace moshpit {
namespace {

constexpr Duration between_looks = std::chrono::milliseconds(100);
// A peer that takes longer is asked again later.
constexpr Duration longest_probe = std::chrono::seconds(2);

std::uint32_t hash_of_site(const std::string& name) {
  return name.empty() ? 0 : static_cast<std::uint32_t>(checksum(as_bytes(name))) | 1U;
}

}  // namespace

SiteFinder::SiteFinder(Network& network, const std::string& name, std::uint64_t parameters)
    : network_(network),
      name_(hash_of_site(name)),
      largest_probe_(Proximity::largest_probe(
          static_cast<double>(parameters) / 8 * network.bulk_weight(), network.line_limit())),
      proximity_(name_, largest_probe_),
      tasks_(network.loop()) {
  network_.serve(Protocol::proximity, *this);
  tasks_.spawn(keep_probing());
}

SiteFinder::~SiteFinder() { network_.stop_serving(Protocol::proximity); }

// The question is one byte: the stage. The answer is the site's name, filled up to that size.
Task<Bytes> SiteFinder::answer(Contact /*from*/, Bytes question) {
  const auto stage = std::to_integer<std::size_t>(question.empty() ? std::byte() : question[0]);
  if (question.size() != 1 || stage >= Proximity::probe_sizes.size()) co_return Bytes();
  if (Proximity::probe_sizes.at(stage) > largest_probe_) co_return Bytes();
  Bytes bytes;
  append_little_endian(bytes, name_);
  bytes.resize(std::max(bytes.size(), Proximity::probe_sizes[stage]));
  co_return bytes;
}

// Two peers exchange the same bytes whatever their sites are.
std::vector<PeerId> SiteFinder::linked_trainers() const {
  std::vector<PeerId> linked = network_.linked_trainers();
  if (linked.size() < 2 || network_.is_observer(network_.id())) linked.clear();
  return linked;
}

Task<> SiteFinder::keep_probing() {
  Loop& loop = network_.loop();
  while (true) {
    proximity_.see(linked_trainers(), loop.now());
    send_due_probes();
    co_await loop.sleep_for(between_looks);
  }
}

void SiteFinder::send_due_probes() {
  while (const auto probe = proximity_.next(network_.loop().now())) tasks_.spawn(send(*probe));
}

Task<> SiteFinder::send(Proximity::Probe probe) {
  const Loop& loop = network_.loop();
  const Contact contact = network_.contact_of(probe.peer).value_or(Contact{probe.peer, {}});
  Bytes question{static_cast<std::byte>(probe.stage)};
  const Time began = loop.this_instant();
  const Time deadline = loop.now() + longest_probe;
  const auto answer =
      co_await network_.ask(contact, Protocol::proximity, std::move(question), deadline);
  const std::size_t size = std::max(sizeof(name_), Proximity::probe_sizes[probe.stage]);
  if (!answer || answer->size() != size) {
    proximity_.failed(probe, loop.now());
  } else {
    proximity_.answered(probe, read_little_endian<std::uint32_t>(*answer),
                        loop.this_instant() - began, loop.now());
  }
  send_due_probes();
}

}  // namespace moshpit
