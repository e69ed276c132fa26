# Fuzz targets for all input that an unauthenticated peer can send. corpus/NAME holds each target's seed inputs.
fuzz_targets = {
  'encryption': [['fuzz_encryption.cpp'], daemon_network_dep],
  'node': [['fuzz_node.cpp'], simulator_dep],
  'http': [['fuzz_http.cpp'], http_dep],
}
foreach name, target : fuzz_targets
  common = {'sources': target[0], 'build_by_default': false}
  # Any compiler can replay the corpus as a unit test.
  replay = executable('replay_' + name, 'replay.cpp', dependencies: [target[1], boost_test], cpp_args: test_args, kwargs: common)
  test('corpus_' + name, replay, suite: ['asan', 'fuzz'], timeout: 600,
    args: [junit_logger.format('corpus_' + name), '--', meson.current_source_dir() / 'corpus' / name])
  # libFuzzer needs Clang. run.sh builds and runs these.
  if meson.get_compiler('cpp').get_id() == 'clang'
    executable('fuzz_' + name, dependencies: target[1], link_args: '-fsanitize=fuzzer', kwargs: common)
  endif
endforeach
