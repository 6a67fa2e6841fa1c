# Finds the compiler and the libraries that the chosen options need. If some are missing, one error
# names all of their packages. Optional libraries are found where they are used.
set(missing_packages)

# moshpit_find_package(debian_package name arguments...)
macro(moshpit_find_package debian_package name)
  set(${name}_FOUND FALSE)
  if(CMAKE_CXX_COMPILER)
    find_package(${name} ${ARGN} QUIET)
  endif()
  if(NOT ${name}_FOUND)
    list(APPEND missing_packages ${debian_package})
  endif()
endmacro()

# moshpit_find_header(debian_package variable header)
macro(moshpit_find_header debian_package variable header)
  find_path(${variable} ${header} HINTS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
  if(NOT ${variable})
    list(APPEND missing_packages ${debian_package})
  endif()
endmacro()

# Without a compiler CMake cannot look for libraries, so all of them count as missing.
include(CheckLanguage)
check_language(CXX)
if(CMAKE_CXX_COMPILER)
  enable_language(CXX)
  find_package(Threads REQUIRED)
else()
  unset(CMAKE_CXX_COMPILER CACHE)  # or the next run would not look again
  list(APPEND missing_packages g++)
endif()

moshpit_find_header(libasio-dev MOSHPIT_ASIO_HEADERS asio/io_context.hpp)
moshpit_find_package(libssl-dev OpenSSL 3)
moshpit_find_package(libprotobuf-dev Protobuf)
if(NOT Protobuf_PROTOC_EXECUTABLE)
  list(APPEND missing_packages protobuf-compiler)
endif()
moshpit_find_package(libfmt-dev fmt)
moshpit_find_package(libhwy-dev hwy)

if(MOSHPIT_PROGRAM)
  moshpit_find_package(libcli11-dev CLI11)
  moshpit_find_package(nlohmann-json3-dev nlohmann_json)
  moshpit_find_header(libtomlplusplus-dev MOSHPIT_TOML_HEADERS toml++/toml.h)
  moshpit_find_package(pkg-config PkgConfig)
  moshpit_find_package(libeigen3-dev Eigen3 NO_MODULE)
  moshpit_find_package(zlib1g-dev ZLIB)
  moshpit_find_package(libpng-dev PNG)
  moshpit_find_header(libturbojpeg0-dev MOSHPIT_TURBOJPEG_HEADERS turbojpeg.h)
endif()
if(MOSHPIT_TESTS)
  moshpit_find_package(libgtest-dev GTest)
endif()
if(SKBUILD)
  moshpit_find_package(python3-dev Python 3.9 COMPONENTS Interpreter Development.Module)
endif()

if(missing_packages)
  list(JOIN missing_packages " " missing_packages)
  message(FATAL_ERROR
          "Building moshpit needs packages that are not installed. On Debian or Ubuntu, run:\n"
          "  sudo apt-get install ${missing_packages}\n"
          "On other systems, install their equivalents. A wheel from script/wheel needs none.")
endif()
