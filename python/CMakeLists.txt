# The Python package: this module, and the files of moshpit/ around it. It is built where pybind11 and a python3 with NumPy are there
# (script/setup), for PYTHONPATH=build/release/python and the tests, and by `pip install .` (pyproject.toml).
if(NOT MOSHPIT_PYTHON OR MOSHPIT_SANITIZE)
  return()
endif()

# The first one on the path may be another one than the system's, for which Debian has NumPy and PyTorch.
function(has_numpy result program)
  execute_process(COMMAND ${program} -c "import numpy" RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
  if(failed)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()
# script/setup installs the NumPy and the pybind11 that users have.
file(GLOB own_pybind11 ${PROJECT_SOURCE_DIR}/build/python/lib/*/site-packages/pybind11/share/cmake/pybind11)
if(own_pybind11 AND NOT SKBUILD)
  list(GET own_pybind11 -1 pybind11_DIR)
endif()
find_program(Python_EXECUTABLE python3 HINTS ${PROJECT_SOURCE_DIR}/build/python/bin /usr/bin VALIDATOR has_numpy)
if(Python_EXECUTABLE)
  find_package(Python 3.9 QUIET COMPONENTS Interpreter Development.Module)
endif()
if(Python_FOUND)
  find_package(pybind11 2.10 QUIET)
endif()
if(NOT pybind11_FOUND OR NOT TARGET moshpit_web)
  message(STATUS "The Python package is left out: pybind11, nlohmann-json, or a python3 with NumPy and headers, is missing (script/setup)")
  return()
endif()

if(SKBUILD_SOABI)  # when cross-compiling, it is not that of the interpreter
  set(Python_SOABI ${SKBUILD_SOABI})
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
Python_add_library(moshpit_python MODULE WITH_SOABI ${sources})
target_include_directories(moshpit_python PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(moshpit_python PRIVATE moshpit moshpit_web pybind11::headers)
target_compile_definitions(moshpit_python PRIVATE MOSHPIT_VERSION="${PROJECT_VERSION}")
moshpit_unity(moshpit_python)
set(package ${CMAKE_CURRENT_BINARY_DIR}/moshpit)
set_target_properties(moshpit_python PROPERTIES OUTPUT_NAME _moshpit LIBRARY_OUTPUT_DIRECTORY ${package}
                                                CXX_VISIBILITY_PRESET hidden)
install(TARGETS moshpit_python DESTINATION moshpit COMPONENT python EXCLUDE_FROM_ALL)

# Links, so that a change needs no build.
file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} moshpit/*.py* moshpit/_[a-z]*)
file(MAKE_DIRECTORY ${package})
foreach(file ${files})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/${file} ${CMAKE_CURRENT_BINARY_DIR}/${file} SYMBOLIC)
endforeach()
# For `python -m moshpit`.
file(CREATE_LINK ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${package}/bin SYMBOLIC)

if(NOT MOSHPIT_TESTS OR SKBUILD)
  return()
endif()
foreach(name averaging package shared_folder)
  moshpit_package_test(python_${name} core test/${name}_test.py)
endforeach()
foreach(name folder_faults page)
  moshpit_package_test(python_${name} processes test/${name}_test.py)
endforeach()
# The longest come first, so that no core is idle at the end.
foreach(name bucket deploy launch launch_trainers torchrun own_loop sharing_rules)
  moshpit_package_test(python_current_${name} pytorch test/${name}_test.py)
endforeach()
foreach(name examples learning fine_tuning optimizer optimizer_ranks frameworks pytorch streaming optimizer_signal
             auto optimizer_invite torch_state torch_conventions transformers troubled_peers resume
             data_position stopping framework_resume libraries numerics second_moments run_length
             script_effects framework_length framework_validation shared_weights owner host_memory launch_output)
  moshpit_package_test(python_current_${name} pytorch test/${name}_test.py)
endforeach()
moshpit_package_test(python_current_suite pytorch test/suite_test.py)
moshpit_package_test(python_current_size pytorch ../lab/python/size/size_test.py)
# script/test sets MOSHPIT_TEST_DEVICE for --cuda. The fake device cannot run other libraries' kernels.
foreach(name same_as_pytorch numerics device device_packing device_ranks device_memory optimizer auto
             torch_state gpu_check shared_weights)
  moshpit_package_test(python_device_${name} pytorch test/${name}_test.py)
  set_property(TEST python_device_${name} APPEND PROPERTY ENVIRONMENT MOSHPIT_TEST_DEFAULT_DEVICE=fake)
endforeach()
moshpit_package_test(python_current_export pytorch test/export_test.py $<TARGET_FILE:moshpit_program>)
moshpit_stage(libtorch TESTS python_current_export)  # one case needs moshpit-torch
foreach(name pytorch optimizer optimizer_invite)
  moshpit_package_test(python_${name} libtorch test/${name}_test.py)
endforeach()
# It compares runs that must form the same groups, and on starved cores a group starts without a member.
if(TEST python_current_optimizer_ranks)
  set_tests_properties(python_current_optimizer_ranks PROPERTIES RUN_SERIAL ON)
endif()
