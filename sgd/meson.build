sgd_deps = [threads, boost, boost_json, fmt, zlib, bzip2, zstd, lzma, utf8proc, xxhash]
loop_args = [
  '-fno-math-errno', '-fno-trapping-math',  # an operation that may set errno or trap prevents vectorization
  '-falign-loops=32',  # a short loop that crosses a cache line can take twice as long
]
# With this, -O2 also vectorizes loops of unknown length.
vectorize_args = meson.get_compiler('cpp').get_supported_arguments('-fvect-cost-model=cheap')

# The code that reads, converts, predicts and replicates, once for each row or delta.
sgd_rows_sources = files(
  'base/block_hash.cpp', 'base/byte_io.cpp', 'base/decimal.cpp',
  'base/spline.cpp', 'base/text_buffer.cpp',
  'data/dataset/row_batch.cpp', 'data/dataset/row_selection.cpp', 'data/dataset/labels.cpp',
  'data/dataset/row_matrix.cpp',
  'data/values/arrow_batch.cpp', 'data/values/parse_date.cpp', 'data/values/parse_values.cpp',
  'data/values/record_batch.cpp', 'data/values/tokenizer.cpp',
  'data/columns/categorical_column.cpp', 'data/columns/column_input.cpp', 'data/columns/column_sample.cpp',
  'data/columns/date_column.cpp', 'data/columns/exposure_column.cpp', 'data/columns/feature_block.cpp',
  'data/columns/group_column.cpp',
  'data/columns/ignored_column.cpp', 'data/columns/number_scale.cpp', 'data/columns/numeric_column.cpp',
  'data/columns/table_stats.cpp', 'data/columns/text_column.cpp', 'data/columns/weight_column.cpp',
  'data/crosses/cross.cpp', 'data/crosses/factor.cpp',
  'data/search/additive_model.cpp', 'data/search/cell_gain.cpp', 'data/search/search_sample.cpp',
  'data/features/batch_reader.cpp', 'data/features/csv_reader.cpp',
  'data/features/feature_names.cpp', 'data/features/label_reader.cpp',
  'data/fitting/column_profile.cpp', 'data/fitting/distinct_values.cpp', 'data/fitting/sample_summary.cpp',
  'data/formats/row_file.cpp', 'data/formats/npy_file.cpp', 'data/formats/svmlight.cpp',
  'data/formats/synthetic.cpp',
  'data/training/column_scale.cpp', 'data/training/feature_index.cpp', 'data/training/feature_totals.cpp',
  'data/training/standardization.cpp', 'data/training/training_rows.cpp', 'data/training/encoding.cpp',
  'data/training/column_summary.cpp', 'data/training/rare_features.cpp', 'data/training/value_sketch.cpp',
  'job/data_summary.cpp', 'job/export_model.cpp', 'job/summarize_rows.cpp', 'job/summary_constants.cpp',
  'job/stages/leak_warning.cpp',
  'learn/passes/sparse_floats.cpp', 'learn/rule/finite.cpp',
  'model/contributions.cpp', 'model/decomposition.cpp', 'model/predictor.cpp', 'model/term_layout.cpp',
  'replica/delta.cpp', 'replica/delta_log.cpp', 'replica/replica.cpp', 'replica/seq_window.cpp',
  'sampling/block_counts.cpp')

