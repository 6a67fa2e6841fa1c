#include "lab/bench/catch_up.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "app/commands/participation.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/member_processes.hpp"
#include "app/system/output.hpp"
#include "lab/bench/match_log.hpp"
#include "lab/bench/verdict.hpp"
#include "lab/commands/commands.hpp"

namespace moshpit {
namespace {

// When a donor is killed: in the middle, with much still to come from the others.
constexpr double killed_at = 0.4;
// The first steps measure lines and deadlines; so many more tell how long one takes.
constexpr std::size_t first_steps = 3;
constexpr std::size_t normal_steps = 10;

class BenchCatchUp {
 public:
  BenchCatchUp(const BenchCatchUpOptions& options, const Output& output, const Interrupt& interrupt)
      : options_(options), output_(output), interrupt_(interrupt) {}

  // Returns the program's exit code.
  int run() {
    output_.say(fmt::format("a late joiner downloads {} bytes of state from {} donor peers{}{}",
                            options_.bytes, options_.donors,
                            options_.kill_one ? "; one donor is killed" : "",
                            options_.corrupt_one ? "; one donor sends corrupt data" : ""));
    for (std::uint32_t index = 0; index < options_.donors; ++index) {
      const bool lies = options_.corrupt_one && index + 1 == options_.donors;
      if (auto started = start(lies ? CatchUpPart::liar : CatchUpPart::donor); !started) {
        return output_.fail(started.error());
      }
      wait([this] { return !invite_.empty(); });
    }
    wait([this] { return donors_ready_ == options_.donors && measured(); });
    if (interrupt_.requested()) return Interrupt::exit_code;
    if (somebody_fell()) {
      return output_.fail(Error(ErrorCode::unreachable,
                                "A donor exited before the download began. See its error above."));
    }
    late_ = options_.donors;
    if (auto started = start(CatchUpPart::late); !started) return output_.fail(started.error());
    wait([this] { return downloaded_.has_value() || !members_.runs(late_); });
    if (interrupt_.requested()) return Interrupt::exit_code;
    if (downloaded_) return report();
    return output_.fail(
        Error(ErrorCode::unreachable,
              "The late joiner could not download the state. See its error above."));
  }

 private:
  static constexpr std::size_t victim = 1;

  Result<void> start(CatchUpPart part) {
    return members_.start(arguments_of(BenchCatchUpMember{options_, part, invite_}));
  }

  template <class Condition>
  void wait(Condition condition) {
    while (!condition() && !somebody_fell() && !interrupt_.requested()) {
      for (const auto& event : members_.read()) heard(event);
    }
  }

  // But for the one that is killed.
  bool somebody_fell() const {
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (!members_.runs(i) && !(killed_ && i == victim)) return true;
    }
    return false;
  }

  bool measured() const {
    const std::size_t wanted = (first_steps + normal_steps) * options_.honest();
    return options_.averaging == 0 || steps_ >= wanted;
  }

  void heard(const nlohmann::json& event) {
    const std::string kind = event.value("event", "");
    if (kind == "member" && invite_.empty()) invite_ = event.at("invite");
    if (kind == "donor") ++donors_ready_;
    if (kind == "liar") ++donors_ready_, liar_ = event.at("peer");
    if (kind == "step") stepped(event);
    if (kind == "progress") progressed(event);
    if (kind == "downloaded") downloaded_ = event;
  }

  void stepped(const nlohmann::json& event) {
    ++steps_;
    if (steps_ <= first_steps * options_.honest() || !event.at("whole")) return;
    (late_ > 0 ? beside_ : normal_).push_back(event.at("seconds"));
  }

  void progressed(const nlohmann::json& event) {
    const double share = event.at("bytes").get<double>() / static_cast<double>(options_.bytes);
    most_donors_ = std::max(most_donors_, event.at("donors").get<std::size_t>());
    if (!options_.kill_one || killed_ || share < killed_at) return;
    killed_ = true;
    members_.kill(victim);
    output_.say(fmt::format("killed a donor at {:.0f} % of the download", 100 * share));
  }

  // Those whom the late peer calls liars are the one that is, and nobody else.
  bool named_right() const {
    std::vector<std::string> liars;
    for (const auto& one : downloaded_->at("dropped")) {
      if (one.at("lied")) liars.push_back(one.at("peer"));
    }
    return liars ==
           (options_.corrupt_one ? std::vector<std::string>{liar_} : std::vector<std::string>{});
  }

