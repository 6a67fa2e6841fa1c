# The fuzzers (docs/internals/testing.md). Parsers of the large layers are compiled again here, so
# that neither a fuzzer nor `script/test --memory` has to build those layers.
find_package(ZLIB REQUIRED)
set(parsers src/net/frames src/net/stripes src/net/tls_records src/peer/invite src/peer/pasted_invite
            src/net/handshake src/net/authority src/net/openssl_call
            src/owner/owner_key web/http_message
            models/data/cifar models/data/cifar_pickle models/data/folder
            models/data/idx models/data/idx_names models/data/whole_file)
list(TRANSFORM parsers REPLACE .+ ${PROJECT_SOURCE_DIR}/\\0.cpp)
set(checks fuzzer.cpp checkpoints.cpp datasets.cpp frames.cpp messages.cpp records.cpp text.cpp)
add_library(moshpit_fuzzers OBJECT ${checks} ${parsers})
target_include_directories(moshpit_fuzzers PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(moshpit_fuzzers PUBLIC moshpit_checkpoint OpenSSL::Crypto ZLIB::ZLIB)
target_compile_options(moshpit_fuzzers PRIVATE $<$<CONFIG:Release>:-O0>)  # it only replays there
moshpit_unity(moshpit_fuzzers)

add_executable(fuzz_replay replay.cpp)
target_link_libraries(fuzz_replay PRIVATE moshpit_fuzzers)
add_test(NAME fuzz_replay COMMAND fuzz_replay ${CMAKE_CURRENT_SOURCE_DIR}/seeds)
moshpit_stage(core TARGETS fuzz_replay)
moshpit_belongs_to_floors(fuzz_replay fuzz_replay)

if(MOSHPIT_SANITIZE MATCHES "fuzzer-no-link")
  add_executable(fuzz libfuzzer.cpp)
  target_link_libraries(fuzz PRIVATE moshpit_fuzzers)
  target_link_options(fuzz PRIVATE -fsanitize=fuzzer)
endif()
