sgd_data_test = executable('sgd_data_test',
  ['main.cpp', '../base/array_test.cpp', 'cache_test.cpp', 'csv_test.cpp', '../base/decimal_test.cpp', 'train_test_split_test.cpp', 'labels_test.cpp',
   '../base/parallel_test.cpp', 'parse_values_test.cpp', 'recipe_test.cpp', 'load_test.cpp', 'standardization_test.cpp', 'line_reader_test.cpp',
   'training_rows_test.cpp'],
  dependencies: [sgd_data_dep, boost_test, openssl, zlib], cpp_args: unoptimized, include_directories: root_include)

# Seeded fuzz tests on mutated and forged input. HOGWILD_FUZZ_CASES sets the cases per test.
sgd_data_fuzz_test = executable('sgd_data_fuzz_test',
  ['main.cpp', 'fuzz_test.cpp'],
  dependencies: [sgd_data_dep, boost_test, zlib], cpp_args: unoptimized, include_directories: root_include)
