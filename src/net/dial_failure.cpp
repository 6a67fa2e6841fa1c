#include "net/dial_failure.hpp"

#include <string>
#include <system_error>

namespace moshpit {

DialFailure dial_failure_of(const Error& error) {
  const auto says = [&error](std::string_view part) {
    return error.message().find(part) != std::string::npos;
  };
  const auto is = [&says](std::errc code) { return says(std::make_error_code(code).message()); };
  if (error.code() == ErrorCode::incompatible) return DialFailure::version;
  if (error.code() == ErrorCode::invalid_argument) return DialFailure::itself;
  if (says(strangers_are_refused)) return DialFailure::wrong_secret;
  if (says(tls_is_rejected) || says(handshake_is_unanswered)) return DialFailure::not_a_peer;
  if (error.code() == ErrorCode::refused) return DialFailure::wrong_secret;
  if (says(name_is_unknown)) return DialFailure::name;
  if (says(connecting_timed_out)) return DialFailure::filtered;
  if (is(std::errc::connection_refused)) return DialFailure::refused;
  if (is(std::errc::host_unreachable) || is(std::errc::network_unreachable)) {
    return DialFailure::no_route;
  }
  return DialFailure::other;
}

}  // namespace moshpit