  int report() {
    const double seconds = downloaded_->at("seconds");
    const double received = downloaded_->at("bytes_received");
    const double ratio = received / static_cast<double>(options_.bytes);
    const bool right = downloaded_->at("right");
    std::ranges::sort(normal_);
    std::ranges::sort(beside_);
    const double before = normal_.empty() ? 0 : quantile(normal_, 0.5);
    const double beside = beside_.empty() ? 0 : quantile(beside_, 0.5);
    output_.say(downloaded_->at("sentence"));
    output_.say(
        fmt::format("{:.2f} s, {:.0f} MB/s; received {:.3f} x the state's size; the state is {}",
                    seconds, received / seconds / 1e6, ratio, right ? "correct" : "WRONG"));
    Verdict{"times the bytes of the state", ratio, Verdict::Bound::at_most, 1.05}.tell(output_);
    if (before > 0 && beside > 0) {
      output_.say(
          fmt::format("the donors' median averaging step: {:.3f} s before the download, {:.3f} s "
                      "during it ({:+.0f} %)",
                      before, beside, 100 * (beside / before - 1)));
      Verdict{"times as long a step of the others", beside / before, Verdict::Bound::at_most, 1.2}
          .tell(output_);
    }
    output_.event({{"event", "report"},
                   {"bytes", options_.bytes},
                   {"donors", options_.donors},
                   {"donors_at_once", most_donors_},
                   {"killed", killed_},
                   {"seconds", seconds},
                   {"bytes_received", received},
                   {"bytes_ratio", ratio},
                   {"right", right},
                   {"liar", liar_},
                   {"liar_named", named_right()},
                   {"dropped", downloaded_->at("dropped")},
                   {"step_seconds_before", before},
                   {"step_seconds_meanwhile", beside}});
    return right && named_right() ? 0 : 1;
  }

  const BenchCatchUpOptions& options_;
  const Output& output_;
  const Interrupt& interrupt_;
  MemberProcesses members_;
  std::string invite_;
  std::string liar_;
  std::size_t late_ = 0;  // its number among the members, once it is there
  std::uint32_t donors_ready_ = 0;
  std::size_t most_donors_ = 0;
  bool killed_ = false;
  std::size_t steps_ = 0;
  std::vector<double> normal_;
  std::vector<double> beside_;  // while the late peer downloads
  std::optional<nlohmann::json> downloaded_;
};

int bench_catch_up(const BenchCatchUpOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  const std::uint32_t needed = 1 + (options.kill_one ? 1 : 0) + (options.corrupt_one ? 1 : 0);
  if (options.donors < needed) {
    return output.fail(Error(ErrorCode::invalid_argument,
                             fmt::format("With {} donors, none would be left to send the correct "
                                         "state. Set --donors to at least {}.",
                                         options.donors, needed)));
  }
  if (options.averaging > 0 && options.honest() < 2) {
    return output.fail(Error(ErrorCode::invalid_argument,
                             "--averaging needs at least two uncorrupted donors. Raise --donors."));
  }
  if (options.averaging > options.bytes) {
    return output.fail(Error(
        ErrorCode::invalid_argument,
        "--averaging must not exceed --bytes, because the donors average a part of the state."));
  }
  return BenchCatchUp(options, output, interrupt).run();
}

}  // namespace

void declare_bench_catch_up(CLI::App& bench, int& exit_code) {
  auto options = std::make_shared<BenchCatchUpOptions>();
  CLI::App* command = bench.add_subcommand(
      "catch-up", "Time a late joiner's download of the training state from several peers");
  command
      ->add_option("--bytes", options->bytes,
                   "Size of the state in bytes (default: 256M = 256 MiB)")
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::Range(std::uint64_t{4}, std::uint64_t{1} << 32));
  command->add_option("--donors", options->donors, "Number of peers that serve the state (donors)")
      ->capture_default_str()
      ->check(CLI::Range(1, 32));
  command->add_flag("--kill-one", options->kill_one, "Kill one donor at 40 % of the download");
  command->add_flag("--corrupt-one", options->corrupt_one,
                    "Make one donor flip a bit in every third piece that it sends");
  command
      ->add_option(
          "--averaging", options->averaging,
          "Make the uncorrupted donors average a vector of this many bytes during the download")
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{1} << 30));
  declare_bandwidth_limit(*command, options->peer.bandwidth);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Exits with code 1 if the downloaded state is wrong, or if the joiner does not identify\n"
      "exactly the corrupt donor.\n"
      "Examples:\n"
      "  moshpit bench catch-up --bytes 256M --donors 3 --kill-one --corrupt-one\n"
      "  moshpit bench catch-up --bytes 64M --averaging 16M --bandwidth-limit 20M/20M");
  command->callback([options, &exit_code] { exit_code = bench_catch_up(*options); });
}

}  // namespace moshpit
