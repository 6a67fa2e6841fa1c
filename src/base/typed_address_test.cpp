#include "base/typed_address.hpp"

#include <gtest/gtest.h>
#include <map>

namespace moshpit {
namespace {

TEST(TypedAddress, TakesDefaultsForWhatIsLeftOut) {
  const std::map<std::string, std::string> cases{{"4000", "default:4000"},
                                                 {":04000", "default:4000"},
                                                 {"*:4000", "0.0.0.0:4000"},
                                                 {"host", "host:7"},
                                                 {"host:", "host:7"},
                                                 {"::", "[::]:7"},
                                                 {"[2001:db8::7]", "[2001:db8::7]:7"},
                                                 {" \"[::1]:1\"\r\n", "[::1]:1"},
                                                 {"tcp://host:1", "host:1"},
                                                 {"http://host:1/", "host:1"},
                                                 {"192.168.001.010:1", "192.168.1.10:1"},
                                                 {"0:1", "0:1"}};
  for (const auto& [text, expected] : cases) {
    EXPECT_EQ(typed_address(text).value().completed("default", 7).text(), expected);
  }
}

TEST(TypedAddress, NamesThePartThatIsWrong) {
  const std::map<std::string, std::string> cases{
      {"", "HOST:PORT"},       {":", "HOST:PORT"},         {"::1:4000", "[2001:db8::7]"},
      {"a b:1", "HOST:PORT"},  {"65536", "port must"},     {"host:http", "port must"},
      {"192.168.1:1", "four"}, {"192.0.2.7.4000", "four"}, {"192.0.2.256:1", "four"}};
  for (const auto& [text, part] : cases) {
    EXPECT_NE(typed_address(text).error().message().find(part), std::string::npos) << text;
  }
}

}  // namespace
}  // namespace moshpit
