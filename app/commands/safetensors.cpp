#include "app/commands/safetensors.hpp"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "base/bytes.hpp"

namespace moshpit {
namespace {

// With the widest dtypes first, every tensor is then aligned in a memory-mapped file.
constexpr std::size_t header_alignment = 8;

Bytes from_base64(std::string_view text) {
  constexpr std::string_view alphabet =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  Bytes bytes;
  std::size_t bits = 0;
  int count = 0;
  for (const char letter : text.substr(0, text.find_first_not_of(alphabet))) {
    bits = bits << 6 | alphabet.find(letter);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes.push_back(static_cast<std::byte>((bits >> count) & 0xFF));
  }
  return bytes;
}

// Extra state that is a tensor has the form ["tensor", [DTYPE, SHAPE, BASE64]].
std::optional<NamedTensor> extra_tensor(const std::string& name, const nlohmann::json& state) {
  if (!state.is_array() || state.size() != 2 || state[0] != "tensor") return std::nullopt;
  const nlohmann::json& parts = state[1];
  const bool is_complete = parts.is_array() && parts.size() == 3 && parts[0].is_string() &&
                           parts[1].is_array() && parts[2].is_string();
  const TensorType* type = is_complete ? tensor_type(parts[0].get<std::string>()) : nullptr;
  if (type == nullptr) return std::nullopt;
  const auto storage = std::make_shared<const Bytes>(from_base64(parts[2].get<std::string>()));
  NamedTensor tensor{name, type, {}, *storage, storage};
  std::uint64_t size = type->size;
  for (const nlohmann::json& side : parts[1]) {
    if (!side.is_number_unsigned()) return std::nullopt;
    size *= tensor.shape.emplace_back(side.get<std::uint64_t>());
  }
  if (size != storage->size()) return std::nullopt;
  return tensor;
}

// Python writes NaN and Infinity, which JSON lacks. They occur in no tensor, so null will do.
std::string as_strict_json(std::string text) {
  for (const std::string_view word :
       {" -Infinity", " Infinity", " NaN", "[-Infinity", "[Infinity", "[NaN"}) {
    for (auto at = text.find(word); at != std::string::npos; at = text.find(word, at)) {
      text.replace(at + 1, word.size() - 1, "null");
    }
  }
  return text;
}

void add_extra_state(const std::string& text, SafetensorsFile& file, nlohmann::json& metadata) {
  const auto states = nlohmann::json::parse(as_strict_json(text), nullptr, false);
  bool is_all_tensors = states.is_object();
  for (auto state = states.begin(); states.is_object() && state != states.end(); ++state) {
    auto tensor = extra_tensor(state.key(), state.value());
    is_all_tensors = is_all_tensors && tensor.has_value();
    if (tensor) file.tensors.push_back(*std::move(tensor));
  }
  if (is_all_tensors) return;
  metadata["extra_state"] = text;
  file.warnings.emplace_back(
      "The model has extra state that is not a tensor, so the file holds it only as the metadata "
      "'extra_state'. moshpit.load_state_dict() returns it.");
}

void split_complex(NamedTensor& tensor, SafetensorsFile& file) {
  file.warnings.push_back(
      fmt::format("safetensors has no {}, so {} is written as pairs of {}. Apply "
                  "torch.view_as_complex() to it.",
                  tensor.type->name, tensor.name, tensor.type->part));
  tensor.type = tensor_type(tensor.type->part);
  tensor.shape.push_back(2);
}

}  // namespace

std::vector<std::string_view> SafetensorsFile::pieces() const {
  std::vector<std::string_view> all{header};
  for (const NamedTensor& tensor : tensors) all.push_back(as_text(tensor.bytes));
  return all;
}

Result<SafetensorsFile> as_safetensors(const Checkpoint& checkpoint, Weights weights) {
  SafetensorsFile file{"", std::move(weights.tensors), {}};
  // Transformers requires "format".
  nlohmann::json metadata{{"format", "pt"},
                          {"model", checkpoint.plan.model},
                          {"step", std::to_string(checkpoint.step)}};
  if (!weights.extra_state.empty()) add_extra_state(weights.extra_state, file, metadata);
  for (NamedTensor& tensor : file.tensors) {
    if (tensor.type->safetensors.empty()) split_complex(tensor, file);
  }
  std::ranges::stable_sort(file.tensors, std::greater<>(),
                           [](const NamedTensor& tensor) { return tensor.type->size; });
  nlohmann::json header{{"__metadata__", metadata}};
  std::size_t offset = 0;
  for (const NamedTensor& tensor : file.tensors) {
    if (header.contains(tensor.name)) {
      return Error(ErrorCode::incompatible,
                   fmt::format("A safetensors file cannot have a second entry called {:.200}. Use "
                               "moshpit.load_state_dict() in Python instead.",
                               tensor.name));
    }
    header[tensor.name] = {{"dtype", tensor.type->safetensors},
                           {"shape", tensor.shape},
                           {"data_offsets", {offset, offset + tensor.bytes.size()}}};
    offset += tensor.bytes.size();
  }
  std::string text = header.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  text.append((header_alignment - text.size() % header_alignment) % header_alignment, ' ');
  Bytes length;
  append_little_endian<std::uint64_t>(length, text.size());
  file.header = std::string(as_text(length)) + text;
  return file;
}

}  // namespace moshpit
