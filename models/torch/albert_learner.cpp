#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "models/torch/albert_batch.hpp"
#include "models/torch/learners.hpp"
#include "models/torch/learning_module.hpp"
#include "models/torch/optimizers.hpp"
#include "models/torch/vocabulary.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

// What the learners of one text have in common.
struct AlbertLearners::Shared {
  std::string name;
  std::string vocabulary;
  AlbertOptions options;
  TokenisedText train;
  std::vector<TextBatch> kept;
  std::size_t length;
  OptimizerChoice optimizer;
};

namespace {

// One document in so many is kept for evaluation; of a text with fewer, the last of so many
// sentences of its longest one.
constexpr std::size_t kept_one_in = 20;
// Its examples: enough that the loss is known to a hundredth of a nat, and a few seconds' work.
constexpr std::size_t evaluation_batches = 16;
constexpr std::size_t examples_of_a_batch = 32;
// Of the run's seed no other use is made with this number: evaluation is the same for all peers.
constexpr std::uint64_t evaluation_seed = 1;

struct SplitText {
  Text train;
  Text kept;
};

SplitText split_longest(const Text& text) {
  SplitText out{text, {}};
  const auto longest = std::ranges::max_element(out.train, {}, &Document::size);
  const std::size_t kept = std::min(longest->size() / 2, sentences_in(text) / kept_one_in);
  const auto first_kept = longest->end() - static_cast<std::ptrdiff_t>(kept);
  if (kept > 0) out.kept.emplace_back(first_kept, longest->end());
  longest->erase(first_kept, longest->end());
  return out;
}

// By what it says, and not by where it stands: peers with other collections keep the same ones.
bool is_kept(const Document& document) {
  Hasher hasher;
  for (const std::string& sentence : document) hasher.add(as_bytes(sentence));
  return read_little_endian<std::uint64_t>(hasher.digest()) % kept_one_in == 0;
}

SplitText split(const Text& text) {
  if (text.size() < kept_one_in) return split_longest(text);
  SplitText out;
  for (const Document& document : text) {
    (is_kept(document) ? out.kept : out.train).push_back(document);
  }
  return out.kept.empty() || out.train.empty() ? split_longest(text) : out;
}

class AlbertLearner final : public Learner {
 public:
  AlbertLearner(std::shared_ptr<const AlbertLearners::Shared> shared, Albert network,
                TrainingPart part, std::unique_ptr<torch::optim::Optimizer> optimizer)
      : shared_(std::move(shared)),
        part_(part),
        network_(std::move(network)),
        module_(*network_, std::move(optimizer), shared_->optimizer.name != "sgd") {}

  std::string name() const override { return shared_->name; }
  TrainedModel trained(TrainingMode mode) override { return module_.trained(mode); }

  void begin(std::uint64_t seed) override {
    network_->initialise(seed);
    masked_.emplace(
        MaskedText::of(shared_->train, shared_->length, part_.peer, part_.peers, seed).value());
  }

  void reshuffle(std::uint64_t seed) override { masked_->reshuffle(seed); }

  double work(std::size_t examples, double rate) override {
    masked_->next(examples, batch_);
    network_->train();
    module_.begin_batch(rate);
    const torch::Tensor loss = loss_of(network_, batch_);
    loss.backward();
    return loss.item<double>();
  }

  Evaluation evaluate(const GoesOn& goes_on) override {
    network_->eval();
    const TextEvaluation kept = moshpit::evaluate(network_, shared_->kept, goes_on);
    return {kept.loss(), kept.token_accuracy};
  }

  std::optional<double> loss_by_frequencies() const override {
    return moshpit::loss_by_frequencies(shared_->train, shared_->kept);
  }

  void work_alone() override { compute_on_the_calling_thread(); }
  std::string vocabulary() const override { return shared_->vocabulary; }

 private:
  std::shared_ptr<const AlbertLearners::Shared> shared_;
  TrainingPart part_;
  std::optional<MaskedText> masked_;
  Albert network_;
  LearningModule module_;
  TextBatch batch_;
};

Result<std::vector<TextBatch>> batches_of(const TokenisedText& text, std::size_t length) {
  auto masked = MaskedText::of(text, length, 0, 1, evaluation_seed);
  if (!masked) return masked.error();
  std::vector<TextBatch> batches(evaluation_batches);
  for (TextBatch& batch : batches) masked->next(examples_of_a_batch, batch);
  return batches;
}

}  // namespace

void compute_on_the_calling_thread() { at::set_num_threads(1); }

Result<AlbertLearners> AlbertLearners::of(std::string name, AlbertOptions options, const Text& text,
                                          std::size_t length, OptimizerChoice optimizer,
                                          const std::string& pieces_file) {
  SplitText parts = split(text);
  const auto size = static_cast<std::size_t>(options.vocabulary);
  auto pieces = pieces_file.empty() ? Vocabulary::learn(parts.train, size)
                                    : Vocabulary::shared(pieces_file, parts.train, size);
  if (!pieces) return pieces.error();
  options.vocabulary = static_cast<std::int64_t>(pieces->size());
  auto kept = batches_of(pieces->tokenise(parts.kept), length);
  if (!kept) {  // only short ones were
    parts = split_longest(text);
    kept = batches_of(pieces->tokenise(parts.kept), length);
  }
  if (!kept) return kept.error();
  const RunId digest{sha256(as_bytes(pieces->bytes()))};
  name = fmt::format("{}-{}-{}-{}", name, length, pieces->size(), digest.brief());
  AlbertLearners learners;
  learners.shared_ = std::make_shared<const Shared>(
      Shared{std::move(name), pieces->bytes(), options, pieces->tokenise(parts.train),
             *std::move(kept), length, std::move(optimizer)});
  return learners;
}

Result<std::unique_ptr<Learner>> AlbertLearners::learner(TrainingPart part) const {
  const Shared& shared = *shared_;
  const auto possible = MaskedText::of(shared.train, shared.length, part.peer, part.peers, 0);
  if (!possible) return possible.error();
  Albert network(shared.options);
  auto optimizer = make_optimizer(*network, shared.optimizer);
  if (!optimizer) return optimizer.error();
  std::unique_ptr<Learner> learner =
      std::make_unique<AlbertLearner>(shared_, std::move(network), part, *std::move(optimizer));
  return learner;
}

Result<std::unique_ptr<Learner>> albert_learner(std::string name, AlbertOptions options,
                                                const Text& text, std::size_t length,
                                                TrainingPart part, const OptimizerChoice& choice,
                                                const std::string& pieces_file) {
  const auto learners =
      AlbertLearners::of(std::move(name), options, text, length, choice, pieces_file);
  if (!learners) return learners.error();
  return learners->learner(part);
}

}  // namespace moshpit
