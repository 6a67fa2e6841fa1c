// Interrupt: Ctrl+C and SIGTERM. The program is asked to leave, and a peer tells the others at
// once. If it is busy with something that cannot be cut short, the process ends all the same 800 ms
// later. Who has something to bring into safety takes its time.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>

namespace moshpit {

class Interrupt {
 public:
  // Made before any other thread, so that they all leave the signals to this one.
  Interrupt();
  ~Interrupt();

  // While it lives, an interrupt is answered at once by this function, on another thread.
  class Answer {
   public:
    Answer(const Interrupt& interrupt, std::function<void()> answer);
    Answer(const Answer&) = delete;
    Answer& operator=(const Answer&) = delete;
    ~Answer();

   private:
    const Interrupt& interrupt_;
  };

  bool requested() const { return requested_; }
  // Waits, but not on after an interrupt.
  void pause(std::chrono::nanoseconds duration) const;
  // Only another signal ends the process before it is through, from now on, and whoever sends the
  // first one is told so.
  void take_time() const { takes_time_ = true; }
  // The exit code of a program that was interrupted.
  static constexpr int exit_code = 130;

 private:
  void wait();

  std::atomic<bool> requested_{false};
  std::atomic<bool> over_{false};
  mutable std::atomic<bool> takes_time_{false};
  mutable std::mutex mutex_;
  mutable std::condition_variable asked_;
  mutable std::mutex answering_;
  mutable std::function<void()> answer_;
  std::thread thread_;
};

}  // namespace moshpit
