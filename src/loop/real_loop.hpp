// RealLoop: drives a Loop with the system's monotonic clock and Asio's sockets and signals.
// One thread calls run(); post() and stop() may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "loop/loop.hpp"

namespace asio {
class io_context;
class thread_pool;
}  // namespace asio

namespace moshpit {

class RealLoop {
 public:
  // Throws std::system_error if the system has no descriptors or threads left; nothing later does.
  RealLoop();
  // As if the machine had so many processors.
  explicit RealLoop(std::size_t processors);
  ~RealLoop();

  // The monotonic clock that every loop follows. Any thread.
  static Time now();
  // One that goes on while the machine sleeps. No loop follows it. Any thread.
  static Time since_boot();
  // In seconds. Only for invites that expire, because machines disagree about it. Any thread.
  static std::uint64_t unix_time();

  Loop& loop();
  asio::io_context& context();
  // For errands (errand.hpp): one or two where there are four processors or more, else null.
  asio::thread_pool* other_threads();

  // Returns after stop(), also if that was called before. May be called again.
  void run();
  void stop();

  // Whether this process was forked off from the one that made it: nobody runs it here.
  bool is_a_copy() const;

  // Runs the function on the loop's thread, between two resumptions.
  void post(std::function<void()> function);

 private:
  struct Driver;
  std::unique_ptr<Driver> driver_;
};

}  // namespace moshpit
