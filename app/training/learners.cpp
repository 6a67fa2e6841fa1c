#include "app/training/learners.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <filesystem>
#include <fmt/format.h>
#include <optional>
#include <system_error>
#include <unistd.h>
#include <utility>
#include <vector>

#include "app/training/mlp_learner.hpp"
#include "base/hash.hpp"
#include "models/data/digits.hpp"
#include "models/data/read.hpp"
#include "models/data/whole_file.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {
namespace {

constexpr std::string_view drawn = " on drawn digits";
constexpr std::string_view classes = " of classes ";

constexpr std::string_view torch_models[] = {"resnet-small", "resnet18",    "resnet34",
                                             "resnet50",     "albert-tiny", "albert-base",
                                             "albert-large"};

// What to do about it.
std::string same_data(const std::string& model) {
  if (model.ends_with(drawn)) return "leave --data out";
  if (model.starts_with("albert")) {
    return "name the same text, or with --pieces a copy of the file 'pieces' that is among "
           "somebody's checkpoints";
  }
  const std::string same_kind = "name data of the same kind with --data";
  if (model.find(classes) == std::string::npos) return same_kind;
  return same_kind + ", and have the same folders in train/, empty where you have no pictures";
}

// Whether the name of the model says that it has these pieces.
bool has_pieces(const std::string& model, const std::string& file) {
  const auto bytes = whole_file(file);
  return bytes && model.ends_with(RunId{sha256(as_bytes(*bytes))}.brief());
}

// A file, or a folder with nothing else in it.
bool is_text(const std::filesystem::path& data) {
  std::error_code unread;
  if (!std::filesystem::is_directory(data, unread)) return true;
  const std::filesystem::directory_iterator files(data, unread);
  const std::filesystem::directory_iterator end;
  const auto is_one = [](const auto& file) { return file.path().extension() == ".txt"; };
  return files != end && std::all_of(files, end, is_one);
}

std::optional<Error> problem_with_place(const RunSettings& settings, const std::string& data) {
  std::error_code unread;
  if (data.empty()) return std::nullopt;
  const auto place = std::filesystem::status(data, unread);
  if (place.type() == std::filesystem::file_type::not_found) {
    return Error(ErrorCode::io, "There is no " + data + ": name data that are there with --data.");
  }
  // The files of a folder that cannot be listed may be open all the same.
  if (access(data.c_str(), std::filesystem::is_directory(place) ? X_OK : R_OK) != 0) {
    return Error(ErrorCode::io,
                 data + " cannot be read: check its permissions, or name others with --data.");
  }
  if (settings.model.starts_with("albert") || !is_text(data)) return std::nullopt;
  return Error(ErrorCode::invalid_argument,
               data + " is no folder of images: name one, or for text --model albert-tiny.");
}

Result<Dataset> load_data(const std::string& folder) {
  if (folder.empty()) return draw_digits();
  return read_dataset(folder);
}

}  // namespace

std::string mark_of(const Dataset& data) {
  if (data.drawn) return std::string(drawn);
  if (data.class_names.empty()) return "";
  Hasher hasher;
  for (const std::string& name : data.class_names) hasher.add(as_bytes(name + "/"));
  return std::string(classes) + RunId{hasher.digest()}.brief();
}

bool is_of_own_data(const std::string& model) { return !model.ends_with(drawn); }

Result<Part> Part::parse(const std::string& text, std::size_t examples) {
  Part part;
  const auto slash = std::min(text.find('/'), text.size());
  const char* const middle = text.data() + slash;
  const char* const end = text.data() + text.size();
  const auto is_number = [](const char* from, const char* to, std::size_t& number) {
    const auto read = std::from_chars(from, to, number);
    return read.ec == std::errc() && read.ptr == to;
  };
  const bool numbers = middle != end && is_number(text.data(), middle, part.peer) &&
                       is_number(middle + 1, end, part.peers);
  const bool good = numbers && part.peer < part.peers;
  if (good && part.peers <= examples) return part;
  if (good) {
    return Error(ErrorCode::invalid_argument,
                 fmt::format("The data have {} examples, which cannot be cut into {} parts: take "
                             "more data, or fewer parts.",
                             examples, part.peers));
  }
  return Error(ErrorCode::invalid_argument,
               "'" + text + "' is no part of the training set: write I/N with I from 0 to N-1, " +
                   "as 3/8.");
}

bool needs_torch(const RunSettings& settings) {
  return std::ranges::find(torch_models, settings.model) != std::end(torch_models);
}

Result<std::unique_ptr<Learner>> make_learner(const RunSettings& settings, const OwnData& data) {
  if (settings.model != "mlp" && !needs_torch(settings)) {
    return Error(ErrorCode::invalid_argument,
                 fmt::format("There is no model '{}': choose mlp or one of {}.", settings.model,
                             fmt::join(torch_models, ", ")));
  }
  const bool sound = settings.rate > 0 && std::isfinite(settings.rate) && settings.momentum >= 0 &&
                     settings.momentum < 1 && settings.weight_decay >= 0 &&
                     std::isfinite(settings.weight_decay) && settings.warm_up >= 0 &&
                     settings.hidden > 0 && settings.hidden <= 4096;
  if (!sound) {
    return Error(ErrorCode::invalid_argument,
                 "A learning rate is above 0, a momentum from 0 to below 1, a decay or warm-up not "
                 "negative, and there are 1 to 4096 hidden units.");
  }
  if (settings.augment != "yes" && settings.augment != "no") {
    return Error(ErrorCode::invalid_argument,
                 "Photographs are augmented, or not: write yes or no.");
  }
  if (auto problem = problem_with_place(settings, data.folder)) return *std::move(problem);
  if (needs_torch(settings)) return make_torch_learner(settings, data);
  if (settings.optimizer != "sgd") {
    return Error(ErrorCode::invalid_argument,
                 "The model mlp is trained with sgd: choose that, or a model of LibTorch.");
  }
  auto loaded = load_data(data.folder);
  if (!loaded) return loaded.error();
  const auto part = Part::parse(data.shard, loaded->train.size());
  if (!part) return part.error();
  std::unique_ptr<Learner> learner =
      std::make_unique<MlpLearner>(*std::move(loaded), settings, *part);
  return learner;
}

Result<std::unique_ptr<Learner>> make_learner_for(const std::string& model,
                                                  const RunSettings& settings, OwnData data,
                                                  const std::string& checkpoints) {
  const std::string kept = pieces_in(checkpoints);
  if (has_pieces(model, kept)) data.pieces = kept;
  auto learner = make_learner(settings, data);
  if (!learner || (*learner)->name() == model) return learner;
  return Error(ErrorCode::incompatible, "This run trains '" + model + "' and your data make '" +
                                            (*learner)->name() + "': " + same_data(model) + ".");
}

std::string pieces_in(const std::string& checkpoints) { return checkpoints + "/pieces"; }

}  // namespace moshpit
