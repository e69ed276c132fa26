"""Runs the program on the files of a job, and records the commands so that a person can repeat them."""

import datetime
import functools
import json
import shlex
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from expected_metrics import to_class_names

from support import clean_environment, hogwild


class Training(NamedTuple):
    """The names of a training file and of the model that it gave, and two sections of the report."""

    data: str
    model: str
    settings: dict
    result: dict


class Model(NamedTuple):
    """The final model of a job, with the predictions of `hogwild predict` for test.csv."""

    file: str
    trainings: list[Training]
    info: dict  # The output of `hogwild info --json`.
    scores: np.ndarray  # One row per test row. Only a model of more than two classes has several columns.
    labels: np.ndarray


def to_pandas(table):
    """Converts an Arrow table without rounding the integers of columns that have missing values."""
    return table.to_pandas(integer_object_nulls=True)


def nest(table):
    """Returns `table` with each column `a.b` as the field `b` of a struct `a`."""
    columns = {}
    for parent in dict.fromkeys(name.split(".")[0] for name in table.column_names):
        fields = {name.split(".", 1)[1]: table[name] for name in table.column_names if name.startswith(f"{parent}.")}
        columns[parent] = nest(pa.table(fields)).to_struct_array() if fields else table[parent]
    return pa.table(columns)


def to_json(rows):
    """Formats one or several rows as JSON, with strings for the types that JSON lacks."""

    def to_string(value):
        return f"PT{value.total_seconds()}S" if isinstance(value, datetime.timedelta) else str(value)

    return json.dumps(rows, default=to_string)


def write_json_lines(table, path):
    """Writes `table`, compressed as `path` implies. Every second row reverses its keys and omits its nulls."""
    rows = nest(table).to_pylist()
    rows[1::2] = [{key: value for key, value in reversed(row.items()) if value is not None} for row in rows[1::2]]
    with pa.output_stream(path) as file:
        file.write("".join(to_json(row) + "\n" for row in rows).encode())


def write_csv(table, path, delimiter):
    """Writes `table`, with its lists as JSON."""
    frame = to_pandas(table)
    for field in table.schema:
        if pa.types.is_nested(field.type):
            frame[field.name] = [row and json.dumps(row) for row in table[field.name].to_pylist()]
    frame.to_csv(path, index=False, sep=delimiter)


class JobRunner:
    """Runs commands for `job` in `directory`, to which all file names refer. `commands.sh` lists the commands."""

    def __init__(self, job, directory):
        self.job, self.directory = job, directory
        self.write(job.test, "test.csv")

    def write(self, table, name, delimiter=","):
        """Writes `table` in the format that `name` implies, and returns the name."""
        if name.endswith(".parquet"):
            pq.write_table(nest(table), self.directory / name, row_group_size=77)
        elif name.endswith(".csv"):
            write_csv(table, self.directory / name, delimiter)
        else:
            write_json_lines(table, self.directory / name)
        return name

    def run(self, *arguments):
        """Runs `hogwild ARGUMENTS...`, which must succeed, and returns its output."""
        with open(self.directory / "commands.sh", "a") as commands:
            print(shlex.join(["hogwild", *arguments]), file=commands)
        environment = clean_environment(TMPDIR=str(self.directory), HOGWILD_CLUSTER="")
        return hogwild(*arguments, cwd=self.directory, env=environment).stdout

    def report(self, *arguments):
        """Runs `hogwild ARGUMENTS...`, and returns its parsed report."""
        self.run(*arguments, "--report=report.json")
        return json.loads((self.directory / "report.json").read_text())

    def predict_scores(self, model, data, *options):
        """Returns the output of `predict --binary-scores`, row after row, as one vector."""
        self.run("predict", model, data, "--binary-scores", "--output=scores.out", *options)
        return np.fromfile(self.directory / "scores.out")

    def train(self, name, table, route, options):
        """Trains the model `name` on `table`, by one of TRAINING_ROUTES, and returns the Training."""
        data = self.write(table, f"{name}.parquet" if route == "parquet" else name + self.job.ending)
        model = f"{name}.model"

        cluster = ["local", self.job.mode, "2", "--first-port=0", "--upload=none", f"--out={name}"]
        command = {"nodes": cluster, "split": [*cluster, "--split"]}.get(route, ["train"])
        files = [f"--train={data}", "--test=test.csv", f"--model={model}"]
        report = self.report(*command, *files, *options, "--seed=1", "--threads=1")

        assert report["result"]["outcome"] == "complete"
        return Training(data, model, report["settings"], report["result"])

    def train_batches(self):
        """Trains on the job's first batch and updates with the others. Returns one Training for each batch."""
        first, *others = self.job.batches
        trainings = [self.train("batch-0", first, self.job.route, self.job.options)]
        for number, batch in enumerate(others, 1):
            trainings.append(self.update(f"batch-{number}", batch, trainings[-1].model))
        return trainings

    def update(self, name, table, old_model):
        """Updates `old_model` with `table`. The update is forced, because sorted rows may well contradict a model."""
        return self.train(name, table, self.job.route, [f"--init={old_model}", "--force"])

    @functools.cached_property
    def model(self):
        """The job's Model, which is trained at the first use."""
        trainings = self.train_batches()
        file = trainings[-1].model

        info = json.loads(self.run("info", file, "--json"))
        scores = self.predict_scores(file, "test.csv").reshape(len(self.job.test), -1)
        labels = to_class_names(self.run("predict", file, "test.csv").splitlines())
        assert np.isfinite(scores).all()
        return Model(file, trainings, info, scores, labels)
