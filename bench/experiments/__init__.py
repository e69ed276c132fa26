"""The experiments of docs/experiments.md.

`plan` lists the runs of each experiment, and `data` provides their files. `runner` measures hogwild, and `vw` and
`mllib` measure the peers. Each result goes to the `store` at once. `figures`, `tables` and `cost_model` read only the
store. The benchmark `machines` measures, and `plots` updates the documents.
"""
