// Somebody who only looks at a run: takes no place in it, and nobody counts it.
#pragma once

#include <string>

#include "app/commands/given_invite.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

inline Result<Peer> join_as_watcher(const std::string& argument, const std::string& file) {
  const auto invite = invite_to_watch(argument, file);
  if (!invite) return invite.error();
  PeerOptions watcher;
  watcher.outbound_only = true;
  watcher.observer = true;
  return Peer::join_run(*invite, "", 0, watcher);
}

}  // namespace moshpit
