# `cmake --install build/release` puts the program and the library where others find them: find_package(moshpit) and the target
# moshpit::moshpit (examples/embedding/). The component `library` is the library alone,
# and `torch` its adapter for LibTorch.
include(CMakePackageConfigHelpers)
set(MOSHPIT_PACKAGE lib/cmake/moshpit)
install(TARGETS moshpit EXPORT moshpit COMPONENT library INCLUDES DESTINATION include)
install(DIRECTORY include/moshpit DESTINATION include COMPONENT library)
install(EXPORT moshpit NAMESPACE moshpit:: FILE moshpit-targets.cmake DESTINATION ${MOSHPIT_PACKAGE} COMPONENT library)
# Every release keeps the interfaces of the earlier ones.
write_basic_package_version_file(moshpit-config-version.cmake COMPATIBILITY AnyNewerVersion)
install(FILES cmake/moshpit-config.cmake ${CMAKE_CURRENT_BINARY_DIR}/moshpit-config-version.cmake
        DESTINATION ${MOSHPIT_PACKAGE} COMPONENT library)
