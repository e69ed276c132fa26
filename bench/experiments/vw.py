"""Measures the time that Vowpal Wabbit needs from a raw file to a test loss, on one machine or in its cluster mode.

Each machine converts its share of the file. Training follows Agarwal et al. (2014): one online pass, whose weights are
averaged, and then L-BFGS. An untimed run saves the model after each pass, to find how many passes reach the loss.
Only then is a run with that many passes timed, because saving takes time.
"""

import contextlib
import copy
import functools
import itertools
import math
import multiprocessing
import os
import time
from argparse import Namespace
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import numpy as np
import polars as pl
import vowpalwabbit

from bench import harness
from bench.harness import Command, limit_cpu, scratch_directory
from bench.harness.groups import ProcessGroup
from bench.harness.limits import limit_running_process
from bench.peers.online import split_words
from bench.peers.spanning_tree import serve_spanning_tree
from bench.peers.vowpal_wabbit import COMMAND

from .data import Data, load_into_page_cache, prepare_data
from .plan import LOSS_TOLERANCE, Run
from .store import Store

MAX_PASSES = 20
BLOCKS_PER_MACHINE = 256
COMMON_FLAGS = "--quiet", "--loss_function", "logistic", "--holdout_off", "--predict_only_model"


def read_share(table: Path, machine: int, machines: int) -> bytes:
    """Return a machine's lines, after any header. The file may be sorted, so they are blocks from all over it."""
    with table.open("rb") as file:
        first_line = file.readline()
        parts = [first_line] if table.suffix == ".csv" or machine == 0 else []

        block_bytes = math.ceil(table.stat().st_size / (machines * BLOCKS_PER_MACHINE))
        for start in range(machine * block_bytes, table.stat().st_size, machines * block_bytes):
            # A line belongs to the block in which the line before it ends.
            file.seek(start)
            file.readline()
            if file.tell() <= start + block_bytes:
                parts += file.read(start + block_bytes - file.tell()), file.readline()
    return b"".join(parts)


def convert_paths(source: Path | bytes, target: Path) -> np.ndarray:
    """Convert and shuffle paths, and return their labels as -1 and 1. Rows get a length near 1, so hogwild's λ fits."""
    table = pl.read_csv(source, columns=["label", "path"]).sample(fraction=1, shuffle=True, seed=1)
    rows = table.lazy().select(label=2 * pl.col("label") - 1, words=split_words(pl.col("path")))
    scale = ((pl.col("words").str.count_matches(" ", literal=True) + 1) ** -0.5).round(3)
    lines = rows.select(pl.format("{} |w:{} {}", "label", scale, "words"))
    lines.sink_csv(target, include_header=False, quote_style="never")
    return 2 * table["label"].to_numpy() - 1


def convert_kddb(source: Path | bytes, target: Path) -> np.ndarray:
    """Convert svmlight rows, and return their labels as -1 and 1. The rows are already in random order."""
    lines = pl.read_csv(source, has_header=False).to_series()
    labels = 2 * lines.str.head(1).cast(pl.Int8) - 1
    rows = pl.LazyFrame({"label": labels, "features": lines.str.slice(1)})
    rows.select(pl.format("{} |{}", "label", "features")).sink_csv(target, include_header=False, quote_style="never")
    return labels.to_numpy()


CONVERTERS = {"paths": convert_paths, "kddb": convert_kddb}


def convert_share(run: Run, table: Path, cores: float, machine: int) -> float:
    """Write the file MACHINE.vw under a CPU quota, and return the seconds."""
    with limit_running_process(os.getpid(), cores):
        start = time.perf_counter()
        CONVERTERS[run.data](read_share(table, machine, run.machines), Path(f"{machine}.vw"))
        return time.perf_counter() - start


