// Result<T>: a value, or the one sentence that says why there is none and what to do about it.
// The library throws nothing. A failed peer is data and never an Error; an impossible operation is.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace moshpit {

// A code exists only where a caller can act on it differently.
enum class ErrorCode {
  invalid_argument,  // the caller's words are off: correct them
  refused,           // another peer said no: wrong invite, other run, other model
  unreachable,       // nobody answered there in time
  address_in_use,    // the port is taken: choose another
  incompatible,      // the other side has another version or model, or the same key
  bad_data,          // bytes from a file or from the network make no sense
  io,                // the operating system said no
  cancelled,         // the peer is leaving
};

// Tells errors of one code apart, so that nobody has to read their messages.
enum class ErrorCause {
  other,
  unknown_host,
  connection_refused,  // the machine is there, and nothing listens at the port
  connection_timeout,
  no_route,
  not_a_peer,           // something accepted the connection, and did not complete the handshake
  unknown_invite,       // a peer turned the connection away before it looked at the secret
  no_checkpoint,        // the folder has no checkpoint file
  corrupt_checkpoints,  // it has some, and all of them were read and are invalid
  checkpoint_ahead,     // of the run that this peer has joined
  proxy,                // neither a direct connection nor the HTTP proxy got through
  dismissed,    // the owner has removed this member or stopped the run, or the invite has expired
  rolled_back,  // the run's owner has rolled it back: enter it again (lifecycle.hpp)
  rollback_failed,  // this machine's files do not let it follow that, or a helper
  run_complete,  // a meeting point knows that the run has ended, and this machine lacks its model
  checkpoint_fetched,  // from a helper: enter the run again (lifecycle.hpp)
};

class Error {
 public:
  Error(ErrorCode code, std::string message, ErrorCause cause = ErrorCause::other)
      : code_(code), cause_(cause), message_(std::move(message)) {}

  ErrorCode code() const { return code_; }
  ErrorCause cause() const { return cause_; }
  const std::string& message() const { return message_; }

 private:
  ErrorCode code_;
  ErrorCause cause_;
  std::string message_;
};

template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool ok() const { return state_.index() == 0; }
  explicit operator bool() const { return ok(); }

  // Requires: ok(). Otherwise the program prints the error and ends.
  T& value() & { return require_value(), *std::get_if<0>(&state_); }
  const T& value() const& { return require_value(), *std::get_if<0>(&state_); }
  T&& value() && { return require_value(), std::move(*std::get_if<0>(&state_)); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  // Requires: not ok().
  const Error& error() const {
    if (ok()) std::abort();
    return *std::get_if<1>(&state_);
  }

 private:
  // Taking what is not there is a bug, and a bug stops the program in every build.
  void require_value() const {
    if (ok()) return;
    std::fprintf(stderr, "%s\n", error().message().c_str());
    std::abort();
  }

  std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}

  bool ok() const { return !error_; }
  explicit operator bool() const { return ok(); }

  // Requires: not ok().
  const Error& error() const {
    if (!error_) std::abort();
    return *error_;
  }

 private:
  std::optional<Error> error_;
};

}  // namespace moshpit
