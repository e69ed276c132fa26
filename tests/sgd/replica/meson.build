sgd_replica_test = executable('sgd_replica_test',
  ['main.cpp', '../run/bootstrap_test.cpp', '../sampling/block_sampler_test.cpp', '../sampling/block_counts_test.cpp', 'delta_test.cpp', '../run/evaluator_test.cpp', 'seq_window_test.cpp', '../job/data_summary_test.cpp', '../run/steps_test.cpp', '../run/leader_test.cpp', '../run/snapshot_test.cpp', 'replica_test.cpp',
   'delta_log_test.cpp', '../run/rounds_test.cpp', '../run/run_test.cpp', '../sampling/sampling_test.cpp', '../run/send_window_test.cpp', '../run/heartbeat_test.cpp', '../run/timeouts_test.cpp', '../run/transfer_test.cpp', '../run/settings_merge_test.cpp'],
  dependencies: [sgd_replica_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
# Alone: it counts what the whole program allocates.
sgd_replica_allocation_test = executable('sgd_replica_allocation_test', ['main.cpp', 'allocation_test.cpp'],
  dependencies: [sgd_replica_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
