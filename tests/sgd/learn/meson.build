sgd_learn_test = executable('sgd_learn_test',
  ['main.cpp', 'class_weight_test.cpp', 'convergence_test.cpp', 'kernels_test.cpp', 'metrics_test.cpp', 'weights_test.cpp', 'pending_delta_test.cpp', 'local_model_test.cpp', 'shared_sums_test.cpp', 'round_barrier_test.cpp',
   'row_queue_test.cpp', 'calibration_test.cpp', 'target_scale_test.cpp', 'tsan_timed_lock.cpp', 'worker_test.cpp'],
  dependencies: [sgd_learn_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
