"""Text larger than the memory, beside Vowpal Wabbit.

rows    training from the output of `data convert`, which always runs first: on one node, and on four with --split
text    the same training from the text
vw      one epoch of Vowpal Wabbit from the text, and one from its cache

Each process runs in its own control group, limited to --memory megabytes. The data files are evicted from the
page cache before each step. The four nodes run a second time with enough memory to hold all rows between them. The
"epoch" time is the median over all epochs but the first.

Needs root, three times --gigabytes of disk space, cgroup v1 for --disk, and for the peer: pip install vowpalwabbit
"""

import contextlib
import json
import os
import statistics
import time
from pathlib import Path

from bench.harness import (
    Swarm,
    add_jobs,
    cache_directory,
    drop_from_page_cache,
    limit_disk,
    limit_memory,
    make_parser,
    make_row_file,
    print_header,
    print_row,
    run,
    scratch_directory,
    synthetic_text,
    time_call,
    wait_for_results,
)
from bench.peers import vowpal_wabbit

ROWS_PER_GIGABYTE = 860_000
EPOCHS = 4
LEARNER = "--solver", "sgd", "--loss", "hinge", "--epochs", EPOCHS


def print_result(title, seconds, epoch_ends=(), accuracy=None):
    durations = [end - begin for begin, end in zip(epoch_ends, epoch_ends[1:])]
    epoch = f"{statistics.median(durations):.2f}" if durations else ""
    print_row(title, f"{seconds:.1f}", epoch, f"{100 * accuracy:.2f}" if accuracy else "")


class Bench:
    """The steps of the benchmark. They write their files to the directory `work`."""

    def __init__(self, options, work):
        self.options, self.hogwild, self.work = options, options.hogwild, work
        self.rows = round(ROWS_PER_GIGABYTE * options.gigabytes)
        self.text = synthetic_text(self.hogwild, "train", self.rows)
        self.row_file = work / "rows.hwd"
        self.test = make_row_file(self.hogwild, "synth:rcv1?part=test", work / "test.hwd")

    @contextlib.contextmanager
    def limit_resources(self, megabytes):
        """Yields a command prefix that limits memory to `megabytes`, and disk reads to --disk."""
        with contextlib.ExitStack() as groups:
            prefix = groups.enter_context(limit_memory(megabytes))
            if self.options.disk:
                prefix += groups.enter_context(limit_disk(self.work, self.options.disk))
            yield prefix

    def drop_page_cache(self):
        for path in [self.text, *filter(Path.is_file, self.work.iterdir())]:
            drop_from_page_cache(path)

    def run(self, *command):
        """Runs a command with a cold page cache and limited resources. Returns the elapsed seconds and its output."""
        self.drop_page_cache()
        with self.limit_resources(self.options.memory) as prefix:
            timing, completed = time_call(run, [*prefix, *command])
        return timing.seconds, completed.stdout

    def convert(self):
        print_result("data convert", self.run(self.hogwild, "data", "convert", self.text, self.row_file)[0])

    def train_from_row_file(self):
        seconds, _ = self.run("sh", "-c", 'cat "$0" >/dev/null', self.row_file)
        print_result(f"cat of the row file, {self.row_file.stat().st_size / 1e9:.1f} GB", seconds)
        self.train("row file", self.row_file)

    def train_from_text(self):
        self.train("text", self.text)

    def train(self, name, data):
        """Trains on `data` with one process, and then with four nodes under two memory limits."""
        seconds, stdout = self.run(
            self.hogwild, "train", "--train", data, "--test", self.test, *LEARNER, "--log-format", "json"
        )
        points = [line for line in map(json.loads, stdout.splitlines()) if line["event"] == "evaluation"]
        print_result(
            f"train, {EPOCHS} epochs from {name}",
            seconds,
            [point["t_seconds"] for point in points],
            points[-1]["test_accuracy"],
        )
        in_memory_megabytes = round(self.row_file.stat().st_size / 4e6 + 400, -2)
        for memory in [self.options.memory, in_memory_megabytes]:
            self.train_split(name, data, 4, memory)

    def train_split(self, name, data, count, memory):
        """Trains with --split on `count` nodes, each limited to `memory` megabytes."""
        self.drop_page_cache()
        threads = max(1, os.cpu_count() // count)
        flags = ["--split", "--train", data, "--test", self.test, *LEARNER, "--threads", threads]
        directory, begin = self.work / "nodes", time.monotonic()
        with Swarm(self.hogwild, directory, count, *flags, make_host=lambda: self.limit_resources(memory)) as nodes:
            result = wait_for_results(nodes, 3600)[0]
            seconds = time.monotonic() - begin
        points = nodes[0].evaluations()
        ends = [
            next(float(point["t_seconds"]) for point in points if int(point["updates"]) >= epoch * self.rows)
            for epoch in range(1, EPOCHS + 1)
        ]
        title = f"{count} x {memory:.0f} MB, --split, {EPOCHS} epochs from {name}"
        print_result(title, seconds, ends, result["test_accuracy"])

    def train_vw(self):
        if not vowpal_wabbit.is_installed():
            print("Skipping Vowpal Wabbit, which is not installed.")
            return
        text = vowpal_wabbit.convert_svmlight(self.text, self.work / "rows.vw")
        command = [*vowpal_wabbit.TRAIN_SVM, "-d", text, "--cache_file", self.work / "vw.cache"]
        print_result("Vowpal Wabbit, 1 epoch from text, writes its cache", self.run(*command, "-k")[0])
        print_result("Vowpal Wabbit, 1 epoch from its cache", self.run(*command)[0])
        text.unlink()


JOBS = {"rows": Bench.train_from_row_file, "text": Bench.train_from_text, "vw": Bench.train_vw}


def main():
    parser = make_parser(__doc__)
    add_jobs(parser, JOBS)
    parser.add_argument("--gigabytes", type=float, default=10, help="size of the generated text")
    parser.add_argument("--memory", type=int, default=1000, help="megabytes per process")
    parser.add_argument("--disk", type=int, help="megabytes per second that each process may read")
    options = parser.parse_args()
    with scratch_directory(cache_directory()) as work:  # on the same disk as the text
        bench = Bench(options, work)
        print_header("", "start to model, s", "an epoch, s", "accuracy %")
        bench.convert()
        for name in options.jobs:
            JOBS[name](bench)
