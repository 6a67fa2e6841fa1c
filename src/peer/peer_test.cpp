// Peers of the library's face, over real sockets.
#include "moshpit/peer.hpp"

#include <chrono>
#include <future>
#include <gtest/gtest.h>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

#include "moshpit/trainer.hpp"

namespace moshpit {
namespace {

RunPlan small_plan() {
  RunPlan plan;
  plan.elements = 10;
  return plan;
}

// The trainer asks once, right after joining, and downloads the state only if it is behind.
TEST(Peer, ALateOneKnowsAtOnceHowFarTheRunIs) {
  constexpr std::uint64_t steps_begun = 500;
  auto first = Peer::start_run(small_plan(), {}, steps_begun);
  ASSERT_TRUE(first) << first.error().message();
  EXPECT_EQ(first->newest_step(), steps_begun);
  auto late = Peer::join_run(first->invite(), "", 10, {});
  ASSERT_TRUE(late) << late.error().message();
  EXPECT_EQ(late->newest_step(), steps_begun);
}

// A piece of the state is four seconds on its way, in which nothing whole comes.
TEST(Peer, ASlowLineIsNoSilence) {
  RunPlan plan = small_plan();
  plan.elements = 65'536;
  PeerOptions slow;
  slow.bandwidth.up = 64'000;
  auto donor = Peer::start_run(plan, slow).value();
  ASSERT_TRUE(donor.offer_state({5, Values(std::vector<float>(plan.elements, 1))}));
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  const auto state = late.download_state(std::chrono::seconds(30));
  ASSERT_TRUE(state) << state.error().message();
  EXPECT_LT(late.snapshot().download->bytes_received, 300'000u) << "it came twice";
}

// What each was told of its line says how long others may be silent, before any round has shown it.
TEST(Peer, TheFirstRoundOverSlowLinesIsNotLost) {
  RunPlan plan = small_plan();
  plan.grid = Grid::create(2, 1).value();
  plan.elements = 100'000;
  PeerOptions slow;
  slow.bandwidth = {64'000, 64'000};
  auto one = Peer::start_run(plan, slow).value();
  auto other = Peer::join_run(one.invite(), "", 0, slow).value();
  auto first = one.average({.values = std::vector<float>(plan.elements, 1)});
  auto second = other.average({.values = std::vector<float>(plan.elements, 3)});
  for (StepHandle* step : {&first, &second}) {
    const auto outcome = step->wait();
    ASSERT_TRUE(outcome) << outcome.error().message();
    for (const LostPeer& lost : outcome->report.rounds.front().lost) {
      ADD_FAILURE() << lost.sentence;
    }
    EXPECT_EQ(outcome->values, Values(std::vector<float>(plan.elements, 2)));
  }
}

// Each donor's pieces take longer than anybody may be silent, and its ping waits behind them.
TEST(Peer, WhoReadsSlowlySaysThatItIsThere) {
  RunPlan plan = small_plan();
  plan.elements = 600'000;
  std::vector<Peer> donors;
  donors.push_back(Peer::start_run(plan, {}).value());
  const Invite invite = donors.front().invite();
  for (int i = 1; i < 4; ++i) donors.push_back(Peer::join_run(invite, "", 0, {}).value());
  const Values state(std::vector<float>(plan.elements, 1));
  for (Peer& donor : donors) ASSERT_TRUE(donor.offer_state({5, state}));
  PeerOptions slow;
  slow.bandwidth.down = 300'000;
  auto late = Peer::join_run(invite, "", 0, slow).value();
  ASSERT_TRUE(late.download_state(std::chrono::seconds(60)));
  const DownloadProgress progress = late.snapshot().download.value();
  for (const DroppedDonor& dropped : progress.dropped) ADD_FAILURE() << dropped.reason;
  EXPECT_LT(progress.bytes_received, 1.1 * plan.elements * sizeof(float)) << "pieces came twice";
}

// Each of them gets all of it.
TEST(Peer, TwoThreadsMayDownload) {
  auto donor = Peer::start_run(small_plan(), {}).value();
  ASSERT_TRUE(donor.offer_state({5, Values(std::vector<float>(10, 1))}));
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  const auto download = [&] { return late.download_state(std::chrono::seconds(30)); };
  auto other = std::async(std::launch::async, download);
  EXPECT_EQ(download().value().values.size(), 10u);
  EXPECT_EQ(other.get().value().values.size(), 10u);
}

// It takes as much memory as the model.
TEST(Peer, WhoHasAStateToGiveKeepsNoHalfOfAnother) {
  RunPlan plan = small_plan();
  plan.elements = 200'000;
  const Values state(std::vector<float>(plan.elements, 1));
  PeerOptions slow;
  slow.bandwidth.up = 64'000;
  auto donor = Peer::start_run(plan, slow).value();
  ASSERT_TRUE(donor.offer_state({5, state}));
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  // Until it has a part, from which the next call would go on.
  while (!late.snapshot().download) ASSERT_FALSE(late.download_state(std::chrono::seconds(1)));
  ASSERT_TRUE(late.offer_state({4, state}));
  EXPECT_FALSE(late.snapshot().download);
}

// As every process does that a loader of data forks off.
TEST(Peer, AForkedProcessMayEnd) {
  auto peer = std::make_optional(Peer::start_run(small_plan(), {}).value());
  auto other = Peer::start_run(small_plan(), {}).value();
  const pid_t child = fork();
  if (child == 0) {
    peer->leave();
    if (peer->average({.values = std::vector<float>(10, 1)}).wait()) _exit(1);
    *peer = std::move(other);
    peer.reset();
    _exit(0);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  const Values ten(std::vector<float>(10, 1));
  EXPECT_TRUE(peer->average({.values = ten}).wait());
}

TEST(Peer, AStateOfAnotherLengthIsNoneToGoOnFrom) {
  auto donor = Peer::start_run(small_plan(), {}).value();
  ASSERT_TRUE(donor.offer_state({5, Values(std::vector<float>(10, 1))}));
  auto late = Peer::join_run(donor.invite(), "", 10, {}).value();
  const auto refused = late.download_state(std::chrono::seconds(30), {1, 2, 3});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::invalid_argument);
  EXPECT_TRUE(late.download_state(std::chrono::seconds(30)));
}

TEST(Peer, AStateOfAnotherLengthIsNoneToOffer) {
  auto donor = Peer::start_run(small_plan(), {}).value();
  const auto refused = donor.offer_state({5, {1, 2, 3}});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::invalid_argument);
}

TEST(Peer, AStateThatNobodyCouldDownloadIsRefused) {
  RunPlan plan = small_plan();
  plan.elements = 300'000'000'000;
  const auto refused = Peer::start_run(plan, {});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::invalid_argument);
}

// Whoever joined would read that the port may be closed, which it is not.
TEST(Peer, AnIpv6AddressIsAdvertisedOnlyWhereIpv6IsHeard) {
  PeerOptions options;
  options.listen = "0.0.0.0:4000";
  options.advertise = "[::1]:4000";
  const auto refused = Peer::start_run(small_plan(), options);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message(),
            "Other peers could not reach this peer at [::1]:4000, as 0.0.0.0:4000 accepts IPv4 "
            "only: listen on [::]:4000, which accepts both IPv6 and IPv4.");
  options.listen = "[::]:0";
  EXPECT_TRUE(Peer::start_run(small_plan(), options));
}

