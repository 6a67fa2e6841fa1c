# Unity builds. Most compile time goes into templates that every file instantiates again (the standard library, fmt, Asio, protobuf,
# CLI11, nlohmann-json, GoogleTest), so the sources of one folder are compiled as one translation unit.
option(MOSHPIT_UNITY "Compile the sources of each folder together; turn it off for faster rebuilds of single files" ON)
set(MOSHPIT_COMPILED_ALONE "" CACHE STRING "Sources that stay out of the units, so that they rebuild quickly: src/a/b.cpp;...")

# Files in one unit share their anonymous namespace. Each line of unity_groups.txt moves some files of a folder into a unit of their
# own, because a name in them also exists in another file of that folder, or because a test program replaces them.
set(unity_groups ${CMAKE_CURRENT_LIST_DIR}/unity_groups.txt)
file(STRINGS ${unity_groups} MOSHPIT_UNITY_GROUPS)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${unity_groups})

# moshpit_unity(target)
#   CMake leaves out files that have compile options of their own, such as those of moshpit_vectorise.
function(moshpit_unity target)
  if(NOT MOSHPIT_UNITY)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # In a unit, these warn about names and types of other files.
  target_compile_options(${target} PRIVATE -Wno-shadow $<$<CXX_COMPILER_ID:GNU>:-Wshadow=local -Wno-subobject-linkage>)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE path)
    if(path IN_LIST MOSHPIT_COMPILED_ALONE)
      set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
    cmake_path(GET path PARENT_PATH group)
    cmake_path(GET path STEM name)
    set(lines ${MOSHPIT_UNITY_GROUPS})
    list(FILTER lines INCLUDE REGEX "^${group}:.* ${name}( |$)")
    if(lines)
      string(REGEX MATCH "^[^ ]+ [^ ]+" group "${lines}")
    endif()
    string(MAKE_C_IDENTIFIER ${group} group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()
