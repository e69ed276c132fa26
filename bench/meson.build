# A benchmark that is built on demand: ninja -C build bench/epoch_bench
executable('epoch_bench', 'speed/epoch_bench.cpp', dependencies: daemon_base_dep, build_by_default: false)
