#!/usr/bin/env python3
"""Time hogwild on CSV files, from the file to the model, beside the fastest peers.

    python3 bench/tables.py [--hogwild BIN] [--runs 3] [--scale 1.0] [--work DIR] [clicks] [reviews] [predict] [large]

clicks    1 million rows in Criteo's shape (13 counts, 26 categories), beside polars + Snap ML
reviews   200,000 texts, beside Vowpal Wabbit, which gets lower-case words in its own format
predict   the scores of the 1 million clicks, beside polars + SciPy
large     2 GB of clicks with 400 MB per process, on one node and on two with --split (needs root and cgroup v1)
generate  only writes the data

The default is clicks, reviews and predict. The data are generated once into DIR. The programs take turns, and a time is
the median of the whole process. The start of Python counts for polars, but not for Vowpal Wabbit, which also exists as a
native program. Peak memory and the AUC on the test file come from separate runs. The ratio is hogwild's time over the
peer's. The large job runs once, with its file dropped from the page cache.

Needs: pip install numpy polars scipy scikit-learn snapml vowpalwabbit
"""

import argparse
import contextlib
import math
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import polars as pl
from large import control_group
from nodes import RunError, Swarm, wait_for_results
from sklearn.metrics import roc_auc_score
from start_to_model import measure_peak_memory, run

CLICK_ROWS = 1_000_000
REVIEW_ROWS = 200_000
TEST_SHARE = 0.1
BLOCK_ROWS = 20_000
VOCABULARY_SIZE = 100_000
LARGE_BYTES = 2 * 10**9
MEMORY_LIMIT_BYTES = 400 * 10**6
THREADS = 2

PEER_SETTINGS = ["--lambda", 1e-4, "--epochs", 5]  # as in tables_peer.py
PEER = [sys.executable, Path(__file__).resolve().with_name("tables_peer.py")]
VOWPAL_WABBIT = [sys.executable, "-m", "vowpalwabbit"]
SCORES = "scores.txt"

Command = list[str | int | Path]


def zipf_cdf(size: int, exponent: float) -> np.ndarray:
    """Return the cumulative probabilities of `size` ranks under Zipf's law."""
    sums = np.cumsum(np.arange(1, size + 1) ** -exponent)
    return sums / sums[-1]


def draw_labels(random: np.random.Generator, scores: np.ndarray) -> np.ndarray:
    """Return labels 0 and 1 whose log-odds are `scores`."""
    return (scores + random.logistic(size=len(scores)) > 0).astype(np.int8)


class ClickGenerator:
    """Generates rows with 13 heavy-tailed counts, some missing, and 26 Zipf categories of 8 hex digits."""

    def __init__(self) -> None:
        random = np.random.default_rng(1)
        self.log_means = random.permutation(np.linspace(0, 4.4, 13))
        self.missing_shares = random.permutation(np.linspace(0, 0.4, 13))
        self.count_weights = random.normal(0, 0.12, 13)
        self.categories = []
        for size in random.permutation(np.geomspace(4, 1_000_000, 26).astype(int)):
            digits = np.frombuffer(random.bytes(4 * size).hex().encode(), "S8")
            cdf, weights = zipf_cdf(size, 1.1), random.normal(0, 0.2, size)
            weights -= weights @ np.diff(cdf, prepend=0)
            self.categories.append((pl.Series(digits).cast(pl.String), cdf, weights))

    def __call__(self, random: np.random.Generator, rows: int) -> pl.DataFrame:
        """Return `rows` rows with the columns label, I1 to I13, and C1 to C26."""
        columns, scores = {}, np.full(rows, -1.2)
        for column, weight in enumerate(self.count_weights):
            normal, missing = random.normal(size=rows), random.random(rows) < self.missing_shares[column]
            counts = np.exp(self.log_means[column] + 1.3 * normal).astype(np.int64)
            columns[f"I{column + 1}"] = pl.Series(counts).scatter(np.flatnonzero(missing), None)
            scores += weight * normal * ~missing
        for column, (values, cdf, weights) in enumerate(self.categories):
            ranks = np.searchsorted(cdf, random.random(rows))
            columns[f"C{column + 1}"] = values.gather(ranks)
            scores += weights[ranks]
        return pl.DataFrame({"label": draw_labels(random, scores), **columns})


