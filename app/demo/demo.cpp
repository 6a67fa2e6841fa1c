#include "app/demo/demo.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <fstream>
#include <iostream>

#include "app/demo/vectors.hpp"

namespace moshpit {
namespace {

// The first peer opens its port and its data in this time, or it never will.
constexpr double starting_takes = 30;

double now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Numbers as a person writes them, side by side.
std::string readable(const nlohmann::json& value) {
  if (value.is_null()) return "never";
  if (value.is_number_float()) return fmt::format("{:.3g}", value.get<double>());
  if (!value.is_array()) return value.dump();
  std::string text;
  for (const auto& one : value) text += (text.empty() ? "" : " ") + readable(one);
  return text;
}

// The text that people see for a key of the report.
std::string label_of(std::string key) {
  if (key == "accuracy") return "test accuracy";
  if (key == "steps") return "local steps of each survivor";
  if (key == "rounds") return "all-reduce rounds";
  if (key == "peers_lost") return "peers killed";
  if (key == "steps_lost") return "local steps lost by survivors";
  if (key == "seconds_to_next_round") return "seconds from each kill to the next round";
  if (key == "max_disagreement") return "largest difference between peers' values";
  if (key == "max_error_per_round") return "largest error, initially and per round";
  std::ranges::replace(key, '_', ' ');
  return key;
}

}  // namespace

Demo::Demo(const DemoOptions& options, const Output& output, const Interrupt& interrupt)
    : options_(options), output_(output), interrupt_(interrupt), screen_(!options.json) {
  // Of one peer nobody would be left.
  if (options_.kill_after <= 0 || options_.check_averaging || options_.peers < 2) return;
  deeds_ = {{options_.kill_after, &Demo::kill_one_in_the_middle},
            {1.5 * options_.kill_after, &Demo::let_one_join},
            {2 * options_.kill_after, &Demo::kill_the_first}};
}

int Demo::run() {
  if (!folder_.path()) return output_.fail(folder_.path().error());
  if (!start_all()) {
    explain_failures();
    return interrupt_.requested() ? Interrupt::exit_code : 1;
  }
  while (members_.somebody_runs() && !interrupt_.requested()) {
    listen();
    do_what_is_due();
    if (trains_) screen_.draw(board_, steps(), now());
  }
  return interrupt_.requested() ? Interrupt::exit_code : report();
}

bool Demo::start(std::size_t index) {
  const auto arguments = arguments_of(options_, index, invite_, *folder_.path());
  const auto started = members_.start(arguments, error_file(*folder_.path(), index));
  if (!started) return output_.fail(started.error()), false;
  board_.started(index, index >= options_.peers);
  return true;
}

bool Demo::start_all() {
  screen_.say(fmt::format("starting {} peer processes, grid {}", options_.peers, options_.grid));
  if (!start(0)) return false;
  const double deadline = now() + starting_takes;
  while (invite_.empty() && members_.somebody_runs() && now() < deadline &&
         !interrupt_.requested()) {
    listen();
  }
  if (invite_.empty() && members_.somebody_runs() && !interrupt_.requested()) {
    return output_.fail(Error(ErrorCode::unreachable,
                              fmt::format("The first peer did not start within {:.0f} s. Try again "
                                          "when this machine is less busy.",
                                          starting_takes))),
           false;
  }
  if (invite_.empty()) return false;
  const std::string data = options_.data.empty() ? "" : " --data " + options_.data;
  screen_.say("join from another terminal:  moshpit join " + invite_ + data);
  for (std::size_t index = 1; index < options_.peers; ++index) {
    if (!start(index)) return false;
  }
  return true;
}

void Demo::listen() {
  for (const auto& [index, event] : members_.hear()) heard(index, event);
}

void Demo::heard(std::size_t index, const nlohmann::json& event) {
  board_.saw(index, event);
  const std::string kind = event.value("event", "");
  if (kind == "progress") trains_ = true;
  if (kind == "page") {
    screen_.say("watch it in a browser:       " + event.at("url").get<std::string>());
  }
  if (kind != "member") return;
  // Any member's invite serves; the newest one names living peers.
  invite_ = event.at("invite");
  if (index < options_.peers) return;
  output_.event({{"event", "join"}, {"pid", members_.pid(index)}, {"peer", event.at("peer")}});
  screen_.say(fmt::format("peer {} joined", index));
}

std::uint64_t Demo::steps() const { return options_.steps / options_.peers / options_.period + 1; }

void Demo::do_what_is_due() {
  const double passed = static_cast<double>(board_.step()) / static_cast<double>(steps());
  while (!deeds_.empty() && passed >= deeds_.front().after) {
    if (!(this->*deeds_.front().act)()) return;
    deeds_.erase(deeds_.begin());
  }
}

void Demo::kill(std::size_t index) {
  if (!members_.runs(index)) return;
  const double moment = now();
  members_.kill(index);
  kills_.push_back(moment);
  board_.killed(index, moment);
  output_.event(
      {{"event", "kill"}, {"pid", members_.pid(index)}, {"peer", board_.peers().at(index).id}});
  screen_.say(fmt::format("killed peer {} (kill -9)", index));
}

bool Demo::kill_one_in_the_middle() { return kill(options_.peers / 2), true; }
bool Demo::let_one_join() { return start(options_.peers), true; }
// Of two peers nobody else may be left who has the state of the run.
bool Demo::kill_the_first() {
  const bool has_successor = options_.peers > 2 || board_.survived(options_.peers);
  if (has_successor) kill(0);
  return has_successor;
}

bool Demo::all_survivors_finished() const {
  for (std::size_t index = 0; index < members_.size(); ++index) {
    if (board_.survived(index) && members_.exit_code(index) != 0) return false;
  }
  return true;
}

std::vector<std::vector<float>> Demo::vectors_of_survivors() const {
  std::vector<std::vector<float>> vectors;
  for (std::size_t index = 0; index < members_.size(); ++index) {
    if (!board_.survived(index)) continue;
    auto vector = read_vector(vector_file(*folder_.path(), index));
    if (vector) vectors.push_back(*std::move(vector));
  }
  return vectors;
}

int Demo::report() {
  const auto vectors = vectors_of_survivors();
  const bool complete = all_survivors_finished() && !vectors.empty();
  if (!complete) {
    explain_failures();
    return 1;
  }
  nlohmann::json report =
      options_.check_averaging ? averaging_report(vectors) : training_report(vectors);
  output_.event(report);
  report.erase("event");
  for (const auto& [name, value] : report.items()) {
    const std::string label = label_of(name);
    const std::string text = readable(value);
    if (!text.empty()) screen_.say(fmt::format("  {:42} {}", label, text));
  }
  return 0;
}

nlohmann::json Demo::training_report(const std::vector<std::vector<float>>& vectors) const {
  double accuracy = 0;
  std::vector<std::uint64_t> steps;
  std::size_t lost = 0;
  std::size_t joined = 0;
  for (const auto& [index, log] : board_.peers()) {
    lost += log.killed_at ? 1 : 0;
    if (!board_.survived(index)) continue;
    joined += log.joined_late ? 1 : 0;
    steps.push_back(log.local_steps);
    accuracy = std::max(accuracy, log.accuracy.value_or(0));
  }
  nlohmann::json waits = nlohmann::json::array();
  for (double kill : kills_) {
    const auto wait = board_.seconds_to_next_round(kill);
    waits.push_back(wait ? nlohmann::json(*wait) : nlohmann::json());
  }
  return {{"event", "report"},
          {"accuracy", accuracy},
          {"steps", steps},
          {"rounds", board_.rounds()},
          {"peers_lost", lost},
          {"peers_joined", joined},
          {"steps_lost", board_.steps_lost()},
          {"seconds_to_next_round", waits},
          {"max_disagreement", max_disagreement(vectors)}};
}

nlohmann::json Demo::averaging_report(const std::vector<std::vector<float>>& vectors) const {
  const std::size_t rounds = Grid::parse(options_.grid).value().dimensions();
  std::vector<double> weights;
  for (std::size_t index = 0; index < vectors.size(); ++index) {
    weights.push_back(options_.unequal_weights ? 1.0 + static_cast<double>(index) : 1.0);
  }
  std::vector<std::vector<float>> last;
  for (const auto& history : vectors) {
    const auto size = static_cast<std::ptrdiff_t>(history.size() / (rounds + 1));
    last.emplace_back(history.end() - size, history.end());
  }
  return {{"event", "report"},
          {"rounds", rounds},
          {"peers", vectors.size()},
          {"max_disagreement", max_disagreement(last)},
          {"max_error_per_round", max_error_per_round(vectors, weights, rounds)}};
}

// Its standard error goes to a file, which stays empty on a full disk.
std::string Demo::last_words(std::size_t index) const {
  const std::string& failure = board_.peers().at(index).failure;
  if (!failure.empty()) return "moshpit: " + failure;
  std::ifstream errors(error_file(*folder_.path(), index));
  std::string line;
  std::string last = "moshpit: peer " + std::to_string(index) + " exited without an error message.";
  while (std::getline(errors, line)) last = line;
  return last;
}

void Demo::explain_failures() const {
  for (std::size_t index = 0; index < members_.size(); ++index) {
    const bool was_killed = board_.peers().at(index).killed_at.has_value();
    if (was_killed || members_.runs(index) || members_.exit_code(index) == 0) continue;
    std::cerr << last_words(index) << "\n";
  }
}

}  // namespace moshpit
