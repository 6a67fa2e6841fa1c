// The owner's key file, and FILE.members beside it, which lists the invites made so far
// (docs/reference/formats.md). Any thread.
#pragma once

#include <string>
#include <vector>

#include "moshpit/result.hpp"
#include "net/key_file.hpp"
#include "owner/owner_key.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {

Result<void> create_owner_key(const std::string& file, const OwnerKey& key);
Result<OwnerKey> read_owner_key(const std::string& file);
// Two orders at once would get the same number.
Result<KeyFile> lock_owner_key(const std::string& file);

// The grants have no keys here.
Result<void> note_invite(const std::string& key_file, const Grant& grant);
// Empty only if FILE.members is lost, because it has the owner's own invite.
std::vector<Grant> invites_noted(const std::string& key_file);

}  // namespace moshpit
