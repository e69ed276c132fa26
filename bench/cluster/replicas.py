#!/usr/bin/env python3
"""Runs `sh run.sh MODE N 1` at full speed for many N, and checks each run.

    python3 bench/replicas.py [--nodes 1,2,8,32,64,100] [--modes async,sync] [--kill-half]

A run passes if it exits with 0, all nodes end with one digest and contribute updates, no death and no failed join is
reported, the accuracy is within 0.5 points of one node's, and the updates exceed the limit by at most 5 % or one block
per node. With --kill-half, half of the nodes are killed after the first epoch, and the others must pass.

The environment selects the data and options as for run.sh (TRAIN, TEST, BINARY, HOGWILD_*); the default is its example.
Prints a Markdown table, and exits with 1 if a run fails.
"""

import argparse
import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

RUN_SCRIPT = pathlib.Path(__file__).resolve().parents[1] / "run.sh"
MAX_BLOCK_ROWS = 256
EVALUATION = re.compile(r" +[\d.]+ +(?P<epoch>\d+\.\d\d) +\d+ ")


@dataclasses.dataclass
class Run:
    """The outcome of one call of run.sh."""

    exit_code: int
    seconds: float
    cpu_seconds: float
    status_seconds: float  # the longest wait for /v1/status
    output: str
    killed: set[str]
    reports: list[dict]  # report.json of each node that finished
    contributors: int  # nodes that finished and trained on any row


def children_cpu_seconds():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def kill_first_half(directory, nodes):
    """Kills the older half of the nodes, which includes the leader, and returns their names."""
    names = {f"node-{number + 1}" for number in range(nodes // 2)}
    for name in names:
        log = (directory / name / "all_logs.txt.partial").read_text()
        os.kill(int(re.search(r"event=started .* process=(\d+)", log).group(1)), signal.SIGKILL)
    return names


class StatusProbe(threading.Thread):
    """Polls a node's /v1/status five times per second until the node exits, and records the maximum latency."""

    def __init__(self, url):
        super().__init__(daemon=True)
        self.url = url
        self.max_seconds = 0.0

    def run(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with contextlib.suppress(OSError, http.client.HTTPException):  # the node has exited
            while True:
                start_time = time.monotonic()
                opener.open(f"{self.url}/v1/status").read()
                self.max_seconds = max(self.max_seconds, time.monotonic() - start_time)
                time.sleep(0.2)


def run_cluster(mode, nodes, kill_half):
    """Calls run.sh once, and returns the outcome as a `Run`."""
    with tempfile.TemporaryDirectory(prefix="hogwild-replicas-") as name:
        directory = pathlib.Path(name)
        start_time, cpu_before = time.monotonic(), children_cpu_seconds()
        command = ["sh", RUN_SCRIPT, mode, str(nodes), "1"]
        environment = {**os.environ, "OUT": name, "UPLOAD": "none"}
        output, killed, probe = "", set(), None
        with subprocess.Popen(
            command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as run:
            for line in run.stdout:
                output += line
                if node := re.match(rf"node-{nodes} +(http\S+) +process", line):  # the last node is never killed
                    probe = StatusProbe(node[1])
                    probe.start()
                row = EVALUATION.match(line)
                if kill_half and not killed and row and float(row["epoch"]) >= 1:
                    killed = kill_first_half(directory, nodes)
        seconds, cpu_seconds = time.monotonic() - start_time, children_cpu_seconds() - cpu_before
        finished = [path.parent for path in directory.glob("*/model.bin")]
        reports = [json.loads((node / "report.json").read_text()) for node in finished]
        logs = [(node / "all_logs.txt").read_text() for node in finished]
        contributors = sum(bool(re.search(r"event=training_stopped node_updates=[1-9]", log)) for log in logs)
        return Run(
            run.returncode,
            seconds,
            cpu_seconds,
            probe.max_seconds if probe else 0.0,
            output,
            killed,
            reports,
            contributors,
        )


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
        "partial": not any(report["result"]["partial"] for report in run.reports),
        f"{len(false_deaths)} false deaths": not false_deaths,
        "warnings": " event=" not in run.output,
        "idle nodes": run.contributors == survivors,
        "too many updates": result["stop_reason"] != single["stop_reason"]
        or excess <= max(0.05 * single["updates"], MAX_BLOCK_ROWS * nodes),
        "accuracy": (result["test_accuracy"] or 0) >= (single["test_accuracy"] or 0) - tolerance / 100,
    }
    return [fault for fault, passed in checks.items() if not passed]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", default="1,2,8,32,64,100")
    parser.add_argument("--modes", default="async,sync")
    parser.add_argument("--kill-half", action="store_true")
    parser.add_argument("--tolerance", type=float, default=0.5, help="allowed loss of accuracy, in percentage points")
    options = parser.parse_args()
    single = run_cluster("async", 1, kill_half=False).reports[0]["result"]  # also builds, and prepares the data
    print(
        "| mode | nodes | seconds | CPU seconds | epochs | accuracy % | objective | contributors | slowest status, s | faults |"
    )
    print("|---|---|---|---|---|---|---|---|---|---|")
    has_failed = False
    for mode in options.modes.split(","):
        for nodes in map(int, options.nodes.split(",")):
            run = run_cluster(mode, nodes, options.kill_half)
            faults = find_failed_checks(run, nodes, single, options.tolerance)
            result = run.reports[0]["result"] if run.reports else {}
            accuracy = f"{100 * result['test_accuracy']:.2f}" if result.get("test_accuracy") else "-"
            print(
                f"| {mode} | {nodes} | {run.seconds:.1f} | {run.cpu_seconds:.1f} | {result.get('epochs', 0):.2f} | {accuracy} "
                f"| {result.get('objective') or 0:.4f} | {run.contributors} | {run.status_seconds:.2f} "
                f"| {', '.join(faults) or 'none'} |",
                flush=True,
            )
            if faults:
                print(run.output, file=sys.stderr)
                has_failed = True
    return 1 if has_failed else 0


if __name__ == "__main__":
    sys.exit(main())
