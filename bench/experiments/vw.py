"""Measures the time that Vowpal Wabbit's cluster mode needs to reach a test loss.

For two classes, it follows Agarwal et al. (2014): one online pass, whose weights are averaged, and then L-BFGS. Its
L-BFGS cannot train more classes, so the images get further online passes. A first run saves the model after each pass,
to find how many passes reach the loss. A second run with that many passes is timed, because saving takes time.
"""

import contextlib
import math
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import vowpalwabbit

from bench.harness import Command, limit_cpu, scratch_directory
from bench.harness.groups import ProcessGroup
from bench.peers.spanning_tree import serve_spanning_tree
from bench.peers.vowpal_wabbit import COMMAND

from .data import Data, convert_for_vw, divide, load_into_page_cache, prepare_data
from .plan import LOSS_TOLERANCE

MAX_RATIO = 3  # to hogwild's time; the goal is 2
MAX_PASSES = 40
COMMON_FLAGS = "--quiet", "--loss_function", "logistic", "--holdout_off", "--predict_only_model"
# The hash tables are no larger than needed, because each pass sends them whole.
ONLINE_FLAGS = {
    "articles": ["-b", 16],
    "clicks": ["-b", 18],
    "images": ["-b", 14, "--oaa", 10],
}


class Cluster:
    """Trains on one part of the rows per machine, with its files in the current directory."""

    def __init__(self, name: str, data: Data, penalty: float, cores: float) -> None:
        self.online_flags, self.cores = ONLINE_FLAGS[name], cores
        self.is_multiclass = "--oaa" in self.online_flags
        self.l2 = penalty * data.rows  # its objective sums the losses
        self.parts = [convert_for_vw(part) for part in divide(data)]
        self.test = convert_for_vw(data.test)
        with self.test.open() as lines:
            self.labels = np.array([int(line.partition(" ")[0]) for line in lines])
        load_into_page_cache(self.parts)
        # The start of the interpreter does not count, because there is also a native program.
        self.startup_seconds = self.run_commands([[*COMMAND, "--version"]] * len(self.parts), math.inf)

    def run_commands(self, commands: list[Command], max_seconds: float) -> float:
        """Run each command on a machine, for at most `max_seconds`. Return the elapsed time."""
        with contextlib.ExitStack() as resources:
            limited = [[*resources.enter_context(limit_cpu(self.cores)), *command] for command in commands]
            group = resources.enter_context(ProcessGroup(limited, Path()))
            group.wait(max_seconds)
            return group.seconds

    def run_stage(self, flags: Command, output_flags: Command, max_seconds: float, *, cache: bool = True) -> float:
        """Run all nodes, and return their time. Only the first node gets `output_flags`."""
        with serve_spanning_tree(len(self.parts)) as tree:
            commands = []
            for index, part in enumerate(self.parts):
                files = ["-d", part, "--cache_file", f"{index}.cache"] if cache else ["-d", part]
                commands.append([*COMMAND, *COMMON_FLAGS, *tree, "--node", index, *files, *flags])
            commands[0] += output_flags
            return self.run_commands(commands, self.startup_seconds + max_seconds) - self.startup_seconds

    def train(self, passes: int, max_seconds: float, *output_flags: str) -> float:
        """Train from the text, write the file `model`, and return the time."""
        online, output = [*self.online_flags, "--kill_cache"], ["-f", "model", *output_flags]
        if self.is_multiclass or passes == 1:
            return self.run_stage([*online, "--passes", passes], output, max_seconds, cache=passes > 1)
        seconds = self.run_stage(online, ["-f", "online"], max_seconds)
        if seconds >= max_seconds:
            return seconds
        bfgs = ["-i", "online", "--bfgs", "--mem", 5, "--termination", 0, "--l2", self.l2, "--passes", passes - 1]
        return seconds + self.run_stage(bfgs, output, max_seconds - seconds)

    def list_saved_models(self) -> list[tuple[int, Path]]:
        """Return the models of --save_per_pass in order, each after the number of passes that `train` needs for it."""
        saved = sorted((int(path.suffix[1:]), path) for path in Path().glob("model.*[0-9]"))
        if self.is_multiclass:
            return saved
        online = [(1, path) for path in Path().glob("online")]
        return online + [(1 + passes, path) for passes, path in saved if passes >= 2]  # L-BFGS needs two

    def measure_test_loss(self, model: Path) -> float:
        flags = [*COMMON_FLAGS, "-t", "-i", model, "-d", self.test, "--cache_file", "test.cache", "-p", "predictions"]
        if self.is_multiclass:
            flags += ["--probabilities"]
        vowpalwabbit.Workspace(arg_list=list(map(str, flags))).finish()
        if not self.is_multiclass:
            return np.logaddexp(0, -self.labels * np.loadtxt("predictions")).mean()
        probabilities = np.loadtxt("predictions", converters=lambda pair: pair.partition(":")[2], encoding="ascii")
        return -np.log(probabilities[np.arange(len(self.labels)), self.labels - 1].clip(1e-15)).mean()

    def train_to_loss(self, target: float, max_seconds: float) -> dict:
        """Return the result of the first model that reaches `target`, or else that of the best model."""
        seconds = self.train(MAX_PASSES, max_seconds, "--save_per_pass")
        losses = {}
        for passes, model in self.list_saved_models():
            losses[passes] = self.measure_test_loss(model)
            if losses[passes] <= target:
                seconds = self.train(passes, math.inf)
                loss = self.measure_test_loss(Path("model"))
                return {"seconds": seconds, "reached": bool(loss <= target), "passes": passes, "test_loss": loss}
        best = min(losses, key=losses.get, default=None)
        return {"seconds": seconds, "reached": False, "passes": best, "test_loss": losses.get(best)}


def measure(references: list[dict], options: Namespace) -> Iterator[dict]:
    """Yield a result for each of hogwild's results."""
    for reference in references:
        run = reference["run"]._replace(route="vw")
        data = prepare_data(options.hogwild, run.data, options.scale)
        target = reference["test_loss"] * (1 + LOSS_TOLERANCE)
        with scratch_directory():
            cluster = Cluster(run.data, data, reference["lambda"], options.cores)
            result = cluster.train_to_loss(target, MAX_RATIO * reference["seconds"])
        yield {"run": run, "version": vowpalwabbit.__version__, **result}
