// LinkTable: which of the links to a peer is used, and which are given up. A pure machine.
//
// Of several links to one peer the one dialled by the smaller id stays, and of those with the same
// dialler the one it dialled last: both sides see the same facts and need not talk about it. The
// others are *retired*: nothing new is sent on them, and they close when both sides have nothing
// under way. Links beyond the limit retire too, least recently used first, once they are idle.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/flat_map.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// Of this peer's own counting; means nothing to others.
using LinkId = std::uint64_t;

struct LinkFacts {
  PeerId peer;
  PeerId dialler;
  std::uint64_t dial_number = 0;  // counted by the dialler
  std::uint64_t incarnation = 0;  // of the peer
  bool relayed = false;           // a direct link is better
  bool observer = false;
};

// How the last link to a peer ended.
enum class LinkEnd : std::uint8_t {
  lost,      // the peer is gone, or cannot be reached for now
  left,      // it said that it leaves the run
  given_up,  // both sides took leave of it with nothing under way, as one of too many
};

class LinkTable {
 public:
  // A link costs two TLS states and a socket; rounds and a routing table of some hundred peers do
  // with this many.
  static constexpr std::size_t limit = 128;
  // A link that is given up while the other side begins to use it costs a round a member. Whoever
  // was not needed for so long is hardly needed at this very moment.
  static constexpr Duration idle_after = std::chrono::seconds(1);
  // So many are not kept even if all are in use.
  static constexpr std::size_t hard_limit = 4 * limit;
  // Beside those, links to peers that accept no connections: each would come back at once.
  static constexpr std::size_t guest_limit = 3 * limit;

  // Links to a former life of the peer: they lead nowhere.
  std::vector<LinkId> outlived(const PeerId& peer, std::uint64_t incarnation) const;

  // The link is ready for use. Returns the one that is superfluous now, if any, and is retired
  // herewith: an earlier one or this one itself.
  std::optional<LinkId> open(LinkId link, const LinkFacts& facts);

  // Nothing new goes over this link.
  void retire(LinkId link);

  // Forgets the link, which ended so. If it was the last one to its peer, tells how the one ended
  // that stood: one that was given up earlier may outlast it by a moment.
  std::optional<LinkEnd> close(LinkId link, LinkEnd end);

  // The link that stands to this peer.
  std::optional<LinkId> find(const PeerId& peer) const;
  // Peers with a standing link, in the order of their ids.
  std::vector<PeerId> peers() const;
  // Those of them that are no observers.
  std::vector<PeerId> trainers() const;
  bool is_relayed(const PeerId& peer) const;

  // So many stand.
  std::size_t standing() const { return standing_; }
  // Links that are known here, retired ones too.
  std::size_t size() const { return links_.size(); }

  // When a link was last used; nothing while it is busy.
  using IdleSince = std::function<std::optional<Time>(LinkId)>;
  // Whether this side could not dial the peer again: it accepts no connections.
  using IsGuest = std::function<bool(LinkId)>;
  // Such a peer's link stays, and counts towards no limit.
  using IsNeeded = std::function<bool(const PeerId&)>;
  // The links to retire because there are too many: the least recently used that are not busy.
  std::vector<LinkId> surplus(
      Time now, const IdleSince& idle_since, const IsGuest& is_guest = [](LinkId) { return false; },
      const IsNeeded& is_needed = [](const PeerId&) { return false; }) const;

 private:
  using Idle = std::vector<std::pair<Time, LinkId>>;
  struct OfPeer {
    std::optional<LinkId> standing;
    std::vector<LinkId> links;
    LinkEnd end = LinkEnd::given_up;  // how one broke since the latest opened, if one did
    bool is_observer = false;
    bool is_relayed = false;  // the standing link
  };
  static bool better(const LinkFacts& one, const LinkFacts& other);

  FlatMap<LinkId, LinkFacts> links_;
  // Every question begins with a look into this one.
  FlatMap<PeerId, OfPeer> peers_;
  std::size_t standing_ = 0;
};

}  // namespace moshpit
