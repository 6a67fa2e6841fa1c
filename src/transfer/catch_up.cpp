#include "transfer/catch_up.hpp"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Of more donors none is the faster for it, and each question costs somebody something.
constexpr std::size_t most_donors = 16;
// Among so many there are several that give one state.
constexpr std::size_t most_seen = 48;
// A donor that answers later than this to a small question is found again by the next survey.
constexpr Duration offer_takes = 1s;
// Who has too few donors looks around this often: others join, finish a step and come back.
constexpr Duration before_looking_again = 500ms;
// Otherwise: those that moved on to another state may give this one again, and new ones help.
constexpr Duration before_looking_again_later = 5s;

// Of a donor that is dead its link tells. One that lives may have many to serve before this peer,
// over a line that its rounds need, and what is asked for anew comes behind them all.
constexpr Duration longest_queue = 1h;

// Whoever goes on does so at once. Later the run has a newer state.
constexpr Duration before_the_next_call = 10s;

}  // namespace

std::optional<Error> disagreement(const RunPlan& plan, const std::string& model,
                                  std::uint64_t elements) {
  const bool same_model = model.empty() || model == plan.model;
  const bool same_size = elements == 0 || elements == plan.elements;
  if (same_model && same_size) return std::nullopt;
  return Error(ErrorCode::incompatible,
               "This run trains '" + plan.model + "' (" + std::to_string(plan.elements) +
                   " values), but this peer has '" + model + "' (" + std::to_string(elements) +
                   " values): use the same model as the run.");
}

Error only_joins(const PeerId& peer) {
  return Error(
      ErrorCode::unreachable,
      "The peer " + peer.brief() + " is still joining the run itself: try again in a minute.");
}

Task<Result<PlanAnswer>> fetch_plan(Network& network, Contact member, Time deadline) {
  Bytes question = encode(TrainQuestion(PlanQuestion()));
  auto bytes = co_await network.ask(member, Protocol::train, std::move(question), deadline);
  if (!bytes) co_return bytes.error();
  if (bytes->empty()) co_return only_joins(member.id);
  auto plan = decode_plan_answer(*bytes);
  if (plan) co_return *std::move(plan);
  co_return Error(ErrorCode::incompatible, "The peer " + member.id.brief() +
                                               " sent a run plan that this version cannot read: "
                                               "install the same moshpit release on all peers.");
}

CatchUp::CatchUp(Network& network, Directory& directory, DirectoryKey key, Download download,
                 PieceRelay* relay)
    : network_(network),
      directory_(directory),
      key_(key),
      download_(std::move(download)),
      relay_(relay),
      complete_(network.loop()),
      questions_(network.loop()) {
  download_.set_first_piece(read_little_endian<std::uint32_t>(network.id().bytes));
  if (relay_ != nullptr) relay_->follow(&download_);
}

CatchUp::~CatchUp() {
  if (relay_ != nullptr) relay_->follow(nullptr);
}

RunState CatchUp::take() {
  const std::optional<Digest> name = download_.name();
  RunState state = download_.take();
  if (relay_ != nullptr) relay_->keep(name.value(), state.values);
  return state;
}

Task<bool> CatchUp::run(Time deadline) {
  deadline_ = deadline;
  download_.awaited_for(deadline - network_.loop().now());
  TaskGroup search(network_.loop());
  search.spawn(look_for_donors());
  search.spawn(watch());
  const bool complete = co_await complete_.wait_until(deadline);
  if (complete) questions_.cancel();
  co_return complete;
}

Task<> CatchUp::look_for_donors() {
  while (true) {
    co_await survey();
    const Duration pause =
        download_.wants_donors() ? before_looking_again : before_looking_again_later;
    co_await network_.loop().sleep_for(pause);
  }
}

// Everybody at once who stands as donor, and whom this peer knows. Nothing is begun before all have
// told: there may be a better state than the first one.
Task<> CatchUp::survey() {
  told_.clear();
  const auto records = co_await directory_.look_up(key_);
  TaskGroup questions(network_.loop());
  for (const Contact& donor : donors_in(records)) questions.spawn(ask_offers(donor));
  co_await questions.join();  // no deadline: each question has one
  const Time now = network_.loop().now();
  for (auto& [donor, offers] : told_) download_.offered(donor, std::move(offers), now);
  go_on();
}

