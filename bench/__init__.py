"""The benchmarks of hogwild. `python3 -m bench` lists them, and README.md has their results."""
