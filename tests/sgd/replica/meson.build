sgd_replica_test = executable('sgd_replica_test',
  ['main.cpp', 'admission_test.cpp', 'block_plan_test.cpp', 'block_tally_test.cpp', 'delta_test.cpp', 'evaluator_test.cpp', 'origin_window_test.cpp', 'part_test.cpp', 'parts_test.cpp', 'ranking_test.cpp', 'records_test.cpp', 'replica_test.cpp',
   'retained_test.cpp', 'rounds_test.cpp', 'run_test.cpp', 'sampling_test.cpp', 'send_window_test.cpp', 'status_test.cpp', 'timeouts_test.cpp', 'transfer_test.cpp', 'user_settings_test.cpp'],
  dependencies: [sgd_replica_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
# Alone: it counts what the whole program allocates.
sgd_replica_allocation_test = executable('sgd_replica_allocation_test', ['main.cpp', 'allocation_test.cpp'],
  dependencies: [sgd_replica_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
