#include "transfer/download.hpp"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "base/assert.hpp"
#include "base/hash.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Questions ahead of a donor: more than a round trip to anywhere, so that its line does not rest,
// and little to ask again when it is lost.
constexpr Duration asked_ahead = 500ms;
// Before it is measured: the second question waits while the first is answered.
constexpr std::size_t first_window = 2;
// With less, a crowd soon waits for one late piece, and then all of it returns to the donor.
constexpr std::size_t least_window_in_chain = 4;
// 4 MiB: of 256 MiB less than a fiftieth, should a donor send all of it wrong or too late.
constexpr std::size_t largest_window = 16;
// Of the newest piece in what a piece usually takes.
constexpr int smoothing = 4;
// A donor that begins to average gives a sixteenth of its line (turn.hpp), and that is no silence;
// of one that is dead its link tells sooner (net/pulse.hpp). TCP repairs two lost packets in a row
// within 3 s, and one within 1 s.
constexpr int silent_after_pieces = 20;
constexpr Duration shortest_patience = 1s;
constexpr Duration first_patience = 3s;
// Many newcomers may come at once, and ask for two pieces each before any has come: of a donor that
// averages over a line of 1 MB/s the last of ten has its first one after 80 s.
constexpr Duration longest_first_patience = 90s;
// The digests do not wait for their turn.
constexpr Duration longest_for_manifest = 10s;
// Of a caller's patience: the rest is for another state, should the donors of this one not be back.
constexpr int absence_share = 4;
// Three donors fill most lines; more are welcome and not looked for.
constexpr std::size_t enough_donors = 3;

std::string megabytes(std::uint64_t bytes) {
  const std::uint64_t tenths = (bytes + 50'000) / 100'000;
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10);
}

}  // namespace

std::size_t Download::Donor::window() const {
  if (!piece_takes) return first_window;
  const auto pieces = static_cast<std::size_t>(asked_ahead / std::max(*piece_takes, Duration(1)));
  return std::clamp<std::size_t>(pieces, refers ? least_window_in_chain : 1, largest_window);
}

double Download::Donor::pieces_a_second() const {
  return piece_takes ? 1 / seconds(std::max(*piece_takes, Duration(1))) : 0;
}

// With a donor that has answered nothing yet: by what the others take.
Duration Download::patience(const Donor& donor) const {
  if (donor.piece_takes) {
    return std::max(shortest_patience, silent_after_pieces * *donor.piece_takes);
  }
  Duration slowest{0};
  for (const auto& [id, other] : donors_) {
    slowest = std::max(slowest, other.piece_takes.value_or(Duration(0)));
  }
  const Duration longest = donor.asked_manifest ? longest_for_manifest : longest_first_patience;
  if (slowest == Duration(0)) return longest;
  return std::clamp(silent_after_pieces * slowest, first_patience, longest);
}

void Download::begin_with(OwnState own) {
  manifest_ = std::move(own.digests);
  here_.assign(manifest_.size(), true);
  content_ = std::move(own.content);
}

void Download::offered(const PeerId& id, StateOffers offers, Time now) {
  go_on_to(now);
  const auto is_another_length = [this](const StateOffer& one) {
    return elements_ > 0 && one.elements != elements_;
  };
  std::erase_if(offers, is_another_length);
  Donor& donor = donors_[id];
  if (std::exchange(donor.away, false)) forgive(id);
  donor.offers = std::move(offers);
  if (!gives(donor)) give_back(donor);
}

// A peer whose own loop stood still has not read what came meanwhile: nobody was silent.
void Download::go_on_to(Time now) {
  const Duration passed = now - now_;
  now_ = std::max(now_, now);
  if (passed <= 2 * tick_interval) return;
  for (auto& [id, donor] : donors_) donor.progressed = now_;
  began_ += passed;
  last_piece_ += passed;
}

bool Download::gives(const Donor& donor) const {
  return choice_ && !donor.lied && std::ranges::count(donor.offers, choice_->state) > 0;
}

// With the state that it has begun, for as long as somebody gives it who answers. Who does not may
// be back in a moment, and to wait for as long as pieces have come costs less than to begin anew.
bool Download::stays() const {
  const Duration worth = std::min(last_piece_ - began_, longest_absence_);
  const bool waits = now_ - last_piece_ < worth;
  return std::ranges::any_of(donors_, [this, waits](const auto& item) {
    return usable(item.second) || (waits && gives(item.second));
  });
}

