# Measurements, built on demand: ninja -C build bench/epoch_bench
executable('epoch_bench', 'epoch_bench.cpp', dependencies: program_dep, build_by_default: false)
executable('cluster_bench', 'cluster_bench.cpp', dependencies: [sgd_learn_dep, fmt], include_directories: root_include,
  build_by_default: false)
