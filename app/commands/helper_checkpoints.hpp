// HelperCheckpoints: downloads the live run's model now and then and at its end, saves it, and has
// the helper offer it to machines that find no run. It works on a thread of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include "app/system/output.hpp"
#include "moshpit/checkpoint.hpp"
#include "peer/helper.hpp"

namespace moshpit {

// The newest good checkpoint of this run in the folder. Any other failure than none is a warning.
std::optional<KeptFile> newest_kept(const std::string& folder, const Invite& invite,
                                    const Output& output);

class HelperCheckpoints {
 public:
  struct Options {
    std::string folder;
    double seconds = 300;  // each download takes the whole model from the trainers' uplinks
    std::size_t keep = 2;
  };

  // Requires: the helper and the output outlive this, and the invite is a member's.
  HelperCheckpoints(Helper& helper, Invite invite, BandwidthLimit bandwidth, Options options,
                    std::optional<KeptFile> kept, const Output& output);

 private:
  void work(const std::stop_token& stop);
  void keep_final_model(const std::stop_token& stop);
  // Returns the seconds until the next one is due.
  double keep(const std::stop_token& stop);
  Result<void> save(const Checkpoint& checkpoint);

  Helper& helper_;
  Invite invite_;
  BandwidthLimit bandwidth_;
  Options options_;
  const Output& output_;
  std::optional<KeptFile> kept_;
  bool is_final_ = false;  // the latest download
  std::jthread thread_;
};

}  // namespace moshpit
