sgd_model_test = executable('sgd_model_test',
  ['main.cpp', 'binary_model_test.cpp', 'feature_importance_test.cpp', 'model_file_test.cpp', 'predictor_test.cpp'],
  dependencies: [sgd_model_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
