# A benchmark that is built on demand: ninja -C build bench/epoch_bench
executable('epoch_bench', 'speed/epoch_bench.cpp', dependencies: daemon_base_dep, build_by_default: false)

# The program of the emulated machines, whose clock is as slow as their processors. It is linked after the
# ordinary program, so the benchmark can tell from its age whether it is up to date.
future_wait_symbol = '_ZNSt28__atomic_futex_unsigned_base26_M_futex_wait_until_steadyEPjjbNSt6chrono8duration' \
  + 'IlSt5ratioILl1ELl1EEEENS2_IlS3_ILl1ELl1000000000EEEE'
wrap_args = []
foreach symbol : ['_ZNSt6chrono3_V212steady_clock3nowEv', 'timerfd_settime', 'nanosleep', 'pthread_cond_clockwait',
                  future_wait_symbol]
  wrap_args += '-Wl,--wrap=' + symbol
endforeach
executable('hogwild-slow-clock', '../daemon/main.cpp', 'experiments/slow_clock.cpp', dependencies: daemon_dep,
  cpp_args: '-DHOGWILD_FUTURE_WAIT_SYMBOL="@0@"'.format(future_wait_symbol),
  link_args: program_link_args + wrap_args, link_depends: hogwild_program, build_by_default: false)
