"""From the files to the model on emulated machines: the measurements of docs/performance.md.

speed    `train`, and eight nodes with --split
faults   a member that is killed during SGD, a killed coordinator, and a slow member
modes    Hogwild! in async and sync mode, also with latency and with a slow coordinator
scaling  the paths on 2, 4, 16 and 32 nodes, once each, beside `train` and eight nodes
sizes    the busiest node's CPU time and traffic: the paths on 32 nodes, and with --hash 18 on 8 and 32; kddb on 8;
         a hashed click log on 8, 32 and 100; and a log ten times as long on 32 and 100
alone    only the runs of `train` in `sizes`. With --baseline, later tables also show the gain over the old `train`
links    the time of a pass at 100 Mbit/s, the paths at 1 Gbit/s, and the CPU time per encrypted byte
peer     the paths on 8 and 32 machines, also with a killed coordinator, beside Vowpal Wabbit's cluster

At the end, it prints the tables of the last jobs, and from `sizes` and `links` an estimate for a billion rows of 40
nonzeros and 2^24 weights, on 100 machines with 16 cores and links of 10 Gbit/s.

The nodes have a key, and default options unless stated. A machine is a process with one worker thread, a CPU quota and
a network namespace. It has the socket buffers of a user without root, which net.core.rmem_max limits. Each cluster
shares the quota of eight machines, unless its links are limited.

A node's clock is as slow as its processor, because its periodic work and its waits would otherwise count wrongly. That
takes a variant of the program in the same build directory, also for --baseline: ninja -C build bench/hogwild-slow-clock
`train` runs once, because one thread with a fixed seed always does the same work.
The runs on the same data take turns, and so do --hogwild and --baseline. Keep the host otherwise idle.

Each result is stored at once, so the same command resumes after an interruption, and a higher --runs adds repeats.
A file of results belongs to one program, host, --cores and --scale.

Needs root, 7 GB of disk space, Debian 12 among apt's sources, its package iproute2, and: pip install numpy polars
100 nodes need 12 GB of memory, and a net.ipv4.neigh.default.gc_thresh3 of at least 16384.
For the peer: pip install pandas scikit-learn vowpalwabbit
"""

import contextlib
import sys
from argparse import ArgumentParser, Namespace
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from bench.experiments import runner, tables
from bench.experiments.data import prepare_data
from bench.experiments.emulation import find_slow_clock_program
from bench.experiments.plan import DATA_NAMES, EXPERIMENTS, MACHINES, PEER_ROUTES, SIZE_RUNS, Run, schedule
from bench.experiments.store import RESULTS, Store, describe_build_and_host
from bench.harness import HOST_CORES, RunError, add_jobs, find_program, make_parser, print_header, print_row


class Series(NamedTuple):
    """One program, which is `options.hogwild`, and its results."""

    name: str
    options: Namespace
    setup: dict
    store: Store


def describe_setup(options: Namespace) -> dict:
    return {
        **describe_build_and_host(options.hogwild),
        "rmem_max": int(Path("/proc/sys/net/core/rmem_max").read_text()),
        "cores": options.cores,
        "scale": options.scale,
    }


def open_series(name: str, options: Namespace, runs: list[Run], parser: ArgumentParser) -> Series:
    """Read the stored results, and apply --again to those of `runs`. Exit if the others have another setup."""
    setup, store = describe_setup(options), Store(options.results.resolve())
    if options.again:
        is_whole_plan = all(run in runs for experiment in EXPERIMENTS.values() for run in experiment)
        store.discard(lambda result: is_whole_plan or (result["run"] in runs and result["setup"] == setup))

    if store.setup not in (None, setup):
        changed = ", ".join(key for key in setup if setup[key] != store.setup.get(key))
        advice = "name other --results, or replace them by running all jobs with --again"
        parser.error(f"the results in {options.results} differ in: {changed}; {advice}")
    return Series(name, options, setup, store)


def measure_missing(runs: list[Run], all_series: list[Series]) -> list[str]:
    """Store a result for each run that lacks one. Return the failed runs, which do not keep the others from running."""
    failed, rounds = [], Counter()
    print_header("series", "run", "s", "SGD, s", "passes", "test loss")
    for run in runs:
        rounds[run] += 1
        for series in all_series if rounds[run] % 2 else reversed(all_series):  # so that neither always runs first
            is_peer_again = run.route in PEER_ROUTES and series is not all_series[0]
            if is_peer_again or series.store.count(run) >= rounds[run]:
                continue
            try:
                result = runner.measure(run, series.store, series.options)
            except RunError as error:
                print(error, file=sys.stderr)
                failed.append(f"{series.name}: {run}")
            else:
                series.store.add(result | {"setup": series.setup})
                print_result(series.name, result)
    return failed


def print_result(name: str, result: dict) -> None:
    print_row(
        name,
        result["run"],
        f"{result['seconds']:.1f}",
        "{sgd_start_seconds:.1f} to {sgd_end_seconds:.1f}".format_map(result) if "sgd_end_seconds" in result else "",
        result.get("passes", ""),
        f"{result['test_loss']:.4f}",
    )


def print_tables(store: Store, baseline_path: Path) -> None:
    """Print the tables for which all results are stored."""
    old_store = Store(baseline_path) if baseline_path.exists() else None
    if runs := [run for run in SIZE_RUNS if store.count(run) and store.count(run.alone)]:
        print(f"\n{tables.format_sizes(store, runs, old_store)}")
    for name in "links", "clusters", "estimate":
        with contextlib.suppress(RunError):
            print(f"\n{tables.TABLES[name](store)}")


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, EXPERIMENTS)
    parser.add_argument("--baseline", type=find_program, help="an old program, with results in NAME.baseline.jsonl")
    parser.add_argument("--data", choices=DATA_NAMES, action="append", help="use only these data; repeatable")
    parser.add_argument("--cores", type=float, default=0.2, help="the CPU quota of a machine")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of rows")
    parser.add_argument("--limit", type=float, default=600, help="seconds after which a run on eight machines fails")
    parser.add_argument("--results", type=Path, default=RESULTS, help="the file of raw results, NAME.jsonl")
    parser.add_argument("--again", action="store_true", help="replace the results of the jobs and their baselines")
    options = parser.parse_args()
    if not 0 < options.cores <= len(HOST_CORES) / MACHINES:
        parser.error(f"--cores must be above 0 and at most {len(HOST_CORES) / MACHINES:g} on this host")

    planned = dict.fromkeys(run for job in options.jobs for run in EXPERIMENTS[job])
    runs = [run for run in planned if run.data in (options.data or DATA_NAMES)]
    if not runs:
        parser.error("the selected jobs do not use these --data")

    all_series = [open_series("hogwild", options, runs, parser)]
    baseline_path = options.results.with_suffix(".baseline.jsonl")
    if options.baseline:
        changes = {"hogwild": options.baseline, "results": baseline_path}
        all_series.append(open_series("baseline", Namespace(**vars(options) | changes), runs, parser))

    # A missing program or source must not waste any measurements.
    if any(run.machines > 1 for run in runs):
        for series in all_series:
            find_slow_clock_program(series.options.hogwild)
    for run in runs:
        prepare_data(run.data, options.scale)

    failed = measure_missing(schedule(runs, options.runs), all_series)
    print_tables(all_series[0].store, baseline_path)
    if failed:
        raise RunError("\n  ".join(["these runs have no result:", *failed]))
