# Hogwild! SGD: the losses, the update rule, the workers and the metrics.
sgd_learn_deps = [sgd_rows_dep, eigen]
sgd_learn_sources = files(
  'kernels/block_loss.cpp',
  'kernels/dense_products.cpp',
  'kernels/kernels.cpp',
  'kernels/row_block.cpp',
  'losses/loss.cpp',
  'metrics/evaluate.cpp',
  'metrics/evaluation_report.cpp',
  'metrics/history.cpp',
  'metrics/metric_sums.cpp',
  'metrics/metrics.cpp',
  'metrics/ranking.cpp',
  'rule/class_weight.cpp',
  'rule/finite.cpp',
  'rule/gradient_sums.cpp',
  'rule/shared_sums.cpp',
  'rule/solution.cpp',
  'rule/target_scale.cpp',
  'rule/update_rule.cpp',
  'rule/validation_rows.cpp',
  'rule/weight_pattern.cpp',
  'rule/weights.cpp',
  'workers/atomic_tiles.cpp',
  'workers/local_model.cpp',
  'workers/pending_delta.cpp',
  'workers/pending_scalars.cpp',
  'workers/round_barrier.cpp',
  'workers/row_queue.cpp',
  'workers/worker.cpp',
)

sgd_learn_lib = static_library('hogwild_sgd_learn', sgd_learn_sources, dependencies: sgd_learn_deps,
  cpp_args: '-DHOGWILD_DENSE_KERNELS=kPortableDenseKernels')

# The kernels are the innermost loops of training, and the only code with its own optimization level and instruction sets.
# On x86-64, they may also use fused multiply-add.
is_x86_64 = host_machine.cpu_family() == 'x86_64'
fused_args = is_x86_64 ? ['-ffp-contract=fast'] : []
kernel_args = fused_args + cpp.get_supported_arguments('-fvect-cost-model=dynamic')  # the default of -O3
kernel_options = ['optimization=3', 'unity=off']

# avx2.cpp and portable.cpp compile the same code for different instruction sets, so they must not share a unit.
kernel_libs = [static_library('hogwild_sgd_kernels', 'kernels/avx2.cpp', 'kernels/portable.cpp',
  dependencies: [root_dep, boost], cpp_args: kernel_args, override_options: kernel_options)]

# Eigen's products are compiled once more, for AVX2. The file says why Eigen is renamed.
if is_x86_64
  kernel_libs += static_library('hogwild_sgd_dense_avx2', 'kernels/dense_products.cpp', dependencies: [root_dep, eigen],
    cpp_args: fused_args + ['-mavx2', '-mfma', '-DHOGWILD_DENSE_KERNELS=kAvx2DenseKernels',
      '-DEigen=EigenFor_kAvx2DenseKernels', '-DEIGEN_NO_IO'],
    override_options: ['unity=off'])
endif

sgd_learn_dep = declare_dependency(link_with: [sgd_learn_lib, kernel_libs], dependencies: sgd_learn_deps)
