// The parts of the Python module, a file each.
#pragma once

#include <pybind11/pybind11.h>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/peer.hpp"
#include "web/live_page.hpp"

namespace moshpit {

// A peer that knows whether this process was forked off from the one that opened it: then it is a
// copy, and nobody would answer. Requires: this thread's turn to run Python.
class PythonPeer : public Peer {
 public:
  explicit PythonPeer(Peer peer) : Peer(std::move(peer)) {}
  bool is_a_copy() const { return process_ != this_process(); }

  // Both let other threads run Python while they block.
  std::string serve_page(const std::string& address);
  void leave_and_close_pages();

 private:
  static long this_process() {
    return pybind11::module_::import("os").attr("getpid")().cast<long>();
  }
  long process_ = this_process();
  std::vector<LivePage> pages_;
};

void add_peer(pybind11::module_& module);       // Peer, and what it tells
void add_trainer(pybind11::module_& module);    // Trainer, and checkpoints
void add_lifecycle(pybind11::module_& module);  // what moshpit/_run needs of the library
void add_buckets();                             // checkpoints at URLs
void add_owner(pybind11::module_& module);      // what moshpit/owner.py wraps
void add_weights(pybind11::module_& module);    // the tensors in a checkpoint

}  // namespace moshpit
