#include "peer/step_polling.hpp"

#include <chrono>
#include <vector>

#include "transfer/catch_up.hpp"

namespace moshpit {
namespace {

// Each answer contains the plan, which can have tens of kilobytes.
constexpr Duration between_step_polls = std::chrono::seconds(2);

}  // namespace

Task<> poll_global_step(Participant& participant) {
  Network& network = participant.network();
  while (true) {
    co_await network.loop().sleep_for(between_step_polls);
    const std::vector<Contact> linked = network.connected_peers();
    if (linked.empty()) continue;  // the next look at the members dials them
    const Contact& member = linked[network.loop().random().below(linked.size())];
    const Time deadline = network.loop().now() + between_step_polls;
    const auto answer = co_await fetch_plan(network, member, deadline);
    if (!answer) continue;
    participant.averager().learn_clock(answer->clock);
    participant.averager().learn_shapes(answer->shapes);
  }
}

}  // namespace moshpit