class ReviewGenerator:
    """Generates texts of Zipf words, with commas, full stops and capitals. Frequent words are short."""

    def __init__(self) -> None:
        random = np.random.default_rng(2)
        ranks = np.arange(VOCABULARY_SIZE)
        lengths = (2.2 + 0.52 * np.log1p(ranks) + random.uniform(0, 1.5, VOCABULARY_SIZE)).astype(int)
        letters = random.integers(ord("a"), ord("z") + 1, (VOCABULARY_SIZE, lengths.max()), np.uint8)
        words = [row[:length].tobytes().decode() for row, length in zip(letters, lengths)]
        # Four blocks of spellings: plain, before a comma, at the end of a sentence, and at its start.
        self.spellings = pl.Series(
            words + [f"{word}," for word in words] + [f"{word}." for word in words] + [word.title() for word in words]
        )
        self.cdf = zipf_cdf(VOCABULARY_SIZE, 1.05)
        informative = (ranks >= 30) & (ranks < 5000) & (random.random(VOCABULARY_SIZE) < 0.2)
        self.weights = random.normal(0, 1.8, VOCABULARY_SIZE) * informative
        self.weights -= informative * np.average(self.weights, weights=np.diff(self.cdf, prepend=0) * informative)

    def __call__(self, random: np.random.Generator, rows: int) -> pl.DataFrame:
        """Return `rows` rows with the columns label and review."""
        lengths = 10 + random.gamma(2, 52, rows).astype(int)
        starts = np.cumsum(lengths) - lengths
        ranks = np.searchsorted(self.cdf, random.random(lengths.sum()))
        spelling = random.choice(3, len(ranks), p=[0.86, 0.07, 0.07])
        spelling[starts - 1] = 2
        spelling[np.roll(spelling == 2, 1)] = 3
        words = self.spellings.gather(spelling * VOCABULARY_SIZE + ranks)
        table = pl.DataFrame({"row": np.repeat(np.arange(rows), lengths), "review": words})
        texts = table.group_by("row", maintain_order=True).agg("review")["review"].list.join(" ")
        labels = draw_labels(random, np.add.reduceat(self.weights[ranks], starts))
        return pl.DataFrame({"label": labels, "review": texts})


@contextlib.contextmanager
def complete_file(path: Path) -> Iterator[Path]:
    """Yield a temporary name, and rename it to `path` on success, so that a partial file is never reused."""
    partial = path.with_name(f"{path.name}.partial")
    yield partial
    partial.rename(path)


def generate(name: str, generator_type: Callable, rows: int) -> tuple[Path, Path]:
    """Write a training file and a test file, unless they exist.

    Parameters
    ----------
    name : str
        The start of the file names.
    generator_type : callable
        ClickGenerator or ReviewGenerator.
    rows : int
        The number of training rows.

    Returns
    -------
    train, test : Path
        The two CSV files.
    """
    train, test = Path(f"{name}-{rows}.train.csv"), Path(f"{name}-{rows}.test.csv")
    if not (train.exists() and test.exists()):
        generator = generator_type()
        for path, count, seed in (train, rows, 10), (test, math.ceil(rows * TEST_SHARE), 11):
            random = np.random.default_rng(seed)
            with complete_file(path) as partial, partial.open("wb") as file:
                for first in range(0, count, BLOCK_ROWS):
                    block = generator(random, min(BLOCK_ROWS, count - first))
                    quoting = "non_numeric" if "review" in block.columns else "necessary"
                    block.write_csv(file, include_header=first == 0, quote_style=quoting)
    return train, test


def convert_to_vw(reviews: Path) -> Path:
    """Write the reviews in Vowpal Wabbit's format, unless that file exists, and return its path."""
    path = reviews.with_suffix(".vw")
    if not path.exists():
        words = pl.col("review").str.to_lowercase().str.replace_all("[,.]", "")
        lines = pl.scan_csv(reviews).select(pl.format("{} | {}", 2 * pl.col("label") - 1, words))
        with complete_file(path) as partial:
            lines.sink_csv(partial, include_header=False, quote_style="never")
    return path


