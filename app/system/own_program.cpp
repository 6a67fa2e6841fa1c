#include "app/system/own_program.hpp"

#include <filesystem>
#include <unistd.h>

namespace moshpit {

std::string sibling_program(const std::string& name) {
  std::error_code failure;  // without /proc the path is empty, and no program is found
  const auto running = std::filesystem::read_symlink("/proc/self/exe", failure);
  return failure ? "" : (running.parent_path() / name).string();
}

void replace_process(const std::string& program, std::vector<std::string> arguments) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  execv(program.c_str(), pointers.data());
}

}  // namespace moshpit
