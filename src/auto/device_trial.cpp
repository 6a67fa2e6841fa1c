#include "auto/device_trial.hpp"

#include <array>
#include <cmath>
#include <vector>

#include "auto/device_messages.hpp"
#include "auto/host_pass.hpp"
#include "base/norms.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

// They give whole and short blocks, and tensors that span chunks.
constexpr std::size_t trial_size = 3000;
constexpr std::array<std::size_t, 3> trial_tensors{5, 700, 1999};
constexpr std::array trial_magnified{Magnified{3, 97, 30, 2}, Magnified{90, 1, 20, 1}};
// Sums may be taken in any order, but not in 16 bits or TF32.
constexpr double error_of_sums = 2e-5;
// Their last bits can round a block's scale the other way.
constexpr double error_of_scales = 0.005;

std::vector<float> unpacked_in(const Pass& pass, const Packed& packed) {
  std::vector<float> values(trial_size);
  for (std::size_t i = 0; i < pass.chunks.size(); ++i) {
    const auto& [tensors, elements] = pass.chunks[i];
    add_packed(tensors, {Codec::int1, packed.chunks[i].bytes.view(), 1},
               std::span(values).subspan(tensors.first, elements));
  }
  return values;
}

bool is_within(double error, std::span<const float> one, std::span<const float> other) {
  return distance_between(one, other) <= error * norm_of(other);
}

bool passes_alike(const DevicePacker& packer, const Pass& pass, const WeightMemory& weights) {
  const PassResult host = pass_on_host(pass, weights);
  const auto device =
      result_from(pass, packer.pass(pass.anchor, pass_message(pass, PassTarget::trial)));
  return device && std::abs(device->squares / host.squares - 1) <= error_of_sums &&
         is_within(error_of_sums, device->rest, host.rest) &&
         is_within(error_of_sums, device->change, host.change) &&
         is_within(error_of_scales, unpacked_in(pass, device->packed),
                   unpacked_in(pass, host.packed));
}

}  // namespace

bool agrees_with_host(const DevicePacker& packer) {
  Random random(1);
  std::vector<float> weights(trial_size);
  for (std::size_t i = 0; i < trial_size; ++i) {
    weights[i] = i % 900 < 700 ? static_cast<float>(random.normal()) : 0;
  }
  const WeightMemory memory = WeightMemory::of_floats({weights});
  const std::vector<ChunkShape> chunks = chunk_shapes(trial_size, trial_tensors);
  packer.load({}, rows_message(chunks, weights));

  const Values zeros = std::vector<float>(trial_size);
  Pass plain{{0, trial_size}, chunks, {PassOrder::Kind::pack}, zeros, zeros};
  plain.order.magnified = trial_magnified;
  const auto some_work = [&] {
    plain.order.seed = static_cast<std::uint32_t>(random.next());
    return pass_on_host(plain, memory).packed;
  };
  Pass full = plain;
  full.means = {some_work()};
  full.base = full.anchor = unpacked_in(full, full.means[0]);
  full.taken = {{some_work(), 0.5}};
  full.taken[0].work.chunks[1] = {};
  full.under_way = some_work();
  full.mean_pull = 0.3;
  full.beyond = -0.8;
  full.beyond_per_share = 0.5;
  DriftVector drift;
  full.drift_on_host = plain.drift_on_host = &drift;
  full.drift = {true, 1.5, 0.3};
  // The second pass shows what the first one has stored.
  plain.base = plain.anchor = full.anchor;
  return passes_alike(packer, full, memory) && passes_alike(packer, plain, memory);
}

}  // namespace moshpit
