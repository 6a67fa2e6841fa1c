# The stages of script/test. Each has a label for its tests, and a target that builds what they run. A test
# without one of these labels belongs to `core`, so that every test runs in some stage.
foreach(stage core style sweeps processes lab experiments pytorch libtorch)
  add_custom_target(stage_${stage})
endforeach()

# Unit tests that simulate thousands of peers, search many schedules or train for long belong to `sweeps`.
set(MOSHPIT_LONG_CASES_directory_test *LookUpsAreRight*)
set(MOSHPIT_LONG_CASES_reduce_test TakeOverSearch.*:Balance.*)
set(MOSHPIT_LONG_CASES_swarm_test AutoRegression.*:MoreThanAGroup.*:DifferentData.*)

# moshpit_stage(stage TESTS names... TARGETS targets...)
#   ignores tests that this configuration does not have, such as those that a sanitizer leaves out.
function(moshpit_stage stage)
  cmake_parse_arguments(STAGE "" "" "TESTS;TARGETS" ${ARGN})
  if(STAGE_TARGETS)
    add_dependencies(stage_${stage} ${STAGE_TARGETS})
  endif()
  foreach(test ${STAGE_TESTS})
    if(TEST ${test})
      set_property(TEST ${test} APPEND PROPERTY LABELS ${stage})
    endif()
  endforeach()
endfunction()

# moshpit_package_test(name stage script arguments...)
#   runs a test of the Python package with the interpreter of its stage: that of current PyTorch, that of
#   Debian's PyTorch 1.13, or the one with NumPy alone.
function(moshpit_package_test name stage script)
  set(python ${Python_EXECUTABLE})
  if(stage STREQUAL "pytorch")
    set(python ${PROJECT_SOURCE_DIR}/build/pytorch/bin/python3)
  elseif(stage STREQUAL "libtorch")
    set(python /usr/bin/python3)
  elseif(EXISTS ${PROJECT_SOURCE_DIR}/build/python/bin/python3)
    set(python ${PROJECT_SOURCE_DIR}/build/python/bin/python3)
  endif()
  add_test(NAME ${name} COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  # Tests run side by side, where OpenMP's threads would only spin.
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77
                       ENVIRONMENT "PYTHONPATH=${PROJECT_BINARY_DIR}/python;OMP_NUM_THREADS=1")
  moshpit_stage(${stage} TESTS ${name})
endfunction()
