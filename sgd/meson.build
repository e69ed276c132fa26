# Each library is compiled as one unit in unity builds. tests/layers.txt says which folder may include which.

data_args = meson.get_compiler('cpp').get_supported_arguments('-fvect-cost-model=cheap')  # also vectorize loops of unknown length
data_deps = [threads, boost, fmt, zlib, bzip2, zstd, lzma, utf8proc]
sgd_rows_lib = static_library('hogwild_sgd_rows',
  files(
    'base/array.cpp', 'base/byte_io.cpp', 'base/decimal.cpp', 'base/parallel.cpp', 'base/strings.cpp', 'base/text_buffer.cpp',
    'data/io/input_file.cpp', 'data/io/line_reader.cpp',
    'data/dataset/dataset.cpp', 'data/dataset/dataset_builder.cpp', 'data/dataset/labels.cpp', 'data/dataset/row_matrix.cpp',
    'data/dataset/spill.cpp',
    'data/training/column_scale.cpp', 'data/training/declared_schema.cpp', 'data/training/feature_index.cpp', 'data/training/standardization.cpp',
    'data/training/row_buckets.cpp', 'data/training/training_rows.cpp', 'data/training/training_set_builder.cpp', 'data/training/value_sketch.cpp',
    'data/formats/cache_file.cpp', 'data/formats/csr_file.cpp', 'data/formats/npy_array.cpp', 'data/formats/npy_file.cpp',
    'data/formats/rcv1.cpp', 'data/formats/svmlight.cpp', 'data/formats/svmlight_files.cpp', 'data/formats/synthetic.cpp'),
  include_directories: root_include, dependencies: data_deps, cpp_args: data_args, override_options: ['unity_size=30'])
sgd_data_lib = static_library('hogwild_sgd_data',
  files(
    'data/features/column_inference.cpp', 'data/features/csv_reader.cpp', 'data/features/feature_names.cpp',
    'data/features/parse_date.cpp', 'data/features/parse_values.cpp', 'data/features/recipe_file.cpp',
    'data/features/recipe_fitter.cpp', 'data/features/row_converter.cpp', 'data/features/table_file.cpp',
    'data/features/table_loader.cpp', 'data/features/table_stats.cpp', 'data/features/table_stream.cpp',
    'data/features/tokenizer.cpp',
    'data/data_source.cpp', 'data/load.cpp'),
  include_directories: root_include, dependencies: data_deps, cpp_args: data_args, override_options: ['unity_size=8'])
sgd_data_dep = declare_dependency(link_with: [sgd_data_lib, sgd_rows_lib], include_directories: root_include, dependencies: data_deps)

# The model's bits must not depend on whether the compiler uses fused multiply-add.
sgd_weights_lib = static_library('hogwild_sgd_weights', 'learn/rule/weights.cpp',
  include_directories: root_include, cpp_args: ['-O3', '-ffp-contract=off'])
# The compiler vectorizes the kernels' loops only if no operation may set errno or trap.
learn_args = ['-O3', '-fno-math-errno', '-fno-trapping-math']
# These files compile the same code for different instruction sets, so they must not share a unit.
sgd_kernels_lib = static_library('hogwild_sgd_kernels', 'learn/kernels/avx2.cpp', 'learn/kernels/portable.cpp',
  include_directories: root_include, dependencies: [eigen, sgd_data_dep], cpp_args: learn_args, override_options: ['unity=off'])
# Eigen's products for dense rows, once for each instruction set. The file says why it needs libraries of its own.
dense_variants = {'Portable': []}
if host_machine.cpu_family() == 'x86_64'
  dense_variants += {'Avx2': ['-mavx2', '-mfma']}
endif
sgd_dense_libs = []
foreach name, flags : dense_variants
  sgd_dense_libs += static_library('hogwild_sgd_dense_' + name.to_lower(), 'learn/kernels/dense_products.cpp',
    include_directories: root_include, dependencies: eigen, override_options: ['unity=off'],
    cpp_args: data_args + flags + ['-DHOGWILD_DENSE_KERNELS=k@0@DenseKernels'.format(name)])
