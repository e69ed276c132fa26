"""Provides the jobs. Each takes a program and a factor for the rows, and writes to the current directory."""

import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple
from uuid import uuid4

from bench.data.tables import purchase_files
from bench.experiments.data import Data, load_into_page_cache, prepare_data
from bench.harness import Command, run

from .critical_path import START_MARK

NARROW_ROWS = 3_000_000

CommandFactory = Callable[[int], Command]  # takes the number of threads


class Program(NamedTuple):
    """A version of hogwild."""

    name: str
    path: Path
    python_path: Path  # the directory that contains its Python package


def load_data(name: str, scale: float) -> Data:
    """Return the files of a job, with the training file in the page cache."""
    if name == "narrow":
        rows = round(NARROW_ROWS * scale)
        data = Data(*purchase_files(rows), rows)
    else:
        data = prepare_data(name, scale)
    load_into_page_cache([data.train])
    return data


def prepare_training(name: str, program: Program, scale: float) -> CommandFactory:
    arguments = load_data(name, scale).training_arguments
    return lambda threads: [program.path, "train", *arguments, "--model", "model.bin", "--threads", threads]


def prepare_prediction(program: Program, scale: float) -> CommandFactory:
    model = f"{uuid4()}.bin"  # Each program reads a model of its own.
    run([program.path, "train", *load_data("tenth", scale).training_arguments, "--model", model])
    rows = load_data("paths", scale).train
    return lambda threads: [program.path, "predict", model, rows, "--output", "labels.txt", "--threads", threads]


def prepare_fit(program: Program, scale: float) -> CommandFactory:
    script = ["env", f"PYTHONPATH={program.python_path}", sys.executable, Path(__file__).with_name("fit_texts.py")]
    rows = load_data("tenth", scale).train
    return lambda threads: [*script, rows, program.path, threads, START_MARK]


JOBS = {
    **{name: partial(prepare_training, name) for name in ("paths", "clicks", "kddb", "narrow")},
    "predict": prepare_prediction,
    "fit": prepare_fit,
}
