// planted as lab/experiment/example.cpp
// next line: includes_between_floors
#include "app/system/output.hpp"
#include "match/grid_key.hpp"
#include "peer/participant.hpp"
#include "sim/world.hpp"

// next line: banned_calls
static std::thread second;
