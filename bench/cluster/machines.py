"""From the files to the model on imitated machines: the measurements of docs/experiments.md.

speed     `train`, one node and eight nodes with --split, in --runs turns
scaling   two and four nodes, and the ceiling: eight `train` processes on an eighth of the rows each
slow      eight nodes, of which one has a quarter of the quota
links     eight nodes on links of 1000 and 100 Mbit/s
larger    five times as many articles
solvers   Hogwild! alone, and exact passes alone
threads   Hogwild! on the real cores of this host
curves    the loss over time in both modes, also with a slow node and with a killed leader
vw        Vowpal Wabbit's cluster mode, until it has the test loss of `speed`
mllib     Spark MLlib, likewise

A machine is a process with one worker thread, a CPU quota and a network namespace. Small runs go side by side, on at
most eight machines. Keep the host otherwise idle.

Each result is stored at once, and the same command resumes after an interruption. Results of the selected jobs are
replaced if they come from another program, host, --cores or --scale. `python3 -m bench plots` updates the documents.

Needs root, 9 GB of disk space, Debian's iproute2 and dataset-fashion-mnist, and: pip install numpy polars
The peers need Java, 16 GB of memory, and: pip install vowpalwabbit pyspark pandas pyarrow psutil
"""

import hashlib
import importlib
import os
import platform
import re
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

from bench.experiments.plan import DATA_NAMES, MACHINES, PEERS, Run, form_batches, plan_experiments
from bench.experiments.runner import measure_batch
from bench.experiments.store import RESULTS, NotMeasuredError, Store
from bench.harness import RunError, add_jobs, make_parser, print_header, print_row


def describe_setup(options: Namespace) -> dict:
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "program": hashlib.sha256(options.hogwild.read_bytes()).hexdigest()[:12],
        "processor": processor[1] if processor else platform.machine(),
        "host_cores": len(os.sched_getaffinity(0)),
        "cores": options.cores,
        "scale": options.scale,
    }


def find_reference(store: Store, data: str, options: Namespace) -> dict:
    """Return the result of hogwild that a peer has to match."""
    try:
        reference = store[Run(data)]
    except NotMeasuredError:
        raise RunError(f"the peers need hogwild's test loss on the {data}; run the job `speed` first") from None
    if (reference["setup"]["cores"], reference["setup"]["scale"]) != (options.cores, options.scale):
        raise RunError("the peers need the --cores and the --scale with which the job `speed` ran")
    return reference


def measure(runs: list[Run], store: Store, options: Namespace) -> Iterator[dict]:
    """Yield the result of each run. The peers come last, because they need hogwild's results from `store`."""
    for batch in form_batches(run for run in runs if run.route not in PEERS):
        yield from measure_batch(batch, options)
    for peer in PEERS:
        if references := [find_reference(store, run.data, options) for run in runs if run.route == peer]:
            yield from importlib.import_module(f"bench.experiments.{peer}").measure(references, options)


def print_result(result: dict) -> None:
    print_row(
        result["run"],
        f"{'' if result.get('reached', True) else 'more than '}{result['seconds']:.1f}",
        "{sgd_start_seconds:.1f} to {sgd_end_seconds:.1f}".format_map(result) if "sgd_end_seconds" in result else "",
        result["passes"] or "",
        f"{result['test_loss']:.4f}" if result["test_loss"] else "",
    )


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, plan_experiments(turns=1))
    parser.add_argument("--data", choices=DATA_NAMES, action="append", help="use only these data; repeatable")
    parser.add_argument("--cores", type=float, default=0.2, help="the CPU quota of a machine")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of rows")
    parser.add_argument("--limit", type=float, default=600, help="seconds after which a run of hogwild fails")
    parser.add_argument("--results", type=Path, default=RESULTS, help="the file of raw results")
    parser.add_argument("--again", action="store_true", help="replace the stored results of the selected jobs")
    options = parser.parse_args()
    setup = describe_setup(options)
    if not 0 < options.cores <= setup["host_cores"] / MACHINES:
        parser.error(f"--cores must be above 0 and at most {setup['host_cores'] / MACHINES:g} on this host")

    experiments = plan_experiments(options.runs)
    runs = [run for job in options.jobs for run in experiments[job] if run.data in (options.data or DATA_NAMES)]
    store = Store(options.results.resolve())
    store.discard(lambda result: result["run"] in runs and (options.again or result["setup"] != setup))
    print_header("run", "s", "SGD, s", "passes", "test loss")
    for result in measure(store.list_missing(runs), store, options):
        store.add(result | {"setup": setup})
        print_result(result)
