// Catch-up: what a newcomer asks the members of the run for before it takes part: the plan, and the
// state, from several donors at once. The pure Download (download.hpp) decides; the coroutines here
// only carry. One thread: the loop's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/address.hpp"
#include "directory/directory.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/peer.hpp"
#include "net/network.hpp"
#include "transfer/download.hpp"
#include "transfer/piece_relay.hpp"
#include "transfer/referrals.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

// Why this peer cannot take part in a run with this plan, if it cannot. An empty model and 0
// elements agree with any.
std::optional<Error> disagreement(const RunPlan& plan, const std::string& model,
                                  std::uint64_t elements);

// What is to be said of a peer that answers and knows no plan.
Error only_joins(const PeerId& peer);

Task<Result<PlanAnswer>> fetch_plan(Network& network, Contact member, Time deadline);

// Drives one download, in as many calls as it takes. Network and directory outlive it.
class CatchUp {
 public:
  // `key`: where donors of the run stand in the directory. The relay outlives it.
  CatchUp(Network& network, Directory& directory, DirectoryKey key, Download download,
          PieceRelay* relay = nullptr);
  CatchUp(const CatchUp&) = delete;
  CatchUp& operator=(const CatchUp&) = delete;
  ~CatchUp();

  // Until the download is complete. False if the deadline came first: then nothing more is asked
  // for, but what was still counts when it comes, and the next call goes on from there.
  Task<bool> run(Time deadline);

  // What it has is of no use any more: it was taken, or is complete and nobody came for it.
  bool is_old() const;

  // Requires: the download is complete.
  RunState take();

  // To be taken when it is complete, or when it is given up and this with it.
  Download& download() { return download_; }
  const Download& download() const { return download_; }

 private:
  Task<> look_for_donors();
  Task<> survey();
  Task<> ask_offers(Contact donor);
  Task<> ask_manifest(Download::Question question, Contact donor);
  Task<> ask_piece(Download::Question question, Contact donor);
  void hear(const Download::Question& question, Result<Bytes> answer);
  Task<> watch();
  std::vector<Contact> donors_in(std::vector<Record> records) const;
  void go_on();

  Network& network_;
  Directory& directory_;
  DirectoryKey key_;
  Download download_;
  std::map<PeerId, Contact> contacts_;
  std::vector<std::pair<PeerId, StateOffers>> told_;  // in the survey under way
  PieceRelay* relay_;
  PieceFetcher fetcher_{network_, Protocol::train};
  Time deadline_;
  Event complete_;
  TaskGroup questions_;
};

}  // namespace moshpit
