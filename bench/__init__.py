"""The benchmarks of hogwild. `python3 -m bench` lists them, and docs/performance.md has their results."""
