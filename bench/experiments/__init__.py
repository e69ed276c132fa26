"""The experiments of docs/internals/experiments.md.

`plan` lists the runs of each experiment, and `data` provides their files. `runner` measures hogwild, and `vw` measures
Vowpal Wabbit. Each result goes to the `store` at once. `tables`, `plot` and `estimate` read only the store, which holds
the results of one build. The benchmark `machines` measures, and `document` updates the tables and the plot.
`real_files` has the data of the benchmark `phases`.
"""
