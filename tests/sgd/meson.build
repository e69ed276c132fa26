# Data, learners and models.
sgd_learning_tests = files(
  'base/array_test.cpp', 'base/decimal_test.cpp', 'base/parallel_test.cpp', 'base/spline_test.cpp',
  'input/row_file_test.cpp', 'table/fit_column_test.cpp', 'data/column_scale_test.cpp', 'table/csv_test.cpp',
  'data/dense_layout_test.cpp', 'data/labels_test.cpp', 'data/line_reader_test.cpp', 'input/load_test.cpp',
  'table/parse_values_test.cpp', 'table/recipe_test.cpp', 'data/standardization_test.cpp', 'table/table_source_test.cpp',
  'table/frame_file_test.cpp', 'table/shard_statistics_test.cpp',
  'table/table_stream_test.cpp', 'table/tokenizer_test.cpp', 'data/train_test_split_test.cpp', 'data/training_rows_test.cpp',
  'learn/class_weight_test.cpp', 'learn/convergence_test.cpp', 'learn/dense_rows_test.cpp',
  'learn/evaluation_report_test.cpp', 'learn/kernels_test.cpp', 'learn/local_model_test.cpp', 'finish/mean_loss_test.cpp',
  'learn/metrics_test.cpp', 'learn/pending_delta_test.cpp', 'learn/round_barrier_test.cpp', 'learn/row_queue_test.cpp',
  'learn/shared_sums_test.cpp', 'finish/solver_test.cpp', 'learn/row_block_test.cpp', 'learn/target_scale_test.cpp', 'learn/weights_test.cpp',
  'learn/losses_test.cpp', 'learn/probability_test.cpp', 'learn/vector_math_test.cpp', 'learn/worker_test.cpp',
  'model/export_test.cpp', 'model/feature_importance_test.cpp', 'model/model_file_test.cpp',
  'model/prediction_table_test.cpp', 'model/predictor_test.cpp')
sgd_learning_tests += files('learn/tsan_timed_lock.cpp')

# Jobs, and the protocol of a run.
sgd_run_tests = files(
  'base/codec_test.cpp',
  'sampling/block_counts_test.cpp', 'sampling/block_sampler_test.cpp', 'sampling/sampling_test.cpp',
  'job/data_summary_test.cpp', 'job/defaults_test.cpp', 'job/divergence_test.cpp', 'job/repeated_work_test.cpp',
  'job/job_test.cpp', 'job/stages_test.cpp', 'train/train_test.cpp',
  'job/summary_constants_test.cpp',
  'replica/delta_log_test.cpp', 'replica/delta_test.cpp', 'replica/replica_test.cpp', 'replica/seq_window_test.cpp',
  'cluster/bootstrap_test.cpp', 'cluster/evaluator_test.cpp', 'cluster/heartbeat_test.cpp', 'cluster/coordinator_test.cpp',
  'cluster/lifecycle_test.cpp', 'cluster/pace_monitor_test.cpp',
  'cluster/rounds_test.cpp', 'cluster/run_test.cpp', 'cluster/send_window_test.cpp', 'cluster/snapshot_test.cpp',
  'cluster/steps_test.cpp', 'cluster/timeouts_test.cpp', 'cluster/transfer_test.cpp')
