"""Lists the jobs, and the settings that each peer may choose from. `python3 -m bench peers --help` describes them."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from bench.interfaces.tasks import Row
from bench.peers.learners import Glum, Learner, Liblinear, ScikitLearn

from . import data
from .trainers import FastText, Library, Peer, VowpalWabbit


class TrainingJob(NamedTuple):
    """A job for `hogwild train`. Its `title` follows the number of rows.

    The first of `peers` is the usual choice for such a job, and is timed whatever its loss. If `tries_sgd` is set, a
    short run of SGD competes with that peer too. If `is_charted` is set, all settings of all programs are timed.
    """

    title: str
    rows: int
    load: Callable[[int], data.Task]
    peers: list[Peer]
    tries_sgd: bool = False
    is_charted: bool = False
    cores: int = 1


class PredictionJob(NamedTuple):
    """A job for `hogwild predict` or for the Python package. Its `title` follows the number of rows."""

    title: str
    row: Row
    cores: int = 1


def list_penalties(kind: type[Learner], *penalties: float) -> list[Peer]:
    return [Library(kind, penalty) for penalty in penalties]


ONE_PASS: list[Peer] = [VowpalWabbit(), *(VowpalWabbit(f"-b 22 -l {rate}") for rate in (0.15, 0.5, 1.5))]
VOWPAL_WABBIT: list[Peer] = [*ONE_PASS, VowpalWabbit("-b 22 -l 0.25", passes=3)]
DICTIONARY_PEERS: list[Peer] = [
    *VOWPAL_WABBIT,
    *list_penalties(ScikitLearn, 1, 0.3),
    *list_penalties(Liblinear, 1, 0.3),
    *map(FastText, (1, 2, 5)),
]
# With thousands of rows for each weight, all penalties give the same model.
GLUM, SCIKIT_LEARN = list_penalties(Glum, 1), list_penalties(ScikitLearn, 1)

JOBS: dict[str, TrainingJob | PredictionJob] = {
    "ids": TrainingJob(
        "generated rows with ids",
        1_000_000,
        data.load_ids,
        VOWPAL_WABBIT + list_penalties(ScikitLearn, 1, 3),
        tries_sgd=True,
    ),
    "two-threads": TrainingJob(
        "generated rows with ids, two threads", 1_000_000, data.load_ids, VOWPAL_WABBIT, tries_sgd=True, cores=2
    ),
    "dictionary": TrainingJob(
        "passages of a dictionary", 150_000, data.load_dictionary, DICTIONARY_PEERS, tries_sgd=True, is_charted=True
    ),
    "reviews": TrainingJob(
        "generated reviews",
        150_000,
        data.load_reviews,
        VOWPAL_WABBIT + list_penalties(ScikitLearn, 0.3, 0.1),
        tries_sgd=True,
    ),
    "paths": TrainingJob(
        "paths of Debian's files",
        1_200_000,
        data.load_paths,
        VOWPAL_WABBIT + list_penalties(ScikitLearn, 1, 10),
        tries_sgd=True,
    ),
    "svmlight": TrainingJob(
        "generated sparse rows, svmlight",
        300_000,
        data.load_sparse,
        VOWPAL_WABBIT + list_penalties(ScikitLearn, 0.3, 0.1),
        tries_sgd=True,
    ),
    "update": TrainingJob("new sparse rows, to update a model", 100_000, data.load_update, ONE_PASS),
    "soldiers": TrainingJob("personnel records, CSV", 1_300_000, data.load_soldiers, GLUM + ONE_PASS[:1]),
    "csv": TrainingJob("generated trips, CSV", 1_500_000, partial(data.load_trips, suffix=".csv"), GLUM + ONE_PASS[:1]),
    "parquet": TrainingJob("generated trips, Parquet", 1_500_000, partial(data.load_trips, suffix=".parquet"), GLUM),
    "classes": TrainingJob("generated rows of an array, classes", 1_500_000, data.load_array_of_classes, SCIKIT_LEARN),
    "numbers": TrainingJob("generated rows of an array, regression", 600_000, data.load_array_of_numbers, SCIKIT_LEARN),
    "predict-csv": PredictionJob(
        "flights, from CSV to CSV", Row("predict", "command", "flights", [Glum], 1_000_000, writes=".csv")
    ),
    "predict-python": PredictionJob(
        "generated rows of a DataFrame", Row("predict", "python", "categories", [Glum], 1_000_000)
    ),
}
