"""What one slow machine costs a cluster of four with --split, compared with a missing machine.

equal            no fault
absent           three machines; the reference for the next three cases
oldest-quarter   the oldest node runs at a quarter of the speed
member-quarter   the youngest node does
later-quarter    the youngest node drops to a quarter of the speed when SGD starts
later-half       it drops to half of the speed
later-frozen     it freezes; the reference for the next two cases
later-twentieth  it drops to a twentieth of the speed
later-link       its link drops to 500 kbit/s, until the healthy nodes have the model
later-hiccup     it drops to a twentieth of the speed for ten seconds
later-bursts     the oldest node, which coordinates, drops to a quarter, and its quota has the usual period of 100 ms

A machine is a process with one worker thread, a CPU quota and a network namespace. The data are Debian's paths.
The cases take turns, and the table has medians. The time ends when the healthy nodes have the model, and a run fails
if a node ends with another model, or reports a live node as lost. Keep the host otherwise idle.

Needs root, Debian 12 among apt's sources, its package iproute2, and: pip install numpy polars
"""

import contextlib
import json
import math
import os
import re
import signal
import statistics
import time
from argparse import Namespace
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from bench.data.paths import GROUP_COLUMN, path_files
from bench.harness import RunError, add_jobs, make_parser, print_header, print_row, run, scratch_directory, take_turns
from bench.harness.groups import POLL_SECONDS, ProcessGroup
from bench.harness.limits import CPU_PERIOD_US, limit_cpu, limit_running_process
from bench.harness.network import Host, create_hosts, limit_link

MACHINES = 4
SLOW_LINK_BITS_PER_SECOND, FAST_LINK_BITS_PER_SECOND = 500e3, 1e9
LIMIT_SECONDS = 400
USUAL_CPU_PERIOD_US = 100_000


class Case(NamedTuple):
    """A cluster, and the fault of its node `victim`. A `speed` of 0 freezes that node."""

    machines: int = MACHINES
    victim: int | None = None
    speed: float = 1
    has_slow_link: bool = False
    is_later: bool = False
    fault_seconds: float = math.inf
    period_us: int = CPU_PERIOD_US

    @property
    def healthy(self) -> list[int]:
        return [index for index in range(self.machines) if index != self.victim]


CASES = {
    "equal": Case(),
    "absent": Case(machines=MACHINES - 1),
    "oldest-quarter": Case(victim=0, speed=0.25),
    "member-quarter": Case(victim=MACHINES - 1, speed=0.25),
    "later-quarter": Case(victim=MACHINES - 1, speed=0.25, is_later=True),
    "later-half": Case(victim=MACHINES - 1, speed=0.5, is_later=True),
    "later-frozen": Case(victim=MACHINES - 1, speed=0, is_later=True),
    "later-twentieth": Case(victim=MACHINES - 1, speed=0.05, is_later=True),
    "later-link": Case(victim=MACHINES - 1, has_slow_link=True, is_later=True),
    "later-hiccup": Case(victim=MACHINES - 1, speed=0.05, is_later=True, fault_seconds=10),
    "later-bursts": Case(victim=0, speed=0.25, is_later=True, period_us=USUAL_CPU_PERIOD_US),
}


class Result(NamedTuple):
    seconds: float
    passes: int
    test_loss: float
    has_standby: bool


def make_command(index: int, hosts: list[Host], train: Path, options: Namespace) -> list:
    # The delay makes the first node the oldest, even if it is slow.
    delay = ["sh", "-c", f'sleep {0.4 if index else 0} && exec "$@"', "sh"]
    flags = [train, "--columns", f"{GROUP_COLUMN}=group", "--split", "--mode", options.mode, "--solver", options.solver]
    flags += ["--threads", 1, "--name", f"node-{index}", "--out", index, "--log-level", 2, "--insecure"]
    flags += ["--gossip", f"{hosts[index].address}:7420", "--expect", len(hosts)]
    flags += ["--join", hosts[0].address] if index else []
    return [*delay, options.hogwild, "node", *flags]


