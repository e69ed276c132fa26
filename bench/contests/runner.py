"""Times the programs of one job, and returns the result that `tables` describes. Files go to the current directory."""

import contextlib
from argparse import Namespace
from functools import partial
from pathlib import Path

from bench.harness import measure_test_loss
from bench.interfaces.tasks import Row, Scoring, compute_loss
from bench.interfaces.timing import Contestant, compete

from .data import Task
from .jobs import PredictionJob, TrainingJob
from .search import find_match, find_short_run, list_sgd_runs, try_peer, try_trainer
from .trainers import Hogwild, Trainer

MAX_SECONDS = 6.0  # A program that has used this much time gets no further turn.


def time_programs(contestants: list[Contestant], settings: list[str], runs: int) -> list[dict]:
    return [
        {"program": figures["program"], "settings": text, "seconds": figures["seconds"], "loss": figures["loss"]}
        for figures, text in zip(compete(contestants, runs, MAX_SECONDS), settings)
    ]


def assign_roles(job: TrainingJob, task: Task, options: Namespace) -> dict[str, Trainer]:
    """Search the settings, and return the trainer for each role that can be filled."""
    default, peer = Hogwild(options.hogwild), job.peers[0]
    default_loss = try_trainer(default, task).loss
    trials = {each: try_peer(each, task) for each in job.peers}

    roles: dict[str, Trainer] = {"default": default, "peer": peer}
    if match := find_match(trials, default_loss):
        roles["match"] = match
    if job.tries_sgd:
        roles["short"] = find_short_run(options.hogwild, task, trials[peer].loss) or default
    if options.baseline:
        roles["baseline"] = Hogwild(options.baseline, program="baseline")
    return roles


def run_training(job: TrainingJob, options: Namespace) -> dict:
    task = job.load(round(job.rows * options.scale))
    roles = assign_roles(job, task, options)

    charted: list[Trainer] = [*list_sgd_runs(options.hogwild), *job.peers] if job.is_charted else []
    trainers = list(dict.fromkeys([*roles.values(), *charted]))
    contestants = [trainer.prepare(task) for trainer in trainers]
    return {
        "task": "train",
        "title": f"{task.data.rows:,} {job.title}",
        "programs": time_programs(contestants, [trainer.settings for trainer in trainers], options.runs),
        "roles": {role: trainers.index(trainer) for role, trainer in roles.items()},
    }


def prepare_prediction(row: Row, hogwild: Path) -> list[Contestant]:
    """Return hogwild and the only peer of `row`. Their losses are those of their models."""
    scoring = Scoring(row, hogwild, contextlib.ExitStack())  # Only servers need resources.
    ours, theirs = scoring.list_contestants()
    return [
        ours._replace(compute_loss=partial(measure_test_loss, hogwild, scoring.find_model(), scoring.data.test_file())),
        theirs._replace(compute_loss=partial(compute_loss, scoring.peers[0], *scoring.data.test)),
    ]


def run_prediction(job: PredictionJob, options: Namespace) -> dict:
    row = job.row._replace(row_count=round(job.row.row_count * options.scale))
    roles = dict(zip(["default", "peer"], prepare_prediction(row, options.hogwild)))
    if options.baseline and row.interface == "command":  # The Python package works only with its own program.
        roles["baseline"] = prepare_prediction(row, options.baseline)[0]._replace(program="baseline")

    return {
        "task": "predict",
        "title": f"{row.row_count:,} {job.title}",
        "programs": time_programs(list(roles.values()), [""] * len(roles), options.runs),
        "roles": {role: index for index, role in enumerate(roles)},
    }


def run_job(job: TrainingJob | PredictionJob, options: Namespace) -> dict:
    return run_training(job, options) if isinstance(job, TrainingJob) else run_prediction(job, options)
