// Proxy: the HTTP proxy that the environment names, and the hosts that no_proxy keeps from it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/address.hpp"

namespace moshpit {

class Proxy {
 public:
  // Nothing if no variable names one.
  static std::optional<Proxy> from_environment();
  // `url` is [http://][USER[:PASSWORD]@]HOST[:PORT]. `exceptions` are domains, addresses and CIDR
  // blocks, or "*".
  Proxy(std::string_view url, std::string exceptions);

  // An error if the URL is of another kind. It never shows the password.
  const Result<Address>& address() const { return address_; }
  // That has named it.
  const std::string& variable() const { return variable_; }
  bool serves(const Address& target) const;
  std::string request_for(const Address& target) const;

 private:
  Result<Address> address_;
  std::string login_;  // in Base64
  std::string exceptions_;
  std::string variable_ = "https_proxy";
};

}  // namespace moshpit
