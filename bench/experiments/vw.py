"""Measures the time that Vowpal Wabbit needs to reach a test loss, on one machine or in its cluster mode.

It follows Agarwal et al. (2014): one online pass, whose weights are averaged, and then L-BFGS. If the online pass is not
enough, a second run saves the model after each pass, to find how many passes reach the loss. A third run with that many
passes is timed, because saving takes time.
"""

import contextlib
import math
from argparse import Namespace
from pathlib import Path

import numpy as np
import vowpalwabbit

from bench import harness
from bench.harness import Command, limit_cpu, scratch_directory
from bench.harness.groups import ProcessGroup
from bench.peers.spanning_tree import serve_spanning_tree
from bench.peers.vowpal_wabbit import COMMAND

from .data import Data, convert_for_vw, load_into_page_cache, prepare_data
from .plan import LOSS_TOLERANCE, Run
from .store import Series

MAX_RATIO = 3  # to hogwild's time
MAX_PASSES = 40
COMMON_FLAGS = "--quiet", "--loss_function", "logistic", "--holdout_off", "--predict_only_model"
# The hash tables are no larger than needed, because each pass sends them whole.
HASH_BITS = {"articles": 16, "clicks": 18, "paths": 18, "reviews": 18}


class Cluster:
    """Trains on one part of the rows per machine, with its files in the current directory."""

    def __init__(self, run: Run, data: Data, penalty: float, cores: float) -> None:
        self.bits, self.cores = HASH_BITS[run.data], None if run.threads else cores
        self.l2 = penalty * data.rows  # its objective sums the losses
        self.parts, self.test = convert_for_vw(run, data)
        with self.test.open() as lines:
            self.labels = np.array([int(line.partition(" ")[0]) for line in lines])
        load_into_page_cache(self.parts)
        # The start of the interpreter does not count, because there is also a native program.
        harness.run([*COMMAND, "--version"])  # fills the page cache
        self.startup_seconds = self.run_commands([[*COMMAND, "--version"]] * len(self.parts), math.inf)

    def run_commands(self, commands: list[Command], max_seconds: float) -> float:
        """Run each command on a machine, for at most `max_seconds`. Return the elapsed time."""
        with contextlib.ExitStack() as resources:
            if self.cores:
                commands = [[*resources.enter_context(limit_cpu(self.cores)), *command] for command in commands]
            group = resources.enter_context(ProcessGroup(commands, Path()))
            group.wait(max_seconds)
            return group.seconds

    def run_stage(self, flags: Command, output_flags: Command, max_seconds: float, *, cache: bool = True) -> float:
        """Run all nodes, and return their time. Only the first node gets `output_flags`."""
        with serve_spanning_tree(len(self.parts)) if len(self.parts) > 1 else contextlib.nullcontext() as tree:
            commands = []
            for index, part in enumerate(self.parts):
                files = ["-d", part, "--cache_file", f"{index}.cache"] if cache else ["-d", part]
                membership = [*tree, "--node", index] if tree else []
                commands.append([*COMMAND, *COMMON_FLAGS, *membership, *files, *flags])
            commands[0] += output_flags
            return self.run_commands(commands, self.startup_seconds + max_seconds) - self.startup_seconds

    def train(self, passes: int, max_seconds: float, *output_flags: str) -> float:
        """Train from the text, write the file `model`, and return the time."""
        online, output = ["-b", self.bits, "--kill_cache"], ["-f", "model", *output_flags]
        if passes == 1:
            return self.run_stage(online, output, max_seconds, cache=False)
        seconds = self.run_stage(online, ["-f", "online"], max_seconds)
        if seconds >= max_seconds:
            return seconds
        bfgs = ["-i", "online", "--bfgs", "--mem", 5, "--termination", 0, "--l2", self.l2, "--passes", passes - 1]
        return seconds + self.run_stage(bfgs, output, max_seconds - seconds)

    def list_saved_models(self) -> list[tuple[int, Path]]:
        """Return the models of --save_per_pass in order, each after the number of passes that `train` needs for it."""
        saved = sorted((int(path.suffix[1:]), path) for path in Path().glob("model.*[0-9]"))
        return [(1 + passes, path) for passes, path in saved if passes >= 2]  # L-BFGS needs two

    def measure_test_loss(self, model: Path) -> float:
        flags = [*COMMON_FLAGS, "-t", "-i", model, "-d", self.test, "--cache_file", "test.cache", "-p", "predictions"]
        vowpalwabbit.Workspace(arg_list=list(map(str, flags))).finish()
        return np.logaddexp(0, -self.labels * np.loadtxt("predictions")).mean()

    def time_passes(self, passes: int) -> dict:
        seconds = self.train(passes, math.inf)
        return {"seconds": seconds, "passes": passes, "test_loss": self.measure_test_loss(Path("model"))}

    def train_to_loss(self, online: dict, target: float, max_seconds: float) -> dict:
        """Return the result of the first model that reaches `target`, or else that of the best model."""
        if online["test_loss"] <= target:
            return online
        seconds = self.train(MAX_PASSES, max_seconds, "--save_per_pass")
        losses = {1: online["test_loss"]}
        for passes, model in self.list_saved_models():
            losses[passes] = self.measure_test_loss(model)
            if losses[passes] <= target:
                return self.time_passes(passes)
        best = min(losses, key=losses.get)
        return {"seconds": max(seconds, online["seconds"]), "passes": best, "test_loss": losses[best]}


def measure(run: Run, series: Series, options: Namespace) -> dict:
    """Return the result of `run`, whose baseline must be in `series`."""
    data, baseline = prepare_data(options.hogwild, run.data, options.scale), series[run.baseline]
    target = baseline["test_loss"] * (1 + LOSS_TOLERANCE)
    with scratch_directory():
        cluster = Cluster(run, data, baseline["lambda"], options.cores)
        online = cluster.time_passes(1)
        result = cluster.train_to_loss(online, target, MAX_RATIO * baseline["seconds"])
    reached = bool(result["test_loss"] <= target)
    return {"run": run, "version": vowpalwabbit.__version__, "reached": reached, "online": online, **result}
