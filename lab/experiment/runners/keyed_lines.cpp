#include "lab/experiment/runners/keyed_lines.hpp"

#include <cstdio>
#include <fmt/format.h>
#include <system_error>

#include "base/hash.hpp"
#include "models/data/whole_file.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {
namespace {

using nlohmann::json;

void read_line(const std::string& program, const std::string& text,
               std::map<std::string, json>& values) {
  try {
    const json line = json::parse(text);
    if (line.at("program") == program) values.insert_or_assign(line.at("key"), line.at("value"));
  } catch (const std::exception&) {
    // Cut off when the program was: that part is done again.
  }
}

Result<std::string> digest_of(const std::filesystem::path& file) {
  const auto bytes = whole_file(file);
  if (!bytes || bytes->empty()) {
    return Error(ErrorCode::io, fmt::format("Cannot read '{}', whose hash identifies this build's "
                                            "cached results. Make it readable.",
                                            file.string()));
  }
  return RunId{sha256(as_bytes(*bytes))}.text();
}

}  // namespace

Result<KeyedLines> KeyedLines::open(const std::filesystem::path& folder,
                                    const std::filesystem::path& program) {
  const auto digest = digest_of(program);
  if (!digest) return digest.error();
  std::error_code trouble;
  std::filesystem::create_directories(folder, trouble);
  const auto path = folder / "runs.jsonl";
  KeyedLines lines;
  lines.program_ = *digest;
  std::string line;
  std::ifstream stream(path);
  while (std::getline(stream, line)) read_line(lines.program_, line, lines.values_);
  lines.file_.open(path, std::ios::app);
  // After a line that was cut off.
  lines.file_ << '\n' << std::flush;
  if (!lines.file_) {
    return Error(
        ErrorCode::io,
        fmt::format("Cannot cache results in '{}'. Choose a writable folder with --results.",
                    folder.string()));
  }
  return lines;
}

std::optional<json> KeyedLines::find(const std::string& key) const {
  const std::lock_guard lock(*mutex_);
  const auto found = values_.find(key);
  if (found == values_.end()) return std::nullopt;
  return found->second;
}

void KeyedLines::add(const std::string& key, const json& value) {
  const std::lock_guard lock(*mutex_);
  values_.insert_or_assign(key, value);
  file_ << json{{"program", program_}, {"key", key}, {"value", value}}.dump() << '\n' << std::flush;
  if (file_) return;
  std::fputs(
      "moshpit: could not cache a finished run, so it will be repeated next time. Check the free "
      "space in the --results folder.\n",
      stderr);
  file_.clear();  // there may be room for the next one
  file_ << '\n';
}

}  // namespace moshpit
