"""Trains, predicts and scores on Dask DataFrames and arrays.

The driver and its tasks talk through queues on the scheduler, so the workers need no connection to the client.
"""

import copy
import pickle
import time
import uuid
from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Any

import dask
import dask.array as da
import dask.dataframe as dd
import distributed
import numpy as np
import pandas as pd
from dask.highlevelgraph import HighLevelGraph, MaterializedLayer
from dask.task_spec import Alias
from sklearn.base import is_classifier
from sklearn.utils.validation import check_is_fitted

from .. import _frames, _options, _validation
from .._messages import HogwildWarning, collect_warnings
from .._spelling import find_spellings
from . import driver
from .messages import Close, Command, Report
from .summary import Partition
from .task import ShardTask, TaskSettings, Worker

_POLL_INTERVAL_S = 0.05
# What a queue raises when the connection to the scheduler has ended.
_CONNECTION_ERRORS = (OSError, RuntimeError, distributed.CancelledError)


# ── Partitions ──


def _validate_features(X: Any, names: Collection[str] | None, known: Collection[str] = ()) -> Any:
    """Return X as an array whose blocks have whole rows, or as a DataFrame with only the sources of `names`, if given.

    The columns of that DataFrame are spelled like the `known` names.
    """
    if isinstance(X, dd.DataFrame):
        if names is None:
            return X
        if spellings := find_spellings(_frames.get_names(X._meta), known):
            X = X.rename(columns={label: spellings.get(_frames.to_name(label), label) for label in X.columns})
        sources = _frames.find_sources(names, _frames.get_names(X._meta))
        return X[list(_frames.select_columns(X._meta, sources).columns)]
    if not isinstance(X, da.Array) or X.ndim != 2:
        raise ValueError("X must be a Dask DataFrame, or a Dask array with two dimensions")
    return X.rechunk({1: -1})


def _list_blocks(collection: Any) -> list:
    """Return a delayed object for each partition of a Dask collection."""
    # Optimized one by one, X and y would no longer share their tasks. Their rows could then come in different orders.
    blocks = collection.to_delayed(optimize_graph=False)
    return blocks if isinstance(blocks, list) else blocks.ravel().tolist()


def _align_column(X: Any, column: Any, name: str) -> Any:
    """Return `column`, which is the argument `name`, as a Dask collection with one block for each partition of X."""
    # Only an array can know the sizes of its blocks. Dask gives an unknown size as NaN.
    sizes = X.chunks[0] if isinstance(X, da.Array) and not np.isnan(X.shape[0]) else None
    if not dask.is_dask_collection(column):
        if sizes is None:
            raise TypeError(f"{name} must be a Dask Series or array partitioned like X, such as a column of X")
        column = da.from_array(np.asarray(column), chunks=-1)

    # Arrays are aligned by position.
    if sizes is not None and isinstance(column, da.Array) and not np.isnan(column.shape[0]):
        if column.shape[0] != X.shape[0]:
            raise ValueError(f"X has {X.shape[0]} rows, but {name} has {column.shape[0]}")
        column = column.rechunk({0: sizes})

    # DataFrames are aligned by their divisions, which are the index values at the bounds of the partitions.
    if getattr(X, "known_divisions", False) and getattr(column, "known_divisions", False):
        if column.divisions != X.divisions:
            column = column.loc[X.divisions[0] : X.divisions[-1]].repartition(divisions=X.divisions, force=True)

    if column.npartitions != X.npartitions:
        raise ValueError(
            f"X has {X.npartitions} partitions, but {name} has {column.npartitions}; partition them in the same way"
        )
    return column


def _align_rows(X: Any, column: Any, name: str) -> Any:
    """Return a block of a column in the order of the rows of X. Unless both have an index, positions count."""
    both_have_index = isinstance(X, pd.DataFrame) and isinstance(column, pd.Series | pd.DataFrame)
    if not both_have_index or X.index.equals(column.index):
        return column

    if not (X.index.is_unique and column.index.is_unique and X.index.isin(column.index).all()):
        raise ValueError(
            f"a partition of X has {len(X)} rows, but the corresponding partition of {name} has {len(column)} "
            f"and a different index; take X and {name} from the same DataFrame"
        )
    return column.reindex(X.index)


def _to_scipy(block: Any) -> Any:
    """Convert a block of the package `sparse` to SciPy's format, and return any other block as it is."""
    return block.tocsr() if hasattr(block, "to_scipy_sparse") else block


