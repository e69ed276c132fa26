"""The speed of two hogwild programs on the same jobs.

svmlight                              one epoch of an SVM on 200,000 generated articles
clicks                                five epochs on a million generated rows in Criteo's shape
reviews                               200,000 generated texts
fashion                               Fashion-MNIST, as NumPy files
table, wide, small                    generated arrays of 1,000,000 × 28, 50,000 × 2,000 and 1,000 × 20
serve-text, serve-batch, serve-table  16 clients that send one text, 100 texts, or one row of a table per request;
                                      times are per 1,000 requests, and the CPU time is the server's
replicas-async, replicas-sync         run.sh of this checkout with 100 nodes

After a warm-up, the programs run in pairs. A ratio is the median of NEW over the median of OLD, so NEW is slower if it
is above 1. The range of the single pairs' ratios shows the noise. Other load on the machine also distorts CPU times.

Needs: apt-get install dataset-fashion-mnist wrk; pip install numpy polars
"""

import statistics
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import polars as pl

from bench.cluster import replicas
from bench.data.arrays import load_arrays, prepare_arrays
from bench.data.tables import click_files, review_files
from bench.harness import (
    REPOSITORY,
    Timing,
    add_jobs,
    cached_file,
    find_program,
    make_parser,
    print_header,
    print_row,
    run,
    scratch_directory,
    synthetic_text,
    take_turns,
    time_command,
)
from bench.harness.servers import serve_model

ARTICLE_ROWS = 200_000
CLICK_ROWS = 1_000_000
REVIEW_ROWS = 200_000
THREADS = 2
REPLICAS = 100
SERVED_REVIEWS = 20_000
SERVING_SECONDS = 2

# A job takes the program and the scale. It prepares the data, warms up, and returns a function that times one run.
Timer = Callable[[], Timing]


def prepare_training(hogwild: Path, data: Path | str, *flags: str | float) -> Timer:
    command = [hogwild, "train", data, *flags, "--seed", 1, "--threads", THREADS, "--model", "model.bin"]
    run(command)
    return partial(time_command, command)


def prepare_svmlight(hogwild: Path, scale: float) -> Timer:
    data = synthetic_text(hogwild, "train", round(ARTICLE_ROWS * scale))
    return prepare_training(hogwild, data, "--loss", "hinge", "--lambda", 1e-4, "--solver", "sgd", "--epochs", 1)


def prepare_clicks(hogwild: Path, scale: float) -> Timer:
    data, _ = click_files(round(CLICK_ROWS * scale))
    return prepare_training(hogwild, data, "--lambda", 1e-4, "--solver", "sgd", "--epochs", 5)


def prepare_reviews(hogwild: Path, scale: float) -> Timer:
    data, _ = review_files(round(REVIEW_ROWS * scale))
    return prepare_training(hogwild, data)


def prepare_array(name: str, hogwild: Path, scale: float) -> Timer:
    # The Python package reads only the models of its own commit, so the program gets the arrays as files.
    source = prepare_arrays(name, scale)

    def save(index: int, path: Path) -> None:
        with path.open("wb") as file:
            np.save(file, load_arrays(source, "train")[index])

    X, y = (cached_file(f"{source.stem}.{part}.npy", partial(save, index)) for index, part in enumerate("Xy"))
    return prepare_training(hogwild, f"{X},{y}")


def prepare_serving(table: Path, label: str, row_count: int, hogwild: Path) -> Timer:
    model = Path(tempfile.mkdtemp(dir="."), "model.bin")  # Each program serves its own model.
    run([hogwild, "train", table, "--label", label, "--loss", "logistic", "--model", model])
    rows = pl.read_csv(table, n_rows=row_count).drop(label).to_dicts()

    def time_requests() -> Timing:
        with serve_model(hogwild, model, rows) as server:
            return Timing(*(1000 * seconds for seconds in server.measure(SERVING_SECONDS)))

    return time_requests


def prepare_replicas(mode: str, hogwild: Path, scale: float) -> Timer:
    replicas.run_successfully(hogwild, mode, 1)
    return lambda: replicas.run_successfully(hogwild, mode, max(2, round(REPLICAS * scale))).timing


JOBS = {
    "svmlight": prepare_svmlight,
    "clicks": prepare_clicks,
    "reviews": prepare_reviews,
    **{name: partial(prepare_array, name) for name in ("fashion", "table", "wide", "small")},
    "serve-text": lambda hogwild, _: prepare_serving(review_files(SERVED_REVIEWS)[0], "label", 1, hogwild),
    "serve-batch": lambda hogwild, _: prepare_serving(review_files(SERVED_REVIEWS)[0], "label", 100, hogwild),
    "serve-table": lambda hogwild, _: prepare_serving(REPOSITORY / "docs/examples/penguins.csv", "species", 1, hogwild),
    "replicas-async": partial(prepare_replicas, "async"),
    "replicas-sync": partial(prepare_replicas, "sync"),
}


def format_cells(old: list[float], new: list[float]) -> list[str]:
    """Return both medians, their ratio, and the range of the ratios of the pairs."""
    old_median, new_median = statistics.median(old), statistics.median(new)
    ratios = [after / before for before, after in zip(old, new)]
    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
    return [f"{old_median:.4g}", f"{new_median:.4g}", f"**{new_median / old_median:.3f}**", spread]


def main() -> None:
    parser = make_parser(__doc__, runs=5, hogwild=False)
    parser.add_argument("old", type=find_program, metavar="OLD", help="the program before the change")
    parser.add_argument("new", type=find_program, metavar="NEW", help="the program after the change")
    add_jobs(parser, JOBS)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the training rows and the replicas")
    options = parser.parse_intermixed_args()
    print_header("job", "old: wall s", "new", "ratio", "pairs", "old: CPU s", "new", "ratio", "pairs")
    for name in options.jobs:
        with scratch_directory():
            timers = [JOBS[name](hogwild, options.scale) for hogwild in (options.old, options.new)]
            old, new = take_turns(lambda timer: timer(), timers, options.runs)
        old_wall, old_cpu = zip(*old)
        new_wall, new_cpu = zip(*new)
        print_row(name, *format_cells(old_wall, new_wall), *format_cells(old_cpu, new_cpu))
