"""Measures hogwild on emulated machines."""

import contextlib
import json
import os
import re
import tempfile
import time
from argparse import Namespace
from datetime import datetime
from pathlib import Path

from bench import harness
from bench.harness import Command, RunError, measure_test_loss
from bench.harness.groups import POLL_SECONDS, ProcessGroup
from bench.harness.limits import limit_running_process

from .data import format_source, load_into_page_cache, prepare_data
from .emulation import create_machines, find_slow_clock_program
from .meter import PhaseMeter
from .plan import MACHINES, PEER_ROUTES, SLOW_SPEED, Run
from .store import Store, measure_sgd_seconds


def summarize_report(report: dict) -> dict:
    classes = report["run"]["labels"]
    return {
        "passes": report["result"]["exact_passes"] or 0,
        "updates": report["result"]["updates"],
        "sgd_seconds": report["result"]["sgd_seconds"],
        "lambda": report["settings"]["lambda"],
        "weights": report["run"]["features"] * (classes if classes > 2 else 1),
    }


def read_host_cpu_seconds() -> float:
    """Return the time for which the host's cores have not been idle."""
    uptime, idle = map(float, Path("/proc/uptime").read_text().split())
    return uptime * os.cpu_count() - idle


class Measurement:
    """One run of hogwild. The constructor sets up its machines, which last until `resources` closes."""

    def __init__(self, run: Run, store: Store, options: Namespace, resources: contextlib.ExitStack) -> None:
        self.run, self.hogwild, self.resources = run, options.hogwild, resources
        self.data = prepare_data(run.data, options.scale)
        self.directory = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="hogwild-bench-")))
        self.survivors = list(range(run.machines))
        self.slow_cores = SLOW_SPEED * options.cores
        figure = measure_sgd_seconds if run.killed == "trainer" else "seconds"
        self.fault_delay = store.median(run.baseline, figure) / 2 if run.killed else 0
        self.fault_seconds = None  # the time at which the fault was caused
        self.awaits_fault = bool(run.killed) or run.slowed == "coordinator"
        self.meter = None  # follows the coordinator of a run without faults

        self.key = self.directory / "cluster.key"
        self.key.touch(0o600)
        self.key.write_text(harness.run([self.hogwild, "keygen"]).stdout)

        machines = create_machines(run, options.cores, resources)
        self.hosts = [machine.host for machine in machines]
        load_into_page_cache([self.data.train])
        commands = [[*machine.prefix, *self.make_command(index)] for index, machine in enumerate(machines)]
        self.group = ProcessGroup(commands, self.directory)

    def find_output(self, index: int) -> Path:
        return self.directory / f"node-{index}"

    def make_command(self, index: int) -> Command:
        flags = [*self.data.training_arguments, "--threads", 1, "--solver", self.run.solver]
        if self.run.hash_bits:
            flags += ["--hash", self.run.hash_bits]
        output = self.find_output(index)
        if self.run.route == "train":
            output.mkdir()
            return [self.hogwild, "train", *flags, "--model", output / "model.bin", "--report", output / "report.json"]
        flags += ["--mode", self.run.mode, "--name", output.name, "--out", output, "--log-level", 2]
        flags += [
            "--gossip",
            f"{self.hosts[index].address}:7420",
            "--expect",
            self.run.machines,
            "--key-file",
            self.key,
        ]
        if self.run.route == "split":
            flags += ["--split"]
        if index > 0:
            flags += ["--join", self.hosts[0].address]
        return [find_slow_clock_program(self.hogwild), "node", *flags]

    def find_event(self, event: str) -> list[float]:
        """Return the seconds from the start to the first `event` of each node that has logged it."""
        matches = [
            re.search(rf"(?m)^(\S+)Z level=\w+ event={event} ", self.group.read_log(index)) for index in self.survivors
        ]
        times = [datetime.fromisoformat(f"{match[1]}+00:00") for match in matches if match]
        return [moment.timestamp() - self.group.start_time for moment in times]

    def poll(self) -> bool:
        """Cause the fault if it is due, and return whether the run has ended."""
        if self.awaits_fault and self.is_fault_due():
            coordinator = self.find_coordinator()
            if coordinator is not None:
                self.cause_fault(coordinator)

        has_ended = self.group.poll()
        if self.run.route == "split" and not self.run.killed:
            self.follow_coordinator()
        return has_ended

    def follow_coordinator(self) -> None:
        if not self.meter and (coordinator := self.find_coordinator()) is not None:
            self.meter = PhaseMeter(self.group, coordinator)
        if self.meter:
            self.meter.poll()

    def is_fault_due(self) -> bool:
        starts = self.find_event("training_started") if self.run.killed == "trainer" else [0]
        return bool(starts) and self.group.seconds >= min(starts) + self.fault_delay

    def find_coordinator(self) -> int | None:
        """Return the node that has created the run, which coordinates it until a fault. Return None before that."""
        return next((index for index in self.survivors if "event=run_created" in self.group.read_log(index)), None)

    def cause_fault(self, coordinator: int) -> None:
        self.awaits_fault = False
        self.fault_seconds = round(self.group.seconds, 3)
        if self.run.killed == "trainer" and self.find_event("training_stopped"):
            raise RunError(f"{self.run}: SGD ended before the fault")
        if self.run.killed:
            victim = coordinator if self.run.killed == "coordinator" else (coordinator + 1) % self.run.machines
            self.group.kill(victim)
            self.survivors.remove(victim)
        else:
            self.resources.enter_context(limit_running_process(self.group.find_pid(coordinator), self.slow_cores))

    def collect(self) -> dict:
        """Return the result of the run, which must have ended."""
        if self.awaits_fault:
            raise RunError(f"{self.run}: the run ended before its fault")
        reports = [json.loads((self.find_output(index) / "report.json").read_text()) for index in self.survivors]
        if len({report["result"]["digest"] for report in reports}) != 1:
            raise RunError(f"{self.run}: the nodes ended with different models")
        if reports[0]["result"]["outcome"] != "complete":
            raise RunError(f"{self.run}: the result is incomplete: {reports[0]['result']['outcome_reason']}")
        return {
            "run": self.run,
            "rows": self.data.rows,
            "nonzeros": self.data.nonzeros,
            "checksum": self.data.checksum,
            "file_bytes": self.data.train.stat().st_size,
            "seconds": round(self.group.seconds, 3),
            "cpu_seconds": [round(seconds, 2) for seconds in self.group.cpu_seconds],
            "peak_mib": [round(peak) for peak in self.group.peak_mib],
            "test_loss": self.measure_test_loss(),
            **summarize_report(reports[0]),
            **(self.summarize_nodes() if self.run.machines > 1 else {}),
        }

    def summarize_nodes(self) -> dict:
        """Return the traffic, the times of SGD and of the fault, and the costs of the phases."""
        starts, end = self.find_event("training_started"), max(self.find_event("training_stopped"))
        return {
            "link_bytes": [host.count_bytes() for host in self.hosts],
            "sgd_start_seconds": round(min(starts), 3),
            "sgd_end_seconds": round(end, 3),
            "fault_seconds": self.fault_seconds,
            "phases": self.meter.summarize() if self.meter else {},
        }

    def measure_test_loss(self) -> float:
        model = self.find_output(self.survivors[0]) / "model.bin"
        return round(measure_test_loss(self.hogwild, model, format_source(self.data.test)), 6)


def measure(run: Run, store: Store, options: Namespace) -> dict:
    """Return the result of `run`. If it kills a node or measures the peer, its baseline must be in `store`."""
    kind = Measurement
    if run.route in PEER_ROUTES:
        from .peer_runner import PeerMeasurement as kind  # needs more packages than the other runs

    with contextlib.ExitStack() as resources:
        measurement = kind(run, store, options, resources)
        host_before = read_host_cpu_seconds()
        group = resources.enter_context(measurement.group)
        limit = options.limit / min(1, run.quota_factor)
        while not measurement.poll():
            if group.seconds > limit:
                raise RunError(f"{run}: still running after {limit:g} s; see --limit")
            time.sleep(POLL_SECONDS * max(1, run.machines / MACHINES))  # Polling takes CPU time for each node.

        other_seconds = read_host_cpu_seconds() - host_before - sum(group.cpu_seconds)
        return measurement.collect() | {"other_cores": round(max(0, other_seconds) / group.seconds, 2)}
