"""The parts of the benchmark `peers`.

`jobs` lists the jobs, and `data` provides their files. `trainers` has hogwild and the peers, each with one choice of
settings. `search` tries these settings, and `runner` lets the chosen ones take turns, with the timing of
`bench.interfaces`. `tables` and `chart` show the results.
"""
