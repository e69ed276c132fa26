"""From CSV to the model, and `predict`, beside the fastest peers.

clicks    1 million rows in Criteo's shape (13 counts, 26 categories), beside polars + Snap ML
reviews   200,000 texts, beside Vowpal Wabbit, which gets lower-case words in its own format
predict   the scores of the 1 million clicks, beside polars + SciPy
large     2 GB of clicks with 400 MB per process, on one node and on two with --split (needs root and cgroup v1)

A time is the median of the whole process. The start of Python counts for polars, but not for Vowpal Wabbit, which also
exists as a native program. Peak memory and the AUC on the test file come from separate runs. The ratio is hogwild's time
over the peer's. The large job runs once, with its file dropped from the page cache.

Needs: pip install numpy polars scipy scikit-learn snapml vowpalwabbit
"""

import math
import os
import statistics
import sys
from dataclasses import dataclass
from pathlib import Path

import polars as pl
from sklearn.metrics import roc_auc_score

from bench.data.tables import click_files, convert_to_vw, repeat_rows, review_files
from bench.harness import (
    REPOSITORY,
    Command,
    Swarm,
    add_jobs,
    cache_directory,
    drop_from_page_cache,
    limit_memory,
    make_parser,
    measure_peak_mib,
    print_header,
    print_row,
    run,
    scratch_directory,
    take_turns,
    time_call,
    time_command,
    wait_for_results,
)
from bench.peers import vowpal_wabbit

CLICK_ROWS = 1_000_000
REVIEW_ROWS = 200_000
LARGE_BYTES = 2 * 10**9
MEMORY_LIMIT_MB = 400
THREADS = 2

PEER_SETTINGS = ["--lambda", 1e-4, "--solver", "sgd", "--epochs", 5]  # as in peers/clicks.py
PEER = [sys.executable, REPOSITORY / "bench/peers/clicks.py"]
SCORES = "scores.txt"


def training_flags(data: Path, threads: int = THREADS) -> Command:
    """Return the options that `hogwild train` and `hogwild node` share."""
    return ["--train", data, "--label", "label", "--loss", "logistic", "--seed", 1, "--threads", threads]


def train_command(hogwild: Path, data: Path) -> Command:
    """Return the command that trains model.bin on `data`."""
    return [hogwild, "train", *training_flags(data), "--model", "model.bin"]


def measure_auc(predict: Command, test: Path) -> float:
    """Run `predict`, and return the AUC in percent of the last number in each line of SCORES."""
    run(predict)
    scores = [float(line.split()[-1]) for line in Path(SCORES).read_text().splitlines()]
    return 100 * roc_auc_score(pl.read_csv(test, columns=["label"])["label"], scores)


def describe(job: str, data: Path) -> str:
    """Return the name of a job with the size of its file."""
    return f"{job}, {data.stat().st_size / 1e6:,.0f} MB"


@dataclass
class Program:
    """One side of a comparison.

    Attributes
    ----------
    name : str
        The name in the table.
    timed : Command
        The command to time.
    predict_test : Command
        The command that writes the scores of the test file to SCORES.
    startup_s : float
        The time to subtract from each run.
    """

    name: str
    timed: Command
    predict_test: Command
    startup_s: float = 0.0


