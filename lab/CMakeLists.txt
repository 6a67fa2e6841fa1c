# The program `moshpit-lab`: benchmarks, simulations and experiments.
add_subdirectory(experiment)
moshpit_sources(bench_sources bench_tests bench)
add_library(moshpit_bench STATIC ${bench_sources})
target_link_libraries(moshpit_bench PUBLIC moshpit_commands)
moshpit_unity(moshpit_bench)
moshpit_sources(sources tests commands simulate experiment/runners)
add_library(moshpit_lab_commands STATIC ${sources})
target_link_libraries(moshpit_lab_commands PUBLIC moshpit_bench moshpit_experiment moshpit_swarm)
target_compile_options(moshpit_lab_commands PRIVATE $<$<CONFIG:Release>:-O1>)  # the hot loops are in the libraries
moshpit_unity(moshpit_lab_commands)
moshpit_vectorise(bench/known_sequence.cpp)
moshpit_executable(moshpit_lab moshpit-lab main.cpp moshpit_lab_commands)
add_dependencies(moshpit_lab moshpit_program)  # `experiment preemption` starts real peers
if(MOSHPIT_TESTS)
  moshpit_test(lab_test SOURCES ${bench_tests} ${tests} LINKS moshpit_lab_commands moshpit_without_torch STAGE lab)
  find_package(Python3 COMPONENTS Interpreter REQUIRED)
  add_test(NAME compare_figures COMMAND ${Python3_EXECUTABLE} -m compare.figures_test
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/python)
  add_test(NAME compare_fleet COMMAND ${Python3_EXECUTABLE} -m compare.fleet_test
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/python)
  add_test(NAME worth_figures COMMAND ${Python3_EXECUTABLE} -m worth.figures_test
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/python)
  moshpit_stage(lab TESTS compare_figures compare_fleet worth_figures)
endif()

# Whom `moshpit bench all-reduce` compares with: programs of their own, so that moshpit never links them. Each is built if its library
# is there (script/setup --bench).
function(moshpit_contender name library)
  add_executable(moshpit_${name} bench/contenders/${name}_member.cpp bench/contest.cpp bench/known_sequence.cpp)
  set_target_properties(moshpit_${name} PROPERTIES OUTPUT_NAME moshpit-${name})
  target_include_directories(moshpit_${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(moshpit_${name} PRIVATE ${library})
  add_dependencies(moshpit_lab moshpit_${name})
endfunction()
find_package(Gloo CONFIG QUIET)
if(Gloo_FOUND AND NOT MOSHPIT_SANITIZE)
  moshpit_contender(gloo gloo)
endif()
find_package(MPI QUIET COMPONENTS CXX)
if(MPI_FOUND AND NOT MOSHPIT_SANITIZE)
  moshpit_contender(mpi MPI::MPI_CXX)
endif()