// A caller's mistake is an answer and no reason to end its program.
TEST(Peer, ImpossibleStepsAreRefused) {
  auto peer = Peer::start_run(small_plan(), {}).value();
  const auto refuses = [&](StepRequest request) {
    const auto outcome = peer.average(std::move(request)).wait();
    return !outcome && outcome.error().code() == ErrorCode::invalid_argument;
  };
  const Values ten(std::vector<float>(10, 1));
  const float nan = std::numeric_limits<float>::quiet_NaN();
  EXPECT_TRUE(refuses({.values = Values(std::vector<float>(9, 1))}));
  EXPECT_TRUE(refuses({.values = Values(std::vector<float>(10, nan))}));
  EXPECT_TRUE(refuses({.values = ten, .weight = nan}));
  EXPECT_TRUE(refuses({.values = ten, .weight = -1}));
  EXPECT_TRUE(refuses({.values = ten, .rounds = rounds_limit + 1}));
  EXPECT_TRUE(peer.average({.values = ten}).wait());
}

TEST(Peer, ASecondStepBesideOneIsRefused) {
  RunPlan plan = small_plan();
  plan.grid = Grid::create(2, 1).value();
  auto peer = Peer::start_run(plan, {}).value();
  auto other = Peer::join_run(peer.invite(), "", 10, {}).value();
  const Values ten(std::vector<float>(10, 1));
  auto first = peer.average({.values = ten});  // waits for the other one
  const auto second = peer.average({.values = ten}).wait();
  auto awaited = other.average({.values = ten});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code(), ErrorCode::invalid_argument);
  EXPECT_TRUE(first.wait());
  EXPECT_TRUE(awaited.wait());
}

