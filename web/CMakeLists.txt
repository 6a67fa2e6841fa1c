# The live page, /metrics and /healthz, for the program and the Python package.
find_package(nlohmann_json QUIET GLOBAL)
if(NOT nlohmann_json_FOUND OR NOT (MOSHPIT_PROGRAM OR MOSHPIT_PYTHON))
  return()
endif()

moshpit_sources(sources tests ${CMAKE_CURRENT_SOURCE_DIR})
# The page's files are compiled in. Each must stay below 64 KiB, where clang warns of a long string.
# uplot/ is uPlot 1.6.32 (MIT), as its npm package has it.
file(GLOB page_files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.html *.css *.svg *.js uplot/*.css uplot/*.js)
set(type.html text/html)
set(type.css text/css)
set(type.svg image/svg+xml)
set(type.js text/javascript)
foreach(name ${page_files})
  get_filename_component(extension ${name} LAST_EXT)
  file(READ ${name} text)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${name})
  string(REPLACE index.html "" path ${name})
  string(APPEND MOSHPIT_WEB_FILES "    {\"/${path}\", \"${type${extension}}\", R\"web(${text})web\"},\n")
endforeach()
configure_file(web_files.cpp.in ${CMAKE_CURRENT_BINARY_DIR}/web_files.cpp @ONLY)
add_library(moshpit_web STATIC ${sources} ${CMAKE_CURRENT_BINARY_DIR}/web_files.cpp)
target_include_directories(moshpit_web PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(moshpit_web PUBLIC moshpit nlohmann_json::nlohmann_json)
target_compile_options(moshpit_web PRIVATE $<$<CONFIG:Release>:-O1>)  # nothing in it is hot
moshpit_unity(moshpit_web)

if(MOSHPIT_TESTS)
  moshpit_test(web_test SOURCES ${tests} LINKS moshpit_web)
endif()