class Bench:
    """Runs the jobs in the current directory, and prints their rows of the table."""

    def __init__(self, hogwild: Path, runs: int, scale: float) -> None:
        self.hogwild, self.runs, self.scale = hogwild, runs, scale
        self.click_rows, self.review_rows = round(CLICK_ROWS * scale), round(REVIEW_ROWS * scale)

    def predict_command(self, data: Path, model: str | Path = "model.bin") -> Command:
        """Return the command that writes the scores of `data` to SCORES."""
        return [self.hogwild, "predict", data, "--model", model, "--threads", THREADS, "--scores", "--output", SCORES]

    def compare(self, job: str, test: Path, ours: Program, peer: Program) -> None:
        """Time both programs in turns, and print a row for each."""
        programs = ours, peer
        peaks = [measure_peak_mib(program.timed) for program in programs]  # These runs also fill the page cache.
        turns = take_turns(lambda program: time_command(program.timed).seconds - program.startup_s, programs, self.runs)
        medians = [statistics.median(times) for times in turns]
        # On tiny data, the noise of the subtracted start can exceed the time itself.
        ratios = f"**{medians[0] / medians[1]:.2f}**" if medians[1] > 0 else "too short to time", ""
        for program, seconds, peak, ratio in zip(programs, medians, peaks, ratios):
            auc = measure_auc(program.predict_test, test)
            print_row(job, program.name, f"{seconds:.2f}", f"{peak:.0f}", f"{auc:.2f}", ratio)

    def clicks(self) -> None:
        """Compare training on the clicks with polars + Snap ML."""
        train, test = click_files(self.click_rows)
        ours = Program("hogwild", [*train_command(self.hogwild, train), *PEER_SETTINGS], self.predict_command(test))
        peer = Program(
            "polars + Snap ML", [*PEER, "train", train, "peer.npz"], [*PEER, "predict", test, "peer.npz", SCORES]
        )
        self.compare(describe("clicks", train), test, ours, peer)

    def reviews(self) -> None:
        """Compare training on the reviews with one pass of Vowpal Wabbit."""
        train, test = review_files(self.review_rows)
        ours = Program("hogwild", train_command(self.hogwild, train), self.predict_command(test))
        vw = [*vowpal_wabbit.COMMAND, "--quiet", "--loss_function", "logistic"]
        peer = Program(
            "Vowpal Wabbit",
            [*vw, "-d", convert_to_vw(train), "-f", "vw.model"],
            [*vw, "-d", convert_to_vw(test), "-t", "-i", "vw.model", "-p", SCORES],
            startup_s=vowpal_wabbit.time_startup().seconds,
        )
        self.compare(describe("reviews", train), test, ours, peer)

    def predict(self) -> None:
        """Compare prediction on the training file of the clicks with polars + SciPy."""
        train, test = click_files(self.click_rows)
        run([*train_command(self.hogwild, train), *PEER_SETTINGS])
        run([*PEER, "train", train, "peer.npz"])
        ours = Program("hogwild", self.predict_command(train), self.predict_command(test))
        peer = Program("polars + SciPy", *([*PEER, "predict", data, "peer.npz", SCORES] for data in (train, test)))
        self.compare(describe("predict", train), test, ours, peer)

    def large(self) -> None:
        """Train on repeated clicks with limited memory."""
        train, test = click_files(self.click_rows)
        data = repeat_rows(train, math.ceil(LARGE_BYTES * self.scale / train.stat().st_size))
        job, limit = describe("large", data), f"limit {MEMORY_LIMIT_MB} MB"
        for name, train_limited in (
            ("hogwild", self.train_one_node),
            ("hogwild, 2 nodes, --split", self.train_two_nodes),
        ):
            drop_from_page_cache(data)
            (seconds, _), model = time_call(train_limited, data)
            auc = measure_auc(self.predict_command(test, model), test)
            print_row(job, name, f"{seconds:.2f}", limit, f"{auc:.2f}", "")

    def train_one_node(self, data: Path) -> Path:
        """Run `hogwild train` under the memory limit, and return the model's path. Raise RunError if it fails."""
        with limit_memory(MEMORY_LIMIT_MB) as prefix:
            run([*prefix, *train_command(self.hogwild, data)])
        return Path("model.bin")

    def train_two_nodes(self, data: Path) -> Path:
        """Run two nodes, each under the memory limit, and return the model's path. Raise RunError if one fails."""
        flags = [*training_flags(data, threads=1), "--split"]
        with Swarm(self.hogwild, Path("nodes"), 2, *flags, make_host=lambda: limit_memory(MEMORY_LIMIT_MB)) as nodes:
            wait_for_results(nodes, 3600)
        return nodes[0].out / "model.bin"


JOBS = {"clicks": Bench.clicks, "reviews": Bench.reviews, "predict": Bench.predict, "large": Bench.large}


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, JOBS, default=["clicks", "reviews", "predict"])
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the number of rows")
    options = parser.parse_args()
    bench = Bench(options.hogwild, options.runs, options.scale)
    os.environ["POLARS_MAX_THREADS"] = str(THREADS)
    print_header("job", "program", "wall s", "peak MiB", "test AUC %", "ratio")
    for name in options.jobs:
        with scratch_directory(cache_directory()):  # /tmp may be in memory
            JOBS[name](bench)