def measure_auc(predict: Command, test: Path) -> float:
    """Run `predict`, and return the AUC in percent of the last number in each line of SCORES."""
    run(predict)
    scores = [float(line.split()[-1]) for line in Path(SCORES).read_text().splitlines()]
    return 100 * roc_auc_score(pl.read_csv(test, columns=["label"])["label"], scores)


def print_row(*cells: str) -> None:
    """Print a row of a Markdown table."""
    print(f"| {' | '.join(cells)} |", flush=True)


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

    def __init__(self, hogwild: str, runs: int, scale: float) -> None:
        self.hogwild, self.runs, self.scale = hogwild, runs, scale

    def click_files(self) -> tuple[Path, Path]:
        """Return the training file and the test file of the clicks."""
        return generate("clicks", ClickGenerator, round(CLICK_ROWS * self.scale))

    def review_files(self) -> tuple[Path, Path]:
        """Return the training file and the test file of the reviews."""
        return generate("reviews", ReviewGenerator, round(REVIEW_ROWS * self.scale))

    @staticmethod
    def training_flags(data: Path, threads: int = THREADS) -> Command:
        """Return the options that `hogwild train` and `hogwild node` share."""
        return ["--train", data, "--label", "label", "--loss", "logistic", "--seed", 1, "--threads", threads]

    def train_command(self, data: Path) -> Command:
        """Return the command that trains model.bin on `data`."""
        return [self.hogwild, "train", *self.training_flags(data), "--model", "model.bin"]

    def predict_command(self, data: Path, model: str | Path = "model.bin") -> Command:
        """Return the command that writes the scores of `data` to SCORES."""
        return [self.hogwild, "predict", data, "--model", model, "--threads", THREADS, "--scores", "--output", SCORES]

    def compare(self, job: str, test: Path, ours: Program, peer: Program) -> None:
        """Time both programs in turns, and print a row for each."""
        programs = ours, peer
        peaks = [measure_peak_memory(program.timed) for program in programs]  # These runs also fill the page cache.
        turns = [[run(program.timed)[0] - program.startup_s for program in programs] for _ in range(self.runs)]
        medians = [statistics.median(times) for times in zip(*turns)]
        # On tiny data, the noise of the subtracted start can exceed the time itself.
        ratios = f"**{medians[0] / medians[1]:.2f}**" if medians[1] > 0 else "too short to time", ""
        for program, seconds, peak, ratio in zip(programs, medians, peaks, ratios):
            auc = measure_auc(program.predict_test, test)
            print_row(job, program.name, f"{seconds:.2f}", f"{peak:.0f}", f"{auc:.2f}", ratio)

    def generate(self) -> None:
        """Write the clicks and the reviews, and measure nothing."""
        self.click_files()
        for path in self.review_files():
            convert_to_vw(path)

    def clicks(self) -> None:
        """Compare training on the clicks with polars + Snap ML."""
        train, test = self.click_files()
        ours = Program("hogwild", [*self.train_command(train), *PEER_SETTINGS], self.predict_command(test))
        peer = Program(
            "polars + Snap ML", [*PEER, "train", train, "peer.npz"], [*PEER, "predict", test, "peer.npz", SCORES]
        )
        self.compare(describe("clicks", train), test, ours, peer)

    def reviews(self) -> None:
        """Compare training on the reviews with one pass of Vowpal Wabbit."""
        train, test = self.review_files()
        ours = Program("hogwild", self.train_command(train), self.predict_command(test))
        vw = [*VOWPAL_WABBIT, "--quiet", "--loss_function", "logistic"]
        peer = Program(
            "Vowpal Wabbit",
            [*vw, "-d", convert_to_vw(train), "-f", "vw.model"],
            [*vw, "-d", convert_to_vw(test), "-t", "-i", "vw.model", "-p", SCORES],
            startup_s=min(run([*VOWPAL_WABBIT, "--version"])[0] for _ in range(3)),
        )
        self.compare(describe("reviews", train), test, ours, peer)

    def predict(self) -> None:
        """Compare prediction on the training file of the clicks with polars + SciPy."""
        train, test = self.click_files()
        run([*self.train_command(train), *PEER_SETTINGS])
        run([*PEER, "train", train, "peer.npz"])
        ours = Program("hogwild", self.predict_command(train), self.predict_command(test))
        peer = Program("polars + SciPy", *([*PEER, "predict", data, "peer.npz", SCORES] for data in (train, test)))
        self.compare(describe("predict", train), test, ours, peer)

    def large(self) -> None:
        """Train on repeated clicks with limited memory. A run that fails gets a row that says why."""
        train, test = self.click_files()
        data = repeat_rows(train, math.ceil(LARGE_BYTES * self.scale / train.stat().st_size))
        job, limit = describe("large", data), f"limit {MEMORY_LIMIT_BYTES / 2**20:.0f}"
        for name, train_limited in (
            ("hogwild", self.train_one_node),
            ("hogwild, 2 nodes, --split", self.train_two_nodes),
        ):
            drop_from_page_cache(data)
            begin = time.monotonic()
            try:
                model = train_limited(data)
            except RunError as failure:
                print_row(job, name, f"failed: {failure}", limit, "", "")
                continue
            seconds = time.monotonic() - begin
            auc = measure_auc(self.predict_command(test, model), test)
            print_row(job, name, f"{seconds:.2f}", limit, f"{auc:.2f}", "")

    def train_one_node(self, data: Path) -> Path:
        """Run `hogwild train` under the memory limit, and return the model's path. Raise RunError if it fails."""
        with limit_memory() as prefix:
            command = [*prefix, *map(str, self.train_command(data))]
            process = subprocess.run(command, capture_output=True, text=True, check=False)
        if process.returncode != 0:
            raise RunError(f"exit code {process.returncode} {' '.join(process.stderr.splitlines()[-1:])}")
        return Path("model.bin")

    def train_two_nodes(self, data: Path) -> Path:
        """Run two nodes, each under the memory limit, and return the model's path. Raise RunError if one fails."""
        directory = Path("nodes")
        shutil.rmtree(directory, ignore_errors=True)
        flags = [*self.training_flags(data, threads=1), "--split"]
        with contextlib.ExitStack() as stack:
            nodes = Swarm(
                self.hogwild, directory, 2, *flags, node_options=lambda _: {"host": stack.enter_context(limit_memory())}
            )
            wait_for_results(stack.enter_context(nodes), 3600)
        return nodes[0].out / "model.bin"


