# All nodes must compute identical weights, so the compiler must not use fused multiply-add.
sgd_weights_lib = static_library('hogwild_sgd_weights', ['rule/weights.cpp'],
  include_directories: root_include, cpp_args: ['-O3', '-ffp-contract=off'])
# The compiler vectorises the kernels only if no operation may set errno or trap.
learn_args = ['-O3', '-fno-math-errno', '-fno-trapping-math']
# These files compile the same templates for different instruction sets, so they must not share a unity build.
sgd_kernels_lib = static_library('hogwild_sgd_kernels', ['kernels/avx2.cpp', 'kernels/portable.cpp'],
  include_directories: root_include, dependencies: [eigen, sgd_data_dep, threads], cpp_args: learn_args, override_options: ['unity=off'])
sgd_learn_lib = static_library('hogwild_sgd_learn',
  ['rule/class_weight.cpp', 'metrics/evaluate.cpp', 'kernels/kernels.cpp', 'metrics/metrics.cpp', 'workers/pending_delta.cpp',
   'workers/local_model.cpp', 'rule/shared_sums.cpp', 'workers/round_barrier.cpp', 'workers/row_queue.cpp', 'rule/update_rule.cpp', 'metrics/calibration.cpp', 'rule/target_scale.cpp', 'workers/worker.cpp'],
  include_directories: root_include, dependencies: [eigen, sgd_data_dep, threads], cpp_args: learn_args)
sgd_learn_dep = declare_dependency(link_with: [sgd_learn_lib, sgd_kernels_lib, sgd_weights_lib],
  include_directories: root_include, dependencies: [sgd_data_dep, threads])