// A machine that is taken back has seconds, and the thread that trains may wait for longer.
TEST(Peer, WhoeverWaitsForOneThatLeavesIsTold) {
  RunPlan plan = small_plan();
  plan.grid = Grid::create(2, 1).value();
  auto peer = Peer::start_run(plan, {}).value();
  auto other = Peer::join_run(peer.invite(), "", 10, {}).value();
  other.publish_progress(0, 1);             // it is awaited at a meeting from when it is known
  while (peer.members().empty()) continue;  // each look takes a question to the other one
  const Values ten(std::vector<float>(10, 1));
  auto step = peer.average({.values = ten});  // waits for the other one
  auto download =
      std::async(std::launch::async, [&] { return peer.download_state(std::chrono::hours(1)); });
  auto meeting =
      std::async(std::launch::async, [&] { return peer.meet(5, std::chrono::hours(1)); });
  peer.leave();
  const auto code_of = [](const auto& result) {
    return result ? std::optional<ErrorCode>() : result.error().code();
  };
  EXPECT_EQ(code_of(step.wait()), ErrorCode::cancelled);
  EXPECT_EQ(code_of(download.get()), ErrorCode::cancelled);
  EXPECT_FALSE(meeting.get());
  EXPECT_EQ(code_of(peer.average({.values = ten}).wait()), ErrorCode::cancelled);
  EXPECT_EQ(code_of(peer.download_state(std::chrono::hours(1))), ErrorCode::cancelled);
  EXPECT_TRUE(other.average({.values = ten}).wait()) << "it waits for nobody who has left";
  peer.leave();
  EXPECT_TRUE(peer.snapshot().connected.empty());
}

TEST(Peer, NoRunBeginsThatNobodyCouldJoin) {
  RunPlan plan = small_plan();
  plan.model = "mod\xc3\xa8le";
  EXPECT_FALSE(Peer::start_run(plan, {}));
  plan.model = std::string(model_name_limit + 1, 'm');
  EXPECT_FALSE(Peer::start_run(plan, {}));
  PeerOptions hidden;
  hidden.outbound_only = true;
  EXPECT_FALSE(Peer::start_run(small_plan(), hidden));
}