def limit_memory() -> contextlib.AbstractContextManager[list[str]]:
    """Return a context that yields the prefix that runs a command under the memory limit."""
    return control_group("memory", "limit_in_bytes", MEMORY_LIMIT_BYTES)


def repeat_rows(source: Path, copies: int) -> Path:
    """Write the header of `source` and `copies` copies of its rows, unless that file exists, and return its path."""
    path = source.with_suffix(f".x{copies}.csv")
    if not path.exists():
        with complete_file(path) as partial, partial.open("wb") as target, source.open("rb") as file:
            header = file.readline()
            target.write(header)
            for _ in range(copies):
                file.seek(len(header))
                shutil.copyfileobj(file, target)
    return path


def drop_from_page_cache(path: Path) -> None:
    """Evict a file from memory. Cached pages would not count towards the limit of the process that reads them."""
    with path.open("rb") as file:
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main() -> None:
    """Run the jobs that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("jobs", nargs="*", default=["clicks", "reviews", "predict"])
    parser.add_argument("--hogwild", type=os.path.abspath, default="build/daemon/hogwild")
    parser.add_argument("--runs", type=int, default=3, help="timed runs of each program")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the number of rows")
    parser.add_argument("--work", default="bench.work", help="the directory for data and models")
    options = parser.parse_args()
    bench = Bench(options.hogwild, options.runs, options.scale)
    jobs = {job.__name__: job for job in (bench.clicks, bench.reviews, bench.predict, bench.large, bench.generate)}
    for name in options.jobs:
        if name not in jobs:
            parser.error(f"unknown job {name}; choose from {', '.join(jobs)}")
    os.makedirs(options.work, exist_ok=True)
    os.chdir(options.work)
    os.environ["POLARS_MAX_THREADS"] = str(THREADS)
    if options.jobs != ["generate"]:
        print("| job | program | wall s | peak MiB | test AUC % | ratio |\n|---|---|---|---|---|---|")
    for name in options.jobs:
        jobs[name]()


if __name__ == "__main__":
    main()