def _make_partition(X: Any, y: Any, sample_weights: Any = None, *, labels: pd.Index | None) -> Partition:
    X = _to_scipy(X) if labels is None else X.reindex(columns=labels)
    return Partition(X, _align_rows(X, y, "y"), _align_rows(X, sample_weights, "sample_weight"))


def _list_partitions(X: Any, y: Any, sample_weight: Any, labels: pd.Index | None = None) -> list:
    """Return a delayed `Partition` for each partition of X.

    If column `labels` are given, each partition has these columns. Any that are not in X contain only missing values.
    """
    if y is None or isinstance(y, str):
        raise ValueError(f"y={y!r}; expected the target values, such as a column of the DataFrame")

    columns = [X, _align_column(X, y, "y")]
    if sample_weight is not None:
        columns.append(_align_column(X, sample_weight, "sample_weight"))

    make = partial(_make_partition, labels=labels)
    if any(isinstance(column, da.Array) for column in columns):
        return [dask.delayed(make)(*blocks) for blocks in zip(*map(_list_blocks, columns))]
    # Optimized as one expression, X and y share their tasks, and Dask drops the columns that neither uses.
    joined = dd.map_partitions(make, *columns, meta=(None, object), enforce_metadata=False, align_dataframes=False)
    return joined.to_delayed()


# ── Training ──


class _DriverLink:
    """The driver's queues: one for all reports, and one for the commands of each task."""

    def __init__(self, client: distributed.Client) -> None:
        self.name = f"hogwild-{uuid.uuid4().hex}"
        self._client = client
        self._reports = distributed.Queue(self.name, client)
        self._commands: dict[str, distributed.Queue] = {}

    def send(self, task: str, command: Command) -> None:
        if task not in self._commands:
            self._commands[task] = distributed.Queue(f"{self.name}-{task}", self._client)
        self._commands[task].put(pickle.dumps(command))

    def receive(self) -> list[Report]:
        return _poll(self._reports)

    def close(self) -> None:
        with suppress(*_CONNECTION_ERRORS):
            for queue in [self._reports, *self._commands.values()]:
                queue.get(batch=True)  # the scheduler keeps a queue that a killed worker has not released
                queue.close()


class _TaskLink:
    """A task's end of the queues. Create it on the task's thread."""

    def __init__(self, name: str) -> None:
        self._name, self._client = name, distributed.get_client()
        self._worker = distributed.get_worker()
        self._key = self._worker.get_current_task()
        self._reports = distributed.Queue(name, self._client)
        self._commands: distributed.Queue | None = None
        self.is_broken = False

    def send(self, report: Report) -> None:
        if self._commands is None:
            self._commands = distributed.Queue(f"{self._name}-{report.task}", self._client)
        try:
            self._reports.put(pickle.dumps(report))
        except _CONNECTION_ERRORS:
            self.is_broken = True

    def receive(self) -> list[Command]:
        # Dask cannot stop a thread. It only marks the task, also if the client has died.
        task = self._worker.state.tasks.get(self._key)
        self.is_broken |= task is None or task.state == "cancelled"
        try:
            return [Close()] if self.is_broken else _poll(self._commands)
        except _CONNECTION_ERRORS:
            self.is_broken = True
            return [Close()]

    def close(self) -> None:
        self._reports.close()
        if self._commands is not None:
            self._commands.close()


def _poll(queue: distributed.Queue) -> list:
    # A get() with a timeout would make the scheduler log each timeout as an error.
    messages = queue.get(batch=True)
    if not messages:
        time.sleep(_POLL_INTERVAL_S)
    return [pickle.loads(message) for message in messages]


def _train_shard(partitions: list[Partition], shard: int, settings: TaskSettings, link_name: str) -> None:
    """Run the task of `shard` on a Dask worker. Ask Dask to repeat the task if it loses contact with the driver."""
    worker = distributed.get_worker()
    # This task mostly waits, so it leaves the worker's thread pool. The worker may need the slot to recompute the
    # partitions of a lost worker, and to run the task of their shard.
    distributed.secede()

    with closing(_TaskLink(link_name)) as link:
        place = Worker(worker.address, worker.ip, worker.state.nthreads, worker.local_directory)
        ShardTask(shard, settings, place, link).run(lambda: partitions)
    if link.is_broken:
        raise distributed.Reschedule


def _get_client() -> distributed.Client:
    try:
        client = distributed.get_client()
    except ValueError:
        raise RuntimeError(
            "training on Dask needs a client; create one with dask.distributed.Client(), or pass X.compute()"
        ) from None
    if client.asynchronous:
        raise RuntimeError("training on Dask requires a synchronous client")
    return client