TEST(Peer, EachInviteNamesOthersOfThoseWhoAreThere) {
  const auto first = Peer::start_run(small_plan(), {}).value();
  PeerOptions watching;
  watching.observer = true;
  std::vector<Peer> others;
  for (std::size_t i = 0; i <= Invite::most_addresses; ++i) {
    others.push_back(Peer::join_run(first.invite(), "", 0, watching).value());
  }
  const std::vector<std::string> known = first.snapshot().known;
  EXPECT_EQ(known.size(), others.size()) << "whoever comes back may need them all";
  std::set<std::string> named;
  for (int i = 0; i < 100; ++i) {
    const Invite invite = first.invite();
    named.insert(invite.addresses.begin(), invite.addresses.end());
  }
  for (const std::string& address : known) EXPECT_TRUE(named.contains(address)) << address;
}

TEST(Peer, AnObserverMayStartTheRun) {
  PeerOptions watching;
  watching.observer = true;
  watching.place = 0;  // which a member would have at once
  const auto peer = Peer::start_run(small_plan(), watching).value();
  EXPECT_EQ(peer.snapshot().place, "");
}

// Or whoever trains alone would be told that there are two.
TEST(Peer, WhoOnlyWatchesIsNotAmongTheConnected) {
  const auto first = Peer::start_run(small_plan(), {}).value();
  PeerOptions watching;
  watching.observer = true;
  const auto watcher = Peer::join_run(first.invite(), "", 0, watching).value();
  EXPECT_TRUE(first.snapshot().connected.empty());
  const auto second = Peer::join_run(first.invite(), "", 0, {}).value();
  EXPECT_EQ(first.snapshot().connected, std::vector{second.id()});
  EXPECT_FALSE(watcher.snapshot().connected.empty());
}

TEST(Peer, WhoIsAloneWaitsForNobodyBecauseItIsWatched) {
  auto alone = Peer::start_run(small_plan(), {}).value();
  PeerOptions watching;
  watching.observer = true;
  const auto watcher = Peer::join_run(alone.invite(), "", 0, watching).value();
  const auto outcome = alone.average({.values = std::vector<float>(10, 1)}).wait().value();
  EXPECT_EQ(outcome.report.rounds.front().matching, Duration{0});
}

class Line {
 public:
  explicit Line(float value) : parameters_(10, value), gradients_(10) {}
  TrainedModel model() {
    return {parameters_, gradients_, {}, memory_, [] {}, !memory_.empty()};
  }
  void remember() { memory_.resize(10); }
  const std::vector<float>& parameters() const { return parameters_; }

 private:
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::vector<float> memory_;
};

// A mean of parameters that were drawn apart is no model.
TEST(Trainer, AllBeginWithTheParametersOfWhoStartedTheRun) {
  auto first = Peer::start_run(small_plan(), {}).value();
  auto second = Peer::join_run(first.invite(), "", 10, {}).value();
  Line mine(1);
  Line other(2);
  ASSERT_TRUE(Trainer::begin(first, mine.model()));
  ASSERT_TRUE(Trainer::begin(second, other.model()));
  EXPECT_EQ(mine.parameters(), std::vector<float>(10, 1));
  EXPECT_EQ(other.parameters(), mine.parameters());
}

void await_download(const Peer& peer, std::uint64_t bytes, std::future<Result<Trainer>>& begun) {
  while (begun.wait_for(std::chrono::milliseconds(5)) == std::future_status::timeout) {
    if (const auto so_far = peer.snapshot().download; so_far && so_far->bytes >= bytes) return;
  }
  ADD_FAILURE() << "the download has ended early";
}

// Its parameters are those that it drew itself, and the run has gone on from others.
TEST(Trainer, WhoGetsNoStateWhileTheOthersBeginHasNone) {
  auto first = Peer::start_run(small_plan(), {}).value();
  auto second = Peer::join_run(first.invite(), "", 10, {}).value();
  Line line(1);
  const auto begin = [&](Duration limit) { return Trainer::begin(second, line.model(), limit); };
  auto begun = std::async(std::launch::async, begin, std::chrono::hours(1));
  await_download(second, 0, begun);
  EXPECT_TRUE(first.average({.values = std::vector<float>(10, 3)}).wait());
  while (second.newest_step() == 0) continue;  // it is told
  second.leave();                              // which ends the download
  EXPECT_FALSE(begun.get().value().has_state());
  second = Peer::join_run(first.invite(), "", 10, {}).value();
  EXPECT_FALSE(begin(std::chrono::milliseconds(100)).value().has_state()) << "after a timeout";
}

