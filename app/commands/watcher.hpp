// Somebody who only looks at a run: takes no place in it, and nobody counts it.
#pragma once

#include <string>

#include "moshpit/moshpit.hpp"

namespace moshpit {

inline Result<Peer> join_as_watcher(const std::string& text) {
  const auto invite = Invite::parse(text);
  if (!invite) return invite.error();
  PeerOptions watcher;
  watcher.outbound_only = true;
  watcher.observer = true;
  return Peer::join_run(*invite, "", 0, watcher);
}

}  // namespace moshpit