def _raise_if_failed(futures: list[distributed.Future]) -> None:
    for future in futures:
        if future.status == "error":
            future.result()  # raises the error of the task
        if future.status == "cancelled":
            raise RuntimeError("Dask has cancelled the fit; it may have lost data that it cannot recompute")


def _group_by_worker(client: distributed.Client, futures: list[distributed.Future]) -> dict[str | None, list]:
    """Wait for `futures`, and group them by the worker that holds them. Those that were just lost are under None."""
    distributed.wait(futures)
    _raise_if_failed(futures)
    holders, groups = client.who_has(futures), defaultdict(list)
    for future in futures:
        groups[min(holders.get(future.key, ()), default=None)].append(future)
    return groups


def fit(estimator: Any, X: Any, y: Any, sample_weight: Any) -> Any:
    """Fit `estimator` with one node on each worker that holds partitions of X, and return it."""
    return driver.fit(estimator, partial(_run_tasks, estimator, X, y, sample_weight))


def _run_tasks(estimator: Any, X: Any, y: Any, sample_weight: Any, has_missing_values: bool) -> None:
    """Compute the partitions, submit a task to each worker that holds some, and coordinate the tasks to the end."""
    # Dask need not compute the ignored columns of a DataFrame.
    labels, used_names = None, None
    if isinstance(X, dd.DataFrame):
        kinds = _options.resolve_column_kinds(estimator)
        labels = X.columns
        used_names = [name for name in _frames.get_names(X._meta) if kinds.get(name) != "ignored"]
    X = _validate_features(X, used_names)

    client = _get_client()
    partitions = client.compute(_list_partitions(X, y, sample_weight, labels))
    tasks = []
    try:
        shards = _group_by_worker(client, partitions)
        settings = driver.make_task_settings(estimator, len(shards), has_missing_values)
        with closing(_DriverLink(client)) as link:
            for shard, (worker, futures) in enumerate(shards.items()):
                placement = {"workers": [worker], "allow_other_workers": True} if worker else {}
                key = f"hogwild-shard-{uuid.uuid4().hex}"
                tasks.append(client.submit(_train_shard, futures, shard, settings, link.name, key=key, **placement))

            label_name = _validation.get_label_name(y if isinstance(y, dd.Series) else None)
            driver.fit_shards(estimator, len(shards), labels, label_name, link, lambda: _raise_if_failed(tasks))
    finally:
        for future in [*tasks, *partitions]:  # a traceback would keep the futures, and thus their data, alive
            future.release()


# ── Prediction ──


def _freeze(estimator: Any) -> Any:
    """Return a copy of `estimator` for a task graph, in which it appears only once. A later fit does not change it."""
    check_is_fitted(estimator)
    return dask.delayed(copy.deepcopy(estimator), name=f"hogwild-model-{uuid.uuid4().hex}", traverse=False)


def _make_empty_output(estimator: Any, method: str) -> np.ndarray:
    """Return what `method` gives for no rows."""
    if not is_classifier(estimator):
        return np.zeros(0)
    if method == "predict":
        is_multilabel = estimator._model.is_multilabel
        return np.zeros((0, len(estimator.classes_)), int) if is_multilabel else estimator.classes_[:0]
    has_one_score = method == "decision_function" and estimator._model.n_outputs == 1
    return np.zeros(0 if has_one_score else (0, len(estimator.classes_)))


@contextmanager
def _forward_warnings() -> Iterator[None]:
    """Issue the warnings of a task on the client too."""
    with collect_warnings() as messages:
        yield
    for message in messages:
        with suppress(ValueError):  # Dask's local schedulers have no workers
            message += f" (on the worker {distributed.get_worker().address})"
        distributed.warn(message, HogwildWarning)


@_forward_warnings()
def _predict_block(block: Any, estimator: Any, method: str) -> np.ndarray:
    empty = _make_empty_output(estimator, method)
    return getattr(estimator, method)(_to_scipy(block)).astype(empty.dtype, copy=False) if block.shape[0] else empty


def _predict_frame(frame: pd.DataFrame, estimator: Any, method: str) -> pd.Series | pd.DataFrame:
    output = _predict_block(frame, estimator, method)
    return (pd.Series if output.ndim == 1 else pd.DataFrame)(output, index=frame.index)


def _find_futures(frame: dd.DataFrame) -> dict[Any, distributed.Future]:
    """Return the futures that `frame` was made of by `dd.from_delayed`, by their keys."""
    operands = (operand for expression in frame.expr.walk() for operand in expression.operands)
    return {operand.key: operand for operand in operands if isinstance(operand, distributed.Future)}


