"""Trains a model with ``hogwild train``, or with ``hogwild node`` in a cluster, and collects the results."""

import json
import os
import tempfile
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from ._data import ProgramInput, Rows, open_rows, read_hashed_names
from ._feature_names import FeatureNames
from ._messages import collect_warnings, warn
from ._model import Model
from ._program import ProgramLog, create_memory_file, get_path, run_program

JOIN_TIMEOUT_S = 30


class TrainingResult(NamedTuple):
    """The output of a run. It can be pickled."""

    model: Model
    report: dict[str, Any]  # report.json
    feature_names: FeatureNames  # empty for a matrix
    advice: str | None = None

    @classmethod
    def read(cls, directory: str | os.PathLike, advice: str | None) -> TrainingResult:
        """Read ``model.bin``, ``report.json`` and any ``weights.csv`` from `directory`."""
        model = Model(Path(directory, "model.bin").read_bytes())
        weights = Path(directory, "weights.csv")
        names = FeatureNames(table=weights.read_bytes()) if model.recipe and weights.exists() else FeatureNames()
        return cls(model, json.loads(Path(directory, "report.json").read_bytes()), names, advice)

    @property
    def epochs(self) -> float:
        """The number of epochs that the run took."""
        return self.report["result"]["epochs"]


def train(
    data: ProgramInput,
    options: Sequence[str],
    initial_model: Model | None = None,
    join: str | None = None,
    key_file: str | os.PathLike | None = None,
    verbose: bool = False,
    columns: Sequence[str] = (),
) -> TrainingResult:
    """Train a model, and issue the program's warnings.

    Parameters
    ----------
    data : ProgramInput
        Training rows, from `open_rows`.
    options : sequence of str
        Additional flags.
    initial_model : Model, default=None
        Model to continue from.
    join : str, default=None
        ``HOST:PORT`` of a node of the cluster to train with. None trains on this machine alone.
    key_file : str or path-like, default=None
        Key file of that cluster. Without it, the node joins only this user's nodes on this machine.
    verbose : bool, default=False
        Whether to print the progress.
    columns : sequence of str, default=()
        Names of the columns of a matrix, for messages.

    Raises
    ------
    ValueError
        If the program rejects the options or the data.
    RuntimeError
        If the result is incomplete, or training fails for another reason.
    """
    log = _TrainingLog(columns, partial(print, flush=True) if verbose else None)
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory, ExitStack() as files:
        fds = [*data.fds]

        def share_file(content: bytes = b"") -> str:
            """Create a file in memory that the program inherits, and return its path."""
            file = files.enter_context(create_memory_file(content))
            fds.append(file.fileno())
            return get_path(file)

        if join is None:
            command = ["train", f"--log-level={int(verbose)}"]
            outputs = {"model": "model.bin", "report": "report.json"}
            if data.is_table:
                outputs["weights-csv"] = "weights.csv"
            for option, name in outputs.items():
                # Link to a file in memory. The program would sync a regular file, which takes longer than a small fit.
                os.symlink(share_file(), f"{directory}/{name}")
                command.append(f"--{option}={directory}/{name}")
        else:
            command = _make_node_command(join, key_file, directory, data.is_table)
        if initial_model is not None:
            command.append(f"--init={share_file(initial_model.content)}")

        run_program([*command, *options, f"--train={data.path}", *data.options], fds, log)
        return TrainingResult.read(directory, log.advice)


def _make_node_command(join: str, key_file: str | os.PathLike | None, directory: str, is_table: bool) -> list[str]:
    """Return the arguments for a node that brings a job to the cluster at `join`, and writes to `directory`."""
    command = ["node", f"--join={join}", "--expect=1", f"--join-timeout={JOIN_TIMEOUT_S}s"]
    command += [f"--out={directory}", "--gossip=0", "--http=127.0.0.1:0", "--log-level=2"]
    if key_file:
        command.append(f"--key-file={key_file}")
    if is_table:
        command.append(f"--weights-csv={directory}/weights.csv")
    return command


def find_hashed_names(parts: Iterable[Rows], model: Model) -> dict[int, str]:
    """Return the names of the hashed features that the recipe of `model` gives to tables, by zero-based feature."""
    with (
        tempfile.TemporaryDirectory(prefix="hogwild-") as directory,
        create_memory_file(model.content) as recipe,
        open_rows(parts, model.recipe) as data,
        collect_warnings(),
    ):
        output = Path(directory, "rows.hwd")
        command = ["data", "convert", data.path, str(output), f"--recipe={get_path(recipe)}", *data.options]
        run_program(command, [recipe.fileno(), *data.fds])
        return read_hashed_names(output.read_bytes())


class _TrainingLog(ProgramLog):
    """A `ProgramLog` that also explains why a node cannot join its cluster, and warns of long waits."""

    _awaited: str | None = None

    def on_event(self, event: dict, message: str) -> None:
        if event["event"] == "join_failed":
            message = (
                f"cannot join {event['seed']}: {message}; `join` requires nodes that are waiting for a run, "
                f"so start them again for each fit (the timeout is {JOIN_TIMEOUT_S} s)"
            )
        elif event["event"] == "waiting":  # a node repeats this event while a wait lasts
            if self._awaited == event["waiting_for"]:
                warn(f"the run is still waiting for {self._awaited}")
            self._awaited = event["waiting_for"]
        super().on_event(event, message)
