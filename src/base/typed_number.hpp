// Numbers and sizes as people type them. A leading zero never means octal. A form that has two
// readings is refused. Errors are invalid_argument, with a clause that names the cause and the fix.
// Any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "moshpit/result.hpp"

namespace moshpit {

// "010", "1e4", "2.5e3", "10_000", "10,000", or hexadecimal after "0x".
Result<std::uint64_t> typed_count(std::string_view text);

// Bytes: "1.5M", "64 MB", "2GiB". K, M and G are powers of 1024.
Result<std::uint64_t> typed_size(std::string_view text);

// Bytes per second, rounded up: "10M", "1.5 MB/s", "8MiB", "100Mbit", "100 Mbps". K, M and G are
// powers of 1000, and Ki, Mi and Gi are powers of 1024.
Result<std::uint64_t> typed_rate(std::string_view text);

}  // namespace moshpit
