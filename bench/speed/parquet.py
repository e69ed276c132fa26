"""The time of a job from Parquet, over its time from CSV.

The clicks and the reviews are those of `tables`. The floats are 30 columns with all digits of a double. Each job runs
with the default options, and its time includes the start of the reader.

Needs: pip install numpy polars pyarrow
"""

import os
import sys
from pathlib import Path

import numpy as np
import polars as pl

from bench.data.tables import click_files, draw_labels, review_files
from bench.harness import (
    add_jobs,
    cached_file,
    make_parser,
    median_by_field,
    print_header,
    print_row,
    scratch_directory,
    take_turns,
    time_command,
)


def float_file(rows: int) -> Path:
    def write(path: Path) -> None:
        random = np.random.default_rng(0)
        X = random.normal(size=(rows, 30))
        pl.DataFrame(X).with_columns(label=draw_labels(random, X.sum(axis=1) / 3)).write_csv(path)

    return cached_file(f"floats-{rows}.csv", write)


TABLES = {
    "clicks": lambda rows: click_files(rows)[0],
    "reviews": lambda rows: review_files(rows)[0],
    "floats": float_file,
}


def convert_to_parquet(table: Path) -> Path:
    rows = pl.scan_csv(table, infer_schema_length=10_000)
    return cached_file(f"{table.name}.parquet", lambda path: rows.sink_parquet(path, row_group_size=100_000))


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, TABLES)
    parser.add_argument("--rows", type=int, default=1_000_000)
    options = parser.parse_args()
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])  # for pyarrow
    print_header("table", "command", "CSV, s", "Parquet, s", "ratio", "ratio of CPU time")
    for name in options.jobs:
        table = TABLES[name](options.rows)
        paths = table, convert_to_parquet(table)
        with scratch_directory():
            for job in ["train", "--model", "a.model"], ["predict", "a.model"]:
                commands = [[options.hogwild, *job, path] for path in paths]
                csv, parquet = map(median_by_field, take_turns(time_command, commands, options.runs))
                ratios = parquet.seconds / csv.seconds, parquet.cpu_seconds / csv.cpu_seconds
                print_row(name, job[0], *(f"{value:.2f}" for value in (csv.seconds, parquet.seconds, *ratios)))
