"""Data larger than the memory, compared with Vowpal Wabbit.

train    `hogwild train`, with two threads and otherwise default options
cluster  four nodes with --split and one thread each. The coordinator is killed once a node logs 10 % of SGD, and
         a new node joins when the exact passes begin
vw       one online pass of Vowpal Wabbit, over the same rows in its own format

Besides long tables, --data offers other extremes, for the job train: "wide" has 400 rows and 20,000 columns, "wider"
has 200 rows and 100,000 columns, and "files" has 60,000 files of 10 rows.

Each process has a control group of --memory megabytes, which include its page cache, and reads its data from the disk.
"memory" is the part that the kernel cannot reclaim: the peak of anonymous memory and page tables, in any one process.
The CPU time and the disk traffic are sums over the processes.

Needs root, g++, iproute2, and 220 bytes of disk space for each row of the clicks, or 60 for a short one.
For the peer: pip install vowpalwabbit
"""

import contextlib
import json
import re
import time
from argparse import Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from bench.data.clicks import click_files
from bench.data.shapes import SHAPES, shape_directories
from bench.harness import (
    Command,
    RunError,
    add_jobs,
    cache_directory,
    drop_from_page_cache,
    limit_memory,
    make_parser,
    median_by_field,
    parse_count,
    parse_counts,
    print_header,
    print_row,
    read_memory_kib,
    scratch_directory,
    take_turns,
)
from bench.harness.groups import POLL_SECONDS, ProcessGroup
from bench.harness.network import create_hosts
from bench.peers import vowpal_wabbit

NODES = 4


class Result(NamedTuple):
    seconds: float
    cpu_seconds: float
    memory_mb: float
    read_gb: float
    written_gb: float
    exact_passes: int
    test_loss: float


class MeteredGroup(ProcessGroup):
    """A ProcessGroup that also samples the memory that cannot be reclaimed, and the disk traffic."""

    def __init__(self, commands: Sequence[Command], directory: Path) -> None:
        directory.mkdir()
        super().__init__(commands, directory)
        self.memory_bytes = 0
        self.io_counters = {}

    def poll(self) -> bool:
        for pid in filter(None, map(self.find_pid, range(len(self.commands)))):
            kib = read_memory_kib(pid, "RssAnon") + read_memory_kib(pid, "VmPTE")
            self.memory_bytes = max(self.memory_bytes, 1024 * kib)
            self.io_counters[pid] = dict(re.findall(r"(\w+): (\d+)", Path(f"/proc/{pid}/io").read_text()))
        return super().poll()

    def wait_for_log(self, pattern: str) -> int:
        """Return the index of the first running process whose log has a match of `pattern`."""
        while not self.poll():
            for index in range(len(self.commands)):
                if self.find_pid(index) and re.search(pattern, self.read_log(index)):
                    return index
            time.sleep(10 * POLL_SECONDS)
        raise RunError("the run ended before its faults; use more --rows")


def summarize(groups: Sequence[MeteredGroup], exact_passes: int, test_loss: float) -> Result:
    counters = [counters for group in groups for counters in group.io_counters.values()]
    return Result(
        seconds=max(group.start_time + group.seconds for group in groups) - groups[0].start_time,
        cpu_seconds=sum(sum(group.cpu_seconds) for group in groups),
        memory_mb=max(group.memory_bytes for group in groups) / 1e6,
        read_gb=sum(int(process["read_bytes"]) for process in counters) / 1e9,
        written_gb=sum(int(process["write_bytes"]) for process in counters) / 1e9,
        exact_passes=exact_passes,
        test_loss=test_loss,
    )


def read_reports(paths: Sequence[Path]) -> tuple[int, float]:
    """Return the exact passes and the test loss. Raise RunError unless all reports are about the same model."""
    results = [json.loads(path.read_text())["result"] for path in paths]
    if len({result["digest"] for result in results}) != 1:
        raise RunError("the nodes ended with different models")
    return results[0]["exact_passes"], results[0]["test_loss"]


def prepare_files(options: Namespace, extension: str) -> Sequence[Path]:
    """Return the training file and the test file, as "csv" or "vw". Neither is in the page cache."""
    if options.data in SHAPES:
        files = shape_directories(options.data)
    else:
        files = click_files(options.rows, "short" if options.data == "short" else "full", extension)

    for path in files:
        drop_from_page_cache(path)
    return files


