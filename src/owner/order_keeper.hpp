// OrderKeeper: a machine's duties in a run that has an owner. It stores new orders, answers for the
// roster, and gives the checkpoint file of a rollback to a peer that asks. One thread: the loop's.
#pragma once

#include <functional>
#include <string>

#include "net/network.hpp"
#include "owner/order_store.hpp"
#include "owner/roster.hpp"
#include "peer/file_transfer.hpp"

namespace moshpit {

class OrderKeeper final : private Service {
 public:
  // `changed` is called when new orders have been stored. Requires: the run has an owner.
  OrderKeeper(Network& network, OrderStore store, std::function<void()> changed = {});
  OrderKeeper(const OrderKeeper&) = delete;
  OrderKeeper& operator=(const OrderKeeper&) = delete;
  ~OrderKeeper() override;

  // Why the latest orders could not be stored, or the rollback's file not fetched; or empty.
  const std::string& problem() const { return problem_; }
  bool has_rollback() const;
  // When a peer last got a part of that file from this one.
  Time last_gave() const { return giver_.last_gave(); }
  // Tries each linked peer once. The file is kept only if it has the digest that the owner signed.
  Task<bool> fetch_rollback();

 private:
  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& peer, LinkEnd /*end*/) override { giver_.forget(peer); }

  void store_orders();

  Network& network_;
  OrderStore store_;
  std::function<void()> changed_;
  RosterDesk roster_;
  std::string problem_;
  FileGiver giver_;
};

}  // namespace moshpit