def convert_shares(run: Run, table: Path, cores: float) -> float:
    """Convert all shares side by side, and return the slowest machine's seconds. Python's start does not count."""
    os.environ["POLARS_MAX_THREADS"] = "1"
    with ProcessPoolExecutor(run.machines, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as machines:
        return max(machines.map(functools.partial(convert_share, run, table, cores), range(run.machines)))


class Cluster:
    """Trains on one share of the rows per machine, with its files in the current directory."""

    def __init__(self, run: Run, data: Data, penalty: float, weights: float, cores: float) -> None:
        self.machines = run.machines
        self.hash_bits = math.ceil(math.log2(weights))  # Each pass sends the whole table, so keep it small.
        self.cores = cores
        self.l2 = penalty * data.rows  # its objective sums the losses

        self.test_labels = CONVERTERS[run.data](data.test, Path("test.vw"))
        load_into_page_cache([data.train])
        self.conversion_seconds = convert_shares(run, data.train, cores)

        # The start of the interpreter does not count, because there is also a native program.
        harness.run([*COMMAND, "--version"])  # fills the page cache
        self.startup_seconds = self.run_commands([[*COMMAND, "--version"]] * self.machines)

    def run_commands(self, commands: list[Command]) -> float:
        """Run each command on a machine, and return the elapsed time."""
        # The parser's thread and the learner's need the least CPU time if they share a core, and rarely take turns.
        # With the batch policy, a thread that wakes up does not interrupt the other.
        pin = "chrt", "--batch", 0, "taskset", "--cpu-list"
        host_cores = itertools.cycle(os.sched_getaffinity(0))
        with contextlib.ExitStack() as resources:
            commands = [
                [*resources.enter_context(limit_cpu(self.cores)), *pin, core, *command]
                for core, command in zip(host_cores, commands)
            ]
            group = resources.enter_context(ProcessGroup(commands, Path()))
            group.wait()
            return group.seconds

    def run_stage(self, flags: Command, output_flags: Command, *, cache: bool) -> float:
        """Run all nodes, and return their time. Only the first node gets `output_flags`."""
        with serve_spanning_tree(self.machines) as tree:
            commands = []
            for machine in range(self.machines):
                files = ["-d", f"{machine}.vw", *(["--cache_file", f"{machine}.cache"] if cache else [])]
                cluster_flags = [*tree, "--node", machine] if self.machines > 1 else []
                commands.append([*COMMAND, *COMMON_FLAGS, *cluster_flags, *files, *flags])
            commands[0] += output_flags
            return self.run_commands(commands) - self.startup_seconds

    def train_online(self, *, cache: bool) -> float:
        """Make the online pass, write the file `online`, and return the time."""
        return self.run_stage(["-b", self.hash_bits, "--kill_cache"], ["-f", "online"], cache=cache)

    def train_bfgs(self, passes: int, *output_flags: str) -> float:
        """Continue from the online pass and its cache up to `passes`, write the file `model`, and return the time."""
        flags = ["-i", "online", "--bfgs", "--mem", 5, "--termination", 0, "--l2", self.l2, "--passes", passes - 1]
        return self.run_stage(flags, ["-f", "model", *output_flags], cache=True)

    def measure_test_loss(self, model: str | Path) -> float:
        flags = [*COMMON_FLAGS, "-t", "-i", model, "-d", "test.vw", "--cache_file", "test.cache", "-p", "predictions"]
        vowpalwabbit.Workspace(arg_list=list(map(str, flags))).finish()
        return round(np.logaddexp(0, -self.test_labels * np.loadtxt("predictions")).mean(), 6)

    def find_passes(self, target_loss: float) -> int:
        """Return the fewest passes that come within LOSS_TOLERANCE of `target_loss`, or else of their own best loss."""
        # These runs are not timed, so each machine may use a whole core.
        unlimited = copy.copy(self)
        unlimited.cores = 1
        unlimited.train_online(cache=True)
        unlimited.train_bfgs(MAX_PASSES, "--save_per_pass")

        saved = {1 + int(path.suffix[1:]): path for path in Path().glob("model.*[0-9]")}
        models = {1: "online"} | {passes: path for passes, path in saved.items() if passes >= 3}  # L-BFGS needs two
        losses = {passes: self.measure_test_loss(model) for passes, model in sorted(models.items())}
        max_loss = (1 + LOSS_TOLERANCE) * max(target_loss, min(losses.values()))
        return min(passes for passes, loss in losses.items() if loss <= max_loss)

    def time_passes(self, passes: int) -> dict:
        seconds = self.conversion_seconds + self.train_online(cache=passes > 1)
        if passes > 1:
            seconds += self.train_bfgs(passes)
        test_loss = self.measure_test_loss("model" if passes > 1 else "online")
        return {"seconds": round(seconds, 3), "passes": passes, "test_loss": test_loss}


def measure(run: Run, store: Store, options: Namespace) -> dict:
    """Return the result of `run`, whose baseline must be in `store`. A repeat takes λ and the passes from the first."""
    earlier = next((result for result in store.results if result["run"] == run), None)
    penalty = earlier["lambda"] if earlier else store.median(run.baseline, "lambda")
    weights = store.median(run.baseline, "weights")

    with scratch_directory():
        cluster = Cluster(run, prepare_data(run.data, options.scale), penalty, weights, options.cores)
        passes = earlier["passes"] if earlier else cluster.find_passes(store.median(run.baseline, "test_loss"))
        online = cluster.time_passes(1)
        return {
            "run": run,
            "version": vowpalwabbit.__version__,
            "lambda": penalty,
            "weights": 2**cluster.hash_bits,
            "conversion_seconds": round(cluster.conversion_seconds, 3),
            "online_seconds": online["seconds"],
            "online_test_loss": online["test_loss"],
            **(online if passes == 1 else cluster.time_passes(passes)),
        }
