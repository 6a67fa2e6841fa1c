// Keeps OpenSSL usable in a forked child, such as a DataLoader worker that reads over HTTPS. Its
// locks are global, and one that another thread holds at the fork is never released in the child.
#pragma once

namespace moshpit {

// fork() waits until no thread holds one. Hold one around each call that creates or frees an object
// of OpenSSL, or that looks up an algorithm. They nest. The holder must not block or fork.
class OpenSslCall {
 public:
  OpenSslCall();
  OpenSslCall(const OpenSslCall&) = delete;
  OpenSslCall& operator=(const OpenSslCall&) = delete;
  ~OpenSslCall();
};

}  // namespace moshpit