def _repair_graph(array: da.Array, futures: dict[Any, distributed.Future]) -> da.Array:
    """Return `array` without two faults of the arrays that Dask derives from `dd.from_delayed`.

    With ``verify_meta=False``, the graph has aliases that carry the key of their target instead of their own, on which
    the optimizer for arrays fails. The graph also has only the keys of `futures`, so their data would be released
    together with the DataFrame. Both faults occur in Dask 2026.11.
    """
    graph = array.__dask_graph__()
    if not isinstance(graph, HighLevelGraph):  # with the option array.query-planning
        return array

    repaired = {}
    for name, layer in graph.layers.items():
        nodes = layer.items() if layer.is_materialized() else ()
        aliases = {key: node for key, node in nodes if isinstance(node, Alias)}
        # Give each alias its own key, and add the futures that aliases refer to.
        repairs = {key: Alias(key, alias.target) for key, alias in aliases.items() if alias.key != key}
        repairs |= {alias.target: futures[alias.target] for alias in aliases.values() if alias.target in futures}
        if repairs:
            repaired[name] = MaterializedLayer({**layer, **repairs}, layer.annotations)
    if not repaired:
        return array

    graph = HighLevelGraph({**graph.layers, **repaired}, graph.dependencies)
    return da.Array(graph, array.name, array.chunks, meta=array._meta)


def predict(estimator: Any, method: str, X: Any) -> Any:
    """Apply the estimator's `method` to each partition of X, lazily.

    One value per row of a DataFrame gives a Series with its index. All other results are arrays.
    """
    frozen = _freeze(estimator)
    X = _validate_features(X, estimator._list_used_columns(), estimator._list_known_columns())
    empty = _make_empty_output(estimator, method)

    if isinstance(X, dd.DataFrame):
        meta = _predict_frame(X._meta, estimator, method)
        output = X.map_partitions(_predict_frame, frozen, method, meta=meta)
        return output if empty.ndim == 1 else _repair_graph(output.to_dask_array(), _find_futures(X))

    shape = {"drop_axis": 1} if empty.ndim == 1 else {"chunks": (X.chunks[0], empty.shape[1])}
    return _repair_graph(X, {}).map_blocks(_predict_block, frozen, method, meta=empty, dtype=empty.dtype, **shape)


@_forward_warnings()
def _measure_partition(partition: Partition, estimator: Any) -> tuple[float, float, float, float]:
    """Return the total sample weight, the weighted sum of the errors, and the mean and the variance of y.

    For a classifier, each wrong class is an error of 1, and the last two values are 0. Other errors are squared.
    """
    X, y, sample_weights = partition
    if X.shape[0] != len(y):
        raise ValueError(f"a partition of X has {X.shape[0]} rows, but the corresponding partition of y has {len(y)}")
    sample_weights = np.ones(len(y)) if sample_weights is None else np.asarray(sample_weights, float)
    if not sample_weights.any():
        return 0.0, 0.0, 0.0, 0.0

    if is_classifier(estimator):
        return sample_weights.sum(), sample_weights.sum() * (1 - estimator.score(X, y, sample_weights)), 0.0, 0.0

    y = _validation.validate_targets(y, are_numbers=True)
    mean = np.average(y, weights=sample_weights)
    variance = np.average((y - mean) ** 2, weights=sample_weights)
    squared_error = sample_weights @ (y - estimator.predict(X)) ** 2
    return sample_weights.sum(), squared_error, mean, variance


def score(estimator: Any, X: Any, y: Any, sample_weight: Any) -> float:
    """Return the accuracy or R². Only sums leave the workers."""
    frozen = _freeze(estimator)
    X = _validate_features(X, estimator._list_used_columns(), estimator._list_known_columns())
    partitions = _list_partitions(X, y, sample_weight)
    measures = dask.compute(*(dask.delayed(_measure_partition)(partition, frozen) for partition in partitions))

    sample_weights, errors, means, variances = np.array(measures).T
    if not sample_weights.any():
        raise ValueError("X has no rows, or all rows have weight 0")
    if is_classifier(estimator):
        return float(1 - errors.sum() / sample_weights.sum())

    # R² = 1 − squared error / total sum of squares. That total adds the variance within and between the partitions.
    overall_mean = np.average(means, weights=sample_weights)
    total_squares = sample_weights @ (variances + (means - overall_mean) ** 2)
    if total_squares == 0:  # y is constant; the result follows scikit-learn's r2_score()
        return 0.0 if errors.any() else 1.0
    return float(1 - errors.sum() / total_squares)
