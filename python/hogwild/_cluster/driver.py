"""The driver's side of a fit."""

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from sklearn.base import is_regressor

from .. import _options, _validation
from .._base import warn_if_unconverged
from .._classes import ClassEncoding
from .._feature_names import FeatureNames
from .._messages import warn
from .._positive_class import record_guess
from .._training import TrainingResult
from . import messages
from .coordinator import Coordinator, logger
from .plan import make_plan, name_features
from .summary import MissingValuesError
from .task import TaskSettings

# How long `fit` waits for a task to stop its node, and the silence after which a task is not worth waiting for.
_CLOSE_TIMEOUT_S = 10
_MAX_SILENCE_S = 3


def fit(estimator: Any, run_tasks: Callable[..., None]) -> Any:
    """Validate `estimator`, fit it and return it. `run_tasks` starts the engine's tasks, and calls fit_shards()."""
    _options.validate_parameters(estimator)
    if estimator.join is not None:
        raise ValueError(
            "join cannot be used with distributed data, because the workers form the cluster; use join=None"
        )
    if getattr(estimator, "warm_start", False) and estimator.__sklearn_is_fitted__():
        raise ValueError("warm_start cannot continue a model on distributed data; use warm_start=False")

    vars(estimator).pop("_model", None)
    try:
        run_tasks(has_missing_values=False)
    except MissingValuesError:
        run_tasks(has_missing_values=True)
    return estimator


def make_task_settings(estimator: Any, shard_count: int, has_missing_values: bool) -> TaskSettings:
    """Return the settings for the tasks of a fit."""
    return TaskSettings(
        shard_count,
        is_regressor(estimator),
        estimator.n_jobs,
        bool(estimator.verbose),
        as_table=has_missing_values or _options.has_curves(estimator),
    )


def fit_shards(
    estimator: Any,
    shard_count: int,
    columns: Sequence | None,
    label_name: str,
    link: messages.DriverLink,
    check_engine: Callable[[], None],
) -> None:
    """Coordinate the tasks that the engine has been given, and set the fitted attributes of `estimator`.

    Whether it returns or raises, the tasks that have started have been told to end, and have stopped their nodes
    unless they did not respond.

    Parameters
    ----------
    estimator : HogwildClassifier or HogwildRegressor
        Estimator that `fit` has accepted.
    shard_count : int
        Number of tasks.
    columns : sequence or None
        Column labels of a table. None for a matrix.
    label_name : str
        Name of the label column in the recipe.
    link : DriverLink
        Connection to the tasks.
    check_engine : callable
        Raises an exception if the engine has given up on a task.
    """
    coordinator = Coordinator(shard_count, partial(make_plan, estimator, label_name), link.send, estimator.timeout)
    last_seen: dict[str, float] = {}  # the time of the last report of each task that has not closed
    workers_by_warning: dict[str, set[str]] = {}
    try:
        while coordinator.model is None:
            check_engine()

            # Handling a report can take long, if it leads to the plan. The timeout uses the time before that, so that
            # tasks whose reports are still unread do not count as silent.
            checked_at = time.monotonic()
            for report in _receive(link, last_seen):
                _relay_to_user(report, workers_by_warning)
                if coordinator.model is None:
                    coordinator.handle(report, time.monotonic())
            if coordinator.model is None:
                coordinator.check_timeout(checked_at)
    finally:
        _close_tasks(link, last_seen)

    plan, result = coordinator.plan, coordinator.model.result
    result = result._replace(feature_names=FeatureNames(name_features(result.model, plan, coordinator.summaries)))
    result = result._replace(model=record_guess(result.model, plan.positive))
    set_fitted_state(estimator, result, plan.encoding, plan.n_features if columns is None else columns)

    for message, workers in workers_by_warning.items():
        warn(f"{message} (on the worker {' and '.join(sorted(workers))})")
    warn_if_unconverged(result)


def set_fitted_state(
    estimator: Any, result: TrainingResult, encoding: ClassEncoding | None, columns: Sequence | int
) -> None:
    """Make `estimator` fitted. `columns` has the column labels of a table, or is the width of a matrix."""
    _validation.record_columns(estimator, range(columns) if isinstance(columns, int) else columns)
    if encoding is not None:
        estimator._set_classes(encoding)
    estimator._set_result(result)


def _relay_to_user(report: messages.Report, workers_by_warning: dict[str, set[str]]) -> None:
    """Show progress and cluster problems immediately. Collect data warnings, since many workers report the same."""
    match report.event:
        case messages.Progress(line):
            print(line, flush=True)
        case messages.Notice(message, is_about_data=True):
            workers_by_warning.setdefault(message, set()).add(report.worker)
        case messages.Notice(message):
            logger.warning("%s (on the worker %s)", message, report.worker)


def _receive(link: messages.DriverLink, last_seen: dict[str, float]) -> list[messages.Report]:
    """Return the new reports, and update the times at which the open tasks were last seen."""
    reports = link.receive()
    for report in reports:
        last_seen[report.task] = time.monotonic()
        if isinstance(report.event, messages.Closed):
            del last_seen[report.task]
    return reports


def _close_tasks(link: messages.DriverLink, last_seen: dict[str, float]) -> None:
    """Tell all tasks to end, and wait for those that still respond."""
    deadline = time.monotonic() + _CLOSE_TIMEOUT_S
    told: set[str] = set()
    while True:
        for task in last_seen.keys() - told:
            link.send(task, messages.Close())
            told.add(task)

        _receive(link, last_seen)
        now = time.monotonic()
        if now > deadline or all(now - seen > _MAX_SILENCE_S for seen in last_seen.values()):
            return