endforeach
sgd_learn_lib = static_library('hogwild_sgd_learn',
  files(
    'learn/rule/class_weight.cpp', 'learn/rule/shared_sums.cpp', 'learn/rule/target_scale.cpp', 'learn/rule/update_rule.cpp',
    'learn/kernels/kernels.cpp', 'learn/kernels/row_products.cpp',
    'learn/workers/local_model.cpp', 'learn/workers/pending_delta.cpp', 'learn/workers/round_barrier.cpp',
    'learn/workers/row_queue.cpp', 'learn/workers/worker.cpp',
    'learn/metrics/calibration.cpp', 'learn/metrics/evaluate.cpp', 'learn/metrics/evaluation_report.cpp',
    'learn/metrics/history.cpp', 'learn/metrics/metrics.cpp'),
  include_directories: root_include, dependencies: [eigen, sgd_data_dep], cpp_args: learn_args)
sgd_solver_lib = static_library('hogwild_sgd_solver',
  files(
    'learn/solver/kronecker_hessian.cpp', 'learn/solver/mean_loss.cpp', 'learn/solver/problem_size.cpp',
    'learn/solver/quadratic_model.cpp', 'learn/solver/row_loss.cpp', 'learn/solver/solver.cpp', 'job/initial_gradients.cpp'),
  include_directories: root_include, dependencies: [eigen, sgd_data_dep], cpp_args: data_args)
sgd_learn_dep = declare_dependency(link_with: [sgd_solver_lib, sgd_learn_lib, sgd_kernels_lib, sgd_weights_lib] + sgd_dense_libs,
  dependencies: sgd_data_dep)

sgd_model_lib = static_library('hogwild_sgd_model',
  files(
    'model/binary_model.cpp', 'model/feature_importance.cpp', 'model/model_file.cpp', 'model/prediction_table.cpp',
    'model/predictor.cpp'),
  dependencies: [sgd_learn_dep, eigen])
sgd_model_dep = declare_dependency(link_with: sgd_model_lib, dependencies: sgd_learn_dep)

# The code that `hogwild train` and nodes share. It contains no network protocol.
sgd_job_lib = static_library('hogwild_sgd_job',
  files(
    'sampling/block_counts.cpp', 'sampling/block_sampler.cpp', 'sampling/segment_sampler.cpp',
    'job/data_summary.cpp', 'job/defaults.cpp', 'job/exact_finish.cpp', 'job/export_model.cpp',
    'job/hyperparameters.cpp', 'job/repeated_work.cpp', 'job/run_spec.cpp', 'job/settings.cpp',
    'job/summary_collector.cpp', 'job/summary_constants.cpp'),
  dependencies: sgd_model_dep)
sgd_job_dep = declare_dependency(link_with: sgd_job_lib, dependencies: sgd_model_dep)

sgd_run_lib = static_library('hogwild_sgd_run',
  files(
    'replica/delta.cpp', 'replica/delta_log.cpp', 'replica/nack_timer.cpp', 'replica/replica.cpp', 'replica/seq_window.cpp',
    'run/messages/heartbeat.cpp', 'run/messages/round_messages.cpp', 'run/messages/snapshot.cpp',
    'run/state/evaluator.cpp', 'run/state/lifecycle.cpp', 'run/state/peers.cpp', 'run/state/run_context.cpp',
    'run/state/timeouts.cpp', 'run/state/transfer.cpp',
    'run/steps/anti_entropy.cpp', 'run/steps/bootstrap.cpp', 'run/steps/compatibility.cpp', 'run/steps/departure.cpp',
    'run/steps/first_snapshot.cpp', 'run/steps/holdouts.cpp', 'run/steps/row_feeder.cpp', 'run/steps/stop_rules.cpp',
    'run/steps/termination.cpp',
    'run/async/async_mode.cpp', 'run/async/send_window.cpp', 'run/sync/rounds.cpp', 'run/sync/sync_mode.cpp',
    'run/run.cpp', 'run/run_heartbeat.cpp', 'run/run_join.cpp', 'run/run_transfer.cpp'),
  dependencies: sgd_job_dep, override_options: ['unity_size=16'])
sgd_run_dep = declare_dependency(link_with: sgd_run_lib, dependencies: sgd_job_dep)
