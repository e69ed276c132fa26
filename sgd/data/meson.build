sgd_data_lib = static_library('hogwild_sgd_data',
  ['array.cpp', 'bytes.cpp', 'cache.cpp', 'csr_file.cpp', 'csv.cpp', 'data_source.cpp', 'dataset.cpp',
   'dataset_builder.cpp', 'decimal.cpp', 'declared_shape.cpp', 'feature_order.cpp', 'input.cpp', 'labels.cpp',
   'lyrl2004.cpp', 'raw_date.cpp', 'raw_records.cpp', 'raw_values.cpp', 'recipe_fit.cpp', 'recipe_names.cpp', 'recipe_text.cpp',
   'recipe_transform.cpp', 'row_room.cpp', 'seen_column.cpp', 'source.cpp', 'standardization.cpp', 'svmlight.cpp', 'synthetic.cpp',
   'text.cpp', 'text_blocks.cpp', 'text_files.cpp', 'training_builder.cpp', 'training_rows.cpp'],
  include_directories: root_include, dependencies: [threads, boost, fmt, zlib, bzip2, zstd],
  cpp_args: meson.get_compiler('cpp').get_supported_arguments('-fvect-cost-model=cheap'))  # also vectorize loops of unknown length
sgd_data_dep = declare_dependency(link_with: sgd_data_lib, include_directories: root_include,
  dependencies: [threads, fmt, zlib, bzip2, zstd])
