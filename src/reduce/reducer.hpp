// Reducer: one round of butterfly all-reduce at one member. A pure machine: it is told what arrives
// and the time, and says what to send to whom, what became of each chunk, and who was lost.
// Promises R1 to R5 and R7.
//
// Every member sends its contribution to each chunk's author, at first its owner; the author takes
// the mean of those that came and sends it to all. A contributor that is lost is left out of the
// chunks that lack it. When an author is lost that somebody misses results of, the others agree on
// who is still there and what they hold (ballots.hpp), and the round goes on in that view. It is
// finished with every chunk or fails as a whole. A finished member goes on answering.
//
// In a group with sites, chunks go by way of deputies (routes.hpp) until a ballot is called.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "codec/codec.hpp"
#include "moshpit/report.hpp"
#include "reduce/ballots.hpp"
#include "reduce/collection.hpp"
#include "reduce/contribution.hpp"
#include "reduce/limits.hpp"
#include "reduce/outbox.hpp"
#include "reduce/packed_round.hpp"
#include "reduce/partition.hpp"
#include "reduce/results.hpp"
#include "reduce/routes.hpp"
#include "reduce/silence.hpp"
#include "reduce/suspicions.hpp"
#include "reduce/weighted_vector.hpp"
#include "wire/chunk.hpp"
#include "wire/frame.hpp"
#include "wire/reduce_messages.hpp"

namespace moshpit {

struct RoundPlan {
  RoundId id;
  std::size_t self = 0;        // index in the member list
  std::vector<bool> owners;    // one a member: whether it may take over from an owner
  std::vector<double> shares;  // one a member: of the vector, that it owns (shares.hpp)
  RoundLimits limits{};
  double weight_limit = 0;
  Codec codec = Codec::fp32;  // of every frame; with a packed vector, of the results alone
  Values spare{};             // that are not needed any more: their memory serves again
  std::size_t window = std::numeric_limits<std::size_t>::max();  // send_window(), limits.hpp
  bool confirms = false;  // members tell each other when they have finished
  Sites sites{};
};

class Reducer {
 public:
  // `vector` is this member's contribution (weighted_vector.hpp). It outlives the reducer and does
  // not change until the round is settled.
  Reducer(RoundPlan plan, const WeightedVector& vector, Time now);

  // A frame from another member. Foreign bytes: whatever they are, they are taken, ignored or
  // refused.
  void receive(std::size_t from, Bytes frame, Time now);
  // A frame from the member is still coming, and last came on then: it is not silent.
  void still_coming(std::size_t from, Time at) { silence_.heard(from, at); }
  // No link to the member stands any more, or none could be made; the sentence says which.
  void disconnected(std::size_t member, std::string sentence, Time now);
  // Due at next_tick(). Suspects who is silent, calls a ballot, and ends the round at its deadline.
  void tick(Time now);
  Time next_tick() const;
  // A chunk is issued with the last contribution that it waits for. When a member is lost there may
  // be many that waited for it only, and to sum them all takes seconds: this issues one of them,
  // and says whether there was one. Due as soon as may_issue().
  bool issue_next();
  bool may_issue() const { return !settled() && looked_at_ < chunks_.size(); }

  // The next frame for this member; nothing as long as there is none.
  std::optional<Frame> next_frame(std::size_t to);
  // The same of what is small and overtakes the frames.
  std::optional<Bytes> next_note(std::size_t to);
  // When it changes there are frames for somebody.
  std::size_t offered() const { return offered_; }
  std::size_t elements() const { return layout_.elements(); }
  bool owns_a_slice() const { return plan_.shares[plan_.self] > 0; }
  bool owns_most() const { return plan_.shares[plan_.self] > 0.5; }
  std::size_t chunk_count() const { return layout_.count(); }
  // Of a whole chunk on its way.
  std::size_t chunk_bytes() const;
  // Its last link closed, or it could not be reached: nothing more is sent to it.
  bool is_gone(std::size_t member) const { return suspicions_.gone()[member]; }
  // Whether a link to the member serves the round: the two of us have something to say to each
  // other, and this member is not settled or has something left for the other.
  bool wants_link_to(std::size_t member) const;

