// Checkpoint files, the folder's judgement of them, and the layout that names their tensors.
#include "checkpoint/checkpoint_folder.hpp"
#include "fuzz/fuzzer.hpp"
#include "fuzz/memory_files.hpp"
#include "moshpit/weights.hpp"

namespace moshpit {
namespace {

constexpr const char* checkpoint_path = "run/step-00000000000000000005.checkpoint";

bool check_weights(const Checkpoint& checkpoint) {
  const auto weights = weights_of(checkpoint);
  if (!weights) return false;
  for (const NamedTensor& tensor : weights->tensors) {
    std::uint64_t size = tensor.type->size;
    for (const std::uint64_t extent : tensor.shape) size *= extent;
    MOSHPIT_ASSERT(to_bytes(tensor.bytes).size() == size);  // the copy shows ASan every byte
  }
  return true;
}

// Compares the bytes, because values may be NaN.
bool have_same_sections(const Checkpoint& one, const Checkpoint& other) {
  return std::ranges::equal(one.sections, other.sections, [](const auto& a, const auto& b) {
    return a.name == b.name &&
           same_bytes(std::as_bytes(std::span(a.values)), std::as_bytes(std::span(b.values)));
  });
}

// As a peer does that resumes from the file, and then saves into the same folder.
bool check_checkpoint_file(ByteView file) {
  MemoryFiles disk;
  disk.files[checkpoint_path] = to_bytes(file);
  CheckpointFolder folder(disk, "run");
  folder.divergence();
  const auto loaded = folder.load_newest();
  if (!loaded) return false;
  const Checkpoint& checkpoint = loaded->checkpoint;
  check_weights(checkpoint);
  const auto saved = folder.save(checkpoint, 1);
  if (!saved) return false;
  const auto again = read_checkpoint(disk, *saved);
  MOSHPIT_ASSERT(again && again->step == checkpoint.step && again->notes == checkpoint.notes);
  MOSHPIT_ASSERT(have_same_sections(*again, checkpoint));
  return true;
}

// The input is a header and the values. It gets the right lengths and digests here.
Bytes checkpoint_file_of(ByteView input) {
  FuzzInput in(input);
  Bytes header = to_bytes(in.field());
  Bytes values;
  if (auto decoded = decode_checkpoint_header(header)) {
    for (CheckpointHeader::Section& section : decoded->sections) {
      const ByteView part = in.take(section.elements * sizeof(float));
      section.digest = sha256(part);
      append(values, part);
    }
    header = encode(*decoded);
  }
  Bytes start = to_bytes("moshpit checkpoint 5\n");
  append_little_endian<std::uint64_t>(start, header.size());
  return joined({start, header, sha256(header), values});
}

std::vector<Bytes> checkpoint_seeds() {
  CheckpointHeader header;
  Checkpoint& checkpoint = header.checkpoint;
  checkpoint.plan.model = "mlp-2-1-2";
  checkpoint.plan.elements = 7;
  checkpoint.step = 5;
  checkpoint.sections = {{"state", {}}, {"optimizer", {}}};
  checkpoint.notes = {{"loss", "0.5"}, {"parameters", "7"}};
  header.sections = {{7}, {1}};
  const auto seed = [&] { return joined({with_length(encode(header)), Bytes(32, std::byte{60})}); };
  std::vector<Bytes> seeds{seed()};  // without a health record, as in version 1
  const Trend suspect{Health::suspect, {5, 9}, Trend::Sample{3, 0.5}, 0.25, 1};
  header.health = HealthRecord{suspect, suspect};
  checkpoint.plan.layout = "parameter w [7] float32";
  checkpoint.plan.mode = TrainingMode::outer;
  checkpoint.plan.changes = 3;
  checkpoint.plan.fragments = 2;
  seeds.push_back(seed());
  return seeds;
}

// The input is the lengths of two sections, a byte for their values, and a layout or a model name.
bool check_layout(ByteView input) {
  FuzzInput in(input);
  Checkpoint checkpoint;
  checkpoint.sections = {{"state", std::vector<float>(in.byte())},
                         {"attachments", std::vector<float>(in.byte())}};
  std::ranges::fill(std::as_writable_bytes(std::span(checkpoint.sections[0].values)),
                    static_cast<std::byte>(in.byte()));
  const std::string_view text = as_text(in.rest());
  (text.starts_with("mlp-") ? checkpoint.plan.model : checkpoint.plan.layout) = text;
  return check_weights(checkpoint);
}

}  // namespace

Parsers checkpoint_parsers() {
  const Bytes python = to_bytes(
      "parameter a%20b [2, 3] float32\nparameter c [1] complex64\nbuffer mean [2] float32\n"
      "attachment count [] int64\nroom extra [5]\ndtype * [] bfloat16\ntied d [1] c\n"
      "frozen e [9] float32");
  const Bytes libtorch = to_bytes(
      "parameter weight [2, 2]\naveraged norm.num_batches_tracked []\nbuffer mask [3] Bool");
  const std::vector<Bytes> seeds = checkpoint_seeds();
  return {{"checkpoint files", check_checkpoint_file, {checkpoint_file_of(seeds.front())}},
          {"checkpoint contents",
           [](ByteView input) { return check_checkpoint_file(checkpoint_file_of(input)); }, seeds},
          {"layouts",
           check_layout,
           {joined({byte_list({11, 12, 60}), python}), joined({byte_list({5, 1, 60}), libtorch}),
            joined({byte_list({7, 0, 60}), as_bytes("mlp-2-1-2")})}}};
}

}  // namespace moshpit
