#include "lab/commands/picture_file.hpp"

#include <fmt/format.h>

#include "app/system/write_file.hpp"

namespace moshpit {
namespace {

Error cannot_write(const std::string& file) {
  return Error(
      ErrorCode::io,
      fmt::format("Cannot write the plot to '{}'. Choose a file in an existing, writable folder.",
                  file));
}

}  // namespace

Result<void> check_picture_file(const std::string& file) {
  if (!file.empty() && !can_write_file(file)) return cannot_write(file);
  return {};
}

Result<void> write_picture(const std::string& file, const std::string& svg) {
  if (!write_file(file, svg)) return cannot_write(file);
  return {};
}

}  // namespace moshpit
