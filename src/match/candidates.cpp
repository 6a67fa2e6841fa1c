#include "match/candidates.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace moshpit {
namespace {

// More peers than this are never under one key of a sane grid.
constexpr std::size_t candidate_limit = 1024;

bool comes_before(const Candidates::Candidate& one, const Candidates::Candidate& other) {
  const auto order = [](const Candidates::Candidate& candidate) {
    const Contact& contact = candidate.contact;
    return std::tuple(contact.addresses.empty(), !contact.is_host(), candidate.rank, contact.id);
  };
  return order(one) < order(other);
}

}  // namespace

Candidates::Candidates(Contact self, const Search& search)
    : key_(search.key),
      apart_(search.apart),
      self_(make(apart_.empty() ? std::move(self) : Contact{self.id, {}})) {}

Candidates::Candidate Candidates::make(const Contact& contact) const {
  Candidate candidate{contact, Hasher().add(key_.bytes).add(contact.id.bytes).digest()};
  const bool is_apart = std::ranges::find(apart_, contact.id) != apart_.end();
  if (is_apart) candidate.standing = Standing::unreachable;
  return candidate;
}

Candidates::Candidate* Candidates::find(const PeerId& peer) {
  const auto found = known_.find(peer);
  return found == known_.end() ? nullptr : &found->second;
}

Candidates::Candidate* Candidates::learn(const Contact& peer) {
  if (peer.id == self().id) return nullptr;
  if (Candidate* const known = find(peer.id)) {
    if (known->contact.addresses.empty()) known->contact = peer;
    return known;
  }
  if (known_.size() >= candidate_limit) return nullptr;
  return &known_.emplace(peer.id, make(peer)).first->second;
}

Candidates::Candidate* Candidates::hear_from(const Contact& peer) {
  Candidate* const candidate = learn(peer);
  if (candidate) candidate->doubted = false;
  return candidate;
}

void Candidates::set_standing(const PeerId& peer, Standing standing) {
  Candidate* const candidate = find(peer);
  if (candidate && candidate->standing != Standing::gone) candidate->standing = standing;
}

void Candidates::learn_leader(const std::optional<Contact>& leader) {
  Candidate* const candidate = leader ? learn(*leader) : nullptr;
  if (candidate && candidate->standing == Standing::later) candidate->standing = Standing::fresh;
}

// A list that names this peer is of a group whose leader was lost while it told the members: others
// on it may be left over as well, and are worth asking.
void Candidates::learn_from(const PeerId& peer, const MatchAnswer& answer) {
  if (answer.reply == MatchReply::redirect) learn_leader(answer.leader);
  const bool started = answer.reply == MatchReply::started;
  if (started || answer.reply == MatchReply::elsewhere) set_standing(peer, Standing::gone);
  if (!started || names_me(answer)) return;
  for (const PeerId& member : answer.members) set_standing(member, Standing::gone);
}

bool Candidates::names_me(const MatchAnswer& answer) const {
  return answer.reply == MatchReply::started &&
         std::ranges::find(answer.members, self().id) != answer.members.end();
}

bool Candidates::comes_after_me(const Candidate& candidate) const {
  return comes_before(self_, candidate);
}

Candidates::Candidate* Candidates::best_to_ask() {
  const auto is_better = [](const Candidate& one, const Candidate& other) {
    return one.doubted == other.doubted ? comes_before(one, other) : other.doubted;
  };
  Candidate* best = nullptr;
  for (auto& [id, candidate] : known_) {
    const bool may_be_asked = candidate.standing == Standing::fresh &&
                              candidate.contact.is_host() && comes_before(candidate, self_);
    if (may_be_asked && (!best || is_better(candidate, *best))) best = &candidate;
  }
  return best;
}

}  // namespace moshpit
