// Spreads a pass over the cores that are free. Its threads end with the call, so a process may
// fork between two calls. Any thread.
#pragma once

#include <cstddef>
#include <functional>

namespace moshpit {

// Calls work(0) to work(count - 1), in any order and possibly at once. Each should take about a
// millisecond or more.
void in_parallel(std::size_t count, const std::function<void(std::size_t)>& work);

}  // namespace moshpit
