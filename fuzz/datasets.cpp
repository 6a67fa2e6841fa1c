// IDX and CIFAR files. Their readers take a folder, so each input is written to a temporary one.
#include <cstdlib>
#include <zlib.h>

#include "fuzz/fuzzer.hpp"
#include "models/data/cifar.hpp"
#include "models/data/cifar_pickle.hpp"
#include "models/data/idx.hpp"

namespace moshpit {
namespace {

constexpr std::size_t cifar_image_size = 3072;

class ScratchFolder {
 public:
  ScratchFolder() : path_(std::filesystem::temp_directory_path() / "moshpit-fuzz-XXXXXX") {
    MOSHPIT_ASSERT(mkdtemp(path_.data()) != nullptr);
  }
  ScratchFolder(const ScratchFolder&) = delete;
  ScratchFolder& operator=(const ScratchFolder&) = delete;
  ~ScratchFolder() { std::filesystem::remove_all(path_); }

  std::filesystem::path path() const { return path_; }

 private:
  std::string path_;
};

void write_gzipped(const std::filesystem::path& path, ByteView bytes) {
  gzFile file = gzopen(path.c_str(), "wb1");
  gzwrite(file, bytes.data(), static_cast<unsigned>(bytes.size()));
  MOSHPIT_ASSERT(gzclose(file) == Z_OK);
}

bool check_dataset(const Result<Dataset>& data) {
  if (!data) return false;
  for (const Examples* part : {&data->train, &data->test}) {
    MOSHPIT_ASSERT(part->size() > 0 && part->shape == data->shape());
    MOSHPIT_ASSERT(part->images.size() == part->size() * part->pixels());
    MOSHPIT_ASSERT(std::ranges::max(part->labels) < data->classes);
  }
  return true;
}

// The first byte's bits choose EMNIST's orientation, QMNIST's labels, and gzip with the right CRC.
bool check_idx(ByteView input) {
  FuzzInput in(input);
  const std::size_t choices = in.byte();
  const ScratchFolder folder;
  const std::string set = (choices & 1) != 0 ? "emnist-" : "";
  const char* labels = (choices & 2) != 0 ? "-labels-idx2-int" : "-labels-idx1-ubyte";
  const auto write = (choices & 4) != 0 ? write_gzipped : write_bytes;
  for (const char* part : {"train", "test"}) {
    write(folder.path() / (set + part + "-images-idx3-ubyte"), in.field());
    write(folder.path() / (set + part + labels), in.field());
  }
  return check_dataset(read_idx(folder.path()));
}

// The first byte's bits choose CIFAR-100 and the Python version.
bool check_cifar(ByteView input) {
  FuzzInput in(input);
  const std::size_t choices = in.byte();
  const ScratchFolder folder;
  const bool has_100_classes = (choices & 1) != 0;
  const std::string ending = (choices & 2) != 0 ? "" : ".bin";
  write_bytes(folder.path() / ((has_100_classes ? "train" : "data_batch_1") + ending), in.rest());
  write_bytes(folder.path() / ((has_100_classes ? "test" : "test_batch") + ending), in.rest());
  return check_dataset(read_cifar(folder.path()));
}

bool check_pickle(ByteView input) {
  const auto batch = unpickle_batch(as_text(input));
  MOSHPIT_ASSERT(!batch || batch->images.size() == batch->labels.size() * cifar_image_size);
  return batch.has_value();
}

std::vector<Bytes> idx_seeds() {
  const Bytes images = byte_list({0, 0, 8, 3, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 2, 10, 20});
  const Bytes labels = byte_list({0, 0, 8, 1, 0, 0, 0, 1, 7});
  const Bytes rows = byte_list({0, 0, 12, 2, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 7, 0, 0, 1, 0});
  // A gzip file with one stored block.
  Bytes gzipped = joined({byte_list({31, 139, 8, 0, 0, 0, 0, 0, 0, 3, 1, 9, 0, 246, 255}), labels});
  const uLong crc = crc32_z(0, reinterpret_cast<const Bytef*>(labels.data()), labels.size());
  append_little_endian(gzipped, static_cast<std::uint32_t>(crc));
  append_little_endian(gzipped, static_cast<std::uint32_t>(labels.size()));
  const auto seed = [&](std::uint8_t choices, const Bytes& label_file) {
    const Bytes part = joined({with_length(images), with_length(label_file)});
    return joined({byte_list({choices}), part, part});
  };
  return {seed(0, labels), seed(5, labels), seed(2, rows), seed(0, gzipped)};
}

// One image, with the opcodes of Python 2, and as Python 3 writes it in Fortran order.
std::vector<Bytes> pickle_seeds() {
  using namespace std::string_view_literals;
  const Bytes start = to_bytes("\x80\2}q\1(U\4datacnumpy\nndarray\nK\1M\0\x0c\x86"sv);
  const Bytes end = to_bytes("tbU\6labels]q\2(K\7eu."sv);
  const Bytes pixels(cifar_image_size - 1, std::byte{'a'});
  return {joined({start, as_bytes("\x89T\0\x0c\0\0z"sv), pixels, end}),
          joined({start, as_bytes("\x88X\1\x0c\0\0\xc3\xbf"sv), pixels, end})};
}

}  // namespace

Parsers dataset_parsers() {
  const Bytes pixels(cifar_image_size, std::byte{'a'});
  return {{"IDX", check_idx, idx_seeds()},
          {"CIFAR",
           check_cifar,
           {joined({byte_list({0, 9}), pixels}), joined({byte_list({1, 19, 99}), pixels}),
            joined({byte_list({2}), pickle_seeds().front()})}},
          {"pickles", check_pickle, pickle_seeds()}};
}

}  // namespace moshpit
