// Download: a run's state, in pieces from several donors at once. A pure machine.
//
// It is told what donors offer and what they answer, and says what to ask whom. The state is the
// one that choose_state() takes; a manifest is believed if the state's name is its digest, and a
// piece if the manifest has its digest, whoever sent it. A donor gets as many questions at a time
// as it answers in half a second. Who has answered nothing for twenty times as long as a piece
// usually takes is silent: others are asked for its pieces, until it answers. Who sends wrong bytes
// is dropped for good. When nobody is left who gives the state, another one is taken, and pieces
// that are equal stay; who is only away is waited for, the longer the more has come. No piece is
// asked of two donors, other than after silence, so that little comes twice.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "base/shared_draft.hpp"
#include "moshpit/download.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/time.hpp"
#include "transfer/hashed_state.hpp"
#include "transfer/state_choice.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

// A state and the digests of its pieces, in memory that the download may go on with. To copy it
// there takes a second for some gigabytes: that is for the caller's thread, not for the loop's.
struct OwnState {
  explicit OwnState(Values values)
      : digests(HashedState(values).digests()), content(std::move(values)) {}
  std::vector<Digest> digests;
  SharedDraft content;
};

class Download {
 public:
  // Of so many values, as all states of a run are: who offers one of another length has none. 0:
  // whatever the donors say.
  explicit Download(Time now, std::uint64_t elements = 0) : now_(now), elements_(elements) {}

  // What this peer has: pieces that are the same in the state that is taken are not asked for.
  // Before anything is offered.
  void begin_with(OwnState own);
  // Where among the missing pieces it begins, modulo their number. Peers that begin at different
  // ones can pass on even the pieces with which they time their donors (chain_choice.hpp).
  void set_first_piece(std::uint32_t number) { first_piece_ = number; }

  // What this peer gives now, and nothing else. An empty list: nothing.
  void offered(const PeerId& donor, StateOffers offers, Time now);

  struct Question {
    PeerId donor;
    Digest state{};
    std::optional<std::uint32_t> piece;  // nothing: the manifest
    std::uint32_t first = 0;             // of the page of the manifest
  };
  // What is to be asked now. Each is answered once, or failed once.
  std::vector<Question> questions(Time now);
  void answered(const Question& question, Bytes answer, Time now);
  // The same for a piece that another peer has passed on. False, and to no effect, unless it is
  // the right one.
  bool passed_on(const Question& question, Bytes answer, Time now);
  // The donor cannot be reached.
  void failed(const Question& question, Time now);

  // Somebody begins to wait for the state, for so long.
  void awaited_for(Duration patience);

  // Looks for silence.
  void tick(Time now);
  Time next_tick() const { return now_ + tick_interval; }

  bool complete() const { return manifest_known_ && missing_ == 0; }
  // Once. Requires: complete().
  RunState take();
  bool was_taken() const { return complete() && here_.empty(); }

  // For other late peers: the state that is being taken, and those of its values that are here.
  std::optional<Digest> name() const {
    return choice_ ? std::optional(choice_->state.state) : std::nullopt;
  }
  std::optional<Values> piece(std::uint32_t index) const;

  // Whether it knows too few donors to be fast, or none at all.
  bool wants_donors() const;
  // The name of the state that is being taken, so that its donors keep it.
  std::optional<Digest> taken() const;
  bool was_dropped(const PeerId& donor) const;
  DownloadProgress progress() const;

 private:
  static constexpr Duration tick_interval = std::chrono::milliseconds(250);

  struct Donor {
    StateOffers offers;
    std::vector<std::uint32_t> asked;  // pieces of the present state
    bool asked_manifest = false;
    bool refers = false;           // to peers that pass its pieces on
    std::vector<Digest> manifest;  // the pages that it has sent, until they are all
    Time progressed{};  // its last answer, or when it was first asked after it had answered all
    std::optional<Duration> piece_takes;  // smoothed
    bool silent = false;
    bool away = false;  // until it offers something again
    bool lied = false;

    bool waits() const { return asked_manifest || !asked.empty(); }
    bool answers() const { return !silent && !away && !lied; }
    std::size_t window() const;
    double pieces_a_second() const;  // 0: not known
  };
  using Donors = std::map<PeerId, Donor>;

  bool gives(const Donor& donor) const;
  bool usable(const Donor& donor) const { return gives(donor) && donor.answers(); }
  bool stays() const;
  Duration patience(const Donor& donor) const;
  void choose();
  void begin(const StateChoice& choice);
  void go_on_to(Time now);
  void ask_manifest(std::vector<Question>& out);
  void ask_pieces(std::vector<Question>& out);
  Donors::iterator next_to_ask();
  bool worthwhile(const Donor& donor) const;
  void heard(const PeerId& id, bool with_a_piece);
  void take_manifest(const Question& question, const Bytes& answer);
  std::optional<Bytes> verified(std::uint32_t piece, Bytes answer) const;
  void take_piece(const PeerId& from, std::uint32_t piece, Bytes answer);
  void keep_piece(const PeerId& from, std::uint32_t piece, const Bytes& values);
  void give_back(Donor& donor);
  void forget(Donor& donor);
  void drop(const PeerId& id, std::string reason);
  void note(const PeerId& id, bool lied, std::string reason);
  void forgive(const PeerId& id);
  StatePieces pieces() const;  // of choice_
  double total_rate() const;
  std::string sentence(const DownloadProgress& progress) const;

  Time now_;
  std::uint64_t elements_;
  Donors donors_;
  std::optional<StateChoice> choice_;
  Time began_{};                       // with it
  Time last_piece_{};                  // of it
  Duration longest_absence_{};         // of all who give it, before another one is begun
  bool manifest_known_ = false;        // of choice_
  std::vector<Digest> manifest_;       // of what is here, which may still be of the state before
  std::vector<bool> here_;             // one a piece
  SharedDraft content_;                // of those that are
  std::vector<std::uint32_t> to_ask_;  // the next one last
  std::uint32_t first_piece_ = 0;
  std::uint64_t missing_ = 0;  // pieces
  std::uint64_t bytes_ = 0;
  std::uint64_t received_ = 0;
  std::vector<DroppedDonor> dropped_;
};

}  // namespace moshpit
