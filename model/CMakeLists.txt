# Models that need no framework: the demo's, and what the experiments with many runs train.
find_package(Eigen3 REQUIRED NO_MODULE)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
file(GLOB tests CONFIGURE_DEPENDS *_test.cpp)
file(GLOB kernels CONFIGURE_DEPENDS *_kernels.cpp)
list(REMOVE_ITEM sources ${tests} ${kernels})

# One source, one object library for each instruction set; mlp_kernels.hpp says why Eigen is renamed in each.
# Optimised in every build type: unoptimised matrix products are a hundred times slower, and the tests train.
function(moshpit_model_kernels variant)
  add_library(moshpit_kernels_${variant} OBJECT ${kernels})
  target_include_directories(moshpit_kernels_${variant} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(moshpit_kernels_${variant} PRIVATE Eigen3::Eigen)
  target_compile_definitions(moshpit_kernels_${variant} PRIVATE Eigen=Eigen_${variant}
                             MLP_KERNELS=mlp_kernels_${variant} RESNET_KERNELS=resnet_kernels_${variant})
  target_compile_options(moshpit_kernels_${variant} PRIVATE -O3 ${ARGN})
  target_sources(moshpit_model PRIVATE $<TARGET_OBJECTS:moshpit_kernels_${variant}>)
endfunction()
# Eigen fuses products and sums only in products of matrices.
set_source_files_properties(resnet_kernels.cpp PROPERTIES COMPILE_OPTIONS -ffp-contract=fast)

add_library(moshpit_model STATIC ${sources})
target_include_directories(moshpit_model PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(moshpit_model PUBLIC moshpit_data)
moshpit_precompile(moshpit_model moshpit_base)
moshpit_vectorise(sgd.cpp)
moshpit_model_kernels(portable)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  moshpit_model_kernels(avx2 -mavx2 -mfma)
  target_compile_definitions(moshpit_model PRIVATE MOSHPIT_MODEL_AVX2)
endif()
if(MOSHPIT_TESTS)
  moshpit_test(model_test SOURCES ${tests} LINKS moshpit_model)
endif()
