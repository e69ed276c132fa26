"""Trains the models of one job."""

import json
import math
import re
import tempfile
from pathlib import Path

import pandas as pd

from bench.harness import Command, RunError, run
from bench.harness.processes import ExitCodeError

from .jobs import Job
from .results import LOSS_FORMAT, Result, Traffic, abbreviate_kinds, count_warnings
from .rows import LABEL, Files, merge_files

DIGEST_LENGTH = 8
METRICS = {"squared": "rmse", "huber": "mae", "poisson": "deviance"}
# A prefix that takes a file, and then a command whose counters it appends. A shell inherits those of its children.
COUNT_TRAFFIC = "sh", "-c", '"$@" && cat /proc/$$/io >>"$0"'


class Trainer:
    """Runs `hogwild train` with fixed options. It keeps its files in `directory`, and the latest model among them."""

    def __init__(self, hogwild: Path, options: list[str], directory: Path, counts_traffic: bool) -> None:
        self._hogwild = hogwild
        self._options = [f"--label={LABEL}", "--threads=1", "--seed=1", *options]
        self._directory = directory
        self._model = directory / "model"
        self._counters = directory / "counters"
        self._prefix: Command = [*COUNT_TRAFFIC, self._counters] if counts_traffic else []

    def train_series(self, files: Files) -> list[dict]:
        """Train on the first file, update the model with each later one, and return the report of each run.

        If an update is refused, a new model is trained on all rows so far, as the program advises.
        """
        reports = []
        for index, rows in enumerate(files.train):
            is_last = index == len(files.train) - 1
            test: Command = ["--test", self._write("test.csv", files.test)] if is_last else []
            init: Command = ["--init", self._model.replace(self._directory / "previous")] if index > 0 else []
            reports.append(self._train(rows, [*init, *test]))
            if is_refused(reports[-1]):
                reports.append(self._train(merge_files(files.train[: index + 1]), test))
        return reports

    def read_kinds(self, columns: pd.Index) -> list[str]:
        """Return the kind that the model gives to each of `columns`, or "-" for those that it does not read."""
        info = json.loads(run([self._hogwild, "info", self._model, "--json"]).stdout)
        kinds = {column["name"]: column["kind"] for column in info["columns"]}
        return [kinds.get(column, "-") for column in columns]

    def read_traffic(self) -> Traffic:
        """Return the traffic of all runs so far. The constructor must have been told to count it."""
        counters = self._counters.read_text()
        totals = (sum(map(int, re.findall(rf"{name}: (\d+)", counters))) for name in ("rchar", "wchar"))
        return Traffic(*(round(total / 1e6, 1) for total in totals))

    def _write(self, name: str, rows: pd.DataFrame) -> Path:
        rows.to_csv(self._directory / name, index=False)
        return self._directory / name

    def _train(self, rows: pd.DataFrame, arguments: Command) -> dict:
        """Return the report of one run. Raise RunError if the run fails, unless it is a refused update."""
        report = self._directory / "report.json"
        report.unlink(missing_ok=True)
        outputs = "--model", self._model, "--report", report
        command: Command = [self._hogwild, "train", self._write("train.csv", rows), *self._options, *arguments]
        try:
            run([*self._prefix, *command, *outputs])
        except ExitCodeError:
            if not report.exists() or not is_refused(json.loads(report.read_text())):
                raise
        return json.loads(report.read_text())


def is_refused(report: dict) -> bool:
    return report["result"]["outcome_reason"] == "update_refused"


def list_messages(report: dict) -> list[str]:
    """Return the warnings of a run, and the parts of its advice."""
    advice = (report["result"]["advice"] or "").split("; ")
    return list(filter(None, [*report["train"]["data_warnings"], report["data"]["leak_warning"], *advice]))


def read_loss(report: dict) -> float:
    """Return the test loss of a run. For the Huber loss, which has a fitted scale, this is the mean absolute error."""
    result, metric = report["result"], METRICS.get(report["settings"]["loss"])
    loss = result["metrics"][metric] if metric else result["test_loss"]
    if loss is None or not 0 < loss < math.inf:
        raise RunError(f"the test loss is {loss}")
    return loss


def run_job(hogwild: Path, job: Job, instructions: str) -> Result:
    """Return the result of `job`. Several threads may call this at once."""
    files = job.division(job.source())
    with tempfile.TemporaryDirectory(prefix="hogwild-bench-") as directory:
        trainer = Trainer(hogwild, [*job.options, f"--instructions={instructions}"], Path(directory), job.is_large)
        reports = trainer.train_series(files)
        kinds = trainer.read_kinds(files.test.columns.drop(LABEL))
        traffic = trainer.read_traffic() if job.is_large else None

    return Result(
        loss=float(f"{read_loss(reports[-1]):{LOSS_FORMAT}}"),
        passes=sum(report["result"]["exact_passes"] for report in reports),
        digest=reports[-1]["result"]["digest"][:DIGEST_LENGTH],
        kinds=abbreviate_kinds(kinds),
        warnings=count_warnings(message for report in reports for message in list_messages(report)),
        traffic=traffic,
    )