  // Finished or failed. Nothing changes any more but what others are told.
  bool settled() const { return finished() || failed_; }
  // With every chunk.
  bool finished() const { return final_view_.has_value(); }

  // Every member that could ask this one for a result has said that it finished.
  bool is_confirmed() const;

  // Those of fp32 lie where assign() wants them; others are decoded there.
  bool has_results_in_place() const { return results_.in_place(); }
  // What it keeps of the vector that it ended with; nothing unless the results lie in place.
  Values held_values() const { return results_.held(); }

  // Assigns the mean of a chunk, the weight that it carries from now on, and what is still owed to
  // it; one without any weight stays, and so do all of a failed round. Requires: settled(); a
  // vector as at the beginning, to which all chunks are assigned once, from the first to the last.
  void assign(std::size_t chunk, WeightedVector& vector);
  // Before it is settled: so far.
  std::vector<ChunkReport> chunks() const;
  // Who took part to the end. Requires: finished().
  const MemberSet& view() const { return *final_view_; }
  // So many ballots were installed here.
  std::uint32_t take_overs() const { return take_overs_; }

  // In member order.
  std::vector<Loss> losses() const;

  struct Counters {
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
    std::uint64_t duplicates = 0;   // was in already (R5)
    std::uint64_t late = 0;         // the chunk was settled without it (R5)
    std::uint64_t stale = 0;        // of another round
    std::uint64_t refused = 0;      // R7
    std::uint64_t completed = 0;    // own chunks that a contribution completed
    std::size_t most_buffered = 0;  // contributions of one member that waited here at once
  };
  const Counters& counters() const { return counters_; }

 private:
  friend struct ReducerProbe;  // the exhaustive search of the tests

  struct Chunk {
    Collection collection;                   // if it is ours, or may become so
    std::optional<std::size_t> contributed;  // to this author
    bool in_window = false;                  // counts in its author's Outbox::unanswered
    bool has_site_mean = false;              // this member has sent it, as the deputy
  };

  void heard(std::size_t from, Time now);
  void take_chunk(std::size_t from, Bytes frame, Time now);
  void take_contribution(std::size_t from, const ChunkView& chunk, Bytes frame);
  void take_result(std::size_t from, const ChunkView& chunk, Bytes frame);
  std::optional<std::string> objection(std::size_t from, const ChunkView& chunk) const;
  std::optional<std::string> objection_to_contribution(std::size_t from,
                                                       const ChunkView& chunk) const;
  std::optional<std::string> objection_to_result(std::size_t from, const ChunkView& chunk) const;

  void lose(std::size_t member, LossReason reason, std::string sentence);
  void refuse(std::size_t member, std::string sentence);
  void distrust(std::size_t member, std::string sentence);
  void leave_out(std::size_t member);
  void look_for_silence(std::size_t member, Time now);
  void show_life();
  void fail();
  bool owes_contributions(std::size_t member) const;
  bool owes_results(std::size_t member) const;
  bool owes_an_answer(std::size_t member) const;

  std::vector<WeightedChunk> contributions(std::size_t chunk);
  void contribute(std::size_t chunk);
  void contribute_own(std::size_t chunk);
  void lose_own(std::size_t chunk);
  std::optional<std::string> objection_to_values(const ChunkView& chunk) const;
  bool has_finite_values(const ChunkView& chunk) const;
  bool keep_result(const ChunkView& result, Bytes frame);
  void make_result(ChunkHeader header);
  bool complete(std::size_t chunk) const;
  void issue(std::size_t chunk);
  void count_open();
  void offer_result(std::size_t to, std::size_t chunk);
  void spread_result(std::size_t chunk);
  void settle(std::size_t chunk);
  void conclude();
  std::optional<Frame> next_result(Outbox& outbox);
  std::optional<Frame> next_contribution(std::size_t to, Outbox& outbox);
  bool concerns(std::size_t member) const;
  bool has_something_for(std::size_t member) const;
  ChunkHeader header_of(std::size_t chunk) const;

