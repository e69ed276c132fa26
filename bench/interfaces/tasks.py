"""Prepares hogwild and the peers for the task of a row. Files go to the current directory."""

import contextlib
import copy
import hashlib
import importlib.metadata
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl
from sklearn.model_selection import KFold

from bench.experiments.data import format_source
from bench.harness import REPOSITORY, Command, cached_file, measure_test_loss, require_tool, run
from bench.harness.servers import Server, run_server, serve_model
from bench.peers.learners import Features, Learner, read_labelled_rows, read_table
from bench.peers.online import CLUSTER_NODES, FastText

from .inputs import Input, load_input, take_rows
from .timing import Contestant, repeat, time_program

FOLDS = 5
MIN_PROBABILITY = 1e-7  # The online peers round their probabilities, and a zero would have an infinite loss.
MODEL = Path("hogwild.model")


class Row(NamedTuple):
    """A comparison of hogwild with the fastest of `peers`.

    `row_count` counts the rows to predict, or the new rows of an update. `reads` and `writes` are the suffixes of a
    command's files. By default it reads the usual format of its input, and writes only the predictions.
    """

    task: str
    interface: str
    input: str
    peers: list[type[Learner]]
    row_count: int = 0
    reads: str = ""
    writes: str = ""
    note: str = ""  # tells apart rows that differ only in their peers

    @property
    def name(self) -> str:
        formats = self.reads, self.writes and f"to{self.writes}"
        parts = self.task, self.interface, self.input, self.row_count, *formats, self.note
        return "-".join(str(part).strip(".").replace(".", "-") for part in parts if part)


class Hogwild(Learner):
    """The estimators of the Python package. With the penalty 0, they choose their own."""

    name = "hogwild"

    def __init__(self, class_count: int, penalty: float) -> None:
        import hogwild

        super().__init__(class_count, penalty)
        self.estimator = (hogwild.HogwildClassifier if class_count else hogwild.HogwildRegressor)(random_state=1)

    def fit(self, X: Features, y: np.ndarray) -> None:
        self.estimator.set_params(alpha=self.penalty / len(y) or "auto").fit(X, y)

    def update(self, X: Features, y: np.ndarray) -> None:
        self.estimator.partial_fit(X, y)

    def estimate(self, X: Features) -> np.ndarray:
        return self.estimator.predict_proba(X) if self.class_count else self.predict(X)

    def predict(self, X: Features) -> np.ndarray:
        return self.estimator.predict(X)

    def explain(self, X: Features) -> dict[str, np.ndarray]:
        return self.estimator.predict_contributions(X)

    def load(self, path: Path) -> None:
        self.estimator = self.estimator.load(path)


def compute_loss(learner: Learner, X: Features, y: np.ndarray) -> float:
    """Return the log loss, or the RMSE of a regression."""
    estimates = learner.estimate(X)
    if not learner.class_count:
        return float(np.sqrt(np.mean((estimates - y) ** 2)))
    estimates = estimates.clip(MIN_PROBABILITY)
    return float(-np.mean(np.log(estimates[np.arange(len(y)), y] / estimates.sum(axis=1))))


def cross_validate(learner: Learner, X: Features, y: np.ndarray) -> None:
    """Do the work of --cv: test on each fold, and then fit all rows."""
    for train, test in KFold(FOLDS).split(y):
        learner.fit(take_rows(X, train), y[train])
        compute_loss(learner, take_rows(X, test), y[test])
    learner.fit(X, y)


def format_options(data: Input, row_count: int, penalty: float) -> Command:
    """Return hogwild's options for training on `row_count` rows. With the penalty 0, it chooses its own."""
    loss = "--loss", "logistic" if data.class_count else "squared"
    return [*loss, "--lambda", penalty / row_count] if penalty else [*loss]


