#!/usr/bin/env python3
"""Measures training on data larger than memory: on one node, on four nodes with --split, and with Vowpal Wabbit.

    sudo python3 bench/large.py [--gigabytes 10] [--memory 1000] [--disk 500] [--vw COMMAND] [convert] [cache] [text] [vw]

Each process runs in its own control group (cgroup v1), limited to --memory megabytes. The data files are evicted from the
page cache before each step. The four nodes run a second time with enough memory to hold all rows between them. The
"epoch" time is the median over all epochs but the first.
"""

import argparse
import contextlib
import csv
import json
import os
import shlex
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from nodes import Swarm, make_cache, wait_for_results

ROWS_PER_GIGABYTE = 860_000
EPOCHS = 4


@contextlib.contextmanager
def control_group(controller, name, limit):
    """Creates a temporary control group with one limit. Yields a command prefix that runs a command in the group."""
    group = Path(tempfile.mkdtemp(prefix="hogwild-", dir=f"/sys/fs/cgroup/{controller}"))
    try:
        (group / f"{controller}.{name}").write_text(str(limit))
        yield ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "sh"]
    finally:
        group.rmdir()


def print_result(title, seconds, epoch_ends=(), accuracy=None):
    durations = [end - begin for begin, end in zip(epoch_ends, epoch_ends[1:])]
    print(
        f"{title:52}{seconds:8.1f} s"
        + (f"   epoch {statistics.median(durations):6.2f} s" if durations else "")
        + (f"   accuracy {accuracy:.2f} %" if accuracy else ""),
        flush=True,
    )


class Bench:
    """The steps of the benchmark. The constructor generates the data, unless the work directory already has it."""

    def __init__(self, options):
        self.options, self.hogwild = options, options.hogwild
        self.work = Path(options.work) / f"large-{options.gigabytes}"
        self.text, self.cache = self.work / "text", self.work / "rows.hwd"
        self.text.mkdir(parents=True, exist_ok=True)
        self.test = make_cache(self.hogwild, "synth:rcv1?part=test", self.work / "test.hwd")
        first = self.text / "part-0.svm"
        if not any(self.text.iterdir()):
            source = f"synth:rcv1?part=train&n={ROWS_PER_GIGABYTE * options.gigabytes}"
            subprocess.run([self.hogwild, "data", "synth", source, first], check=True)

    @contextlib.contextmanager
    def limit_resources(self, megabytes):
        """Yields a command prefix that limits memory to `megabytes`, and disk reads to --disk."""
        with contextlib.ExitStack() as groups:
            prefix = groups.enter_context(control_group("memory", "limit_in_bytes", int(megabytes * 1e6)))
            if self.options.disk:
                device = self.work.stat().st_dev
                speed = f"{os.major(device)}:{os.minor(device)} {self.options.disk * 10**6}"
                prefix += groups.enter_context(control_group("blkio", "throttle.read_bps_device", speed))
            yield prefix

    def drop_page_cache(self):
        """Evicts all files of the work directory from the page cache."""
        for path in filter(Path.is_file, self.work.rglob("*")):
            with path.open("rb") as file:
                os.fdatasync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def run(self, *command, output=subprocess.PIPE):
        """Runs a command with a cold page cache and limited resources. Returns the elapsed seconds and its output."""
        self.drop_page_cache()
        with self.limit_resources(self.options.memory) as prefix:
            begin = time.monotonic()
            stdout = subprocess.run([*prefix, *map(str, command)], check=True, stdout=output, text=True).stdout
            return time.monotonic() - begin, stdout

    def convert(self):
        print_result("data convert", self.run(self.hogwild, "data", "convert", self.text, self.cache)[0])

    def train_from_cache(self):
        print_result(
            f"cat of the cache, {self.cache.stat().st_size / 1e9:.1f} GB",
            self.run("cat", self.cache, output=subprocess.DEVNULL)[0],
        )
        self.train("cache", self.cache)

    def train_from_text(self):
        self.train("text", self.text)

    def train(self, name, data):
        """Trains on `data` with one process, and then with four nodes under two memory limits."""
        seconds, stdout = self.run(
            self.hogwild, "train", "--train", data, "--test", self.test, "--epochs", EPOCHS, "--log-format", "json"
        )
        points = [line for line in map(json.loads, stdout.splitlines()) if line["event"] == "evaluation"]
        print_result(
            f"train, {EPOCHS} epochs from {name}",
            seconds,
            [point["t_seconds"] for point in points],
            100 * points[-1]["test_accuracy"],
        )
        in_memory_megabytes = round(self.cache.stat().st_size / 4e6 + 400, -2)
        for memory in [self.options.memory, in_memory_megabytes]:
            self.train_split(name, data, 4, memory)

    def train_split(self, name, data, count, memory):
        """Trains with --split on `count` nodes, each limited to `memory` megabytes."""
        self.drop_page_cache()
        flags = [
            "--split",
            "--train",
            data,
            "--test",
            self.test,
            "--epochs",
            EPOCHS,
            "--threads",
            max(1, os.cpu_count() // count),
        ]
        with contextlib.ExitStack() as stack:
            begin = time.monotonic()
            nodes = Swarm(
                self.hogwild,
                self.work / "nodes",
                count,
                *flags,
                node_options=lambda _: {"host": stack.enter_context(self.limit_resources(memory))},
            )
            result = wait_for_results(stack.enter_context(nodes), 3600)[0]
            seconds = time.monotonic() - begin
        points = list(csv.DictReader((nodes[0].out / "val_stats.csv").read_text().splitlines()))
        rows = ROWS_PER_GIGABYTE * self.options.gigabytes
        ends = [
            next(float(point["t_seconds"]) for point in points if int(point["updates"]) >= epoch * rows)
            for epoch in range(1, EPOCHS + 1)
        ]
        print_result(
            f"{count} x {memory:.0f} MB, --split, {EPOCHS} epochs from {name}",
            seconds,
            ends,
            100 * result["test_accuracy"],
        )

    def train_vw(self):
        if not self.options.vw:
            return print("Skipping Vowpal Wabbit: --vw COMMAND is not given")
        text = self.work / "rows.vw"
        with (self.text / "part-0.svm").open("rb") as lines, text.open("wb") as converted:
            converted.writelines(line.replace(b" ", b" | ", 1) for line in lines)
        command = [
            *shlex.split(self.options.vw),
            "-d",
            text,
            "--cache_file",
            self.work / "vw.cache",
            "--loss_function",
            "hinge",
            "--holdout_off",
            "--quiet",
        ]
        print_result("Vowpal Wabbit, 1 epoch from text, writes its cache", self.run(*command, "-k")[0])
        print_result("Vowpal Wabbit, 1 epoch from its cache", self.run(*command)[0])
        text.unlink()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*", default=["convert", "cache", "text", "vw"])
    parser.add_argument("--hogwild", default="build/daemon/hogwild")
    parser.add_argument("--gigabytes", type=int, default=10, help="size of the generated text")
    parser.add_argument("--memory", type=int, default=1000, help="megabytes per process")
    parser.add_argument("--disk", type=int, help="megabytes per second that each process may read")
    parser.add_argument("--vw", help="how to start Vowpal Wabbit, such as vw or 'python -m vowpalwabbit'")
    parser.add_argument("--work", default="bench.work", help="directory for the data; needs three times --gigabytes")
    options = parser.parse_args()
    bench = Bench(options)
    for step in options.steps:
        {
            "convert": bench.convert,
            "cache": bench.train_from_cache,
            "text": bench.train_from_text,
            "vw": bench.train_vw,
        }[step]()


if __name__ == "__main__":
    main()
