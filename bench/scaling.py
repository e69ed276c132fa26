#!/usr/bin/env python3
"""Time to 1 % of the optimum with N nodes, each held to a rate: what more machines bring.

    bench/scaling.py [--hogwild BIN] [--nodes 1,2,4,8] [--rate 20000] [--runs 1] [NODE FLAGS, such as --mode sync]
    bench/scaling.py --netlab tests/netlab/netlab [--loss 10%] ...

The nodes are processes of this machine; --rate makes them slow enough for its cores. With --netlab each is a host of its
own, in a network namespace that netlab creates, and --loss is lost of what leaves it. Each
point is a run that stops after a number of updates, and whose report has the objective over the training set. Time and
updates at the target are interpolated between the two runs around it, on a logarithmic scale of the distance to the optimum.
"""

import argparse
import math
import pathlib
import statistics
import subprocess
import tempfile

from nodes import OPTIMUM, Swarm, make_cache, results

TARGET = 1.01 * OPTIMUM


def run_once(options, directory, count, updates):
    """Seconds from the first update to the stop, updates, and the objective."""

    def where(number):
        return {"host": [options.netlab, "exec", number], "gossip": f"10.77.0.{number}:7420"} if options.netlab else {}

    with Swarm(
        options.hogwild,
        directory,
        count,
        "--train",
        directory / "train.hwd",
        "--threads",
        1,
        "--rate",
        options.rate,
        "--updates",
        updates,
        *(["--insecure"] if options.netlab else []),
        *options.more,
        where=where,
    ) as swarm:
        result = results(swarm)[0]
    return result["elapsed_seconds"], result["updates"], result["objective"]


def at_target(points):
    """(seconds, updates) at the target, from points (seconds, updates, objective) by updates."""
    below = next((i for i, point in enumerate(points) if point[2] <= TARGET), None)
    if below is None or below == 0:
        return points[-1 if below is None else 0][:2], below == 0
    first, second = points[below - 1], points[below]
    gap = [math.log(max(point[2] - OPTIMUM, 1e-9)) for point in (first, second)]
    share = (gap[0] - math.log(TARGET - OPTIMUM)) / (gap[0] - gap[1])
    return tuple(a + share * (b - a) for a, b in zip(first[:2], second[:2])), True


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hogwild", default="build/daemon/hogwild")
    parser.add_argument("--nodes", default="1,2,4,8")
    parser.add_argument("--rate", type=int, default=20000)
    parser.add_argument("--runs", type=int, default=1, help="of each point; the median counts")
    parser.add_argument("--netlab", type=pathlib.Path)
    parser.add_argument("--loss", help="such as 10%%; needs --netlab")
    parser.add_argument("--updates", default="80000,100000,120000,140000,160000,200000,240000")
    options, options.more = parser.parse_known_args()
    counts = [int(count) for count in options.nodes.split(",")]

    def netlab(*arguments):
        if options.netlab:
            subprocess.run([options.netlab, *arguments], check=True, stdout=subprocess.DEVNULL)

    with tempfile.TemporaryDirectory(prefix="hogwild-scaling-") as directory:
        directory = pathlib.Path(directory)
        make_cache(options.hogwild, "synth:rcv1", directory / "train.hwd")
        print(f"{'nodes':>5} {'seconds':>8} {'updates':>8} {'speed-up':>8}   at the target, objective {TARGET:.5f}")
        alone = None
        netlab("up", str(max(counts)))
        try:
            if options.loss:
                netlab("loss", "all", options.loss)
            for count in counts:
                points = []
                for updates in map(int, options.updates.split(",")):
                    runs = [run_once(options, directory, count, updates) for _ in range(options.runs)]
                    points.append(tuple(statistics.median(column) for column in zip(*runs)))
                    if points[-1][2] <= TARGET:
                        break
                (seconds, updates), is_reached = at_target(points)
                alone = alone or seconds * count
                mark = "" if is_reached else "   not reached"
                print(f"{count:>5} {seconds:>8.2f} {updates:>8.0f} {alone / seconds:>8.2f}{mark}", flush=True)
        finally:
            netlab("down")


if __name__ == "__main__":
    main()
