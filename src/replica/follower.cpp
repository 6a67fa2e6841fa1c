#include "replica/follower.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <memory>
#include <utility>

#include "loop/task_group.hpp"
#include "replica/replayer.hpp"

namespace moshpit {
namespace {

constexpr int pieces_at_once = 16;

// A follower's state is a rounded one, and must lose against any member's.
double work_of_follower(double work, const ReplicaHead& head) {
  return std::max(0.0, work - 2 * head.provenance.value_or(Provenance()).step_work);
}

}  // namespace

Task<bool> Follower::find_sponsor(RunState own) {
  const ReplicaQuestion question{.kind = ReplicaQuestion::Kind::follow,
                                 .fingerprints = fingerprints_of(own)};
  own_ = std::move(own);
  const std::vector<PeerId> members = members_to_ask(network_);
  for (const PeerId& member : members) {
    const Bytes answer = co_await ask_member(network_, member, question);
    const auto head = decode_replica_head(answer);
    if (!head || head->fingerprints.size() != layout_.plan().fragments) continue;
    sponsor_ = member;
    is_mirrored_.resize(head->fingerprints.size());
    for (std::size_t i = 0; i < question.fingerprints.size(); ++i) {
      is_mirrored_[i] = question.fingerprints[i] == head->fingerprints[i];
    }
    co_return true;
  }
  co_return false;
}

Task<std::optional<RunState>> Follower::first_state() {
  Transfer transfer{{0, layout_.pieces().size()}, SharedDraft(layout_.elements())};
  co_await carry(transfer);
  own_ = {};
  for (std::uint32_t i = 0; i < layout_.plan().fragments && !transfer.has_failed; ++i) {
    const ReplicaQuestion no_work{.index = i};
    const bool has_begun = co_await submit(no_work);  // its work counts from now
    transfer.has_failed = !has_begun;
  }
  if (transfer.has_failed) co_return std::nullopt;
  co_return RunState{.step = head_.step,
                     .values = transfer.values.values(),
                     .work = work_of_follower(std::ranges::min(head_.work), head_),
                     .position = head_.position};
}

Task<std::optional<StepOutcome>> Follower::exchange(StepRequest request, std::uint16_t setup) {
  const Time began = network_.loop().now();
  Transfer transfer{layout_.pieces_of(request.fragment), {}, &request};
  co_await carry(transfer);
  if (transfer.has_failed) co_return std::nullopt;
  cycle_ = (network_.loop().now() - began) * layout_.plan().fragments;
  const Provenance& own = request.submission->provenance;
  const ReplicaQuestion work{.index = request.fragment,
                             .update = own.gauges[update_gauge].now,
                             .samples = request.weight,
                             .ends_run = own.ends_run,
                             .setup = setup};
  const bool was_taken = co_await submit(work);
  if (!was_taken) co_return std::nullopt;
  co_return outcome_of(request, std::move(transfer.mean));
}

Task<> Follower::carry(Transfer& transfer) {
  TaskGroup carriers(network_.loop());
  for (int i = 0; i < pieces_at_once; ++i) carriers.spawn(carry_pieces(transfer));
  co_await carriers.join();  // each question has a deadline
}

Task<> Follower::carry_pieces(Transfer& transfer) {
  while (transfer.pieces.size() > 0 && !transfer.has_failed) {
    const auto index = static_cast<std::uint32_t>(transfer.pieces.begin++);
    ReplicaQuestion question = question_for(index, transfer.request);
    const Bytes answer = co_await ask_member(network_, sponsor_, std::move(question));
    if (!take(answer, layout_.pieces()[index], transfer)) transfer.has_failed = true;
  }
}

ReplicaQuestion Follower::question_for(std::uint32_t index, const StepRequest* request) const {
  const ReplicaLayout::Piece& piece = layout_.pieces()[index];
  ReplicaQuestion question{
      .kind = ReplicaQuestion::Kind::sync, .index = index, .holds_mirror = true};
  if (request == nullptr || request->weight == 0) return question;
  question.changes = ReplicaLayout::encoded(piece, request->submission->change);
  return question;
}

bool Follower::take(ByteView answer, const ReplicaLayout::Piece& piece, Transfer& transfer) const {
  auto update = decode_piece_update(answer);
  if (!update) return false;
  if (transfer.request != nullptr) {
    return layout_.collect(piece, std::move(update->changes), transfer.mean);
  }
  const auto values = transfer.values.part(piece.range.begin, piece.range.size());
  std::ranges::fill(values, 0.0F);
  if (piece.fragment && is_mirrored_[*piece.fragment]) copy_from(own_, piece.range, values);
  return layout_.apply(*update, piece, values);
}

Task<bool> Follower::submit(ReplicaQuestion question) {
  question.kind = ReplicaQuestion::Kind::submit;
  const Bytes answer = co_await ask_member(network_, sponsor_, question);
  auto head = decode_replica_head(answer);
  if (!head || head->work.size() != layout_.plan().fragments) co_return false;
  if (!head->provenance || !head->provenance->tempo) co_return false;
  head->provenance->tempo->position = head->position;
  head->provenance->tempo->costs.has_company = true;
  head_ = *std::move(head);
  co_return true;
}

Review Follower::review_of(const StepRequest& request) const {
  Review review;
  review.provenance = head_.provenance.value();
  review.provenance.work = work_of_follower(head_.work[request.fragment], head_);
  review.is_outside = true;
  review.is_outlier = head_.verdict == WorkVerdict::outlier;
  review.is_too_old = head_.verdict == WorkVerdict::too_old;
  if (!review.is_outlier && !review.is_too_old && cycle_ > Duration{0}) {
    review.own_samples = request.weight * std::sqrt(std::min(1.0, head_.period / seconds(cycle_)));
  }
  if (review.is_outlier) {
    review.warnings.push_back(
        {"outlier This peer",
         "This peer's work was dropped, because the norm of its update was "
         "far above the usual one. Check its learning rate, data and hardware."});
  }
  if (head_.verdict == WorkVerdict::excused) {
    review.warnings.push_back(
        {"influence This peer",
         "This peer counts less in the averages, because its update was far larger than the usual "
         "ones. That is harmless if it has new or different data. Otherwise check whether it sums "
         "the loss where the others take the mean."});
  }
  if (review.is_too_old) {
    review.warnings.push_back(
        {"useless",
         fmt::format("This machine cannot help: its link needs {:.0f} s for an exchange, "
                     "while the others average every {:.2f} s, so its work is too old "
                     "to be used. Give it a faster link, or stop it.",
                     seconds(cycle_), head_.period)});
  }
  return review;
}

StepOutcome Follower::outcome_of(const StepRequest& request, Packed mean) const {
  const MemberSet both = MemberSet().set(0).set(1);
  RoundReport round;
  round.time = {request.step, 0};
  round.grid = Grid::fitting(2, 2);
  round.members = {network_.id(), sponsor_};
  round.outcome = RoundOutcome::averaged;
  round.chunks = {{0, mean.elements, true, both, request.weight}};
  round.view = both;
  round.traffic.resize(2);
  round.ended = network_.loop().now();
  round.reducing = round.phases.transfer = cycle_ / layout_.plan().fragments;
  StepOutcome outcome;
  outcome.report = {request.step, {round}, round.reducing};
  outcome.chunks.assign(mean.chunks.size(), ChunkOutcome::averaged);
  Review review = review_of(request);
  review.mean = std::move(mean);
  outcome.review = std::make_shared<const Review>(std::move(review));
  return outcome;
}

}  // namespace moshpit
