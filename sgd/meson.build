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
  'table/values/arrow_batch.cpp', 'table/values/parse_date.cpp', 'table/values/parse_values.cpp',
  'table/values/record_batch.cpp', 'table/values/tokenizer.cpp',
  'table/columns/categorical_column.cpp', 'table/columns/column_input.cpp', 'table/columns/column_sample.cpp',
  'table/columns/date_column.cpp', 'table/columns/exposure_column.cpp', 'table/columns/feature_block.cpp',
  'table/columns/group_column.cpp',
  'table/columns/ignored_column.cpp', 'table/columns/number_scale.cpp', 'table/columns/numeric_column.cpp',
  'table/columns/table_stats.cpp', 'table/columns/text_column.cpp', 'table/columns/weight_column.cpp',
  'table/crosses/cross.cpp', 'table/crosses/factor.cpp',
  'table/search/additive_model.cpp', 'table/search/cell_gain.cpp', 'table/search/search_sample.cpp',
  'table/readers/batch_reader.cpp', 'table/csv/csv_reader.cpp',
  'table/features/feature_names.cpp', 'table/features/label_reader.cpp',
  'table/fitting/column_profile.cpp', 'table/fitting/distinct_values.cpp', 'table/fitting/sample_summary.cpp',
  'input/formats/row_file.cpp', 'input/formats/npy_file.cpp', 'input/formats/svmlight.cpp',
  'input/formats/synthetic.cpp',
  'data/training/column_scale.cpp', 'data/training/feature_index.cpp', 'data/training/feature_totals.cpp',
  'data/training/standardization.cpp', 'data/training/training_rows.cpp', 'data/training/encoding.cpp',
  'data/training/column_summary.cpp', 'data/training/rare_features.cpp', 'data/training/value_sketch.cpp',
  'job/data_summary.cpp', 'job/export_model.cpp', 'job/summarize_rows.cpp', 'job/summary_constants.cpp',
  'job/stages/leak_warning.cpp',
  'finish/passes/sparse_floats.cpp', 'learn/rule/finite.cpp',
  'model/contributions.cpp', 'model/decomposition.cpp', 'model/predictor.cpp', 'model/term_layout.cpp',
  'replica/delta.cpp', 'replica/delta_log.cpp', 'replica/replica.cpp', 'replica/seq_window.cpp',
  'sampling/block_counts.cpp')

# The learner, and everything else that needs Eigen.
sgd_learn_sources = files(
  'input/formats/npy_array.cpp',
  'job/continuation.cpp', 'job/stages/column_shares.cpp', 'job/stages/term_means.cpp',
  'learn/kernels/block_loss.cpp', 'learn/kernels/dense_products.cpp', 'learn/kernels/kernels.cpp',
  'learn/kernels/row_block.cpp',
  'learn/losses/loss.cpp',
  'learn/metrics/evaluate.cpp', 'learn/metrics/metric_sums.cpp', 'learn/metrics/metrics.cpp',
  'learn/rule/shared_sums.cpp', 'learn/rule/target_scale.cpp', 'learn/rule/validation_rows.cpp',
  'learn/rule/solution.cpp', 'learn/rule/weights.cpp',
  'finish/passes/block_summers.cpp', 'finish/passes/census.cpp', 'finish/passes/pass_vector.cpp',
  'finish/methods/diagonal_preconditioner.cpp', 'finish/methods/laplace_prior.cpp',
  'finish/methods/kronecker_preconditioner.cpp', 'finish/methods/lasso.cpp', 'finish/methods/lbfgs.cpp',
  'finish/methods/mean_loss.cpp', 'finish/methods/newton.cpp', 'finish/methods/orthant_lbfgs.cpp',
  'finish/methods/parameter_tiles.cpp', 'finish/methods/regularized_hessian.cpp',
  'finish/solver/evidence.cpp', 'finish/solver/l2_revision.cpp', 'finish/solver/minimizer.cpp', 'finish/solver/model_conversion.cpp',
  'finish/solver/solver.cpp',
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
parquet_program = configure_file(input: 'table/parquet/parquet_program.cpp.in', output: 'parquet_program.cpp',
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
  'input/data_source.cpp', 'table/table_source.cpp',
  'data/dataset/row_store.cpp', 'data/dataset/source.cpp',
  'table/columns/column.cpp',
  'table/readers/frame_file.cpp', 'table/recipe/input_schema.cpp', 'table/recipe/recipe.cpp',
  'table/features/row_converter.cpp', 'table/readers/table_file.cpp', 'table/features/table_notes.cpp',
  'table/readers/table_stream.cpp', 'table/readers/text_table.cpp',
  'table/fitting/fit_column.cpp', 'table/fitting/recipe_fitter.cpp', 'table/fitting/recipe_fitter_labels.cpp',
  'table/fitting/recipe_fitter_shards.cpp', 'table/fitting/shard_statistics.cpp',
  'table/fitting/table_profile.cpp', 'table/fitting/undecided_columns.cpp', 'table/fitting/given_crosses.cpp',
  'table/search/cross_search.cpp',
  'input/formats/rcv1.cpp', 'input/formats/svmlight_source.cpp',
  'data/io/archive.cpp', 'data/io/file_type.cpp', 'data/io/input_file.cpp',
  'data/io/line_reader.cpp', 'data/io/storage_call.cpp',
  'table/parquet/parquet_table.cpp', 'table/parquet/python_process.cpp',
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
  'finish/passes/pass_request.cpp', 'finish/passes/problem.cpp', 'finish/passes/sum_rows.cpp',
  'finish/solver/lambda_search.cpp', 'finish/solver/plan.cpp', 'finish/solver/solver_state.cpp',
  'learn/rule/class_weight.cpp', 'learn/rule/update_rule.cpp',
  'learn/workers/round_barrier.cpp',
  'model/feature_importance.cpp', 'model/liblinear.cpp', 'model/model_file.cpp', 'model/prediction_table.cpp',
  'model/term_charts.cpp',
  'replica/nack_timer.cpp',
  'cluster/end/departure.cpp', 'cluster/end/final_reductions.cpp', 'cluster/end/termination.cpp',
  'cluster/member/attendance.cpp', 'cluster/member/evaluator.cpp', 'cluster/member/lifecycle.cpp',
  'cluster/member/local_member.cpp', 'cluster/member/peers.cpp', 'cluster/member/run_context.cpp',
  'cluster/member/timeouts.cpp', 'cluster/member/transfer.cpp',
  'cluster/messages/rpc_stream.cpp', 'cluster/messages/heartbeat.cpp', 'cluster/messages/round_messages.cpp', 'cluster/messages/snapshot.cpp',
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
