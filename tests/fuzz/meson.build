# Coverage-guided fuzzing of all that strangers can send, with libFuzzer: tests/fuzz/run.sh builds and runs these.
if meson.get_compiler('cpp').get_id() == 'clang'
  fuzzer = {'build_by_default': false, 'link_args': '-fsanitize=fuzzer', 'include_directories': root_include}
  executable('fuzz_seal', 'fuzz_seal.cpp', dependencies: node_core_dep, kwargs: fuzzer)
  executable('fuzz_node', 'fuzz_node.cpp', '../sim/sim_cluster.cpp', '../sim/sim_node.cpp', dependencies: node_core_dep, kwargs: fuzzer)
  executable('fuzz_http', 'fuzz_http.cpp', dependencies: http_dep, kwargs: fuzzer)
endif
