"""From svmlight text to the model, beside three other trainers.

All train an SVM with lambda 1e-4 on synth:rcv1. hogwild (2 threads, 1 thread, and from a row file), Vowpal Wabbit and
scikit-learn's SGDClassifier run one epoch. LIBLINEAR runs its dual solver to the default tolerance.

Times are medians for the whole process. The ratio is the wall time over that of hogwild with two threads. Vowpal
Wabbit's input is converted in advance, and the start of its interpreter is subtracted.

With --wide or --train, only hogwild and Vowpal Wabbit run, and the error is that on the training rows.

Missing peers are skipped. To get them: apt-get install liblinear-tools; pip install scikit-learn vowpalwabbit
"""

import argparse
import importlib.util
import re
import shutil
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from bench.data import wide
from bench.harness import (
    REPOSITORY,
    Command,
    Timing,
    make_parser,
    make_row_file,
    measure_peak_mib,
    median_by_field,
    print_header,
    print_row,
    run,
    scratch_directory,
    synthetic_text,
    take_turns,
    time_command,
)
from bench.peers import vowpal_wabbit

LAMBDA = 1e-4
TRAIN_ROWS = 200_000
TEST_ROWS = 23_149


class Trainer(NamedTuple):
    name: str
    command: Command
    error_percent: float
    startup: Timing = Timing(0, 0)  # subtracted from each run


def train_command(hogwild: Path, data: Path, threads: int = 2) -> Command:
    """Return the command that trains the file `model` for one epoch."""
    objective = ["--loss", "hinge", "--lambda", LAMBDA, "--bias"]
    effort = ["--solver", "sgd", "--epochs", 1, "--threads", threads, "--seed", 1]
    return [hogwild, "train", "--train", data, *objective, *effort, "--log-level", 0, "--model", "model"]


def measure_error(*commands: Command) -> float:
    """Run the commands, and return the error in percent, from the accuracy that the last command prints."""
    for command in commands:
        completed = run(command)
    return 100 - float(re.search(r"(?mi)^accuracy[ =]+([\d.]+)", completed.stdout + completed.stderr)[1])


def prepare_vowpal_wabbit(bits: int, train: Path, test: Path) -> Trainer:
    vowpal_wabbit.convert_svmlight(train, Path("train.vw"))
    vowpal_wabbit.convert_svmlight(test, Path("test.vw"))
    command = [*vowpal_wabbit.TRAIN_SVM, "-d", "train.vw", "-b", bits, "-l", 0.1, "-f", "vw.model"]
    run(command)
    run([*vowpal_wabbit.COMMAND, "-d", "test.vw", "-t", "-i", "vw.model", "-p", "vw.out", "--quiet"])
    with open("vw.out") as scores, open("test.vw") as rows:
        error = statistics.mean((float(score) > 0) != row.startswith("1") for score, row in zip(scores, rows))
    return Trainer("Vowpal Wabbit", command, 100 * error, vowpal_wabbit.time_startup())


def prepare_trainers(options: argparse.Namespace, train: Path, test: Path) -> Iterator[Trainer]:
    """Yield the trainers that are installed. Each one runs once, for its error."""
    predict = [options.hogwild, "predict", test, "--model", "model", "--output", "/dev/null"]
    row_file = make_row_file(options.hogwild, train, Path("train.hwd"))
    for name, data, threads in ("2 threads", train, 2), ("1 thread", train, 1), ("from a row file", row_file, 2):
        command = train_command(options.hogwild, data, threads)
        yield Trainer(f"hogwild, {name}", command, measure_error(command, predict))
    if vowpal_wabbit.is_installed():
        yield prepare_vowpal_wabbit(wide.BITS if options.wide else options.bits, train, test)
    else:
        print("Skipping Vowpal Wabbit, which is not installed.")
    if options.train or options.wide:
        return
    if shutil.which("liblinear-train"):
        command = ["liblinear-train", "-q", "-s", 3, "-c", 1 / (LAMBDA * options.rows), "-B", 1, train, "model"]
        yield Trainer("LIBLINEAR", command, measure_error(command, ["liblinear-predict", test, "model", "/dev/null"]))
    else:
        print("Skipping LIBLINEAR, which is not installed.")
    if importlib.util.find_spec("sklearn"):
        command = [sys.executable, REPOSITORY / "bench/peers/sklearn_sgd.py", LAMBDA, train, "sklearn.model"]
        yield Trainer("scikit-learn", command, measure_error([*command, test]))
    else:
        print("Skipping scikit-learn, which is not installed.")


def compare(trainers: list[Trainer], runs: int, warm: bool) -> None:
    def measure(trainer: Trainer) -> Timing:
        if warm:
            run(trainer.command)
        seconds, cpu_seconds = time_command(trainer.command)
        return Timing(seconds - trainer.startup.seconds, cpu_seconds - trainer.startup.cpu_seconds)

    medians = [median_by_field(timings) for timings in take_turns(measure, trainers, runs)]
    print_header("", "wall s", "CPU s", "peak MiB", "error %", "ratio")
    for trainer, (seconds, cpu_seconds) in zip(trainers, medians):
        costs = f"{seconds:.3f}", f"{cpu_seconds:.3f}", f"{measure_peak_mib(trainer.command):.0f}"
        print_row(trainer.name, *costs, f"{trainer.error_percent:.2f}", f"{seconds / medians[0].seconds:.2f}")


def main() -> None:
    parser = make_parser(__doc__, runs=5)
    parser.add_argument("--rows", type=int, default=TRAIN_ROWS, help="the number of generated rows")
    data = parser.add_mutually_exclusive_group()
    data.add_argument("--wide", action="store_true", help=f"generate rows with 2^{wide.BITS} hashed features")
    data.add_argument("--train", type=Path, help="your own svmlight text")
    parser.add_argument("--bits", type=int, default=18, help="with --train, Vowpal Wabbit uses 2^BITS weights")
    parser.add_argument(
        "--warm",
        action="store_true",
        help="run each trainer twice and time the second run: a virtual "
        "machine may give free memory back to its host, and the first run then waits for it",
    )
    options = parser.parse_args()
    if options.train:
        train = test = options.train.resolve()
    elif options.wide:
        train = test = wide.generate(options.rows)
    else:
        train = synthetic_text(options.hogwild, "train", options.rows)
        test = synthetic_text(options.hogwild, "test", TEST_ROWS)
    with scratch_directory():
        trainers = list(prepare_trainers(options, train, test))
        print(f"{train.name}, {train.stat().st_size / 1e6:.0f} MB of text\n")
        compare(trainers, options.runs, options.warm)