# The learner, and everything else that needs Eigen.
sgd_learn_sources = files(
  'data/formats/npy_array.cpp',
  'job/continuation.cpp', 'job/stages/column_shares.cpp', 'job/stages/term_means.cpp',
  'learn/kernels/block_loss.cpp', 'learn/kernels/dense_products.cpp', 'learn/kernels/kernels.cpp',
  'learn/kernels/row_block.cpp',
  'learn/losses/loss.cpp',
  'learn/metrics/evaluate.cpp', 'learn/metrics/metric_sums.cpp', 'learn/metrics/metrics.cpp',
  'learn/rule/shared_sums.cpp', 'learn/rule/target_scale.cpp', 'learn/rule/validation_rows.cpp',
  'learn/rule/solution.cpp', 'learn/rule/weights.cpp',
  'learn/passes/block_summers.cpp', 'learn/passes/census.cpp', 'learn/passes/pass_vector.cpp',
  'learn/methods/diagonal_preconditioner.cpp', 'learn/methods/laplace_prior.cpp',
  'learn/methods/kronecker_preconditioner.cpp', 'learn/methods/lasso.cpp', 'learn/methods/lbfgs.cpp',
  'learn/methods/mean_loss.cpp', 'learn/methods/newton.cpp', 'learn/methods/orthant_lbfgs.cpp',
  'learn/methods/parameter_tiles.cpp', 'learn/methods/regularized_hessian.cpp',
  'learn/solver/evidence.cpp', 'learn/solver/l2_revision.cpp', 'learn/solver/minimizer.cpp', 'learn/solver/model_conversion.cpp',
  'learn/solver/solver.cpp',
  'learn/workers/local_model.cpp', 'learn/workers/pending_delta.cpp', 'learn/workers/row_queue.cpp',
  'learn/workers/worker.cpp')

sgd_loops_lib = static_library('hogwild_sgd_loops', sgd_rows_sources, sgd_learn_sources,
  include_directories: root_include, dependencies: [sgd_deps, absl_time, eigen],
  # The bits of the weights must not depend on whether the compiler uses fused multiply-add.
  cpp_args: loop_args + vectorize_args + ['-ffp-contract=off', '-DHOGWILD_DENSE_KERNELS=kPortableDenseKernels'])

# These files compile the same code for different instruction sets, so they must not share a unit.
sgd_kernels_lib = static_library('hogwild_sgd_kernels', 'learn/kernels/avx2.cpp', 'learn/kernels/portable.cpp',
  include_directories: root_include, cpp_args: loop_args + ['-O3'], override_options: ['unity=off'])

# The source code of the child process that reads Parquet.
parquet_program = configure_file(input: 'data/parquet/parquet_program.cpp.in', output: 'parquet_program.cpp',
  configuration: {
    'arrow': import('fs').read('../python/hogwild/_arrow.py'),
    'parquet': import('fs').read('../python/hogwild/_parquet.py')})

sgd_libs = [sgd_loops_lib, sgd_kernels_lib, static_library('hogwild_parquet_program', parquet_program)]
if host_machine.cpu_family() == 'x86_64'
  # Eigen's products once more, for AVX2. The file says why Eigen is renamed.
  sgd_libs += static_library('hogwild_sgd_dense_avx2', 'learn/kernels/dense_products.cpp',
    include_directories: root_include, dependencies: eigen, override_options: ['unity=off'],
    cpp_args: loop_args + vectorize_args + ['-mavx2', '-mfma', '-DHOGWILD_DENSE_KERNELS=kAvx2DenseKernels',
      '-DEigen=EigenFor_kAvx2DenseKernels', '-DEIGEN_NO_IO'])
endif

