#include "models/torch/vocabulary.hpp"

#include <dlfcn.h>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <functional>
#include <limits>
#include <map>
#include <system_error>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "models/data/whole_file.hpp"
#include "models/torch/pieces.hpp"

namespace moshpit {
namespace {

// SentencePiece holds what it learns from several times over, and every peer learns before it can
// train: of 180,000 sentences of classic books for 20 s. Beyond this, more text of the same kind
// changes few pieces.
constexpr const char* sentences_limit = "20000";

Error no_vocabulary(const std::string& why) {
  return Error(
      ErrorCode::bad_data,
      fmt::format("the tokenizer model is invalid ({}); get a new copy from a peer of the run",
                  why));
}

// Where the module is: beside the program. It stays loaded.
Result<const PiecesModule*> module() {
  std::error_code failure;
  const auto program = std::filesystem::read_symlink("/proc/self/exe", failure);
  const auto path = program.parent_path() / "moshpit-pieces.so";
  void* library = dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_DEEPBIND);
  void* entry = library ? dlsym(library, "moshpit_pieces") : nullptr;
  if (!entry) {
    return Error(
        ErrorCode::io,
        fmt::format("the SentencePiece library cannot be loaded ({}); make sure that {} exists",
                    dlerror(), path.string()));
  }
  return reinterpret_cast<decltype(&moshpit_pieces)>(entry)();
}

// All sentences of a text in order, then null.
std::function<const std::string*()> sentences_of(const Text& text) {
  return [&text, document = std::size_t{0}, sentence = std::size_t{0}]() mutable {
    while (document < text.size() && sentence == text[document].size()) {
      ++document;
      sentence = 0;
    }
    return document < text.size() ? &text[document][sentence++] : nullptr;
  };
}

std::map<std::string, std::string> settings(std::size_t size) {
  return {
      {"model_type", "unigram"},
      {"vocab_size", std::to_string(size)},
      {"hard_vocab_limit", "false"},
      {"character_coverage", "0.9995"},  // else stray characters of other scripts take many pieces
      {"pad_id", std::to_string(SpecialTokens::padding)},
      {"unk_id", std::to_string(SpecialTokens::unknown)},
      {"bos_id", "-1"},
      {"eos_id", "-1"},
      {"control_symbols", "[CLS],[SEP],[MASK]"},  // they get the next numbers
      {"input_sentence_size", sentences_limit},
      {"shuffle_input_sentence", "true"},  // with a seed of its own that is always the same
      {"num_threads", "1"},                // sums over threads would depend on their number
      {"minloglevel", "2"}};
}

}  // namespace

Vocabulary::Vocabulary(std::string bytes, std::unique_ptr<const Pieces> pieces)
    : bytes_(std::move(bytes)), pieces_(std::move(pieces)) {}
Vocabulary::~Vocabulary() = default;
Vocabulary::Vocabulary(Vocabulary&& other) noexcept = default;

Result<Vocabulary> Vocabulary::learn(const Text& text, std::size_t size) {
  MOSHPIT_ASSERT(size >= 64 && size <= std::size_t{std::numeric_limits<Token>::max()} + 1);
  const auto pieces = module();
  if (!pieces) return pieces.error();
  std::string why;
  std::string bytes = (*pieces)->learn(settings(size), sentences_of(text), why);
  if (!why.empty()) {
    // Every character takes a piece, and they alone may be more.
    const bool is_small = why.find("required_chars") != std::string::npos;
    return Error(
        ErrorCode::bad_data,
        fmt::format("a tokenizer with {} tokens cannot be trained on this text ({}); use {}", size,
                    why, is_small ? "a larger --vocabulary" : "more text"));
  }
  return parse(std::move(bytes));
}

Result<Vocabulary> Vocabulary::shared(const std::string& file, const Text& text, std::size_t size) {
  if (auto content = whole_file(file)) {
    auto known = parse(*std::move(content));
    if (known || known.error().code() != ErrorCode::bad_data) return known;
    return Error(ErrorCode::bad_data, file +
                                          " is not a tokenizer model: give another file, or a new "
                                          "path to train a tokenizer and save it there.");
  }
  std::error_code unknown;
  if (std::filesystem::exists(file, unknown)) {
    return Error(ErrorCode::io, "Cannot read the tokenizer from " + file +
                                    ": check that it is a file and that you have read permission.");
  }
  auto learnt = learn(text, size);
  if (!learnt) return learnt;
  std::ofstream out(file, std::ios::binary);
  out << learnt->bytes();
  out.close();
  if (out.good()) return learnt;
  std::filesystem::remove(file, unknown);  // the next start would find a cut one
  return Error(ErrorCode::io,
               "Cannot write the tokenizer to " + file + ": choose a path in a writable folder.");
}

Result<Vocabulary> Vocabulary::parse(std::string bytes) {
  const auto loaded = module();
  if (!loaded) return loaded.error();
  std::string why;
  std::unique_ptr<const Pieces> pieces = (*loaded)->load(bytes, why);
  if (!pieces) return no_vocabulary(why);
  const std::pair<const char*, int> expected[] = {{"[CLS]", SpecialTokens::begin},
                                                  {"[SEP]", SpecialTokens::separator},
                                                  {"[MASK]", SpecialTokens::mask}};
  for (const auto& [name, number] : expected) {
    if (pieces->number_of(name) != number) {
      return no_vocabulary(fmt::format("it has no {} token", name));
    }
  }
  if (!pieces->is_unknown(SpecialTokens::unknown)) {
    return no_vocabulary("its special tokens differ");
  }
  const int largest = int{std::numeric_limits<Token>::max()} + 1;
  if (pieces->size() <= SpecialTokens::first_piece || pieces->size() > largest) {
    return no_vocabulary(fmt::format("{} pieces", pieces->size()));
  }
  return Vocabulary(std::move(bytes), std::move(pieces));
}

std::size_t Vocabulary::size() const { return static_cast<std::size_t>(pieces_->size()); }

TokenisedText Vocabulary::tokenise(const Text& text) const {
  TokenisedText tokenised{size(), {}, {}, {}};
  for (const Document& document : text) {
    const auto begin = static_cast<std::uint32_t>(tokenised.tokens.size());
    for (const std::string& sentence : document) {
      const std::vector<int> numbers = pieces_->encode(sentence);
      if (numbers.empty()) continue;  // characters that the normalisation drops
      tokenised.sentences.push_back(static_cast<std::uint32_t>(tokenised.tokens.size()));
      for (int number : numbers) tokenised.tokens.push_back(static_cast<Token>(number));
    }
    if (tokenised.tokens.size() > begin) tokenised.documents.push_back(begin);
  }
  return tokenised;
}

}  // namespace moshpit
