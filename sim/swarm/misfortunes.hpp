// Misfortunes: what befalls the peers of a scenario. Victims and moments are drawn for each seed. A
// moment is a delay after the victim began one of its rounds, so that rounds under way are hit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "moshpit/time.hpp"
#include "sim/swarm/round_judge.hpp"
#include "sim/swarm/scenario.hpp"
#include "sim/world.hpp"

namespace moshpit::sim {

class Misfortunes {
 public:
  // `come_back`: called when the host of a killed peer runs again.
  Misfortunes(const Scenario& scenario, World& world, RoundJudge& judge,
              std::function<void(std::size_t peer)> come_back);

  // Everybody is there: victims are drawn.
  void begin();
  // The peer began another round. Called from its loop.
  void round_begins(std::size_t peer);
  // A late peer comes. The first ones are killed while they do, as many as Faults::crash_late.
  void comes_late(std::size_t peer, Host& host);

  // Whether nothing is asked of the peer: it is killed sooner or later, or not yet back.
  bool kills(std::size_t peer) const { return killed_.contains(peer); }
  // Everybody who is to be restarted has been.
  bool all_are_back() const { return restarts_left_ == 0; }
  // Nobody else is restarted.
  void end_restarts() { restarts_ended_ = true; }

  // Those that have happened, and how many of them while a round was under way at the victim.
  std::size_t happened() const { return happened_; }
  std::size_t hit() const { return hit_; }

 private:
  enum class Kind : std::uint8_t {
    crash,
    vanish,
    freeze,
    cut,
    cut_one_way,
    split,
    clog,
    skew,
    restart,
    restart_anew,
    crash_helper  // `other`, at a round of the victim
  };
  struct Misfortune {
    Kind kind;
    std::size_t victim;
    std::size_t other;    // of a cut or a clog
    std::uint64_t round;  // of the victim, counted from 0
    Duration after;
    Duration outage;
  };

  void add(Kind kind, std::size_t victim);
  Duration draw_delay();
  void strike(const Misfortune& misfortune);
  void strike_network(const Misfortune& misfortune);
  void split();
  void clog(const Misfortune& misfortune);
  void heal_network();
  void kill(const Misfortune& misfortune);
  void bring_back(const Misfortune& misfortune);

  const Scenario& scenario_;
  World& world_;
  RoundJudge& judge_;
  std::function<void(std::size_t)> come_back_;
  std::vector<Misfortune> all_;
  std::vector<std::uint64_t> rounds_begun_;
  std::size_t network_faults_ = 0;  // at the moment
  std::set<std::size_t> killed_;    // sooner or later, and not yet back
  std::size_t late_deaths_left_;
  std::size_t restarts_left_ = 0;
  bool restarts_ended_ = false;
  std::size_t happened_ = 0;
  std::size_t hit_ = 0;
};

}  // namespace moshpit::sim
