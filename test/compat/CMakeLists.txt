# Files and names of version 0.1.0 keep working (README.md).
function(moshpit_compat_test name python)
  add_test(NAME compat_${name} COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py ${ARGN})
  # The stored invites name fixed loopback addresses, which one test at a time can hold.
  set_tests_properties(compat_${name} PROPERTIES TIMEOUT 600 RESOURCE_LOCK compat_addresses)
endfunction()

find_package(Python3 COMPONENTS Interpreter REQUIRED)
foreach(name command_line program_files json)
  moshpit_compat_test(${name} ${Python3_EXECUTABLE} $<TARGET_FILE:moshpit_program>)
endforeach()

if(NOT TARGET moshpit_python)
  return()
endif()

# python/CMakeLists.txt leaves the interpreter of the package in the cache.
set(package_path "PYTHONPATH=$<TARGET_FILE_DIR:moshpit_python>/..")
moshpit_compat_test(python_files ${Python_EXECUTABLE} $<TARGET_FILE:moshpit_program>)
moshpit_compat_test(python_names ${Python_EXECUTABLE})
set_tests_properties(compat_python_files compat_python_names PROPERTIES ENVIRONMENT ${package_path})

execute_process(COMMAND ${Python_EXECUTABLE} -c "import importlib.util; assert importlib.util.find_spec('torch')"
                RESULT_VARIABLE has_no_torch ERROR_QUIET)
if(NOT has_no_torch)
  moshpit_compat_test(torch ${Python_EXECUTABLE})
  set_tests_properties(compat_torch PROPERTIES LABELS torch ENVIRONMENT ${package_path})
endif()

# The current PyTorch, where script/setup has installed it.
set(current_python ${PROJECT_SOURCE_DIR}/build/pytorch/bin/python3)
if(EXISTS ${current_python})
  add_test(NAME compat_current_torch COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/torch_test.py)
  set_tests_properties(compat_current_torch PROPERTIES TIMEOUT 600 LABELS torch ENVIRONMENT ${package_path})
endif()