def prepare_job(options: Namespace) -> Command:
    train, test = prepare_files(options, "csv")
    return [train, "--test", test, *([] if options.data in SHAPES else ["--label", "click"])]


def run_alone(command: Command, megabytes: int) -> MeteredGroup:
    with limit_memory(megabytes) as limit, MeteredGroup([[*limit, *command]], Path("logs")) as group:
        group.wait()
    return group


def measure_train(options: Namespace, megabytes: int) -> Result:
    report = Path("report.json")
    group = run_alone([options.hogwild, "train", *prepare_job(options), "--threads", 2, "--report", report], megabytes)
    return summarize([group], *read_reports([report]))


def measure_cluster(options: Namespace, megabytes: int) -> Result:
    job = [*prepare_job(options), "--split", "--expect", NODES]
    with contextlib.ExitStack() as resources:
        hosts = resources.enter_context(create_hosts(NODES + 1))
        limits = [resources.enter_context(limit_memory(megabytes)) for _ in hosts]

        def make_command(index: int, peer: int) -> Command:
            name = f"node-{index}"
            flags = ["--name", name, "--out", name, "--threads", 1, "--log-level", 2, "--insecure"]
            flags += ["--gossip", f"{hosts[index].address}:7420"]
            if index != peer:
                flags += ["--join", hosts[peer].address]
            return [*hosts[index].prefix, *limits[index], options.hogwild, "node", *job, *flags]

        commands = [make_command(index, peer=0) for index in range(NODES)]
        founders = resources.enter_context(MeteredGroup(commands, Path("founders")))
        coordinator = founders.wait_for_log("event=run_created")
        founders.wait_for_log(r"event=progress stage=training percent=[1-8]\d")
        founders.kill(coordinator)

        survivor = founders.wait_for_log("event=training_stopped")
        joiner = resources.enter_context(MeteredGroup([make_command(NODES, survivor)], Path("joiner")))
        while not all([founders.poll(), joiner.poll()]):
            time.sleep(POLL_SECONDS)

    reports = [Path(f"node-{index}/report.json") for index in range(NODES + 1) if index != coordinator]
    return summarize([founders, joiner], *read_reports(reports))


def measure_vw(options: Namespace, megabytes: int) -> Result:
    train, test = prepare_files(options, "vw")
    group = run_alone([*vowpal_wabbit.COMMAND, "--data", train, "--final_regressor", "model"], megabytes)
    return summarize([group], exact_passes=0, test_loss=vowpal_wabbit.measure_test_loss("model", test))


JOBS = {"train": measure_train, "cluster": measure_cluster, "vw": measure_vw}


def main() -> None:
    parser = make_parser(__doc__, runs=1)
    add_jobs(parser, JOBS, default=["train", "vw"])
    parser.add_argument(
        "--data",
        choices=["clicks", "short", *SHAPES],
        default="clicks",
        help="generated clicks with 12 values or with 3, or a table of an extreme shape",
    )
    parser.add_argument("--rows", type=parse_count, default=10_000_000, help="the number of generated rows")
    parser.add_argument("--memory", type=parse_counts, default="300,8000", help="the limits to try, in megabytes")
    options = parser.parse_args()
    if options.data in SHAPES and set(options.jobs) != {"train"}:
        raise RunError(f"--data {options.data} supports only the job train; name that job")
    if "vw" in options.jobs and not vowpal_wabbit.is_installed():
        raise RunError("Vowpal Wabbit is missing; run pip install vowpalwabbit, or name other jobs")

    def measure(subject: tuple[str, int]) -> Result:
        job, megabytes = subject
        with scratch_directory(cache_directory()):
            return JOBS[job](options, megabytes)

    subjects = [(job, megabytes) for job in options.jobs for megabytes in options.memory]
    figures = "seconds", "CPU seconds", "memory, MB", "read, GB", "written, GB", "exact passes", "test loss"
    print_header("", "limit, MB", *figures)
    for subject, results in zip(subjects, take_turns(measure, subjects, options.runs)):
        print_row(*subject, *map(format, median_by_field(results), [".1f", ".1f", ".0f", ".2f", ".2f", ".0f", ".4f"]))
