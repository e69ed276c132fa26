# A benchmark that is built on demand: ninja -C build bench/epoch_bench
executable('epoch_bench', 'speed/epoch_bench.cpp', dependencies: program_dep, build_by_default: false)
