"""hogwild and its peers, each with one choice of settings. Files go to the current directory.

A trainer has the name of its `program` and a description of its `settings`. Its method `prepare` does all untimed work,
and returns a contestant that trains from the file to the saved model.
"""

import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench.experiments.data import format_source
from bench.harness import Command, measure_test_loss, run
from bench.interfaces.tasks import compute_loss
from bench.interfaces.timing import Contestant, repeat
from bench.peers import online, vowpal_wabbit
from bench.peers.learners import Learner, read_labelled_rows

from .data import Task


def create_directory() -> Path:
    """Create a directory for the files of one contestant, and return its relative path."""
    return Path(Path(tempfile.mkdtemp(dir=".")).name)


@dataclass(frozen=True)
class Hogwild:
    """`hogwild train`. It uses as many threads as it has cores."""

    path: Path
    options: str = ""
    program: str = "hogwild"

    @property
    def settings(self) -> str:
        return self.options

    def prepare(self, task: Task) -> Contestant:
        directory = create_directory()
        model = directory / "model.bin"
        command: Command = [self.path, "train", *task.data.training_arguments, *self.options.split(), "--model", model]
        if task.earlier:
            run([self.path, "train", task.earlier, "--model", directory / "initial.bin"])
            command += ["--init", directory / "initial.bin"]

        read_loss = partial(measure_test_loss, self.path, model, format_source(task.data.test))
        return Contestant(self.program, repeat(partial(run, command)), read_loss)


@dataclass(frozen=True)
class VowpalWabbit:
    """Vowpal Wabbit, on a prepared file in its own format. The conversion is not timed."""

    options: str = ""
    passes: int = 1
    program = online.VowpalWabbit.name
    package = online.VowpalWabbit.package

    @property
    def settings(self) -> str:
        passes = "one pass" if self.passes == 1 else f"{self.passes} passes"
        return f"{passes}, {self.options}" if self.options else passes

    def prepare(self, task: Task) -> Contestant:
        directory = create_directory()

        def format_arguments(rows: Path, model: str) -> str:
            link = directory / f"{model}.lines"  # The path of the cache may contain spaces.
            link.symlink_to(online.cache_lines(rows))
            repeats = f"--passes {self.passes} --holdout_off --cache_file {directory}/cache --kill_cache"
            return f"-d {link} {self.options} {repeats if self.passes > 1 else ''} -f {directory}/{model}"

        arguments = format_arguments(task.data.train, "model")
        if task.earlier:
            vowpal_wabbit.run_pass(format_arguments(task.earlier, "initial"))
            arguments += f" -i {directory}/initial"

        read_loss = partial(vowpal_wabbit.measure_test_loss, directory / "model", online.cache_lines(task.data.test))
        return Contestant(self.program, repeat(partial(vowpal_wabbit.run_pass, arguments)), read_loss)


@dataclass(frozen=True)
class Library:
    """A Python library with a penalty of 1 / C. Its time includes reading and encoding the rows, but no imports."""

    kind: type[Learner]
    penalty: float

    @property
    def program(self) -> str:
        return self.kind.name

    @property
    def package(self) -> str:
        return self.kind.package

    @property
    def settings(self) -> str:
        return f"penalty {self.penalty:g}"

    def prepare(self, task: Task) -> Contestant:
        return prepare_learner(self.kind(task.class_count, self.penalty), task)


@dataclass(frozen=True)
class FastText:
    """fastText, whose time includes the conversion of the texts."""

    epochs: int
    program = online.FastText.name
    package = online.FastText.package

    @property
    def settings(self) -> str:
        return "one epoch" if self.epochs == 1 else f"{self.epochs} epochs"

    def prepare(self, task: Task) -> Contestant:
        learner = online.FastText(task.class_count, penalty=0)
        learner.settings = learner.settings | {"epoch": self.epochs}
        return prepare_learner(learner, task)


def prepare_learner(learner: Learner, task: Task) -> Contestant:
    assert not task.earlier

    def read_loss() -> float:
        return compute_loss(learner, *read_labelled_rows(task.data.test))

    return Contestant(learner.name, repeat(partial(learner.fit_file, task.data.train)), read_loss)


type Peer = VowpalWabbit | Library | FastText
type Trainer = Hogwild | Peer
