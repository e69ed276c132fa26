"""The measurements of docs/performance.md.

For the benchmark `machines`, `plan` lists the runs, and `data` provides their files. `runner` measures each run on the
machines of `emulation`, with the help of `meter`, and `peer_runner` does so for Vowpal Wabbit. The results go to the
`store` at once, from which `tables`, `costs` and `plot` format them. `real_files` has the data of `phases`.
slow_clock.cpp gives the nodes a clock that is as slow as their emulated processors.
`parts` runs the benchmarks of the page, and `pages` writes their results into the documents.
"""