# The code that plans and steers a run. daemon/meson.build compiles it together with the rest of the logic of a node.
sgd_control_sources = files(
  'base/array.cpp', 'base/array_pool.cpp', 'base/parallel.cpp', 'base/strings.cpp',
  'data/data_source.cpp', 'data/table_source.cpp',
  'data/dataset/row_store.cpp', 'data/dataset/source.cpp',
  'data/columns/column.cpp',
  'data/features/frame_file.cpp', 'data/features/input_schema.cpp', 'data/features/recipe.cpp',
  'data/features/row_converter.cpp', 'data/features/table_file.cpp', 'data/features/table_notes.cpp',
  'data/features/table_stream.cpp', 'data/features/text_table.cpp',
  'data/fitting/fit_column.cpp', 'data/fitting/recipe_fitter.cpp', 'data/fitting/recipe_fitter_labels.cpp',
  'data/fitting/recipe_fitter_shards.cpp', 'data/fitting/table_evidence.cpp',
  'data/fitting/table_profile.cpp', 'data/fitting/undecided_columns.cpp', 'data/fitting/given_crosses.cpp',
  'data/search/cross_search.cpp',
  'data/formats/rcv1.cpp', 'data/formats/svmlight_source.cpp',
  'data/io/archive.cpp', 'data/io/file_type.cpp', 'data/io/input_file.cpp',
  'data/io/line_reader.cpp', 'data/io/storage_call.cpp',
  'data/parquet/parquet_table.cpp', 'data/parquet/python_process.cpp',
  'job/defaults.cpp', 'job/exact_finish.cpp', 'job/hyperparameters.cpp',
  'job/memory_estimate.cpp', 'job/stages/outcome.cpp', 'job/outlier_warning.cpp',
  'job/repeated_work.cpp', 'job/run_spec.cpp',
  'job/options/job.cpp', 'job/options/job_options.cpp', 'job/options/setting_values.cpp', 'job/options/settings.cpp',
  'job/stages/advice.cpp', 'job/stages/finalize.cpp', 'job/stages/divergence.cpp', 'job/stages/plan.cpp',
  'job/stages/reduction.cpp', 'job/stages/stepwise_evaluation.cpp', 'job/stages/stop_rule.cpp',
  'job/stages/initial_model_tester.cpp',
  'job/stages/update_check.cpp',
  'train/local_trainer.cpp', 'train/train.cpp', 'train/worker_pool.cpp',
  'learn/metrics/evaluation_report.cpp', 'learn/metrics/history.cpp',
  'learn/passes/pass_request.cpp', 'learn/passes/problem.cpp', 'learn/passes/sum_rows.cpp',
  'learn/solver/lambda_search.cpp', 'learn/solver/plan.cpp', 'learn/solver/solver_state.cpp',
  'learn/rule/class_weight.cpp', 'learn/rule/update_rule.cpp',
  'learn/workers/round_barrier.cpp',
  'model/feature_importance.cpp', 'model/liblinear.cpp', 'model/model_file.cpp', 'model/prediction_table.cpp',
  'model/term_charts.cpp',
  'replica/nack_timer.cpp',
  'cluster/end/departure.cpp', 'cluster/end/final_reductions.cpp', 'cluster/end/termination.cpp',
  'cluster/member/attendance.cpp', 'cluster/member/evaluator.cpp', 'cluster/member/lifecycle.cpp',
  'cluster/member/local_member.cpp', 'cluster/member/peers.cpp', 'cluster/member/run_context.cpp',
  'cluster/member/timeouts.cpp', 'cluster/member/transfer.cpp',
  'cluster/messages/exchange.cpp', 'cluster/messages/heartbeat.cpp', 'cluster/messages/round_messages.cpp', 'cluster/messages/snapshot.cpp',
  'cluster/reduce/collector.cpp', 'cluster/reduce/owners.cpp', 'cluster/reduce/pace_monitor.cpp',
  'cluster/reduce/server.cpp', 'cluster/reduce/tree_sum.cpp',
  'cluster/run.cpp', 'cluster/run_heartbeat.cpp', 'cluster/run_join.cpp', 'cluster/run_tick.cpp',
  'cluster/run_transfer.cpp',
  'cluster/start/bootstrap.cpp', 'cluster/start/compatibility.cpp', 'cluster/start/first_snapshot.cpp',
  'cluster/start/job_choice.cpp',
  'cluster/train/anti_entropy.cpp', 'cluster/train/async_mode.cpp', 'cluster/train/rounds.cpp',
  'cluster/train/row_feeder.cpp', 'cluster/train/send_window.cpp', 'cluster/train/stop_rules.cpp',
  'cluster/train/sync_mode.cpp',
  'sampling/block_sampler.cpp', 'sampling/partition_sampler.cpp')
