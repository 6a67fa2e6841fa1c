#include "lab/bench/all_reduce.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <fstream>
#include <limits>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "app/commands/participation.hpp"
#include "app/options/codec_option.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/member_processes.hpp"
#include "app/system/output.hpp"
#include "base/codec_traits.hpp"
#include "codec/codec.hpp"
#include "lab/bench/contender.hpp"
#include "lab/bench/contest_tally.hpp"
#include "lab/bench/known_sequence.hpp"
#include "lab/bench/match_log.hpp"
#include "lab/bench/optimum.hpp"
#include "lab/bench/verdict.hpp"
#include "lab/commands/commands.hpp"

namespace moshpit {
namespace {

// Contenders take turns after some rounds, so that whatever else the machine does meets them all.
// Short rounds say little before there were many of them.
constexpr std::uint64_t bytes_of_a_turn = 512u << 20;

// A long vector is limited by what it takes to move it, a short one by the messages.
constexpr std::uint64_t long_vector = 64u << 20;
constexpr std::uint64_t short_vector = 4u << 10;

std::uint64_t rounds_of_a_turn(std::uint64_t bytes) {
  return std::clamp<std::uint64_t>(bytes_of_a_turn / bytes, 8, 128);
}

// With those of the codec: of what is contributed, of the mean, and of what is still owed for the
// round before.
double rounding(Codec codec) { return rounding_of_mean + 4 * encoding_error(codec, 0.5f, 0.5f); }

// What the system uses for every connection here; it changes the figures of all contenders.
std::string congestion_control() {
  std::ifstream file("/proc/sys/net/ipv4/tcp_congestion_control");
  std::string name;
  file >> name;
  return name;
}

// One contender with all its turns.
class Entry {
 public:
  Entry(Contender contender, std::uint32_t peers)
      : contender_(std::move(contender)), tally_(peers) {}

  // All its processes, from start to end. Fails if a round did not come about.
  Result<void> take_turn(std::uint64_t turn, const Contest& contest, const Interrupt& interrupt) {
    MemberProcesses processes;
    const std::size_t rounds = tally_.rounds() + contest.rounds - warm_up_rounds;
    const auto started = contender_.start(processes, contest);
    if (!started) return started.error();
    while (processes.somebody_runs() && !interrupt.requested()) {
      for (const auto& event : processes.read()) heard(turn, contest, event);
    }
    if (interrupt.requested()) return {};
    if (processes.all_succeeded() && tally_.rounds() == rounds) return {};
    return Error(
        ErrorCode::unreachable,
        fmt::format("{} did not finish its rounds. See its errors above.", contender_.name));
  }

  const Contender& contender() const { return contender_; }
  const ContestTally& tally() const { return tally_; }
  double median() const { return quantile(tally_.seconds(), 0.5); }
  double median_in_standing_group() const {
    return quantile(tally_.seconds_in_standing_group(), 0.5);
  }

 private:
  void heard(std::uint64_t turn, const Contest& contest, const nlohmann::json& event) {
    const bool warm = event.value("round", std::uint64_t{0}) > warm_up_rounds;
    if (event.value("event", "") != "round" || !warm) return;
    ContestSighting sighting{event.at("began"), event.at("ended"), event.at("sent"),
                             event.at("processor"), event.at("error")};
    sighting.stood = event.value("stood", sighting.began);
    sighting.phases = event.value("phases", sighting.phases);
    sighting.members = event.value("members", contest.peers);
    sighting.memory = event.value("memory", std::uint64_t{0});
    tally_.saw({turn, event.at("round")}, sighting);
  }

  Contender contender_;
  ContestTally tally_;
};

class BenchAllReduce {
 public:
  BenchAllReduce(const BenchAllReduceOptions& options, std::vector<Contender> contenders,
                 const Output& output, const Interrupt& interrupt)
      : options_(options), output_(output), interrupt_(interrupt) {
    for (Contender& one : contenders) entries_.emplace_back(std::move(one), options.peers);
  }

