"""`sh run.sh MODE N 1` at full speed, with up to 100 nodes.

A run passes if it exits with 0, all nodes end with one digest and contribute updates, no death and no failed join is
reported, the accuracy is within 0.5 points of one node's, and the updates exceed the limit by at most 5 % or one block
per node. With --kill-half, half of the nodes are killed after the first epoch, and the others must pass.

The environment selects the data and options as for run.sh (TRAIN, TEST, HOGWILD_*); the default is its example.
Exits with 1 if a run fails.
"""

import contextlib
import dataclasses
import http.client
import json
import math
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

from bench.harness import (
    REPOSITORY,
    RunError,
    Timing,
    fetch,
    make_parser,
    parse_counts,
    print_header,
    print_row,
    time_call,
)

MAX_BLOCK_ROWS = 256
EVALUATION = re.compile(r" +[\d.]+ +(?P<epoch>\d+\.\d\d) +\d+ ")


@dataclasses.dataclass
class Run:
    """The outcome of one call of run.sh."""

    exit_code: int
    timing: Timing
    status_seconds: float  # the longest wait for /v1/status
    output: str
    killed: set[str]
    reports: list[dict]  # report.json of each node that finished
    contributors: int  # nodes that finished and trained on any row


def kill_first_half(directory, nodes):
    """Kills the older half of the nodes, which includes the coordinator, and returns their names."""
    names = {f"node-{number + 1}" for number in range(nodes // 2)}
    for name in names:
        log = (directory / name / "all_logs.txt").read_text()
        os.kill(int(re.search(r"event=started .* pid=(\d+)", log).group(1)), signal.SIGKILL)
    return names


class StatusProbe(threading.Thread):
    """Polls a node's /v1/status five times per second until the node exits, and records the maximum latency."""

    def __init__(self, url):
        super().__init__(daemon=True)
        self.url = url
        self.max_seconds = 0.0

    def run(self):
        with contextlib.suppress(OSError, http.client.HTTPException):  # the node has exited
            while True:
                start_time = time.monotonic()
                fetch(f"{self.url}/v1/status", seconds=None)
                self.max_seconds = max(self.max_seconds, time.monotonic() - start_time)
                time.sleep(0.2)


def follow_script(hogwild, mode, nodes, directory, kill_half):
    """Calls run.sh. Returns its exit code, its output, the killed nodes, and the longest wait for /v1/status."""
    command = ["sh", REPOSITORY / "run.sh", mode, str(nodes), "1"]
    environment = {**os.environ, "BINARY": str(hogwild), "OUT": str(directory), "UPLOAD": "none"}
    output, killed, probe = "", set(), None
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as run:
        for line in run.stdout:
            output += line
            if node := re.match(rf"node-{nodes} +(http\S+) +process", line):  # the last node is never killed
                probe = StatusProbe(node[1])
                probe.start()
            row = EVALUATION.match(line)
            if kill_half and not killed and row and float(row["epoch"]) >= 1:
                killed = kill_first_half(directory, nodes)
    return run.returncode, output, killed, probe.max_seconds if probe else math.nan


def run_cluster(hogwild, mode, nodes, kill_half=False):
    """Calls run.sh once, and returns the outcome as a `Run`."""
    with tempfile.TemporaryDirectory(prefix="hogwild-replicas-") as name:
        directory = pathlib.Path(name)
        timing, outcome = time_call(follow_script, hogwild, mode, nodes, directory, kill_half)
        exit_code, output, killed, status_seconds = outcome
        finished = [path.parent for path in directory.glob("*/model.bin")]
        reports = [json.loads((node / "report.json").read_text()) for node in finished]
        logs = [(node / "all_logs.txt").read_text() for node in finished]
        contributors = sum(bool(re.search(r"event=training_stopped node_updates=[1-9]", log)) for log in logs)
        return Run(exit_code, timing, status_seconds, output, killed, reports, contributors)


def run_successfully(hogwild, mode, nodes):
    """Calls run.sh once, and returns the outcome. Raises RunError unless every node finishes."""
    run = run_cluster(hogwild, mode, nodes)
    if run.exit_code != 0 or len(run.reports) != nodes:
        raise RunError(
            f"run.sh ended with code {run.exit_code} and {len(run.reports)} of {nodes} results:\n{run.output}"
        )
    return run


def find_failed_checks(run, nodes, single, tolerance):
    """Returns a description of each check that `run` fails. `single` is the result of one node, for comparison."""
    if run.exit_code != 0 or not run.reports:
        return [f"exit code {run.exit_code}"]
    survivors = nodes - len(run.killed)
    result = run.reports[0]["result"]
    digests = {report["result"]["state_digest"] for report in run.reports}
    false_deaths = set(re.findall(r"(?m)^(\S+) died;", run.output)) - run.killed
    excess = result["updates"] - single["updates"]
    checks = {
        f"{len(run.reports)} results": len(run.reports) == survivors,
        f"{len(digests)} digests": len(digests) == 1,
        "outcome": {report["result"]["outcome"] for report in run.reports} == {"complete"},
        f"{len(false_deaths)} false deaths": not false_deaths,
        "warnings": not re.search(r" \| (warning|error): ", run.output),
        "idle nodes": run.contributors == survivors,
        "too many updates": result["stop_reason"] != single["stop_reason"]
        or excess <= max(0.05 * single["updates"], MAX_BLOCK_ROWS * nodes),
        "accuracy": (result["test_accuracy"] or 0) >= (single["test_accuracy"] or 0) - tolerance / 100,
    }
    return [fault for fault, passed in checks.items() if not passed]


def format_figures(run):
    result = run.reports[0]["result"] if run.reports else {}
    return [
        f"{run.timing.seconds:.1f}",
        f"{run.timing.cpu_seconds:.1f}",
        f"{result.get('epochs', 0):.2f}",
        f"{100 * result['test_accuracy']:.2f}" if result.get("test_accuracy") else "-",
        f"{result.get('objective') or 0:.4f}",
        run.contributors,
        f"{run.status_seconds:.2f}",
    ]


def main():
    parser = make_parser(__doc__)
    parser.add_argument("--nodes", type=parse_counts, default="1,2,8,32,64,100")
    parser.add_argument("--modes", default="async,sync")
    parser.add_argument("--kill-half", action="store_true")
    parser.add_argument("--tolerance", type=float, default=0.5, help="allowed loss of accuracy, in percentage points")
    options = parser.parse_args()
    single = run_successfully(options.hogwild, "async", 1).reports[0]["result"]  # also prepares the data
    figures = "seconds", "CPU seconds", "epochs", "accuracy %", "training objective", "nodes that trained"
    print_header("mode", "nodes", *figures, "slowest status request, s", "failed checks")
    failures = 0
    for mode in options.modes.split(","):
        for nodes in options.nodes:
            run = run_cluster(options.hogwild, mode, nodes, options.kill_half)
            faults = find_failed_checks(run, nodes, single, options.tolerance)
            if options.kill_half and nodes > 1 and not run.killed:
                faults.append("no node was killed")
            print_row(mode, nodes, *format_figures(run), ", ".join(faults) or "none")
            if faults:
                print(run.output, file=sys.stderr)
                failures += 1
    if failures:
        raise RunError(f"{failures} of the runs failed")
