# The program.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
file(GLOB program_sources CONFIGURE_DEPENDS *.cpp bench/*.cpp demo/*.cpp experiment/*.cpp simulate/*.cpp web/*.cpp)
file(GLOB program_tests CONFIGURE_DEPENDS *_test.cpp bench/*_test.cpp demo/*_test.cpp experiment/*_test.cpp
     simulate/*_test.cpp web/*_test.cpp)
if(program_tests)
  list(REMOVE_ITEM program_sources ${program_tests})
endif()
list(REMOVE_ITEM program_sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cpp
     ${CMAKE_CURRENT_SOURCE_DIR}/without_torch.cpp ${CMAKE_CURRENT_SOURCE_DIR}/torch_learners.cpp)
# The files of the live page are compiled into the program.
foreach(file index.html:text/html style.css:text/css icon.svg:image/svg+xml page.js:text/javascript words.js:text/javascript svg.js:text/javascript
        groups.js:text/javascript curve.js:text/javascript lists.js:text/javascript)
  string(REPLACE : ";" parts ${file})
  list(GET parts 0 name)
  list(GET parts 1 type)
  file(READ web/${name} text)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS web/${name})
  string(REPLACE index.html "" path ${name})
  string(APPEND MOSHPIT_WEB_FILES "    {\"/${path}\", \"${type}\", R\"web(${text})web\"},\n")
endforeach()
configure_file(web/web_files.cpp.in ${CMAKE_CURRENT_BINARY_DIR}/web_files.cpp @ONLY)
find_package(PkgConfig REQUIRED)
pkg_check_modules(cpp_httplib REQUIRED IMPORTED_TARGET cpp-httplib)
add_library(moshpit_commands STATIC ${program_sources} ${CMAKE_CURRENT_BINARY_DIR}/web_files.cpp)
target_link_libraries(moshpit_commands PUBLIC moshpit moshpit_model moshpit_experiment moshpit_swarm CLI11::CLI11
                                              nlohmann_json::nlohmann_json fmt::fmt PRIVATE PkgConfig::cpp_httplib)
moshpit_precompile(moshpit_commands moshpit_base)
# Whoever includes CLI11 or nlohmann-json generates the same templates again, for up to 10 s a file: these are compiled together. Those of
# bench/ include headers of the system that do not go together.
set_target_properties(moshpit_commands PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
set_source_files_properties(bench.cpp bench/all_reduce.cpp bench/catch_up.cpp bench/codec.cpp bench/kill.cpp bench/match.cpp
                            bench/training.cpp config.cpp demo.cpp
                            experiment.cpp id.cpp idle_options.cpp
                            join.cpp layers.cpp participation.cpp plan_options.cpp run.cpp
                            simulate.cpp simulate_advise.cpp simulate_averaging.cpp simulate_conversation.cpp simulate_failpoints.cpp
                            simulate_mixing.cpp simulate_replay.cpp simulate_reshape.cpp simulate_shape.cpp simulate_swarm.cpp status.cpp unknown_words.cpp watch.cpp
                            PROPERTIES UNITY_GROUP command_line)
foreach(folder demo experiment simulate)
  file(GLOB grouped CONFIGURE_DEPENDS ${folder}/*.cpp)
  set_source_files_properties(${grouped} PROPERTIES UNITY_GROUP ${folder})
endforeach()
set_source_files_properties(assembly.cpp averaging_check.cpp interrupt.cpp isolation.cpp known_host.cpp learners.cpp local_batches.cpp mlp_learner.cpp
                            output.cpp picture_file.cpp round_events.cpp run_settings.cpp settings_file.cpp simulate_swarm_progress.cpp terminal.cpp
                            training.cpp training_teller.cpp
                            PROPERTIES UNITY_GROUP program)
moshpit_vectorise(bench/known_sequence.cpp)
set_source_files_properties(main.cpp PROPERTIES COMPILE_DEFINITIONS MOSHPIT_VERSION="${PROJECT_VERSION}")
add_executable(moshpit_program main.cpp without_torch.cpp)
set_target_properties(moshpit_program PROPERTIES OUTPUT_NAME moshpit)
target_link_libraries(moshpit_program PRIVATE moshpit_commands)
install(TARGETS moshpit_program COMPONENT program)
# `cmake --install` takes the adapter too, and script/setup builds the program only.
if(TARGET moshpit_torch_adapter)
  add_dependencies(moshpit_program moshpit_torch_adapter)
endif()
# The same program with the models that need LibTorch, which moshpit becomes when a run trains one of them.
if(TARGET moshpit_torch)
  add_executable(moshpit_torch_program main.cpp torch_learners.cpp)
  set_target_properties(moshpit_torch_program PROPERTIES OUTPUT_NAME moshpit-torch)
  target_link_libraries(moshpit_torch_program PRIVATE moshpit_commands moshpit_torch)
  add_dependencies(moshpit_program moshpit_torch_program)
  install(TARGETS moshpit_torch_program moshpit_pieces LIBRARY DESTINATION bin COMPONENT program)
  if(MOSHPIT_TESTS)
    find_package(Python3 REQUIRED COMPONENTS Interpreter)
    add_test(NAME loopback_torch COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/test/loopback/torch_test.py
             $<TARGET_FILE:moshpit_program>)
    # script/test --torch runs it. Several processes share the machine.
    set_tests_properties(loopback_torch PROPERTIES TIMEOUT 1200 RUN_SERIAL TRUE LABELS torch
                         ENVIRONMENT "OMP_NUM_THREADS=1")
  endif()
endif()
if(MOSHPIT_TESTS AND program_tests)
  moshpit_test(program_test SOURCES ${program_tests} without_torch.cpp LINKS moshpit_commands)
endif()

# Whom `moshpit bench all-reduce` compares with: programs of their own, so that moshpit never links them. Each is built if its library
# is there (script/setup --bench).
function(moshpit_contender name library)
  add_executable(moshpit_${name} bench/contenders/${name}_member.cpp bench/contest.cpp bench/known_sequence.cpp)
  set_target_properties(moshpit_${name} PROPERTIES OUTPUT_NAME moshpit-${name})
  target_include_directories(moshpit_${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(moshpit_${name} PRIVATE ${library})
  add_dependencies(moshpit_program moshpit_${name})
endfunction()
find_package(Gloo CONFIG QUIET)
if(Gloo_FOUND AND NOT MOSHPIT_SANITIZE)
  moshpit_contender(gloo gloo)
endif()
find_package(MPI QUIET COMPONENTS CXX)
if(MPI_FOUND AND NOT MOSHPIT_SANITIZE)
  moshpit_contender(mpi MPI::MPI_CXX)
endif()
