#include "app/training/training_files.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace moshpit {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

class WithPieces final : public Learner {
 public:
  std::string name() const override { return "words"; }
  TrainedModel trained(TrainingMode) override { return {}; }
  void begin(std::uint64_t) override {}
  void reshuffle(std::uint64_t) override {}
  double work(std::size_t, double) override { return 0; }
  Evaluation evaluate(const GoesOn&) override { return {}; }
  std::string vocabulary() const override { return "a b c"; }
};

// After a power cut a file that was just written may be empty, and every checkpoint needs this one.
TEST(TrainingFiles, PiecesThatAreThereAreNotWrittenAgain) {
  TrainingOptions options;
  options.checkpoints = testing::TempDir() + "moshpit_kept_pieces";
  fs::remove_all(options.checkpoints);
  Checkpoint checkpoint;
  checkpoint.plan.elements = 1;
  const fs::path pieces = pieces_in(options.checkpoints);
  ASSERT_TRUE(
      keep_vocabulary(options, save_checkpoint(options.checkpoints, checkpoint, 2), WithPieces()));
  fs::create_hard_link(pieces, pieces.string() + ".same");
  checkpoint.step = 1;
  ASSERT_TRUE(
      keep_vocabulary(options, save_checkpoint(options.checkpoints, checkpoint, 2), WithPieces()));
  EXPECT_TRUE(fs::equivalent(pieces, pieces.string() + ".same"));
  std::ofstream(pieces) << "a b";
  ASSERT_TRUE(
      keep_vocabulary(options, save_checkpoint(options.checkpoints, checkpoint, 2), WithPieces()));
  EXPECT_EQ(fs::file_size(pieces), 5u);
  fs::remove_all(options.checkpoints);
}

// A run goes on from what is there, and not from what was to be.
TEST(TrainingFiles, AStepWhoseCheckpointFailedIsNotKept) {
  std::vector<float> parameters(4);
  std::vector<float> gradients(4);
  TrainedModel model;
  model.parameters = parameters;
  model.gradients = gradients;
  model.optimizer_step = [] {};
  Peer peer = Peer::start_run(plan_for(model, TrainingMode::moshpit_sgd), {}, 7).value();
  const Trainer trainer = Trainer::begin(peer, model).value();
  TrainingOptions options;
  options.checkpoints = testing::TempDir() + "moshpit_kept_step";
  fs::remove_all(options.checkpoints);
  // No file, so that it cannot be replaced.
  fs::create_directories(options.checkpoints + "/step-00000000000000000007.checkpoint.unfinished");
  WithPieces learner;
  TrainingFiles files(options, trainer, learner);
  EXPECT_FALSE(files.write_checkpoint());
  EXPECT_EQ(files.step_kept(), std::nullopt);
  fs::remove_all(options.checkpoints);
  EXPECT_TRUE(files.write_checkpoint());
  EXPECT_EQ(files.step_kept(), 7u);
  fs::remove_all(options.checkpoints);
}

// On a disk with room for one copy of the model the safe one is in the way of the last.
TEST(TrainingFiles, WhereNothingCanBeSavedItNamesWhatIsUnfinished) {
  const std::string file = testing::TempDir() + "moshpit_full_disk";
  fs::remove(unfinished(file));
  EXPECT_EQ(not_written(file).message().find(unfinished(file)), std::string::npos);
  std::ofstream(unfinished(file)) << "parameters";
  EXPECT_NE(not_written(file).message().find(unfinished(file)), std::string::npos);
  fs::remove(unfinished(file));
}

TEST(TrainingFiles, WhoeverHasTrainedIsToldWhereTheParametersAre) {
  TrainingOptions options;
  EXPECT_EQ(where_the_parameters_are(options), "");
  options.checkpoints = "kept";
  options.data.folder = "images";
  EXPECT_EQ(
      where_the_parameters_are(options),
      "'moshpit run --resume kept --data images --save FILE' writes the parameters to a file");
  options.save = "file";
  EXPECT_EQ(where_the_parameters_are(options), "saved the parameters to file");
}

}  // namespace
}  // namespace moshpit
