# Files and names of the releases keep working (README.md).
find_package(Python3 COMPONENTS Interpreter REQUIRED)
set(program $<TARGET_FILE:moshpit_program>)
foreach(name command_line program_files owner_files json)
  add_test(NAME compat_${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py ${program})
endforeach()
moshpit_stage(processes TESTS compat_command_line compat_owner_files compat_json)

if(TARGET moshpit_python)
  moshpit_package_test(compat_python_files core python_files_test.py ${program})
  moshpit_package_test(compat_python_names core python_names_test.py)
  moshpit_package_test(compat_current_torch pytorch torch_test.py)
  moshpit_package_test(compat_torch libtorch torch_test.py)
endif()

# The stored invites name fixed loopback addresses, which one test at a time can hold.
get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES TIMEOUT 600 COST 150 RESOURCE_LOCK compat_addresses)