std::optional<Digest> Download::taken() const {
  return stays() ? std::optional(choice_->state.state) : std::nullopt;
}

// Even a state whose donors do not answer is kept if nobody gives another.
void Download::choose() {
  if (stays()) return;
  std::vector<DonorOffers> offers;
  for (const auto& [id, donor] : donors_) {
    if (donor.answers()) offers.push_back({id, donor.offers});
  }
  const auto choice = choose_state(offers);
  if (choice) begin(*choice);
}

void Download::begin(const StateChoice& choice) {
  for (auto& [id, donor] : donors_) forget(donor);
  choice_ = choice;
  began_ = last_piece_ = now_;
  manifest_known_ = false;
}

std::vector<Download::Question> Download::questions(Time now) {
  go_on_to(now);
  std::vector<Question> out;
  if (complete()) return out;
  choose();
  if (!choice_) return out;
  if (manifest_known_) {
    ask_pieces(out);
  } else {
    ask_manifest(out);
  }
  return out;
}

// One donor at a time, the fastest that is known: it is small, and the next one is asked if it lies
// or is silent.
void Download::ask_manifest(std::vector<Question>& out) {
  Donors::iterator best = donors_.end();
  for (auto it = donors_.begin(); it != donors_.end(); ++it) {
    if (!usable(it->second)) continue;
    if (it->second.asked_manifest) return;
    if (best == donors_.end() || it->second.pieces_a_second() > best->second.pieces_a_second())
      best = it;
  }
  if (best == donors_.end()) return;
  Donor& donor = best->second;
  if (!donor.waits()) donor.progressed = now_;
  donor.asked_manifest = true;
  out.push_back({best->first, choice_->state.state, std::nullopt,
                 static_cast<std::uint32_t>(donor.manifest.size())});
}

void Download::ask_pieces(std::vector<Question>& out) {
  while (!to_ask_.empty()) {
    const auto next = next_to_ask();
    if (next == donors_.end()) return;
    Donor& donor = next->second;
    if (!donor.waits()) donor.progressed = now_;
    const std::uint32_t piece = to_ask_.back();
    to_ask_.pop_back();
    donor.asked.push_back(piece);
    out.push_back({next->first, choice_->state.state, piece});
  }
}

// Whoever will have answered it first.
Download::Donors::iterator Download::next_to_ask() {
  Donors::iterator best = donors_.end();
  Duration soonest{};
  for (auto it = donors_.begin(); it != donors_.end(); ++it) {
    const Donor& donor = it->second;
    if (!usable(donor) || donor.asked.size() >= donor.window() || !worthwhile(donor)) continue;
    const auto place = static_cast<std::int64_t>(donor.asked.size()) + 1;
    const Duration answered = place * donor.piece_takes.value_or(Duration(1));
    if (best != donors_.end() && answered >= soonest) continue;
    best = it;
    soonest = answered;
  }
  return best;
}

// At the end a slow donor gets no piece for which all would wait, while another one brings
// everything that is left. The fastest is worthwhile always.
bool Download::worthwhile(const Donor& donor) const {
  if (!donor.piece_takes) return true;
  const auto place = static_cast<std::int64_t>(donor.asked.size()) + 1;
  const auto rest = static_cast<std::int64_t>(missing_) + 1;
  const auto is_better = [&](const auto& item) {
    const Donor& other = item.second;
    return usable(other) && other.piece_takes &&
           rest * *other.piece_takes < place * *donor.piece_takes;
  };
  return std::ranges::none_of(donors_, is_better);
}

void Download::answered(const Question& question, Bytes answer, Time now) {
  go_on_to(now);
  received_ += answer.size();
  Donor& donor = donors_[question.donor];
  const bool present = choice_ && question.state == choice_->state.state;
  heard(question.donor, question.piece.has_value() && !answer.empty());
  if (answer.empty()) {
    const auto is_that = [&](const StateOffer& one) { return one.state == question.state; };
    std::erase_if(donor.offers, is_that);
    if (present) give_back(donor);
  } else if (present && question.piece) {
    take_piece(question.donor, *question.piece, std::move(answer));
  } else if (present) {
    take_manifest(question, answer);
  }
}

