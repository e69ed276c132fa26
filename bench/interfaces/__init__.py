"""The parts of the benchmark `interfaces`.

`rows` lists the comparisons, and `inputs` provides their data. `tasks` turns a row into contestants, which are hogwild
and the peers of `bench.peers`. `timing` lets them take turns, and `results` stores and prints the outcome.
"""
