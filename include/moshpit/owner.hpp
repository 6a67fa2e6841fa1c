// Owner: the holder of a run's owner key, who makes personal invites and gives orders. The peers
// pass the orders on and store them, so the owner need not stay online.
//
// Functions that reach the run block for some seconds if a meeting point does not answer. Only one
// of them at a time can use a key file. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/ids.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/result.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

struct InviteTerms {
  std::optional<Duration> expires_in{};  // its machines leave the run then
  bool is_for_helper = false;            // it can only relay
};

struct MemberMachine {
  PeerId peer;
  std::string name;  // PeerOptions::name
};

struct RunMember {
  std::string name;
  bool is_helper = false;
  std::string state;                       // "invited", "expired" or "removed"
  std::optional<std::uint64_t> expires{};  // Unix time in seconds
  std::vector<MemberMachine> machines{};   // that are online
};

struct MemberList {
  std::uint64_t order = 0;  // the number of the latest one
  std::string state;        // "training", "paused" or "stopped"
  std::vector<RunMember> members{};
  bool is_reached = false;  // a meeting point has answered, and has that order now
};

struct OrderReceipt {
  std::uint64_t order = 0;
  std::size_t machines = 0;  // that were reached, including helpers
  // False if no machine has the order yet, or no trainer the checkpoint of a rollback.
  bool is_delivered = false;
  std::string sentence;  // says what has happened, and what is left to do
};

// At most one is not 0. The steps are each machine's optimizer steps, and the samples those of all.
struct RunLength {
  std::uint64_t steps = 0;
  std::uint64_t samples = 0;
};

struct OwnersTerms {
  RunLength length{};     // if the owner has set one, which a machine's plan must then have
  bool is_guest = false;  // as in OwnerStatus
};

// For a machine that is about to make its plan. With a personal invite, it asks the meeting points,
// which can take some seconds. `folder` is PeerOptions::orders_folder.
OwnersTerms owners_terms(const Invite& invite, const std::string& folder);

class Owner {
 public:
  // Writes the key of a new run to `file`, which must not exist. The meeting points are as for
  // new_invite(). Errors: invalid_argument, io.
  static Result<Owner> create(const std::string& file,
                              const std::vector<std::string>& meeting_points);
  // Errors: invalid_argument, bad_data.
  static Result<Owner> open(const std::string& file);

  // For the owner's own machines, with the name "owner". It cannot give orders.
  const Invite& own_invite() const { return own_invite_; }

  // For any number of one person's machines. It works offline too, and is noted in FILE.members.
  Result<Invite> invite(const std::string& name, const InviteTerms& terms = {}) const;

  // It also brings the latest order to the machines that are online.
  Result<MemberList> members() const;

  // Voids the invites of that name so far. Error: invalid_argument if nobody has it.
  Result<OrderReceipt> remove(const std::string& name) const;
  // The trainers wait in their next step, until resume().
  Result<OrderReceipt> pause() const;
  // `moshpit continue`. After stop(), it lets machines start again.
  Result<OrderReceipt> resume() const;
  // The trainers make the final averages, save, and end as at the end of the run.
  Result<OrderReceipt> stop() const;
  // Binds the run to the plan of the checkpoint (a file or a folder), or else to the live run's:
  // guests with another one are refused. A length replaces that of the scripts from their next
  // start, and ends a stop. Error: invalid_argument, also if the live run would then be refused.
  Result<OrderReceipt> sign_plan(const RunLength& length = {},
                                 const std::string& checkpoint = "") const;
  // All machines go on from this checkpoint file of the run, or from the newest in a folder. A
  // paused run stays paused. It blocks until one trainer has the file, or none has come for a
  // minute. Errors: invalid_argument, and those of load_checkpoint().
  Result<OrderReceipt> roll_back(const std::string& checkpoint) const;

 private:
  class Session;

  Owner(std::string file, Invite own_invite, std::vector<std::byte> private_key);

  std::string file_;
  Invite own_invite_;
  std::vector<std::byte> private_key_;
};

}  // namespace moshpit
