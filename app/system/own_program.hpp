// The programs that are installed beside the running one, and handing this process over to them.
#pragma once

#include <string>
#include <vector>

namespace moshpit {

// The path of the program `name` in the running program's folder. It need not exist.
std::string sibling_program(const std::string& name);

// Replaces this process with `program`. `arguments` begins with the program's name. Returns only
// on failure, with errno set.
void replace_process(const std::string& program, std::vector<std::string> arguments);

}  // namespace moshpit
