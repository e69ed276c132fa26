"""From the files to the model on imitated machines: the measurements of docs/internals/experiments.md.

speed    `train`, and eight nodes with --split
vw       Vowpal Wabbit on eight machines, until it has hogwild's test loss
sgd      Hogwild! alone
faults   a killed member, a killed coordinator, and a slow member
modes    Hogwild! in async and sync mode, also with latency and with a slow coordinator
wide     the shape of kddb on one machine and on eight: with and without --min-count, and Vowpal Wabbit
scaling  the paths on 2, 4, 16 and 32 nodes, once each, beside `train` and eight nodes

A machine is a process with one worker thread, a CPU quota and a network namespace. Runs of `train` go side by side, on
at most eight machines. A cluster of another size shares the quota of eight. Keep the host otherwise idle.

Each result is stored at once, so the same command resumes after an interruption, and a higher --runs adds repeats.
A file of results belongs to one program, host, --cores and --scale. `python3 -m bench document` turns them into tables.

Needs root, 3 GB of disk space, Debian 12 among apt's sources, its packages iproute2 and dataset-fashion-mnist, and:
    pip install numpy polars vowpalwabbit
"""

import hashlib
import os
import platform
import re
import sys
from argparse import Namespace
from pathlib import Path

from bench import harness
from bench.experiments.data import prepare_data
from bench.experiments.plan import DATA_NAMES, EXPERIMENTS, MACHINES, Run, form_batches
from bench.experiments.runner import measure_batch
from bench.experiments.store import RESULTS, Store
from bench.harness import RunError, add_jobs, make_parser, print_header, print_row

HOST_CORES = len(os.sched_getaffinity(0))


def describe_setup(options: Namespace) -> dict:
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    commit = re.search(r"\((.+)\)", harness.run([options.hogwild, "--version"]).stdout)
    return {
        "commit": commit[1] if commit else "unknown",
        "program": hashlib.sha256(options.hogwild.read_bytes()).hexdigest()[:12],
        "processor": processor[1] if processor else platform.machine(),
        "host_cores": HOST_CORES,
        "cores": options.cores,
        "scale": options.scale,
    }


def measure(batch: list[Run], store: Store, options: Namespace) -> list[dict]:
    """Return the results of a batch. Vowpal Wabbit has a batch of its own, and only that needs its package."""
    if batch[0].route == "vw":
        from bench.experiments import vw

        return [vw.measure(batch[0], store, options)]
    return measure_batch(batch, store, options)


def measure_missing(runs: list[Run], store: Store, setup: dict, options: Namespace) -> list[Run]:
    """Store a result for each run that lacks one. Return the failed runs, which do not keep the others from running."""
    failed = []
    print_header("run", "s", "SGD, s", "passes", "test loss")
    for batch in form_batches(store.list_missing(runs)):
        try:
            for result in measure(batch, store, options):
                store.add(result | {"setup": setup})
                print_result(result)
        except RunError as error:
            print(error, file=sys.stderr)
            failed += batch
    return failed


def print_result(result: dict) -> None:
    print_row(
        result["run"],
        f"{result['seconds']:.1f}",
        "{sgd_start_seconds:.1f} to {sgd_end_seconds:.1f}".format_map(result) if "sgd_end_seconds" in result else "",
        result["passes"],
        f"{result['test_loss']:.4f}",
    )


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, EXPERIMENTS)
    parser.add_argument("--data", choices=DATA_NAMES, action="append", help="use only these data; repeatable")
    parser.add_argument("--cores", type=float, default=0.2, help="the CPU quota of a machine")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of rows")
    parser.add_argument("--limit", type=float, default=600, help="seconds after which a run of hogwild fails")
    parser.add_argument("--results", type=Path, default=RESULTS, help="the file of raw results")
    parser.add_argument("--again", action="store_true", help="replace the results of the jobs and their baselines")
    options = parser.parse_args()
    setup = describe_setup(options)
    if not 0 < options.cores <= setup["host_cores"] / MACHINES:
        parser.error(f"--cores must be above 0 and at most {setup['host_cores'] / MACHINES:g} on this host")

    planned = dict.fromkeys(run for job in options.jobs for run in EXPERIMENTS[job])
    runs = [run for run in planned if run.data in (options.data or DATA_NAMES)]
    if not runs:
        parser.error("the selected jobs do not use these --data")
    store = Store(options.results.resolve())
    if options.again:
        is_whole_plan = all(run in runs for experiment in EXPERIMENTS.values() for run in experiment)
        store.discard(lambda result: is_whole_plan or (result["run"] in runs and result["setup"] == setup))
    if store.setup not in (None, setup):
        changed = ", ".join(name for name in setup if setup[name] != store.setup[name])
        advice = "name other --results, or replace them by running all jobs with --again"
        parser.error(f"the results in {options.results} differ in: {changed}; {advice}")
    for run in runs:  # before the first measurement, which a missing source would otherwise waste
        prepare_data(run.data, options.scale)

    repeats = (options.runs - 1) * [run for run in runs if run.is_repeated]
    failed = measure_missing(runs + repeats, store, setup, options)
    if failed:
        raise RunError("\n  ".join(["these runs have no result:", *map(str, failed)]))