  // Bounded memory: reducer_memory.cpp.
  void open_windows();
  bool is_held_back(std::size_t author) const;
  bool exceeds_window(std::size_t member) const;
  void count_buffered(std::size_t member);
  void release(std::size_t chunk);
  void leave_out_laggards(Time now);
  bool exchanges_with(std::size_t member) const;
  void confirm();

  // Sites: reducer_sites.cpp.
  std::optional<std::string> objection_to_route(std::size_t from, const ChunkView& chunk) const;
  bool collects(std::size_t chunk) const;
  MemberSet senders(std::size_t chunk) const;
  void send_site_mean(std::size_t chunk);
  Frame site_mean(ChunkHeader header);
  void leave_routes();

  // Taking over: reducer_ballots.cpp.
  void take_note(std::size_t from, ByteView bytes, Time now);
  void take(std::size_t from, Ballot ballot, const TakeStock& question, Time now);
  void take(std::size_t from, Ballot ballot, Promise& promise, Time now);
  void take(std::size_t from, Ballot ballot, const Install& install, Time now);
  void take(std::size_t from, Ballot ballot, const LeftOut& answer, Time now);
  void take(std::size_t, Ballot, const Alive&, Time) {}
  void take(std::size_t from, Ballot, const Finished&, Time) { confirmed_.set(from); }
  MemberSet suspects() const { return suspicions_.all() & ballots_.view(); }
  bool is_stuck() const;
  std::size_t turn_to_call() const;
  void consider_calling(Time now);
  void call(Time now);
  void install_if_ready(Time now);
  void adopt(Time now);
  void mourn(std::size_t member);
  void hand_on(std::size_t chunk);
  void keep_early(std::size_t from, const ChunkHeader& header, Bytes frame);
  void take_early_results();
  ChunkSet held() const;
  void note(std::size_t to, Ballot ballot, decltype(ReduceNote::content) content);

  bool is_allowed(double weight) const {
    return std::isfinite(weight) && weight >= 0 && weight <= plan_.weight_limit;
  }
  std::size_t members() const { return plan_.owners.size(); }
  std::size_t source(std::size_t chunk) const {
    return routes_ ? routes_->parent(chunk) : ballots_.source(chunk);
  }
  // Without any weight there is no mean, and the local values stay.
  bool averaged(std::size_t chunk) const {
    return !failed_ && results_.has(chunk) && results_.header(chunk).weight > 0;
  }
  // Its contributions are not taken any more.
  bool is_refused(std::size_t member) const {
    return losses_[member] && losses_[member]->reason == LossReason::refused;
  }

  RoundPlan plan_;
  Contribution contribution_;
  ChunkLayout layout_;
  Ballots ballots_;
  std::optional<Routes> routes_;  // until this member promises a ballot
  Silence silence_;
  Suspicions suspicions_;
  Time start_;
  Time adopted_at_;
  std::vector<Chunk> chunks_;
  Results results_;
  std::optional<PackedRound> packed_;   // has the values of both, if the vector is packed
  std::vector<std::size_t> open_from_;  // chunks without a result, by the member it comes from
  std::size_t looked_at_ = 0;           // so many chunks, since more of them may be complete
  std::size_t offered_ = 0;
  std::vector<Outbox> outboxes_;
  MemberSet awaited_;                  // contributors whose missing chunks are waited for
  std::vector<std::size_t> buffered_;  // contributions in the collections, by their sender
  Time unblocked_at_;                  // when laggards were last left out
  MemberSet confirmed_;                // have said that they finished
  bool left_out_ = false;
  std::optional<Time> call_due_;
  // For a ballot that is not installed here yet, by sender and chunk.
  std::map<std::pair<std::size_t, std::uint32_t>, Bytes> early_results_;
  bool failed_ = false;
  std::optional<MemberSet> final_view_;  // when it has finished
  std::uint32_t take_overs_ = 0;
  std::vector<std::optional<Loss>> losses_;
  Counters counters_;
};

}  // namespace moshpit
