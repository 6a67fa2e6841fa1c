# What makes a module of LibTorch known to moshpit, and LAMB: for whoever trains one of their own, and for the models of models/torch/. It is
# built where LibTorch is there (script/setup --torch, or CMAKE_PREFIX_PATH for one of your own).
if(NOT MOSHPIT_TORCH OR MOSHPIT_SANITIZE)
  return()
endif()
# Global, so that whoever links moshpit::torch from another folder sees what it links.
find_package(Torch QUIET GLOBAL)
if(NOT Torch_FOUND)
  message(STATUS "The adapter for LibTorch is left out: LibTorch is missing (script/setup --torch)")
  return()
endif()

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(moshpit_torch_adapter STATIC ${sources})
add_library(moshpit::torch ALIAS moshpit_torch_adapter)
set_target_properties(moshpit_torch_adapter PROPERTIES EXPORT_NAME torch UNITY_BUILD ON)
target_include_directories(moshpit_torch_adapter PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
target_compile_options(moshpit_torch_adapter PUBLIC ${TORCH_CXX_FLAGS})
target_link_libraries(moshpit_torch_adapter PUBLIC moshpit torch)
# LibTorch's header costs 15 s a file, and what it makes the compiler generate as much again: files are compiled together.
moshpit_precompile(moshpit_torch_adapter moshpit_torch_adapter <torch/torch.h>)

install(TARGETS moshpit_torch_adapter EXPORT moshpit-torch COMPONENT torch)
install(EXPORT moshpit-torch NAMESPACE moshpit:: FILE moshpit-torch-targets.cmake DESTINATION ${MOSHPIT_PACKAGE} COMPONENT torch)
