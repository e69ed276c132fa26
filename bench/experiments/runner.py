"""Measures hogwild on imitated machines."""

import contextlib
import csv
import json
import os
import re
import tempfile
import time
from argparse import Namespace
from datetime import datetime
from pathlib import Path

import numpy as np

from bench import harness
from bench.harness import Command, RunError, limit_cpu
from bench.harness.groups import POLL_SECONDS, ProcessGroup
from bench.harness.network import count_received_bytes, create_hosts

from .data import format_source, load_into_page_cache, prepare_data
from .plan import MODES, SLOW_SPEED, Run
from .store import Series

SOLVER_FLAGS = {"both": [], "sgd": ["--solver", "sgd"], "exact": ["--updates", 1]}
CURVE_FLAGS = "--max-time", "8s", "--loss-interval", "500ms"
CURVE_KILL_SECONDS = 2


def summarize_report(report: dict) -> dict:
    classes = report["run"]["labels"]
    return {
        "passes": report["result"]["exact_passes"] or 0,
        "updates": report["result"]["updates"],
        "lambda": report["settings"]["lambda"],
        "weights": report["run"]["features"] * (classes if classes > 2 else 1),
    }


def read_host_cpu_seconds() -> float:
    """Return the time for which the host's cores have not been idle."""
    uptime, idle = map(float, Path("/proc/uptime").read_text().split())
    return uptime * os.cpu_count() - idle