// Of the other state nothing is here at first.
TEST(Trainer, ADownloadGoesOnWhenItsDonorLeavesAndAnotherHasAnotherState) {
  RunPlan plan = small_plan();
  plan.elements = 65'536;
  PeerOptions slow;
  slow.bandwidth.up = 64'000;
  auto first = std::optional(Peer::start_run(plan, slow, 5).value());
  auto second = Peer::join_run(first->invite(), "", 0, slow).value();
  auto late = Peer::join_run(second.invite(), "", 0, {}).value();
  ASSERT_TRUE(first->offer_state({5, Values(std::vector<float>(plan.elements, 1))}));
  std::vector<float> parameters(plan.elements);
  std::vector<float> gradients(plan.elements);
  const TrainedModel model{parameters, gradients, {}, {}, [] {}};
  const auto begin = [&] { return Trainer::begin(late, model, std::chrono::milliseconds(1500)); };
  auto begun = std::async(std::launch::async, begin);
  await_download(late, 160'000, begun);  // which takes longer than the timeout
  ASSERT_TRUE(second.offer_state({6, Values(std::vector<float>(plan.elements, 2))}));
  first.reset();
  ASSERT_TRUE(begun.get());
  EXPECT_EQ(parameters.front(), 2);
}

// The closing steps are made while it is still at the state before them.
TEST(Trainer, WhoseDownloadOutlastsTheRunHasItsLastState) {
  RunPlan plan = small_plan();
  plan.elements = 32'768;
  plan.steps = 5;
  PeerOptions slow;
  slow.bandwidth.up = 64'000;
  auto first = Peer::start_run(plan, slow, plan.steps).value();
  auto late = Peer::join_run(first.invite(), "", 0, {}).value();
  std::vector<float> state(plan.elements, 1);
  ASSERT_TRUE(first.offer_state({plan.steps, Values(state)}));
  std::vector<float> parameters(plan.elements);
  std::vector<float> gradients(plan.elements);
  const TrainedModel model{parameters, gradients, {}, {}, [] {}};
  const auto begin = [&] { return Trainer::begin(late, model, std::chrono::seconds(60)); };
  auto begun = std::async(std::launch::async, begin);
  await_download(late, 1, begun);
  state.front() = 2;
  ASSERT_TRUE(first.offer_state({plan.steps + 8, Values(state)}));
  ASSERT_TRUE(begun.get());
  EXPECT_EQ(parameters, state);
}

// Its last batch took minutes. Alone it would end with another model.
TEST(Trainer, WhoComesWhenTheOthersAreThroughEndsAsTheyDid) {
  RunPlan plan = small_plan();
  plan.steps = 5;
  auto first = Peer::start_run(plan, {}).value();
  ASSERT_TRUE(first.offer_state({0, Values(std::vector<float>(10, 1))}));
  auto late = Peer::join_run(first.invite(), "", 10, {}).value();
  Line line(1);
  auto trainer = Trainer::begin(late, line.model()).value();
  const Values end(std::vector<float>(10, 2));
  ASSERT_TRUE(first.average({.values = end, .step = plan.steps + 8}).wait());
  ASSERT_TRUE(first.offer_state({plan.steps + 8, end}));
  while (late.newest_step() < plan.steps + 8) continue;  // it is told
  ASSERT_TRUE(trainer.finish());
  EXPECT_EQ(Values(line.parameters()), end);
}

// It was away while the others went on.
TEST(Trainer, WhoComesBackWithAnOldCheckpointTakesWhatTheOthersHave) {
  constexpr std::uint64_t steps_begun = 500;
  auto first = Peer::start_run(small_plan(), {}, steps_begun).value();
  Line ahead(3);
  Checkpoint checkpoint = Trainer::begin(first, ahead.model())->checkpoint();
  checkpoint.step = 10;
  auto back = Peer::join_run(first.invite(), "", 10, {}).value();
  Line old(1);
  ASSERT_TRUE(Trainer::resume(back, old.model(), checkpoint));
  EXPECT_EQ(old.parameters(), ahead.parameters());
}

TEST(Trainer, AModelThatIsIncompleteIsRefused) {
  auto peer = Peer::start_run(small_plan(), {}).value();
  Line line(1);
  TrainedModel without_optimizer = line.model();
  without_optimizer.optimizer_step = nullptr;
  EXPECT_FALSE(Trainer::begin(peer, without_optimizer));
  TrainedModel without_gradients = line.model();
  without_gradients.gradients = {};
  const auto refused = Trainer::begin(peer, without_gradients);
  EXPECT_NE(refused.error().message().find("0 gradients"), std::string::npos);
}

TEST(Peer, PatienceMayBeWithoutEnd) {
  auto donor = Peer::start_run(small_plan(), {}).value();
  ASSERT_TRUE(donor.offer_state({5, Values(std::vector<float>(10, 1))}));
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  EXPECT_TRUE(late.download_state(Duration::max()));
}

// It would call everybody to the last step.
TEST(Trainer, NobodyFinishesARunThatGoesOn) {
  RunPlan plan = small_plan();
  plan.steps = 5;
  auto peer = Peer::start_run(plan, {}).value();
  Line line(1);
  auto trainer = Trainer::begin(peer, line.model()).value();
  const auto report = trainer.finish();
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code(), ErrorCode::invalid_argument);
  EXPECT_EQ(peer.newest_step(), 0u);
}