def cause_fault(case: Case, pid: int, host: Host, cores: float, resources: contextlib.ExitStack) -> None:
    if case.has_slow_link:
        limit_link(host, SLOW_LINK_BITS_PER_SECOND)
    elif case.speed == 0:
        os.kill(pid, signal.SIGSTOP)
    else:
        resources.enter_context(limit_running_process(pid, case.speed * cores, case.period_us))


def find_finish_time(log: str) -> float:
    stamp = re.search(r"(?m)^(\S+)Z level=\w+ event=run_finished ", log)[1]
    return datetime.fromisoformat(f"{stamp}+00:00").timestamp()


def run_cluster(case: Case, train: Path, options: Namespace) -> ProcessGroup:
    """Run all nodes to their end in the current directory. A frozen node is killed once it is the last."""
    with contextlib.ExitStack() as resources:
        hosts = resources.enter_context(create_hosts(case.machines))
        commands = []
        for index, host in enumerate(hosts):
            speed = case.speed if index == case.victim and not case.is_later else 1
            limit = resources.enter_context(limit_cpu(speed * options.cores))
            commands.append([*host.prefix, *limit, *make_command(index, hosts, train, options)])

        group = resources.enter_context(ProcessGroup(commands, Path()))
        awaits_fault, awaits_repair = case.is_later, case.has_slow_link
        fault_ends_at = math.inf
        while not group.poll():
            if group.seconds > LIMIT_SECONDS:
                raise RunError(f"{case}: still running after {LIMIT_SECONDS} s")
            if awaits_fault and "event=training_started" in group.read_log(case.victim):
                awaits_fault = False
                cause_fault(case, group.find_pid(case.victim), hosts[case.victim], options.cores, resources)
                fault_ends_at = group.seconds + case.fault_seconds
            if group.seconds > fault_ends_at and (pid := group.find_pid(case.victim)):
                fault_ends_at = math.inf
                resources.enter_context(limit_running_process(pid, options.cores))
            if awaits_repair and all("event=run_finished" in group.read_log(index) for index in case.healthy):
                awaits_repair = False  # The model would need minutes to pass through the slow link.
                limit_link(hosts[case.victim], FAST_LINK_BITS_PER_SECOND)
            if case.speed == 0 and sum(group.find_pid(index) is not None for index in range(case.machines)) == 1:
                group.kill(case.victim)
            time.sleep(POLL_SECONDS)
        return group


def measure(case: Case, options: Namespace) -> Result:
    train, test = path_files(options.stride)
    with scratch_directory():
        group = run_cluster(case, train, options)
        finishers = case.healthy if case.speed == 0 else range(case.machines)
        results = [json.loads(Path(f"{index}/report.json").read_text())["result"] for index in finishers]
        if len({result["digest"] for result in results}) != 1:
            raise RunError(f"{case}: the nodes ended with different models")
        if case.speed > 0 and any(result["lost"] for result in results):
            raise RunError(f"{case}: a live node was reported as lost")

        run([options.hogwild, "predict", f"{case.healthy[0]}/model.bin", test, "--report", "test.json"])
        return Result(
            seconds=max(find_finish_time(group.read_log(index)) for index in case.healthy) - group.start_time,
            passes=results[0]["exact_passes"] or 0,
            test_loss=json.loads(Path("test.json").read_text())["metrics"]["log_loss"],
            has_standby=any("keeps them waiting" in group.read_log(index) for index in range(case.machines)),
        )


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, CASES)
    parser.add_argument("--mode", choices=["async", "sync"], default="async")
    parser.add_argument("--solver", default="auto", help="the value of hogwild's --solver")
    parser.add_argument("--cores", type=float, default=0.2, help="the CPU quota of a healthy machine")
    parser.add_argument("--stride", type=int, default=1, help="use one in this many paths")
    options = parser.parse_args()

    all_results = take_turns(lambda name: measure(CASES[name], options), options.jobs, options.runs)
    print_header("case", "s", "range", "passes", "test loss", "runs with a standby")
    for name, results in zip(options.jobs, all_results):
        seconds, passes, losses, standbys = zip(*results)
        times = f"{statistics.median(seconds):.1f}", f"{min(seconds):.1f} to {max(seconds):.1f}"
        print_row(name, *times, statistics.median(passes), f"{statistics.median(losses):.4f}", sum(standbys))
