"""Measures hogwild on imitated machines."""

import contextlib
import csv
import json
import re
import tempfile
import time
from argparse import Namespace
from datetime import datetime
from pathlib import Path

from bench import harness
from bench.harness import Command, RunError, limit_cpu
from bench.harness.groups import POLL_SECONDS, ProcessGroup
from bench.harness.network import create_hosts

from .data import divide, format_source, load_into_page_cache, prepare_data
from .plan import MODES, SLOW_SPEED, Run

SOLVER_FLAGS = {"both": [], "sgd": ["--solver", "sgd"], "exact": ["--updates", 1]}
CURVE_FLAGS = "--max-time", "8s", "--loss-interval", "500ms"
KILL_AFTER_SECONDS = 2


class Measurement:
    """One run of hogwild. The constructor sets up its machines, which last until `resources` closes."""

    def __init__(self, run: Run, options: Namespace, resources: contextlib.ExitStack) -> None:
        self.run, self.hogwild = run, options.hogwild
        self.data = prepare_data(self.hogwild, run.data, options.scale * run.size)
        self.directory = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="hogwild-bench-")))
        self.has_nodes = run.route in ("split", *MODES)
        self.survivors = list(range(run.machines))
        self.kill_seconds = None

        quotas = [options.cores] * run.machines
        if run.fault == "slow":
            quotas[-1] *= SLOW_SPEED
        limits = [[] if run.threads else resources.enter_context(limit_cpu(quota)) for quota in quotas]
        self.hosts = resources.enter_context(create_hosts(run.machines, run.megabits))
        sources = divide(self.data) if run.route == "ceiling" else [self.data.train] * run.machines
        load_into_page_cache(set(sources))
        commands = [
            [*host.prefix, *limits[index], *self.make_command(index, sources[index])]
            for index, host in enumerate(self.hosts)
        ]
        self.group = ProcessGroup(commands, self.directory)

    def make_command(self, index: int, source: Path) -> Command:
        flags = ["--train", format_source(source), "--threads", self.run.threads or 1, *SOLVER_FLAGS[self.run.solver]]
        if index == 0:
            flags += ["--model", self.directory / "model.bin"]
        if not self.has_nodes:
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
        """Kill the leader if that is due, and return whether the run has ended."""
        if self.run.fault == "kill" and self.kill_seconds is None and (starts := self.find_event("training_started")):
            trained_seconds = self.group.seconds - min(starts)
            if trained_seconds >= KILL_AFTER_SECONDS:
                self.kill_leader()
                self.kill_seconds = round(trained_seconds, 3)
        return self.group.poll()

    def kill_leader(self) -> None:
        """Kill the node that coordinates the rounds, or in async mode the node that created the run."""
        logs = [self.group.read_log(index) for index in self.survivors]
        if self.run.route == "sync":
            leader = int(re.findall(r"event=coordinator name=node-(\d+)", logs[0])[-1])
        else:
            leader = next(index for index, log in enumerate(logs) if "event=run_created" in log)
        self.group.kill(leader)
        self.survivors.remove(leader)

    def collect(self) -> dict:
        """Return the result of the run, which must have ended."""
        result = {
            "run": self.run,
            "rows": self.data.rows,
            "file_bytes": self.data.train.stat().st_size,
            "seconds": round(self.group.seconds, 3),
            "cpu_seconds": [round(seconds, 2) for seconds in self.group.cpu_seconds],
            "peak_mib": [round(peak) for peak in self.group.peak_mib],
        }
        result |= self.read_node_reports() if self.has_nodes else self.read_train_output()
        return result | (self.read_curve() if self.run.route in MODES else {"test_loss": self.measure_test_loss()})

    def read_train_output(self) -> dict:
        output = self.group.read_log(0)
        passes = re.search(r"(\d+) exact pass", output)
        return {
            "passes": int(passes[1]) if passes else 0,
            "training_seconds": sum(map(float, re.findall(r"(?:Hogwild!|exact pass\w*) ([\d.]+) s", output))),
        }

    def read_node_reports(self) -> dict:
        reports = [json.loads((self.directory / f"node-{index}/report.json").read_text()) for index in self.survivors]
        if len({report["result"]["digest"] for report in reports}) != 1:
            raise RunError(f"{self.run}: the nodes ended with different models")
        report = reports[0]
        classes = report["run"]["labels"]
        return {
            "passes": report["result"]["exact_passes"] or 0,
            "updates": report["result"]["updates"],
            "lambda": report["settings"]["lambda"],
            "weights": report["run"]["features"] * (classes if classes > 2 else 1),
            "link_bytes": [host.count_bytes() for host in self.hosts],
            "sgd_start_seconds": round(min(self.find_event("training_started")), 3),
            "sgd_end_seconds": round(max(self.find_event("training_stopped")), 3),
        }

    def read_curve(self) -> dict:
        with (self.directory / f"node-{self.survivors[0]}/val_stats.csv").open() as file:
            rows = [row for row in csv.DictReader(file) if row["loss"]]
        points = [(round(float(row["t_seconds"]), 3), round(float(row["loss"]), 5)) for row in rows]
        return {"curve": points, "test_loss": points[-1][1], "kill_seconds": self.kill_seconds}

    def measure_test_loss(self) -> float:
        model, report = self.directory / "model.bin", self.directory / "test.json"
        harness.run([self.hogwild, "predict", model, format_source(self.data.test), "--report", report])
        return round(json.loads(report.read_text())["measures"]["log_loss"], 6)


def measure_batch(runs: list[Run], options: Namespace) -> list[dict]:
    """Measure runs side by side, and return their results. The models are tested after the last run has ended."""
    with contextlib.ExitStack() as resources:
        measurements = [Measurement(run, options, resources) for run in runs]
        for measurement in measurements:
            resources.enter_context(measurement.group)
        running = measurements
        while running := [measurement for measurement in running if not measurement.poll()]:
            if running[0].group.seconds > options.limit:
                raise RunError(f"{running[0].run}: still running after {options.limit:g} s; see --limit")
            time.sleep(POLL_SECONDS)
        return [measurement.collect() for measurement in measurements]
