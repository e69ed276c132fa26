sgd_model_lib = static_library('hogwild_sgd_model',
  ['binary_model.cpp', 'feature_importance.cpp', 'model_file.cpp', 'prediction_table.cpp', 'predictor.cpp'],
  include_directories: root_include, dependencies: [sgd_learn_dep, eigen, threads])
sgd_model_dep = declare_dependency(link_with: sgd_model_lib, include_directories: root_include,
  dependencies: [sgd_learn_dep, threads])