class Measurement:
    """One run of hogwild. The constructor sets up its machines, which last until `resources` closes."""

    def __init__(self, run: Run, series: Series, options: Namespace, resources: contextlib.ExitStack) -> None:
        self.run, self.hogwild = run, options.hogwild
        self.data = prepare_data(self.hogwild, run.data, options.scale)
        self.directory = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="hogwild-bench-")))
        self.has_nodes = run.route in ("split", *MODES)
        self.survivors = list(range(run.machines))
        self.kill_seconds = None
        self.halfway_seconds = series.seconds(run.baseline) / 2 if run.has_crash and run.route == "split" else None
        self.received = []  # samples of the time, and of the bytes that the last node has received

        quotas = [options.cores] * run.machines
        if run.fault == "slow":
            quotas[-1] *= SLOW_SPEED
        limits = [[] if run.threads else resources.enter_context(limit_cpu(quota)) for quota in quotas]
        self.hosts = resources.enter_context(create_hosts(run.machines, run.megabits))
        load_into_page_cache([self.data.train])
        commands = [[*host.prefix, *limits[index], *self.make_command(index)] for index, host in enumerate(self.hosts)]
        self.group = ProcessGroup(commands, self.directory)

    def make_command(self, index: int) -> Command:
        flags = [format_source(self.data.train), "--threads", self.run.threads or 1, *SOLVER_FLAGS[self.run.solver]]
        if self.run.holdout:
            flags += ["--test", "10%"]
        if not self.has_nodes:
            flags += ["--model", self.directory / "model.bin", "--report", self.directory / "report.json"]
            return [self.hogwild, "train", *flags]
        flags += ["--name", f"node-{index}", "--out", self.directory / f"node-{index}", "--log-level", 2]
        flags += ["--gossip", f"{self.hosts[index].address}:7420", "--insecure", "--expect", self.run.machines]
        if index > 0:
            flags += ["--join", self.hosts[0].address]
        if self.run.route == "split":
            flags += ["--split"]
        else:
            flags += ["--mode", self.run.route, "--test", format_source(self.data.test), *CURVE_FLAGS]
        return [self.hogwild, "node", *flags]

    def find_event(self, event: str) -> list[float]:
        """Return the seconds from the start to the first `event` of each node that has logged it."""
        matches = [re.search(rf"(?m)^(\S+)Z event={event} ", self.group.read_log(index)) for index in self.survivors]
        times = [datetime.fromisoformat(f"{match[1]}+00:00") for match in matches if match]
        return [moment.timestamp() - self.group.start_time for moment in times]

    def poll(self) -> bool:
        """Take samples, kill nodes if that is due, and return whether the run has ended."""
        if self.run.has_crash and self.kill_seconds is None and self.is_crash_due():
            self.kill_seconds = round(self.group.seconds, 3)
            for index in self.choose_victims():
                self.group.kill(index)
                self.survivors.remove(index)
        if (pid := self.group.find_pid(self.run.machines - 1)) and (count := count_received_bytes(pid)) is not None:
            self.received.append((self.group.seconds, count))
        return self.group.poll()

    def is_crash_due(self) -> bool:
        if self.halfway_seconds is not None:  # The coordinator is known only once the run exists.
            return self.group.seconds >= self.halfway_seconds and bool(self.find_event("run_created"))
        starts = self.find_event("training_started")
        return bool(starts) and self.group.seconds >= min(starts) + CURVE_KILL_SECONDS

    def choose_victims(self) -> list[int]:
        logs = [self.group.read_log(index) for index in self.survivors]
        if elected := re.findall(r"event=coordinator name=node-(\d+)", logs[0]):
            coordinator = int(elected[-1])
        else:
            coordinator = next(index for index, log in enumerate(logs) if "event=run_created" in log)
        members = [index for index in self.survivors if index != coordinator]
        return [coordinator] if self.run.fault == "kill" else members[: self.run.killed]

    def collect(self) -> dict:
        """Return the result of the run, which must have ended."""
        if self.run.has_crash and self.kill_seconds is None:
            raise RunError(f"{self.run}: the run ended before the crash")
        result = {
            "run": self.run,
            "rows": self.data.rows,
            "checksum": self.data.checksum,
            "file_bytes": self.data.train.stat().st_size,
            "seconds": round(self.group.seconds, 3),
            "cpu_seconds": [round(seconds, 2) for seconds in self.group.cpu_seconds],
            "peak_mib": [round(peak) for peak in self.group.peak_mib],
        }
        result |= self.read_node_reports() if self.has_nodes else self.read_train_report()
        return result | (self.read_curve() if self.run.route in MODES else {"test_loss": self.measure_test_loss()})

    def read_train_report(self) -> dict:
        report = json.loads((self.directory / "report.json").read_text())
        return summarize_report(report) | {"training_seconds": report["result"]["elapsed_seconds"]}

    def read_node_reports(self) -> dict:
        reports = [json.loads((self.directory / f"node-{index}/report.json").read_text()) for index in self.survivors]
        if len({report["result"]["digest"] for report in reports}) != 1:
            raise RunError(f"{self.run}: the nodes ended with different models")
        if reports[0]["result"]["outcome"] != "complete":
            raise RunError(f"{self.run}: the result is incomplete: {reports[0]['result']['outcome_reason']}")
        starts, end = self.find_event("training_started"), max(self.find_event("training_stopped"))
        # The last node's own start excludes its snapshot.
        received_before, received_after = np.interp([starts[-1], end], *zip(*self.received))
        return summarize_report(reports[0]) | {
            "link_bytes": [host.count_bytes() for host in self.hosts],
            "delta_bytes": round(received_after - received_before),
            "sgd_start_seconds": round(min(starts), 3),
            "sgd_end_seconds": round(end, 3),
            "kill_seconds": self.kill_seconds,
        }

    def read_curve(self) -> dict:
        with (self.directory / f"node-{self.survivors[0]}/val_stats.csv").open() as file:
            rows = [row for row in csv.DictReader(file) if row["loss"]]
        points = [(round(float(row["t_seconds"]), 3), round(float(row["loss"]), 5)) for row in rows]
        return {"curve": points, "test_loss": points[-1][1]}

    def measure_test_loss(self) -> float:
        output = self.directory / f"node-{self.survivors[0]}" if self.has_nodes else self.directory
        model, report = output / "model.bin", self.directory / "test.json"
        harness.run([self.hogwild, "predict", model, format_source(self.data.test), "--report", report])
        return round(json.loads(report.read_text())["measures"]["log_loss"], 6)


def measure_batch(runs: list[Run], series: Series, options: Namespace) -> list[dict]:
    """Measure runs side by side, and return their results. The models are tested after the last run has ended."""
    with contextlib.ExitStack() as resources:
        measurements = [Measurement(run, series, options, resources) for run in runs]
        host_before = read_host_cpu_seconds()
        for measurement in measurements:
            resources.enter_context(measurement.group)
        running = measurements
        while running := [measurement for measurement in running if not measurement.poll()]:
            if running[0].group.seconds > options.limit:
                raise RunError(f"{running[0].run}: still running after {options.limit:g} s; see --limit")
            time.sleep(POLL_SECONDS)
        groups = [measurement.group for measurement in measurements]
        other_seconds = read_host_cpu_seconds() - host_before - sum(sum(group.cpu_seconds) for group in groups)
        other_cores = round(max(0, other_seconds) / max(group.seconds for group in groups), 2)
        return [measurement.collect() | {"other_cores": other_cores} for measurement in measurements]
