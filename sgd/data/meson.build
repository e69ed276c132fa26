sgd_data_lib = static_library('hogwild_sgd_data',
  ['../base/array.cpp', '../base/byte_io.cpp', 'formats/cache_file.cpp', 'formats/csr_file.cpp', 'features/csv_reader.cpp', 'data_source.cpp', 'dataset/dataset.cpp',
   'dataset/dataset_builder.cpp', '../base/decimal.cpp', 'training/declared_schema.cpp', 'training/feature_index.cpp', 'io/input_file.cpp', 'dataset/labels.cpp',
   'formats/rcv1.cpp', 'features/parse_date.cpp', 'features/table_reader.cpp', 'features/parse_values.cpp', 'features/fit.cpp', 'features/feature_names.cpp', 'features/recipe_file.cpp',
   'features/transform.cpp', 'dataset/spill.cpp', 'features/column_stats.cpp', 'load.cpp', 'training/standardization.cpp', 'formats/svmlight.cpp', 'formats/synthetic.cpp',
   '../base/text_buffer.cpp', 'io/line_reader.cpp', 'formats/svmlight_files.cpp', 'training/training_set_builder.cpp', 'training/training_rows.cpp'],
  include_directories: root_include, dependencies: [threads, boost, fmt, zlib, bzip2, zstd],
  cpp_args: meson.get_compiler('cpp').get_supported_arguments('-fvect-cost-model=cheap'))  # also vectorize loops of unknown length
sgd_data_dep = declare_dependency(link_with: sgd_data_lib, include_directories: root_include,
  dependencies: [threads, fmt, zlib, bzip2, zstd])
