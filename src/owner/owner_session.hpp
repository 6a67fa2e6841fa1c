// Owner::Session: one visit of the owner to the run, in which it may give an order. One thread.
#pragma once

#include <memory>
#include <string>

#include "moshpit/owner.hpp"
#include "net/identity.hpp"
#include "net/key_file.hpp"
#include "owner/visit.hpp"

namespace moshpit {

// `of_run` is any invite of the run. The grant gets a fresh key.
Invite invite_with(const Identity& owner, Invite of_run, Grant grant);

Error too_many_removals();

// For OrderStore.
std::string folder_of_key(const std::string& file);

class Owner::Session {
 public:
  // Finds the machines that are online, and with them any orders and names that this one lacks,
  // and merges orders from other copies of the key. If there are none, it refuses a key that is
  // without its other files, and so may not know of earlier orders.
  static Result<Session> open(const Owner& owner);

  static Result<OrderReceipt> command(const Owner& owner, RunCommand command,
                                      const std::string& done);

  const FoundMachines& machines() const { return machines_; }
  void search_again() { machines_ = visit_->find_machines(); }
  // Nothing if no machine trains.
  std::optional<RunPlan> live_plan() { return visit_->plan_of(machines_); }
  const Orders& orders() const { return visit_->orders(); }
  // The same with the next number.
  Orders next_orders() const;
  // `done` says what the orders do, for the receipt.
  Result<OrderReceipt> give(const Orders& orders, const std::string& done);
  Visit& visit() { return *visit_; }

 private:
  Session(KeyFile lock, Identity key, OrderStore store, std::unique_ptr<Visit> visit);
  Result<void> learn_names(const std::string& key_file) const;
  Result<void> merge_rival_orders();

  KeyFile lock_;
  Identity key_;
  OrderStore store_;
  std::unique_ptr<Visit> visit_;
  FoundMachines machines_;
};

}  // namespace moshpit
