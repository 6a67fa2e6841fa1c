// What a peer has of the system: whoever gets none is told, and a peer that is gone keeps none.
#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <optional>
#include <string>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>
#include <vector>

#include "base/sanitized.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {
namespace {

RunPlan small_plan() {
  RunPlan plan;
  plan.elements = 10;
  return plan;
}

void expect_no_room(const Result<Peer>& peer) {
  ASSERT_FALSE(peer);
  EXPECT_EQ(peer.error().code(), ErrorCode::io);
  EXPECT_NE(peer.error().message().find("raise the limits"), std::string::npos)
      << peer.error().message();
}

// While it lives this process opens nothing more.
class NoDescriptors {
 public:
  NoDescriptors() {
    getrlimit(RLIMIT_NOFILE, &before_);
    const rlimit none{0, before_.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
  }
  ~NoDescriptors() { setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

// This thread starts no others from now on. False if the system does not let itself be told.
bool forbid_threads() {
  std::array steps{sock_filter BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                   sock_filter BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clone, 1, 0),
                   sock_filter BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clone3, 0, 1),
                   sock_filter BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAGAIN),
                   sock_filter BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
  const sock_fprog filter{steps.size(), steps.data()};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

TEST(Door, WithoutFreeDescriptorsThereIsAnError) {
  if (sanitized) GTEST_SKIP() << "UBSan needs descriptors to look into memory";
  const Invite invite{{}, std::vector<std::byte>(Invite::secret_size), {"127.0.0.1:4000"}};
  PeerOptions hidden;
  hidden.outbound_only = true;
  const NoDescriptors none;
  expect_no_room(Peer::start_run(small_plan(), {}));
  expect_no_room(Peer::join_run(invite, "", 0, hidden));
}

TEST(Door, WithoutFreeThreadsThereIsAnError) {
  std::thread elsewhere([] {
    if (!forbid_threads()) GTEST_SKIP() << "this system cannot be without threads";
    expect_no_room(Peer::start_run(small_plan(), {}));
  });
  elsewhere.join();
}

// A loader of data may live longer than the peer.
TEST(Door, AForkedProcessKeepsNeitherThePortNorTheKey) {
  std::string folder = testing::TempDir() + "door-XXXXXX";
  ASSERT_TRUE(mkdtemp(folder.data()));
  PeerOptions options;
  options.identity = folder + "/key";
  options.listen = Peer::start_run(small_plan(), options).value().snapshot().addresses.front();
  auto peer = std::make_optional(Peer::start_run(small_plan(), options).value());
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);  // should the test end before it
    pause();
  }
  peer.reset();
  const auto again = Peer::start_run(small_plan(), options);
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  EXPECT_TRUE(again) << again.error().message();
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace moshpit
