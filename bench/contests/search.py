"""Chooses the settings that are timed, by trying each once."""

import importlib.metadata
import json
import zlib
from pathlib import Path
from typing import NamedTuple

from bench.harness import cached_file, time_call

from .data import Task
from .trainers import Hogwild, Peer, Trainer

LOSS_TOLERANCE = 0.01
SGD_EPOCHS = 0.25, 0.5, 1, 2, 4


class Trial(NamedTuple):
    """The outcome of one run. CPU time depends less on the host's load than elapsed time does."""

    cpu_seconds: float
    loss: float


def try_trainer(trainer: Trainer, task: Task) -> Trial:
    contestant = trainer.prepare(task)
    timing, _ = time_call(contestant.measure)
    loss = contestant.compute_loss()
    assert loss is not None
    return Trial(timing.cpu_seconds, loss)


def try_peer(peer: Peer, task: Task) -> Trial:
    """Return the cached trial of this version of a peer."""

    def write(path: Path) -> None:
        path.write_text(json.dumps(try_trainer(peer, task)))

    key = zlib.crc32(f"{peer!r} {importlib.metadata.version(peer.package)}".encode())
    return Trial(*json.loads(cached_file(f"{task.data.train.name}.{key:08x}.trial", write).read_text()))


def find_match(trials: dict[Peer, Trial], loss: float) -> Peer | None:
    """Return the fastest peer whose loss is at most LOSS_TOLERANCE above `loss`, if there is one."""
    close_peers = [peer for peer, trial in trials.items() if trial.loss <= (1 + LOSS_TOLERANCE) * loss]
    return min(close_peers, key=lambda peer: trials[peer].cpu_seconds, default=None)


def list_sgd_runs(hogwild: Path) -> list[Hogwild]:
    return [Hogwild(hogwild, f"--solver sgd --epochs {epochs:g}") for epochs in SGD_EPOCHS]


def find_short_run(hogwild: Path, task: Task, loss: float) -> Hogwild | None:
    """Return the shortest run of SGD whose loss is no higher than `loss`, if there is one."""
    return next((trainer for trainer in list_sgd_runs(hogwild) if try_trainer(trainer, task).loss <= loss), None)