class Training:
    """Prepares the tasks train, search, cv and update. An update starts from a model of all other training rows."""

    def __init__(self, row: Row, hogwild: Path) -> None:
        self.row, self.hogwild, self.data = row, hogwild, load_input(row.input)
        self.penalty = 0 if row.task == "search" else self.data.source.penalty
        self.end = len(self.data.y)
        self.start = self.end - row.row_count if row.task == "update" else 0

    def list_contestants(self) -> list[Contestant]:
        if self.row.interface == "python":
            return [self.prepare_learner(Hogwild), *map(self.prepare_learner, self.row.peers)]
        return [self.prepare_program(), *map(self.prepare_learner, self.row.peers)]

    def prepare_program(self) -> Contestant:
        data = self.data
        command: Command = [self.hogwild, "train"]
        if self.row.interface == "cluster":
            command = [self.hogwild, "local", CLUSTER_NODES, "--split", "--first-port", 0, "--out", "out", "--train"]
        command += [format_source(data.training_file(self.start, self.end, self.row.reads)), "--model", MODEL]

        if self.row.task == "update":
            earlier_rows = format_source(data.training_file(0, self.start))
            options = format_options(data, self.start, self.penalty)
            run([self.hogwild, "train", earlier_rows, *options, "--model", "initial.model"])
            command += ["--init", "initial.model"]
        else:
            command += format_options(data, self.end, self.penalty)
        if self.row.task == "cv":
            command += ["--cv", FOLDS]

        def read_loss() -> float:
            return measure_test_loss(self.hogwild, MODEL, format_source(data.test_file()))

        contestant = time_program("hogwild", command)._replace(compute_loss=read_loss)
        # The peak of a cluster would be that of one node.
        return contestant._replace(read_peak_mib=lambda: None) if self.row.interface == "cluster" else contestant

    def prepare_learner(self, kind: type[Learner]) -> Contestant:
        learner = kind(self.data.class_count, self.penalty)
        if self.row.task == "update":
            learner.fit(*self.data.slice(0, self.start))
        initial_state = vars(learner).copy() if self.row.task == "update" else {}

        def reset() -> None:
            vars(learner).update(copy.deepcopy(initial_state))

        call = self.choose_call(learner)
        return Contestant(learner.name, repeat(call, reset), lambda: compute_loss(learner, *self.data.test))

    def choose_call(self, learner: Learner) -> Callable[[], object]:
        methods: dict[str, Callable] = {"update": learner.update, "cv": partial(cross_validate, learner)}
        method = methods.get(self.row.task, learner.fit)
        if self.row.interface == "python":
            return partial(method, *self.data.slice(self.start, self.end))

        path = self.data.training_file(self.start, self.end, self.row.reads)
        if self.row.task in methods:
            return lambda: method(*read_labelled_rows(path))
        return partial(learner.fit_file, path)


