sgd_data_test = executable('sgd_data_test',
  ['main.cpp', 'array_test.cpp', 'parallel_test.cpp', 'cache_test.cpp', 'csr_file_test.cpp', 'csv_test.cpp', 'decimal_test.cpp', 'declared_shape_test.cpp', 'feature_order_test.cpp',
   'fingerprint_test.cpp',
   'held_out_test.cpp', 'labels_test.cpp', 'raw_date_test.cpp', 'raw_values_test.cpp', 'recipe_test.cpp', 'source_test.cpp', 'standardization_test.cpp', 'text_files_test.cpp',
   'synthetic_test.cpp', 'text_blocks_test.cpp', 'training_builder_test.cpp', 'training_rows_test.cpp'],
  dependencies: [sgd_data_dep, boost_test, openssl, zlib], cpp_args: unoptimized, include_directories: root_include)
test('sgd_data', sgd_data_test, timeout: 300)

# Changed and forged input, from seeds: HOGWILD_FUZZ_CASES many of each kind.
sgd_data_fuzz_test = executable('sgd_data_fuzz_test',
  ['main.cpp', 'cache_fuzz_test.cpp', 'csr_fuzz_test.cpp', 'recipe_fuzz_test.cpp', 'text_fuzz_test.cpp'],
  dependencies: [sgd_data_dep, boost_test, zlib], cpp_args: unoptimized, include_directories: root_include)
test('sgd_data_fuzz', sgd_data_fuzz_test, timeout: 300)
