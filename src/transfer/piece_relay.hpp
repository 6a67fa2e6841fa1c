// PieceRelay: passes the pieces of this peer's download on to the late peers that a donor has
// referred to it (piece_chains.hpp). One thread: the loop's.
#pragma once

#include <optional>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "transfer/download.hpp"

namespace moshpit {

class PieceRelay {
 public:
  explicit PieceRelay(Loop& loop) : loop_(loop), news_(loop), tasks_(loop) {}

  // The download that is under way, or null.
  void follow(const Download* download);
  void look_again() { news_.set(); }
  // That download has ended with these values. They stay while somebody asks for them.
  void keep(const Digest& name, Values values);

  // Empty if the piece is not on its way.
  Task<Bytes> piece(PieceQuestion question);

 private:
  std::optional<Values> values_of(const PieceQuestion& question) const;
  Task<> let_go();

  Loop& loop_;
  const Download* download_ = nullptr;
  Digest kept_name_{};
  Values kept_;
  std::optional<Time> asked_at_;
  Event news_;
  TaskGroup tasks_;
};

}  // namespace moshpit
