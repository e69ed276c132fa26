"""Trains a Problem in one of the many ways that must all give the same model."""

import contextlib
import json
import shlex
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from drawn_columns import pick
from expected_metrics import to_class_names
from job_runner import to_json, to_pandas, write_csv

from hogwild import HogwildClassifier, HogwildRegressor
from support import Swarm, hogwild, small_sizes

METRICS = {"logistic": "log_loss", "squared": "rmse", "poisson": "deviance"}
PYTHON_LOSSES = {"logistic": "log_loss", "squared": "squared_error"}
FORMATS = ["csv", "csv.gz", "jsonl", "parquet", "frame"]
ROUTES = ["train", "split", "shard"]
SAMPLE_BYTES, MAX_DIVISOR = 8 << 20, 1024
SAMPLED_ROWS = [256, 512]  # the approximate sizes of a tiny sample


class Variant(NamedTuple):
    """A way to train. The default is the reference: `train` on a shuffled CSV file that is its own sample."""

    sorted_by: str | None = None
    format: str = "csv"  # a file name's ending, or "frame" for a pandas DataFrame
    route: str = "train"  # or "split" or "shard", with two separately started nodes
    divisor: int = 1  # of the sizes of the sample, the profile and the segments
    penalty: float | None = None  # a given λ, or None for an automatic one
    seed: int = 1


class Outcome(NamedTuple):
    """What a model says of itself, and its loss on the test rows."""

    kinds: dict[str, str]
    classes: list[str]
    loss: float
    penalty: float


def draw_variants(seed, problem, count):
    """Returns `count` random variants, and for each whether it gets the reference's λ. Two thirds have a tiny sample."""
    rng = np.random.RandomState([seed, 2])
    sortable = [field.name for field in problem.train.schema if not pa.types.is_nested(field.type)]
    row_bytes = len(to_json([list(row.values()) for row in problem.train[:50].to_pylist()])) // 50

    def draw():
        format_ = pick(rng, "csv", *FORMATS)
        route = "train" if format_ == "frame" else pick(rng, "train", *ROUTES)
        tiny = min(MAX_DIVISOR, SAMPLE_BYTES // (pick(rng, *SAMPLED_ROWS) * row_bytes))
        variant = Variant(pick(rng, None, "label", pick(rng, *sortable)), format_, route, pick(rng, 1, tiny, tiny))
        return variant, pick(rng, True, True, False)

    return [draw() for _ in range(count)]


def fit_frame(problem, rows, variant):
    """Returns an estimator that was fitted to `rows` as a pandas DataFrame."""
    frame = to_pandas(rows)
    kinds = {name: kind for name, kind in problem.kinds.items() if kind != "weight"}
    weights = frame.pop("weight") if problem.kinds.get("weight") == "weight" else None
    estimator = (HogwildClassifier if problem.loss == "logistic" else HogwildRegressor)(
        PYTHON_LOSSES.get(problem.loss, problem.loss),
        column_kinds=kinds,
        splines=problem.has_splines,
        crosses=problem.cross and [tuple(problem.cross.split(":"))],
        alpha=variant.penalty or "auto",
        random_state=variant.seed,
        n_jobs=1,
    )
    return estimator.fit(frame.drop(columns="label"), frame["label"], sample_weight=weights)


class Trainer:
    """Trains and predicts `problem` in `directory`, where `commands.sh` lists the commands."""

    def __init__(self, problem, directory):
        self.problem, self.directory = problem, directory
        self.test_file = self.write(problem.test, "test.csv")
        self._count = 0

    def write(self, table, name):
        """Writes `table` in the format that `name` implies, and returns its path."""
        path = self.directory / name
        if name.endswith(".parquet"):
            pq.write_table(table, path, row_group_size=max(100, len(table) // 12))
        elif name.endswith(".jsonl"):
            path.write_text("".join(to_json(row) + "\n" for row in table.to_pylist()))
        else:
            write_csv(table, path, ",")
        return path

    def run(self, *arguments):
        self._record(arguments)
        return hogwild(*arguments).stdout

    def train(self, variant, more_kinds=None):
        """Returns the path of the model of `variant`. `more_kinds` declares the kinds of further columns."""
        problem = replace(self.problem, kinds=self.problem.kinds | (more_kinds or {}))
        self._count += 1
        model = self.directory / f"{self._count}.model"
        rows = self.problem.train.take(np.random.RandomState(variant.seed).permutation(len(self.problem.train)))
        if variant.sorted_by == "label" and pa.types.is_list(rows["label"].type):
            rows = rows.take(pc.sort_indices(pc.list_value_length(rows["label"])))
        elif variant.sorted_by:
            rows = rows.sort_by([(variant.sorted_by, "ascending")])

        self._record([], f"export E2E_SHRINK_INPUT_SIZES={variant.divisor}  # {variant}")
        options = [*problem.list_options(), f"--seed={variant.seed}", f"--lambda={variant.penalty or 'auto'}"]
        with small_sizes(variant.divisor) if variant.divisor > 1 else contextlib.nullcontext():
            if variant.format == "frame":
                fit_frame(problem, rows, variant).save(model)
            elif variant.route == "train":
                file = self.write(rows, f"{self._count}.{variant.format}")
                self.run("train", file, *options, "--threads=1", f"--model={model}")
            else:
                model.write_bytes(self._train_on_nodes(rows, variant, options))
        return model

    def assess(self, model):
        """Returns the Outcome of `model`."""
        info = json.loads(self.run("info", model, "--json"))
        self.run("predict", model, self.test_file, f"--report={self.directory / 'report.json'}")
        metrics = json.loads((self.directory / "report.json").read_text())["metrics"]

        # Python has its own names for the columns of weights and groups.
        kinds = {column["name"]: column["kind"] for column in info["columns"]}
        inferred = {name: kind for name, kind in kinds.items() if kind not in ("weight", "group")}
        return Outcome(
            inferred,
            sorted(to_class_names(info["classes"] or [])),
            metrics[METRICS[self.problem.loss]],
            info["objective"]["lambda"],
        )

    def predict_scores(self, model, file):
        output = self.directory / "scores.out"
        self.run("predict", model, file, "--binary-scores", f"--output={output}")
        return np.fromfile(output)

    def _train_on_nodes(self, rows, variant, options):
        """Returns the content of the model file. The first shard has two fifths of the rows."""
        if variant.route == "split":
            files = [self.write(rows, f"{self._count}.{variant.format}")] * 2
        else:
            shards = rows[: 2 * len(rows) // 5], rows[2 * len(rows) // 5 :]
            files = [self.write(shard, f"{self._count}-{i}.{variant.format}") for i, shard in enumerate(shards)]

        commands = [[f"--{variant.route}", "--train", file, *options] for file in files]
        for command in commands:
            self._record(["node", *command], "# and --expect, --join, --out")
        with Swarm() as swarm:
            nodes = swarm.start_together(*commands)
            swarm.assert_same_result(nodes, accuracy=None)
            return (nodes[0].out / "model.bin").read_bytes()

    def _record(self, arguments, text=""):
        with open(self.directory / "commands.sh", "a") as commands:
            print(shlex.join(["hogwild", *map(str, arguments)]) if arguments else "", text, file=commands)
