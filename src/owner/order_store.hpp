// OrderStore: the files in which a machine keeps the latest orders of one run, and the checkpoint
// of a rollback. They lie in the user's state folder, which all its processes see, and in a given
// folder, because a spot instance may keep nothing but its checkpoints. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/result.hpp"
#include "net/credentials.hpp"

namespace moshpit {

class OrderStore {
 public:
  // `folder` may be empty. A URL is ignored, because a peer's loop must not wait for a bucket.
  OrderStore(const RunId& run, const std::string& folder);

  // The latest signed orders; empty if there are none. Error: bad_data for a file that the owner
  // has not signed, because going on without it could admit a removed member.
  Result<Bytes> load(const Credentials& checker, ByteView owner_key) const;
  // Into each folder that has no later ones. Error: io, if no folder takes them.
  Result<void> save(ByteView signed_orders) const;

  std::optional<std::string> find_rollback(std::uint64_t order) const;
  // Where such a file is to go. It makes the folder.
  Result<std::string> place_for_rollback(std::uint64_t order) const;
  // Where a helper's checkpoint waits until it is loaded. Empty if there is no folder.
  std::string place_for_fetched() const;

 private:
  std::string orders_in(const std::string& folder) const;
  std::string rollback_in(const std::string& folder, std::uint64_t order) const;

  std::string run_;
  std::vector<std::string> folders_;  // the given one first
};

}  // namespace moshpit
