// Misspelt commands and options: CLI11 takes the word behind an unknown option for an argument of
// its own and complains about that, and the word behind `--save=` for the file to write.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace moshpit {

// Throws CLI::ValidationError for the first command that there is not, or option that its command
// does not have, and names the one that was meant, as far as that can be guessed. Also for an
// empty word, and an option with nothing behind its "=", as a variable of the shell leaves them
// that is not set.
void check_words(const CLI::App& program, const std::vector<std::string>& arguments);

}  // namespace moshpit