  // Returns the program's exit code.
  int run() {
    output_.say(fmt::format(
        "{} peers all-reduce {} bytes each over TCP ({} congestion control); median of {} rounds",
        options_.peers, options_.bytes, congestion_control(), options_.rounds));
    const std::uint64_t turn = rounds_of_a_turn(options_.bytes);
    for (std::uint64_t done = 0; done < options_.rounds; done += turn) {
      const std::uint64_t rounds = std::min(turn, options_.rounds - done);
      for (Entry& entry : entries_) {
        const Contest contest{options_.peers, options_.bytes, rounds + warm_up_rounds};
        const auto taken = entry.take_turn(done, contest, interrupt_);
        if (interrupt_.requested()) return Interrupt::exit_code;
        if (!taken) return output_.fail(taken.error());
      }
    }
    return report();
  }

 private:
  int report() const {
    for (const Entry& entry : entries_) tell(entry);
    for (const Entry& entry : entries_) {
      if (entry.contender().name == "moshpit") judge(entry);
    }
    const bool right = std::ranges::all_of(entries_, [](const Entry& entry) {
      return entry.tally().max_error() <= rounding(entry.contender().codec);
    });
    if (!right)
      output_.say("FAILED: a result differs from the exact mean by more than rounding error.");
    const bool whole = std::ranges::all_of(
        entries_, [](const Entry& entry) { return entry.tally().broken() == 0; });
    return right && whole ? 0 : 1;
  }

  void tell(const Entry& entry) const {
    const Contender& contender = entry.contender();
    const ContestTally& tally = entry.tally();
    nlohmann::json line{{"event", "contender"},
                        {"contender", contender.name},
                        {"peers", options_.peers},
                        {"bytes", options_.bytes},
                        {"codec", std::string(name_of(contender.codec))},
                        {"encrypted", contender.encrypted},
                        {"congestion_control", congestion_control()},
                        {"rounds", tally.rounds()},
                        {"rounds_without_somebody", tally.broken()},
                        {"median_seconds", entry.median()},
                        {"sd_seconds", standard_deviation(tally.seconds())},
                        {"processor_seconds", tally.processor_seconds()},
                        {"wire_bytes", tally.wire_bytes()},
                        {"memory", tally.memory()},
                        {"max_error", tally.max_error()},
                        {"standing_group_seconds", entry.median_in_standing_group()},
                        {"phase_seconds", tally.phase_seconds()},
                        {"ratio_to_floor", entry.median() / floor().median()},
                        {"ratio_to_best_peer", nullptr},
                        {"optimum_seconds", nullptr}};
    const Entry* best = best_peer();
    if (const auto optimum = optimum_for(contender)) line["optimum_seconds"] = *optimum;
    if (best) line["ratio_to_best_peer"] = entry.median() / best->median();
    output_.event(line);
    output_.say(summary(entry, best));
  }

  void judge(const Entry& moshpit) const {
    const double median = moshpit.median();
    if (const auto optimum = optimum_for(moshpit.contender())) {
      return judge("times what the lines allow", median / *optimum, 1.3);
    }
    const bool plain = options_.peer.plaintext && moshpit.contender().codec == Codec::fp32;
    if (options_.bytes >= long_vector && plain) {
      const Entry* best = best_peer();
      if (best) judge("times as long as " + best->contender().name, median / best->median(), 1);
      judge("times as long as the floor", median / floor().median(),
            options_.peers <= 4 ? 1.2 : 1.3);
    }
    if (options_.bytes >= long_vector) {
      judge_encryption(moshpit);
      judge_codec(moshpit);
      judge_bytes(moshpit);
      judge_memory(moshpit);
    }
    if (options_.bytes <= short_vector && options_.peers <= 8) {
      judge("ms a round of a group that stands", 1000 * moshpit.median_in_standing_group(),
            options_.peers <= 2 ? 0.5 : 4);
    }
  }

