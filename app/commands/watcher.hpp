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
  auto peer = Peer::join_run(*invite, "", 0, watcher);
  if (peer || peer.error().code() != ErrorCode::unreachable || !has_finished_run(argument))
    return peer;
  return Error(ErrorCode::unreachable,
               "The run in " + argument +
                   " is complete, and no peer answers any more. To get its model, use "
                   "moshpit export FOLDER FILE.");
}

}  // namespace moshpit
