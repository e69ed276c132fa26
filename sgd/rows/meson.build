# Reads bytes, and stores, scales and shuffles the rows.
sgd_rows_deps = [sgd_base_dep, boost_json, bzip2, lzma, zlib, zstd]
sgd_rows_sources = files(
  'dataset/labels.cpp',
  'dataset/row_batch.cpp',
  'dataset/row_matrix.cpp',
  'dataset/row_selection.cpp',
  'dataset/row_store.cpp',
  'dataset/source.cpp',
  'dataset/spelling.cpp',
  'io/archive.cpp',
  'io/file_type.cpp',
  'io/input_file.cpp',
  'io/input_sizes.cpp',
  'io/line_reader.cpp',
  'io/progress.cpp',
  'io/storage_call.cpp',
  'survey/close_columns.cpp',
  'survey/label_profiles.cpp',
  'survey/task_guess.cpp',
  'training/class_pairs.cpp',
  'training/column_scale.cpp',
  'training/column_summary.cpp',
  'training/encoding.cpp',
  'training/extreme_values.cpp',
  'training/feature_index.cpp',
  'training/feature_totals.cpp',
  'training/placeholder_rule.cpp',
  'training/rare_features.cpp',
  'training/row_sampler.cpp',
  'training/row_sorter.cpp',
  'training/standardization.cpp',
  'training/training_rows.cpp',
  'training/value_sketch.cpp',
)

sgd_rows_lib = static_library('hogwild_sgd_rows', sgd_rows_sources, dependencies: sgd_rows_deps)
sgd_rows_dep = declare_dependency(link_with: sgd_rows_lib, dependencies: sgd_rows_deps)