class Scoring:
    """Prepares the tasks predict, explain, load and info. The models are cached for each program and each peer."""

    def __init__(self, row: Row, hogwild: Path, resources: contextlib.ExitStack) -> None:
        self.row, self.hogwild, self.data = row, hogwild, load_input(row.input)
        self.resources = resources
        self.peers = [kind(self.data.class_count, self.data.source.penalty) for kind in row.peers]
        self.X = self.data.slice(0, row.row_count)[0]

    def list_contestants(self) -> list[Contestant]:
        if self.row.interface == "python":
            return list(map(self.prepare_call, [Hogwild(self.data.class_count, 0), *self.peers]))
        if self.row.interface == "server":
            return self.prepare_servers()
        prepare_peer = self.prepare_fasttext_program if self.row.task in ("load", "info") else self.prepare_script
        return [self.prepare_program(), *map(prepare_peer, self.peers)]

    def train_program(self, path: Path) -> None:
        row_count = len(self.data.y)
        source = format_source(self.data.training_file(0, row_count))
        options = format_options(self.data, row_count, self.data.source.penalty)
        run([self.hogwild, "train", source, *options, "--model", MODEL])
        run([self.hogwild, "export", MODEL, path])

    def find_model(self, peer: Learner | None = None) -> Path:
        """Return the model file of a peer, or else hogwild's exported model."""
        prefix = f"interfaces-{self.data.name}-{len(self.data.y)}"
        if peer is None or isinstance(peer, Hogwild):
            digest = hashlib.sha256(self.hogwild.read_bytes()).hexdigest()[:12]
            return cached_file(f"{prefix}-{digest}.model", self.train_program)

        def train_peer(path: Path) -> None:
            peer.fit(self.data.X, self.data.y)
            peer.save(path)

        version, suffix = importlib.metadata.version(peer.package), ".bin" if isinstance(peer, FastText) else ".pickle"
        return cached_file(f"{prefix}-{type(peer).__name__}-{version}{suffix}", train_peer)

    def prepare_call(self, learner: Learner) -> Contestant:
        model = self.find_model(learner)

        def load_and_predict() -> None:
            learner.load(model)
            learner.predict(self.X)

        if self.row.task == "load":
            return Contestant(learner.name, repeat(load_and_predict))
        load_and_predict()
        method = learner.explain if self.row.task == "explain" else learner.predict
        return Contestant(learner.name, repeat(partial(method, self.X)))

    def prepare_program(self) -> Contestant:
        if self.row.task == "info":
            return time_program("hogwild", [self.hogwild, "info", self.find_model()])
        source = self.data.unlabelled_file(self.row.row_count, self.row.reads)
        options = ["--output", f"output{self.row.writes}", *(["--contributions"] if self.row.task == "explain" else [])]
        return time_program("hogwild", [self.hogwild, "predict", self.find_model(), source, *options])

    def prepare_fasttext_program(self, peer: Learner) -> Contestant:
        require_tool("fasttext")
        Path("texts.txt").write_text("".join(text + "\n" for text in self.X["text"]))
        model = self.find_model(peer)
        arguments: Command = ["dump", model, "args"] if self.row.task == "info" else ["predict", model, "texts.txt"]
        return time_program(peer.name, ["fasttext", *arguments])

    def prepare_script(self, peer: Learner) -> Contestant:
        model, source = self.find_model(peer), self.data.unlabelled_file(self.row.row_count, self.row.reads)

        def predict_file() -> None:
            peer.load(model)
            X = read_table(source) if source.suffix != ".npy" else np.load(source)
            columns = {"prediction": peer.predict(X)}
            if self.row.task == "explain":
                columns |= {f"{name} part": part for name, part in peer.explain(X).items()}

            output = pl.DataFrame(columns)
            (X.hstack(output) if self.row.writes else output).write_csv("peer.csv")
            if self.row.writes.endswith(".gz"):
                run(["gzip", "-1", "--force", "peer.csv"])

        compressor = ", gzip -1" if self.row.writes.endswith(".gz") else ""
        return Contestant(f"polars, {peer.name}{compressor}", repeat(predict_file))

    def prepare_servers(self) -> list[Contestant]:
        rows, query = self.X.to_dict("records"), "?contributions" if self.row.task == "explain" else ""
        servers = {"hogwild": serve_model(self.hogwild, self.find_model(), rows, query)}
        uvicorn: Command = [sys.executable, "-m", "uvicorn", "bench.peers.fastapi_server:app", "--app-dir", REPOSITORY]
        for peer in self.peers:
            command = [*uvicorn, "--log-level", "error", "--port"]
            servers[f"FastAPI, {peer.name}"] = run_server(command, rows, query, MODEL=str(self.find_model(peer)))

        def measure(server: Server) -> float:
            return server.measure(seconds=1).cpu_seconds

        started = {name: self.resources.enter_context(server) for name, server in servers.items()}
        return [Contestant(name, partial(measure, server)) for name, server in started.items()]


def list_contestants(row: Row, hogwild: Path, resources: contextlib.ExitStack) -> list[Contestant]:
    """Return hogwild and then the peers, ready for their first turn. Servers run until `resources` is closed."""
    if row.task in ("train", "search", "cv", "update"):
        return Training(row, hogwild).list_contestants()
    return Scoring(row, hogwild, resources).list_contestants()
