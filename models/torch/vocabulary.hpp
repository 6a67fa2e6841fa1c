// Vocabulary: pieces of words and their numbers, learnt from a text by SentencePiece (Kudo and
// Richardson 2018, arXiv 1808.06226; its unigram model, as ALBERT's). Peers of a run learn it from
// the same text or share a file with it, so that a token means the same to all (the name of what is
// trained says which pieces those are). No SentencePiece in this header; a vocabulary may be read
// by several threads.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "models/data/text.hpp"
#include "models/data/tokens.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

class Pieces;

class Vocabulary {
 public:
  // At most `size` pieces, special tokens included; fewer if the text does not have as many.
  // The same text gives the same pieces on processors of one kind; others may round logarithms in
  // another way and choose other pieces, so that peers of several kinds share a file (--pieces).
  // Errors: bad_data if the text is too short for any or has more characters than `size`, io if
  // SentencePiece is not where it was built (models/torch/pieces.hpp).
  // Requires: 64 <= size <= 65536.
  static Result<Vocabulary> learn(const Text& text, std::size_t size);

  // The one in the file; if there is no such file, it is learnt from the text and written there:
  // peers that have the file may each have a text of their own. Errors: also io for the file.
  static Result<Vocabulary> shared(const std::string& file, const Text& text, std::size_t size);

  // From bytes(). Errors: bad_data if they are no vocabulary of ours.
  static Result<Vocabulary> parse(std::string bytes);

  ~Vocabulary();
  Vocabulary(Vocabulary&& other) noexcept;

  const std::string& bytes() const { return bytes_; }
  std::size_t size() const;

  TokenisedText tokenise(const Text& text) const;

 private:
  Vocabulary(std::string bytes, std::unique_ptr<const Pieces> pieces);

  std::string bytes_;
  std::unique_ptr<const Pieces> pieces_;
};

}  // namespace moshpit
