"""The parts of `python3 -m bench table`.

`jobs` lists the jobs, and `rows` has the recipes for their files. `runner` trains a job and returns its result.
`results` reads, writes and compares results, and `results.txt` holds those of this commit.
"""
