sgd_learn_test = executable('sgd_learn_test',
  ['main.cpp', 'class_weight_test.cpp', 'cluster_test.cpp', 'kernels_test.cpp', 'measures_test.cpp', 'model_test.cpp', 'own_work_test.cpp', 'private_replica_test.cpp', 'published_sums_test.cpp', 'round_board_test.cpp',
   'row_queue_test.cpp', 'sigmoid_test.cpp', 'target_test.cpp', 'tsan_timed_lock.cpp', 'worker_test.cpp'],
  dependencies: [sgd_learn_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