// As when another thread of the program downloads what the run has come to.
TEST(Trainer, WhosePeerIsToldOfLaterStepsAveragesWhatTheRunDoes) {
  Line line(1);
  RunPlan plan = plan_for(line.model(), TrainingMode::outer);
  plan.period = 1;
  plan.state_every = 2;
  auto peer = Peer::start_run(plan, {}).value();
  PeerOptions watching;
  watching.observer = true;
  auto donor = Peer::join_run(peer.invite(), "", 0, watching).value();
  auto trainer = Trainer::begin(peer, line.model()).value();
  ASSERT_TRUE(donor.offer_state({5, Values(std::vector<float>(plan.elements, 1))}));
  ASSERT_TRUE(peer.download_state(std::chrono::seconds(30)));
  std::vector<StepReport> reports;
  for (int batch = 0; batch < 3 && reports.empty(); ++batch) reports = trainer.after_batch(1);
  ASSERT_FALSE(reports.empty());
  EXPECT_EQ(reports.front().step, 6u);
}

// The machine is taken back, and the thread that trains is in the middle of a batch.
TEST(Trainer, WhosePeerHasLeftFinishesNothing) {
  RunPlan plan = small_plan();
  plan.period = 1;
  auto peer = Peer::start_run(plan, {}).value();
  Line line(1);
  auto trainer = Trainer::begin(peer, line.model()).value();
  trainer.after_batch(1);
  peer.leave();
  trainer.after_batch(1);
  ASSERT_TRUE(trainer.finished());
  const auto report = trainer.finish();
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code(), ErrorCode::cancelled);
}

TEST(Trainer, VariancesDoNotTravelInCodecsThatRoundThemToZero) {
  RunPlan plan = small_plan();
  plan.elements = 20;
  plan.codec = Codec::int8;
  auto peer = Peer::start_run(plan, {}).value();
  Line line(1);
  line.remember();
  const auto trainer = Trainer::begin(peer, line.model());
  ASSERT_FALSE(trainer);
  EXPECT_NE(trainer.error().message().find("int8"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