// Those first who stand for the state that most stand for.
std::vector<Contact> CatchUp::donors_in(std::vector<Record> records) const {
  // Of many each newcomer sees others, or all would ask the same few.
  network_.loop().random().shuffle(std::span(records));
  if (records.size() > most_seen) records.resize(most_seen);
  std::vector<DonorOffers> offers;
  for (const Record& record : records) {
    if (const auto offer = decode_state_offer(record.value)) {
      offers.push_back({record.publisher.id, {*offer}});
    }
  }
  const auto choice = choose_state(offers);
  std::set<PeerId> best;
  for (const DonorOffers& one : offers) {
    if (choice && one.offers.front() == choice->state) best.insert(one.donor);
  }
  std::vector<Contact> donors;
  for (const Record& record : records) donors.push_back(record.publisher);
  for (const Contact& peer : network_.connected_peers()) donors.push_back(peer);
  std::stable_partition(donors.begin(), donors.end(),
                        [&](const Contact& one) { return best.contains(one.id); });
  std::set<PeerId> seen{network_.id()};
  std::erase_if(donors, [&](const Contact& one) {
    const bool within_reach = one.is_host() || network_.connected(one.id);
    return !within_reach || download_.was_dropped(one.id) || !seen.insert(one.id).second;
  });
  if (donors.size() > most_donors) donors.resize(most_donors);
  return donors;
}

Task<> CatchUp::ask_offers(Contact donor) {
  const Time deadline = std::min(deadline_, network_.loop().now() + offer_takes);
  Bytes question = encode(TrainQuestion(OffersQuestion{download_.taken()}));
  const auto bytes = co_await network_.ask(donor, Protocol::train, std::move(question), deadline);
  const auto offers = bytes ? decode_state_offers(*bytes) : std::nullopt;
  if (!offers) co_return;
  contacts_[donor.id] = donor;
  told_.emplace_back(donor.id, *offers);
}

Task<> CatchUp::ask_manifest(Download::Question question, Contact donor) {
  Bytes bytes = encode(TrainQuestion(ManifestQuestion{question.state, question.first}));
  const Time limit = network_.loop().now() + longest_queue;
  auto answer = co_await network_.ask(donor, Protocol::train, std::move(bytes), limit);
  hear(question, std::move(answer));
}

Task<> CatchUp::ask_piece(Download::Question question, Contact donor) {
  PieceFetcher::Request request{std::move(donor), network_.loop().now() + longest_queue};
  request.question = [question](bool insists) {
    return encode(TrainQuestion(PieceQuestion{question.state, *question.piece, insists}));
  };
  request.take_passed_on = [this, question](Bytes piece) {
    return download_.passed_on(question, std::move(piece), network_.loop().now());
  };
  auto answer = co_await fetcher_.fetch(std::move(request));
  answer ? hear(question, *std::move(answer)) : go_on();
}

void CatchUp::hear(const Download::Question& question, Result<Bytes> answer) {
  const Time now = network_.loop().now();
  if (answer) {
    download_.answered(question, *std::move(answer), now);
  } else {
    download_.failed(question, now);
  }
  go_on();
}

Task<> CatchUp::watch() {
  while (true) {
    co_await network_.loop().sleep_until(download_.next_tick());
    download_.tick(network_.loop().now());
    go_on();
  }
}

bool CatchUp::is_old() const {
  const bool waits_in_vain = network_.loop().now() > deadline_ + before_the_next_call;
  return download_.was_taken() || (download_.complete() && waits_in_vain);
}

void CatchUp::go_on() {
  if (relay_ != nullptr) relay_->look_again();
  if (download_.complete()) return complete_.set();
  if (network_.loop().now() >= deadline_) return;  // nobody waits for it
  for (const Download::Question& question : download_.questions(network_.loop().now())) {
    const Contact& donor = contacts_.at(question.donor);
    questions_.spawn(question.piece ? ask_piece(question, donor) : ask_manifest(question, donor));
  }
}

}  // namespace moshpit