void Download::heard(const PeerId& id, bool with_a_piece) {
  Donor& donor = donors_[id];
  const Duration took = now_ - std::exchange(donor.progressed, now_);
  if (std::exchange(donor.silent, false)) forgive(id);
  if (!with_a_piece) return;
  donor.piece_takes =
      donor.piece_takes ? *donor.piece_takes + (took - *donor.piece_takes) / smoothing : took;
}

void Download::take_manifest(const Question& question, const Bytes& answer) {
  const PeerId& from = question.donor;
  std::vector<Digest>& pages = donors_[from].manifest;
  donors_[from].asked_manifest = false;
  if (manifest_known_ || question.first != pages.size()) return;
  auto manifest = decode_state_manifest(answer);
  if (manifest) {
    pages.insert(pages.end(), manifest->pieces.begin(), manifest->pieces.end());
    if (manifest->pieces.size() == manifest_page && pages.size() < pieces().count()) return;
    manifest->pieces = std::exchange(pages, {});
  }
  const StateOffer& state = choice_->state;
  if (!manifest || manifest->pieces.size() != pieces().count() ||
      name_of_state(state.step, state.elements, manifest->pieces) != state.state) {
    return drop(from, "its list of checksums does not match the state that it offers");
  }
  const std::size_t count = manifest->pieces.size();
  if (content_.size() == state.elements) {
    for (std::size_t i = 0; i < count; ++i) {
      if (manifest_[i] != manifest->pieces[i]) here_[i] = false;
    }
  } else {
    // Cut into other pieces. States of one run are of one length, so that this is the first one.
    content_ = SharedDraft(state.elements);
    here_.assign(count, false);
  }
  manifest_ = std::move(manifest->pieces);
  manifest_known_ = true;
  bytes_ = 0;
  to_ask_.clear();
  for (std::size_t i = count; i-- > 0;) {
    if (here_[i]) {
      bytes_ += pieces().length(i) * sizeof(float);
    } else {
      to_ask_.push_back(static_cast<std::uint32_t>(i));
    }
  }
  missing_ = to_ask_.size();
  // The last piece stays last. It may be short, and its donor would seem fast, and then silent.
  if (const auto others = std::ssize(to_ask_) - 1; others > 0)
    std::rotate(to_ask_.begin() + 1, to_ask_.end() - first_piece_ % others, to_ask_.end());
}

std::optional<Bytes> Download::verified(std::uint32_t piece, Bytes answer) const {
  auto came = decode_state_piece(std::move(answer));
  if (!came || came->piece != piece ||
      came->values.size() != pieces().length(piece) * sizeof(float) ||
      sha256(came->values) != manifest_[piece]) {
    return std::nullopt;
  }
  return std::move(came->values);
}

bool Download::passed_on(const Question& question, Bytes answer, Time now) {
  if (name() != question.state || !manifest_known_ || was_taken()) return false;
  const std::size_t size = answer.size();
  const auto values = verified(question.piece.value(), std::move(answer));
  if (!values) return false;
  go_on_to(now);
  received_ += size;
  heard(question.donor, true);
  donors_[question.donor].refers = true;
  keep_piece(question.donor, *question.piece, *values);
  return true;
}

std::optional<Values> Download::piece(std::uint32_t index) const {
  if (!manifest_known_ || index >= here_.size() || !here_[index]) return std::nullopt;
  return content_.values().part(pieces().begin(index), pieces().length(index));
}

void Download::take_piece(const PeerId& from, std::uint32_t piece, Bytes answer) {
  if (!manifest_known_) return;
  const auto values = verified(piece, std::move(answer));
  if (values) return keep_piece(from, piece, *values);
  drop(from, "piece " + std::to_string(piece) + " that it sent fails the checksum");
}

void Download::keep_piece(const PeerId& from, std::uint32_t piece, const Bytes& values) {
  std::erase(donors_[from].asked, piece);
  if (here_[piece]) return;
  // It may have been given back after a silence.
  std::erase(to_ask_, piece);
  const auto place = content_.part(pieces().begin(piece), pieces().length(piece));
  std::memcpy(place.data(), values.data(), values.size());
  here_[piece] = true;
  bytes_ += values.size();
  last_piece_ = now_;
  --missing_;
}

StatePieces Download::pieces() const { return StatePieces(choice_->state.elements); }

