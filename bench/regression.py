#!/usr/bin/env python3
"""Measures how parallel training affects the squared loss.

Prints how far the objective of several threads or nodes is above that of one thread, as "median (worst)".
"""

import argparse
import json
import pathlib
import statistics
import subprocess
import tempfile

from nodes import Swarm, wait_for_results


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", nargs="+")
    parser.add_argument("--hogwild", default="build/daemon/hogwild")
    parser.add_argument("--epochs", default="2")
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()

    def train(data, mode, count, seed):
        flags = ["--train", data, "--loss", "squared", "--lambda=1e-4", "--epochs", options.epochs, "--seed", str(seed)]
        if mode == "threads":
            return json.loads(
                subprocess.check_output([options.hogwild, "train", *flags, f"--threads={count}", "--report=-"])
            )["objective"]
        with tempfile.TemporaryDirectory() as directory:
            with Swarm(
                options.hogwild, pathlib.Path(directory), count, *flags, "--mode", mode, "--threads", 1
            ) as swarm:
                return wait_for_results(swarm)[0]["objective"]

    seeds = range(1, options.runs + 1)
    for data in options.data:
        baseline = statistics.median(train(data, "threads", 1, seed) for seed in seeds)
        print(data, end="")
        for mode, count in [("threads", 16), ("async", 4), ("async", 16), ("sync", 4), ("sync", 16)]:
            above = [100 * (train(data, mode, count, seed) / baseline - 1) for seed in seeds]
            print(f" | {mode} {count}: {statistics.median(above):+.1f} ({max(above):+.1f}) %", end="", flush=True)
        print()


if __name__ == "__main__":
    main()
