# Tests that belong to no floor. A floor's own unit tests stand beside its code.

# Why the coroutine rule exists, compiler by compiler.
moshpit_test(coroutine_hazard_test SOURCES coroutine_hazard/coroutine_hazard_test.cpp
             LINKS moshpit_loop)

moshpit_test(auto_threads_test SOURCES threads/auto_threads_test.cpp LINKS moshpit_train)

if(TARGET moshpit_web)
  moshpit_test(status_test SOURCES status/status_test.cpp LINKS moshpit_web moshpit_training_trials)
endif()

# Stands between the peers of wide_area/wide_area.py, which needs root and is no test.
add_executable(wide_area_router wide_area/router.cpp)
target_link_libraries(wide_area_router PRIVATE moshpit_base)

# Each public header compiles alone, with nothing but include/ on the path.
file(GLOB public_headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/include
     ${PROJECT_SOURCE_DIR}/include/moshpit/*.hpp)
foreach(header ${public_headers})
  string(MAKE_C_IDENTIFIER ${header} name)
  set(source ${CMAKE_CURRENT_BINARY_DIR}/standalone/${name}.cpp)
  file(CONFIGURE OUTPUT ${source} CONTENT "#include <@header@>\n#include <@header@>\n" @ONLY)
  list(APPEND standalone_sources ${source})
endforeach()
add_library(standalone OBJECT ${standalone_sources})
target_include_directories(standalone PRIVATE ${PROJECT_SOURCE_DIR}/include)

# Style that a machine can check, and the check itself against files that break each rule.
find_package(Python3 COMPONENTS Interpreter REQUIRED)
add_test(NAME tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy/tidy.py
         --compile-commands ${CMAKE_BINARY_DIR}/compile_commands.json)
add_test(NAME tidy_planted
         COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy/tidy.py --planted)

add_subdirectory(compat)
add_test(NAME lint_planted COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint/lint_test.py)
add_test(NAME cli_reference COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/script/cli-reference --check
                                    $<TARGET_FILE:moshpit_program>)

# A test that hangs is to be named by a run that still ends in time.
set(patience 900)
set(failpoint_seeds 3)
if(MOSHPIT_SANITIZE)
  set(patience 1200)
  set(failpoint_seeds 1)
endif()

# Scenarios: experiment, faults and judges, many seeds each. The stage `core` runs the first seeds
# of each file, and `sweeps` the rest of MOSHPIT_SEEDS.
set(MOSHPIT_SEEDS 60 CACHE STRING "Seeds of each scenario in a test run; at least 8")
set(first_seeds 8)
math(EXPR next_seed "${first_seeds} + 1")
math(EXPR more_seeds "${MOSHPIT_SEEDS} - ${first_seeds}")
function(moshpit_sweep name program)
  if(more_seeds GREATER 0)
    add_test(NAME sweep_${name} COMMAND ${program} ${ARGN})
    set_tests_properties(sweep_${name} PROPERTIES TIMEOUT ${patience})
    moshpit_stage(sweeps TESTS sweep_${name} TARGETS ${program})
  endif()
endfunction()
find_package(CLI11 REQUIRED)
add_executable(run_scenarios scenarios/run_scenarios.cpp)
target_link_libraries(run_scenarios PRIVATE moshpit_swarm CLI11::CLI11)
add_executable(check_training scenarios/check_training.cpp)
target_link_libraries(check_training PRIVATE moshpit_training_trials)
add_executable(check_convergence scenarios/check_convergence.cpp)
target_link_libraries(check_convergence PRIVATE moshpit_training_trials)
add_executable(check_scaling scenarios/check_scaling.cpp)
target_link_libraries(check_scaling PRIVATE moshpit_training_trials)
add_executable(check_fleet scenarios/check_fleet.cpp scenarios/stand_in_chunk_layout.cpp)
target_link_libraries(check_fleet PRIVATE moshpit_training_trials)
add_executable(measure_worth scenarios/measure_worth.cpp scenarios/stand_in_chunk_layout.cpp)
target_link_libraries(measure_worth PRIVATE moshpit_training_trials CLI11::CLI11)
add_executable(measure_preemption scenarios/measure_preemption.cpp)
target_link_libraries(measure_preemption PRIVATE moshpit_training_trials)
# In one thread TSan has nothing to find.
if(NOT MOSHPIT_SANITIZE STREQUAL "thread")
  math(EXPR training_seeds "${first_seeds} * 8")
  add_test(NAME training_checker COMMAND check_training 1 ${training_seeds})
  set_tests_properties(training_checker PROPERTIES TIMEOUT ${patience})
  moshpit_belongs_to_floors(check_training training_checker)
  math(EXPR next_training_seed "${training_seeds} + 1")
  math(EXPR more_training_seeds "${more_seeds} * 8")
  moshpit_sweep(training check_training ${next_training_seed} ${more_training_seeds})
  add_test(NAME training_checker_in_auto_mode COMMAND check_training --auto 1 ${training_seeds})
  set_tests_properties(training_checker_in_auto_mode PROPERTIES TIMEOUT ${patience})
  moshpit_sweep(auto_training check_training --auto ${next_training_seed} ${more_training_seeds})
  moshpit_sweep(training_in_sites check_training --sites 1 20)
  add_test(NAME convergence COMMAND check_convergence 1 ${first_seeds})
  set_tests_properties(convergence PROPERTIES TIMEOUT ${patience})
  moshpit_belongs_to_floors(check_convergence convergence)
  moshpit_sweep(convergence_of_few check_convergence 1001 ${training_seeds})
  moshpit_sweep(convergence_of_16 check_convergence 2001 2 16)
  moshpit_sweep(resumed_training check_training --resumes 1 ${training_seeds})
  moshpit_sweep(resumed_auto_training check_training --auto --resumes 1 ${training_seeds})
  add_test(NAME training_checker_on_a_grid COMMAND check_training 1 6 20)
  set_tests_properties(training_checker_on_a_grid PROPERTIES TIMEOUT ${patience})

  file(GLOB scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.toml)
  foreach(scenario ${scenarios})
    get_filename_component(name ${scenario} NAME_WE)
    add_test(NAME scenario_${name} COMMAND run_scenarios --seeds ${first_seeds} ${scenario})
    moshpit_sweep(${name} run_scenarios --first ${next_seed} --seeds ${more_seeds} ${scenario})
    set_tests_properties(scenario_${name} PROPERTIES TIMEOUT ${patience})
    moshpit_belongs_to_floors(run_scenarios scenario_${name})
  endforeach()

  # The same seed gives the same run, and with another compiler's build (script/test --traces).
  if(NOT MOSHPIT_SANITIZE)
    add_test(NAME scenario_traces
             COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/compare_compilers
                     $<TARGET_FILE:run_scenarios> $<TARGET_FILE:run_scenarios> 5)
    set_tests_properties(scenario_traces PROPERTIES COST 100 TIMEOUT ${patience})
  endif()

  # A peer killed and frozen at every step of the protocol; any case without a strike fails.
  add_test(NAME failpoints
           COMMAND moshpit_program simulate failpoints --seeds ${failpoint_seeds})
  set_tests_properties(failpoints PROPERTIES TIMEOUT ${patience})
endif()

# The shipped protocol at the size of the paper's table, and its algorithm beyond.
if(NOT MOSHPIT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_test(NAME swarm_of_1024
           COMMAND moshpit_program simulate swarm --peers 1024 --grid 32x32 --vector 4096)
  add_test(NAME averaging_of_a_million
           COMMAND moshpit_program simulate averaging --algorithm moshpit --placement fixed
                   --peers 1000000 --grid 100x100x100 --restarts 1 --rounds-max 4)
  set_tests_properties(averaging_of_a_million PROPERTIES
                       PASS_REGULAR_EXPRESSION "3.00 .* rounds to an error")
  set_tests_properties(swarm_of_1024 averaging_of_a_million PROPERTIES TIMEOUT ${patience})
endif()

# The program as a user meets it: real processes and sockets. Another compiler and the sanitizers
# run those in which they may make a difference.
set(loopbacks program aliases simulate experiment bench all_reduce address training divergence page invite doctor owner)
if(MOSHPIT_SANITIZE STREQUAL "thread")
  set(loopbacks training)
elseif(MOSHPIT_SANITIZE)
  list(REMOVE_ITEM loopbacks experiment bench page)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(loopbacks program simulate)
endif()
foreach(name ${loopbacks})
  set(test loopback)
  if(NOT name STREQUAL "program")
    set(test loopback_${name})
  endif()
  add_test(NAME ${test} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/loopback/${name}_test.py
           $<TARGET_FILE:moshpit_program>)
  set_tests_properties(${test} PROPERTIES TIMEOUT ${patience} SKIP_RETURN_CODE 77 COST 200)
  list(APPEND loopback_tests ${test})
endforeach()
if(MOSHPIT_SANITIZE)
  # Matrix products take thirty times as long there, and everything else ten times.
  foreach(name ${loopback_tests})
    set_tests_properties(${name} PROPERTIES ENVIRONMENT "DEMO_STEPS=2500;SLOW_MACHINE=1")
  endforeach()
endif()

# The live page with made-up runs. It needs no program, so one build is enough.
if(NOT MOSHPIT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_test(NAME page_browser COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/loopback/page_browser_test.py)
  set_tests_properties(page_browser PROPERTIES TIMEOUT ${patience})
endif()

# Skipped without root and nftables.
if(NOT MOSHPIT_SANITIZE)
  add_test(NAME nat_helper COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/nat/helper_test.py
           $<TARGET_FILE:moshpit_program>)
  set_tests_properties(nat_helper PROPERTIES TIMEOUT ${patience} SKIP_RETURN_CODE 77 COST 250)
  add_test(NAME nat_paths COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/nat/paths_test.py
                                  $<TARGET_FILE:moshpit_program>)
  set_tests_properties(nat_paths PROPERTIES TIMEOUT ${patience} SKIP_RETURN_CODE 77 COST 250)
  add_test(NAME nat_reachability COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/nat/reachability_test.py
           $<TARGET_FILE:moshpit_program>)
  set_tests_properties(nat_reachability PROPERTIES TIMEOUT ${patience} SKIP_RETURN_CODE 77 COST 250)
endif()

if(TARGET moshpit_program_torch)
  add_test(NAME loopback_torch COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/loopback/torch_test.py
           $<TARGET_FILE:moshpit_program>)
  # Several processes share the machine.
  set_tests_properties(loopback_torch PROPERTIES TIMEOUT 1200 ENVIRONMENT "OMP_NUM_THREADS=1")
endif()

# The library in somebody else's project.
if(NOT MOSHPIT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_test(NAME embedding COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/embedding/embed ${CMAKE_BINARY_DIR}
                                  ${CMAKE_CXX_COMPILER})
  set_tests_properties(embedding PROPERTIES TIMEOUT ${patience})
  add_test(NAME missing_packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/wheel/missing_packages)
endif()

# Snippets in the documentation are the examples that are compiled and run.
add_test(NAME snippets COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy/snippets.py)
add_test(NAME count_results COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/count_results_test.py)

moshpit_stage(core TARGETS moshpit_program run_scenarios check_training check_convergence)
moshpit_stage(style TESTS tidy tidy_planted lint_planted snippets TARGETS moshpit_wire standalone)
moshpit_stage(sweeps TESTS scenario_traces training_checker_on_a_grid)
moshpit_stage(processes TARGETS moshpit_lab
              TESTS loopback loopback_aliases loopback_address loopback_divergence loopback_page loopback_invite
                    page_browser loopback_doctor loopback_owner nat_helper nat_paths nat_reachability embedding missing_packages cli_reference)
moshpit_stage(lab TARGETS moshpit_lab wide_area_router
              TESTS failpoints swarm_of_1024 averaging_of_a_million loopback_simulate loopback_bench loopback_all_reduce)
moshpit_stage(experiments TARGETS moshpit_lab TESTS loopback_experiment)
moshpit_stage(pytorch TARGETS moshpit_program)
moshpit_stage(libtorch TARGETS programs TESTS loopback_torch)
