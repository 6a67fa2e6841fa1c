# Baselines and experiments of the paper. Those that only average know the product's grid keys and nothing else of it;
# those that train (training/) run the product itself in the simulated world.
file(READ devices.toml MOSHPIT_DEVICES_TOML)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS devices.toml)
configure_file(devices_text.cpp.in ${CMAKE_CURRENT_BINARY_DIR}/devices_text.cpp @ONLY)
moshpit_sources(sources tests ${CMAKE_CURRENT_SOURCE_DIR} albert resnet training)
list(FILTER sources EXCLUDE REGEX "_kernels\\.cpp$")
add_library(moshpit_experiment STATIC ${sources} ${CMAKE_CURRENT_BINARY_DIR}/devices_text.cpp)
target_include_directories(moshpit_experiment PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(moshpit_experiment PUBLIC moshpit_match moshpit_model moshpit_swarm fmt::fmt)
moshpit_unity(moshpit_experiment)
moshpit_kernels(moshpit_experiment resnet/resnet_kernels.cpp RESNET_KERNELS)
# Eigen fuses products and sums only in products of matrices.
set_source_files_properties(resnet/resnet_kernels.cpp PROPERTIES COMPILE_OPTIONS -ffp-contract=fast)
moshpit_vectorise(training/training_world.cpp)
if(MOSHPIT_TESTS)
  moshpit_test(experiment_test SOURCES ${tests} LINKS moshpit_experiment STAGE experiments)
endif()
