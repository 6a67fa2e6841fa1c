// Two peers average their vectors. They can also run on different machines: let the first one
// listen on a reachable address ({.listen = "0.0.0.0:4000"}) and send its invite to the second.
#include <iostream>

#include "moshpit/moshpit.hpp"

int main() {
  moshpit::RunPlan plan;
  plan.grid = moshpit::Grid::parse("2").value();
  plan.model = "two numbers";
  plan.elements = 2;
  auto alice = moshpit::Peer::start_run(plan, {}).value();
  auto bob = moshpit::Peer::join_run(alice.invite(), plan.model, plan.elements, {}).value();

  auto first = alice.average({.values = {1.0f, 2.0f}});
  auto second = bob.average({.values = {3.0f, 6.0f}, .weight = 3});
  const auto outcome = first.wait().value();
  std::cout << outcome.values[0] << " " << outcome.values[1]
            << "\n";  // (1*1 + 3*3)/4, (1*2 + 3*6)/4
  return second.wait().ok() ? 0 : 1;
}
