"""The measurements of docs/performance.md.

For the benchmark `machines`, `plan` lists the runs, `data` provides their files, and `runner` measures each. Its results
go to the `store` at once, from which `tables` and `plot` format them. `real_files` has the data of `phases`.
`parts` runs the benchmarks of the page, and `pages` writes their results into the documents.
"""
