#include "app/system/interrupt.hpp"

#include <chrono>
#include <cstdio>
#include <ctime>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>
#include <utility>

namespace moshpit {
namespace {

sigset_t choose_leaving_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  // A terminal that is gone, unless somebody had it ignored, as nohup does.
  const auto before = signal(SIGHUP, SIG_IGN);
  signal(SIGHUP, before);
  if (before != SIG_IGN) sigaddset(&signals, SIGHUP);
  // Sent by the destructor to its own thread.
  sigaddset(&signals, SIGUSR1);
  return signals;
}

// Chosen once, before they are blocked: to look at one that waits would lose it.
const sigset_t& leaving_signals() {
  static const sigset_t signals = choose_leaving_signals();
  return signals;
}

constexpr std::chrono::milliseconds grace(800);
constexpr timespec one_wait{0, 50'000'000};
constexpr const char* leaves_soon =
    "moshpit: saving before exit; another signal (Ctrl+C) exits immediately\n";

}  // namespace

Interrupt::Interrupt() {
  const sigset_t signals = leaving_signals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  // A link or a pipe whose other end is gone is reported by the write, not by a signal.
  signal(SIGPIPE, SIG_IGN);
  thread_ = std::thread([this] { wait(); });
}

Interrupt::~Interrupt() {
  over_ = true;
  pthread_kill(thread_.native_handle(), SIGUSR1);
  thread_.join();
}

Interrupt::Answer::Answer(const Interrupt& interrupt, std::function<void()> answer)
    : interrupt_(interrupt) {
  const std::lock_guard lock(interrupt_.answering_);
  interrupt_.answer_ = std::move(answer);
}

Interrupt::Answer::~Answer() {
  const std::lock_guard lock(interrupt_.answering_);
  interrupt_.answer_ = nullptr;
}

void Interrupt::pause(std::chrono::nanoseconds duration) const {
  std::unique_lock lock(mutex_);
  asked_.wait_for(lock, duration, [this] { return requested(); });
}

void Interrupt::wait() {
  const sigset_t signals = leaving_signals();
  int signal = 0;
  sigwait(&signals, &signal);
  if (over_) return;
  {
    const std::lock_guard lock(mutex_);
    requested_ = true;
    asked_.notify_all();
  }
  {
    const std::lock_guard lock(answering_);
    if (answer_) answer_();
  }
  // They often come twice: another one is impatience only after that.
  const auto grace_ends = std::chrono::steady_clock::now() + grace;
  while (!over_ && std::chrono::steady_clock::now() < grace_ends) {
    sigtimedwait(&signals, nullptr, &one_wait);
  }
  if (takes_time_ && !over_) std::fputs(leaves_soon, stderr);
  while (takes_time_ && !over_) {
    siginfo_t sent{};
    // Nobody's impatience: to be stopped and to go on, and its own signals (output.cpp).
    if (sigwaitinfo(&signals, &sent) >= 0 && sent.si_pid != getpid()) break;
  }
  if (!over_) _exit(exit_code);
}

}  // namespace moshpit