void Download::failed(const Question& question, Time now) {
  go_on_to(now);
  Donor& donor = donors_[question.donor];
  const bool was_there = !std::exchange(donor.away, true);
  donor.silent = false;
  give_back(donor);
  if (was_there && !donor.lied) note(question.donor, false, "it cannot be reached any more");
}

void Download::awaited_for(Duration patience) { longest_absence_ = patience / absence_share; }

// Others may be asked for what it was asked for.
void Download::give_back(Donor& donor) {
  for (const std::uint32_t piece : donor.asked) {
    if (!here_[piece]) to_ask_.push_back(piece);
  }
  forget(donor);
}

void Download::forget(Donor& donor) {
  donor.asked.clear();
  donor.asked_manifest = false;
  donor.manifest = {};
}

void Download::drop(const PeerId& id, std::string reason) {
  Donor& donor = donors_[id];
  if (std::exchange(donor.lied, true)) return;
  give_back(donor);
  note(id, true, std::move(reason));
}

// The newest word on a donor replaces those before.
void Download::note(const PeerId& id, bool lied, std::string reason) {
  forgive(id);
  dropped_.push_back({id, lied, id.brief() + ": " + std::move(reason)});
}

void Download::forgive(const PeerId& id) {
  std::erase_if(dropped_, [&id](const DroppedDonor& one) { return one.id == id && !one.lied; });
}

void Download::tick(Time now) {
  go_on_to(now);
  for (auto& [id, donor] : donors_) {
    if (!donor.waits() || now_ - donor.progressed <= patience(donor)) continue;
    donor.silent = true;
    give_back(donor);
    note(id, false, "it stopped answering");
  }
}

bool Download::wants_donors() const {
  const auto is_usable = [this](const auto& item) { return usable(item.second); };
  return static_cast<std::size_t>(std::ranges::count_if(donors_, is_usable)) < enough_donors;
}

bool Download::was_dropped(const PeerId& id) const {
  const auto donor = donors_.find(id);
  return donor != donors_.end() && donor->second.lied;
}

RunState Download::take() {
  MOSHPIT_ASSERT(complete() && !here_.empty());
  here_.clear();
  return {choice_->state.step,
          std::exchange(content_, {}).values(),
          choice_->state.work,
          {},
          choice_->state.position};
}

// Bytes a second.
double Download::total_rate() const {
  if (!choice_) return 0;
  double total = 0;
  for (const auto& [id, donor] : donors_) {
    if (donor.waits() && usable(donor)) total += donor.pieces_a_second();
  }
  return total * static_cast<double>(pieces().bytes());
}

DownloadProgress Download::progress() const {
  DownloadProgress progress;
  progress.bytes_received = received_;
  progress.dropped = dropped_;
  if (choice_) {
    progress.step = choice_->state.step;
    progress.bytes_total = choice_->state.elements * sizeof(float);
    // Until the digests of a second choice are here nobody knows how much of the first one stays.
    if (manifest_known_) progress.bytes = bytes_;
  }
  for (const auto& [id, donor] : donors_) {
    if (donor.waits() && usable(donor)) progress.donors.push_back(id);
  }
  const double rate = total_rate();
  if (complete()) progress.remaining = Duration(0);
  if (!complete() && rate > 0) {
    const auto rest = static_cast<double>(progress.bytes_total - progress.bytes);
    progress.remaining = from_seconds(rest / rate);
  }
  progress.sentence = sentence(progress);
  return progress;
}

std::string Download::sentence(const DownloadProgress& progress) const {
  if (!choice_) return "No peer offers the run's state yet.";
  std::string text = complete() ? "Downloaded " : "Downloading ";
  text += choice_->why + ": " + megabytes(progress.bytes) + " of " +
          megabytes(progress.bytes_total) + " MB";
  if (!complete()) {
    text += " from " + std::to_string(progress.donors.size()) +
            (progress.donors.size() == 1 ? " peer" : " peers");
    if (progress.remaining) {
      const auto left = std::chrono::ceil<std::chrono::seconds>(*progress.remaining);
      text += ", " + std::to_string(left.count()) + " s to go";
    }
  }
  for (const DroppedDonor& one : dropped_) text += "; dropped " + one.reason;
  return text + ".";
}

}  // namespace moshpit