  void judge_encryption(const Entry& moshpit) const {
    const Entry* plain = find(moshpit_plaintext);
    if (!plain || moshpit.contender().codec != Codec::fp32 || options_.peer.plaintext) return;
    judge("times as long as without encryption", moshpit.median() / plain->median(), 2.2);
  }

  // Each of n members sends all but its own slice, and that to all others: 2 (n - 1) vectors.
  void judge_bytes(const Entry& moshpit) const {
    const auto vector = encoded_size(moshpit.contender().codec, options_.bytes / sizeof(float));
    const double formula = 2 * static_cast<double>((options_.peers - 1) * vector);
    judge("% between the bytes on the wire and the formula",
          100 * std::abs(moshpit.tally().wire_bytes() / formula - 1), 1);
  }

  // Three vectors, the caller's among them, the buffers of each link, and what any program needs.
  void judge_memory(const Entry& moshpit) const {
    constexpr double mebibyte = 1u << 20;
    const double wanted = 3 * static_cast<double>(options_.bytes) / mebibyte +
                          2 * static_cast<double>(options_.peers - 1) + 64;
    judge("MiB of memory a peer", static_cast<double>(moshpit.tally().memory()) / mebibyte, wanted);
  }

  // What travels in half or a quarter of the bytes.
  void judge_codec(const Entry& moshpit) const {
    const Codec codec = moshpit.contender().codec;
    const auto is_fp32 = [](const Entry& entry) {
      return entry.contender().name == "moshpit" && entry.contender().codec == Codec::fp32;
    };
    const auto fp32 = std::ranges::find_if(entries_, is_fp32);
    if (codec == Codec::fp32 || fp32 == entries_.end()) return;
    Verdict{fmt::format("times as fast with {} as with fp32", name_of(codec)),
            fp32->median() / moshpit.median(), Verdict::Bound::at_least,
            has_scales(codec) ? 2.2 : 1.5}
        .tell(output_);
  }

  void judge(std::string what, double found, double at_most) const {
    Verdict{std::move(what), found, Verdict::Bound::at_most, at_most}.tell(output_);
  }

  std::string summary(const Entry& entry, const Entry* best) const {
    const ContestTally& tally = entry.tally();
    const std::string name = &entry == &floor() ? "raw TCP" : entry.contender().name;
    std::string text =
        fmt::format("{:<22} {:<4} {:8.4f} s (sd {:.4f})  {:5.2f} x raw TCP", name,
                    name_of(entry.contender().codec), entry.median(),
                    standard_deviation(tally.seconds()), entry.median() / floor().median());
    if (best) {
      text +=
          fmt::format("  {:5.2f} x {}", entry.median() / best->median(), best->contender().name);
    }
    if (const auto optimum = optimum_for(entry.contender())) {
      text += fmt::format("  {:.2f} x the bandwidth-limited optimum", entry.median() / *optimum);
    }
    if (entry.contender().encrypted) text += "  encrypted";
    const bool ours = entry.contender().name.starts_with("moshpit");
    if (ours && !entry.contender().encrypted) text += "  NOT encrypted";
    return text + "\n    " + details(entry);
  }

  std::string details(const Entry& entry) const {
    const ContestTally& tally = entry.tally();
    std::string text =
        fmt::format("per round: {:.3f} s CPU time, {:.1f} MB sent; max error {:.0e}",
                    tally.processor_seconds(), tally.wire_bytes() / 1e6, tally.max_error());
    if (tally.memory() > 0) text += fmt::format("; peak {} MiB per peer", tally.memory() >> 20);
    if (tally.broken() > 0) {
      text += fmt::format("; FAILED: {} rounds lacked a peer's values", tally.broken());
    }
    const double standing = entry.median_in_standing_group();
    if (standing < entry.median())
      text += fmt::format("; {:.4f} s excluding matchmaking", standing);
    return text + phases_of(tally);
  }

