"""Trains a model with ``hogwild train``, or with ``hogwild node`` in a cluster, and collects the results."""

import csv
import json
import os
import re
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

from ._data import ProgramInput
from ._messages import reword, warn
from ._model import Model, parse_model
from ._program import create_memory_file, get_path, run_program

JOIN_TIMEOUT_S = 30


class TrainingResult(NamedTuple):
    """The output of a run. It can be pickled."""

    model: Model
    report: dict[str, Any]  # report.json
    feature_names: dict[int, str]  # by zero-based feature; empty for a matrix

    @classmethod
    def read(cls, directory: str | os.PathLike) -> "TrainingResult":
        """Read the files that a node writes to its ``--out`` directory."""
        model = parse_model(Path(directory, "model.bin").read_bytes())
        weights = Path(directory, "weights.csv")
        names = read_feature_names(weights) if model.recipe and weights.exists() else {}
        return cls(model, json.loads(Path(directory, "report.json").read_bytes()), names)

    @property
    def epochs(self) -> float:
        """The number of epochs that the run took."""
        return self.report["result"]["epochs"]


def read_feature_names(path: str | os.PathLike) -> dict[int, str]:
    """Return the names in a weight table (docs/formats.md), by zero-based feature."""
    escape = re.compile(r"^'(?=[' \t\r\n]*[=+\-@])")  # keeps a spreadsheet from taking a name for a formula
    with open(path, newline="", encoding="utf-8", errors="replace") as file:
        lines = csv.reader(file)
        if next(lines, [])[:3] != ["id", "weight", "name"]:
            return {}
        return {int(line[0]) - 1: escape.sub("", line[2]) for line in lines if line[2] and line[0] != "0"}


def train(
    data: ProgramInput,
    options: Sequence[str],
    initial_model: Model | None = None,
    join: str | None = None,
    key_file: str | os.PathLike | None = None,
    verbose: bool = False,
) -> TrainingResult:
    """Train a model, and issue the program's warnings.

    Parameters
    ----------
    data : ProgramInput
        Training rows, from `open_rows`.
    options : sequence of str
        Further flags.
    initial_model : Model, default=None
        Model to continue from.
    join : str, default=None
        ``HOST:PORT`` of a node of the cluster to train with. None trains on this machine alone.
    key_file : str or path-like, default=None
        Key file of that cluster. Without a key, the node listens on loopback only.
    verbose : bool, default=False
        Whether to print the program's output while it runs.

    Raises
    ------
    ValueError
        If the program rejects the options or the data.
    RuntimeError
        If the result is incomplete, or training fails for another reason.
    """
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory, ExitStack() as files:
        options = [*options, f"--train={data.path}", *data.options, "--exit-with-parent"]
        if initial_model is not None:
            Path(directory, "start.bin").write_bytes(initial_model.content)
            options.append(f"--init={directory}/start.bin")
        try:
            if join is None:
                _train_alone(options, data, directory, files, verbose)
            else:
                _train_in_cluster(options, data, directory, join, key_file, verbose)
        except RuntimeError:
            raise_if_diverged(directory)
            raise
        result = TrainingResult.read(directory)
    if join is None:  # a node logs these warnings instead
        for message in result.report["train"]["data_warnings"]:
            warn(reword(message))
    return result


def _print_line(line: str) -> str:
    print(line, end="", flush=True)
    return line


def _train_alone(options: list[str], data: ProgramInput, directory: str, files: ExitStack, verbose: bool) -> None:
    """Run ``hogwild train``. Its outputs appear in `directory`, and can be read until `files` is closed."""
    outputs = {"model": "model.bin", "report": "report.json"} | (
        {"weights-csv": "weights.csv"} if data.is_table else {}
    )
    command, fds = ["train", "--train-metrics=false", f"--log-level={int(verbose)}"], [*data.fds]
    for option, name in outputs.items():
        # The program would wait until a regular file is on the disk, which takes longer than a small fit.
        file = files.enter_context(create_memory_file())
        os.symlink(get_path(file), f"{directory}/{name}")
        command.append(f"--{option}={directory}/{name}")
        fds.append(file.fileno())
    run_program([*command, *options], fds, _print_line if verbose else None)


def _train_in_cluster(
    options: list[str], data: ProgramInput, directory: str, join: str, key_file: Any, verbose: bool
) -> None:
    command = ["node", f"--join={join}", "--expect=1", f"--join-timeout={JOIN_TIMEOUT_S}s", f"--out={directory}"]
    command += ["--http=127.0.0.1:0", "--log-format=json", "--log-level=2"]
    command += [f"--key-file={key_file}", "--gossip=0.0.0.0:0"] if key_file else ["--gossip=127.0.0.1:0"]
    run_program([*command, *options], data.fds, _NodeLog(join, verbose).handle_line)


class _NodeLog:
    """Follows the JSON log of a node, and warns at once of problems and of long waits."""

    def __init__(self, join: str, verbose: bool) -> None:
        self._join, self._verbose = join, verbose
        self._awaited: str | None = None

    def handle_line(self, line: str) -> str | None:
        """Return the text that `line` adds to the message of a failure, if any."""
        if not line.startswith("{"):
            return line
        event = json.loads(line)
        if self._verbose and event["level"] <= 1:
            print(*(f"{key}={value}" for key, value in event.items() if key != "level"), flush=True)
        if event["event"] in ("error", "result_incomplete"):
            return event["reason"] + "\n"
        problem = self._describe_problem(event)
        if problem is None:
            return None
        warn(reword(problem))
        return problem + "\n"

    def _describe_problem(self, event: dict[str, Any]) -> str | None:
        if event["event"] == "join_fails":
            return (
                f"cannot join {self._join}: {event['reason']}; `join` needs nodes that wait for a run, "
                f"so start them again for each fit (the timeout is {JOIN_TIMEOUT_S} s)"
            )
        if event["event"] == "waiting":  # a node repeats this event while a wait lasts
            is_repeated, self._awaited = self._awaited == event["for"], event["for"]
            return f"the run at {self._join} is still waiting for {self._awaited}" if is_repeated else None
        is_warning = event["event"] == "data_warning" or (event["level"] == 0 and event["event"] != "result")
        return event.get("reason", event.get("hint")) if is_warning else None


def raise_if_diverged(directory: str | os.PathLike) -> None:
    """Raise RuntimeError if `directory` has a report.json that marks the model as diverged."""
    path = Path(directory, "report.json")
    report = json.loads(path.read_bytes()) if path.exists() and path.stat().st_size else {}
    if report and report["result"]["diverged"]:
        raise RuntimeError(
            "training diverged: the model fits X and y far worse than no model; "
            "try a larger max_iter, or clip extreme values in X"
        ) from None
