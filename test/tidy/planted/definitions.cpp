// planted as src/net/definitions.cpp
namespace moshpit {

// next line: one_definition
struct Network {};
// next line: one_definition
class [[nodiscard]] Link {};

inline namespace other {
struct Network {};
}  // namespace other

namespace {
struct Network {};
}  // namespace

}  // namespace moshpit