  // Where the time of a member went, if that is known.
  static std::string phases_of(const ContestTally& tally) {
    const char* before = "\n    phases: ";
    std::string text;
    for (const auto& [phase, seconds] : tally.phase_seconds()) {
      text += fmt::format("{}{} {:.4f}", std::exchange(before, ", "), phase, seconds);
    }
    return text.empty() ? text : text + " s";
  }

  // Only moshpit is limited.
  std::optional<double> optimum_for(const Contender& contender) const {
    if (contender.name != "moshpit") return std::nullopt;
    return optimum_of(options_, contender.codec);
  }

  const Entry& floor() const { return *find("floor"); }

  // The first of that name; null if it takes no part.
  const Entry* find(const std::string& name) const {
    const auto found = std::ranges::find(entries_, name,
                                         [](const Entry& entry) { return entry.contender().name; });
    return found == entries_.end() ? nullptr : &*found;
  }

  // The fastest of the other implementations; null if none takes part.
  const Entry* best_peer() const {
    const Entry* best = nullptr;
    for (const Entry& entry : entries_) {
      if (!entry.contender().is_peer) continue;
      if (!best || entry.median() < best->median()) best = &entry;
    }
    return best;
  }

  const BenchAllReduceOptions& options_;
  const Output& output_;
  const Interrupt& interrupt_;
  std::vector<Entry> entries_;
};

int bench_all_reduce(const BenchAllReduceOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  auto all = contenders(options);
  if (!all) return output.fail(all.error());
  return BenchAllReduce(options, *std::move(all), output, interrupt).run();
}

}  // namespace

void declare_bench_all_reduce(CLI::App& bench, int& exit_code) {
  auto options = std::make_shared<BenchAllReduceOptions>();
  CLI::App* command = bench.add_subcommand(
      "all-reduce", "Time an all-reduce round, and compare it with raw TCP, Gloo and Open MPI");
  command->add_option("--peers", options->peers, "Number of processes per implementation")
      ->capture_default_str()
      ->check(CLI::Range(2, 64));
  command
      ->add_option("--bytes", options->bytes,
                   "Size of each peer's vector in bytes (default: 64M = 64 MiB)")
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::Range(std::uint64_t{1} << 10, std::uint64_t{1} << 32));
  command
      ->add_option("--against", options->against,
                   "Comma-separated implementations to compare with: gloo, mpi, plaintext (moshpit "
                   "without encryption)")
      ->delimiter(',')
      ->check(CLI::IsMember({"gloo", "mpi", "plaintext"}));
  command
      ->add_option(
          "--codec", options->codecs,
          "Comma-separated wire formats to measure: fp32, fp16, bf16, int8, int4, int2, int1")
      ->capture_default_str()
      ->delimiter(',')
      ->check(is_codec());
  command->add_flag("--plaintext", options->peer.plaintext,
                    "Turn off moshpit's encryption (only benchmarks can do this)");
  declare_bandwidth_limit(*command, options->peer.bandwidth);
  declare_bandwidth_limit(*command, options->last, "--last-bandwidth-limit",
                          "the last moshpit peer alone");
  command->add_option("--rounds", options->rounds, "Rounds to time per implementation")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "A round is timed from the last process's call until every process has the result. For\n"
      "moshpit this includes matchmaking. The raw-TCP baseline ('floor' in JSON) only sends the\n"
      "bytes of an all-reduce. The implementations take turns, several rounds at a time.\n"
      "Exits with code 1 if a result is wrong or a round lacked a peer, which can happen on a\n"
      "busy machine.\n"
      "Examples:\n"
      "  moshpit bench all-reduce --peers 4 --bytes 64M\n"
      "  moshpit bench all-reduce --against gloo,mpi --rounds 40 --json");
  command->callback([options, &exit_code] { exit_code = bench_all_reduce(*options); });
}

}  // namespace moshpit
