// The files of the live page, which are compiled into the program (web_files.cpp.in).
#pragma once

#include <span>
#include <string_view>

namespace moshpit {

struct WebFile {
  std::string_view path;  // that a browser asks for
  std::string_view type;
  std::string_view text;
};

std::span<const WebFile> web_files();

}  // namespace moshpit
