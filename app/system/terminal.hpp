// The terminal that the program draws on, if there is one.
#pragma once

#include <cstddef>
#include <string>

namespace moshpit {

// Whether the file is one on which lines can be drawn anew.
bool is_terminal(int file);

// The line, or as much of it as fits into one of that terminal's: it folds longer ones, and counts
// them as two. Where the file is none, all of it.
std::string fitting(const std::string& line, int file);

}  // namespace moshpit
