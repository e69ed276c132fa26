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
from . import driver
from .messages import Close, Command, Report
from .summary import Partition
from .task import ShardTask, TaskSettings, Worker

_POLL_INTERVAL_S = 0.05
# What a queue raises when the connection to the scheduler has ended.
_CONNECTION_ERRORS = (OSError, RuntimeError, distributed.CancelledError)


# ── Partitions ──


def _validate_features(X: Any, names: Collection[str] | None) -> Any:
    """Return X as an array whose blocks have whole rows, or as a DataFrame with only the columns `names`, if given."""
    if isinstance(X, dd.DataFrame):
        return X if names is None else X[list(_frames.select_columns(X._meta, list(names)).columns)]
    if not isinstance(X, da.Array) or X.ndim != 2:
        raise ValueError("X must be a Dask DataFrame, or a Dask array with two dimensions")
    return X.rechunk({1: -1})


def _list_blocks(collection: Any) -> list:
    # Optimized one by one, X and y would no longer share their tasks. Their rows could then come in different orders.
    blocks = collection.to_delayed(optimize_graph=False)
    return blocks if isinstance(blocks, list) else blocks.ravel().tolist()


def _align_column(X: Any, column: Any, name: str) -> Any:
    """Return `column` with one block for each partition of X."""
    sizes = X.chunks[0] if isinstance(X, da.Array) and not np.isnan(X.shape[0]) else None
    if not dask.is_dask_collection(column):
        if sizes is None:
            raise TypeError(f"{name} must be a Dask Series or array with the partitions of X, such as a column of X")
        column = da.from_array(np.asarray(column), chunks=-1)
    if sizes is not None and isinstance(column, da.Array) and not np.isnan(column.shape[0]):
        if column.shape[0] != X.shape[0]:
            raise ValueError(f"X has {X.shape[0]} rows, but {name} has {column.shape[0]}")
        column = column.rechunk({0: sizes})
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
    if not (isinstance(X, pd.DataFrame) and isinstance(column, pd.Series | pd.DataFrame)) or X.index.equals(
        column.index
    ):
        return column
    if not (X.index.is_unique and column.index.is_unique and X.index.isin(column.index).all()):
        raise ValueError(
            f"a partition of X has {len(X)} rows, but that of {name} has {len(column)} whose index does not match; "
            f"take X and {name} from one DataFrame"
        )
    return column.reindex(X.index)


def _to_scipy(block: Any) -> Any:
    """Convert a block of the package `sparse` to SciPy's format, and return any other block as it is."""
    return block.tocsr() if hasattr(block, "to_scipy_sparse") else block


def _make_partition(X: Any, y: Any, weights: Any = None, *, labels: pd.Index | None) -> Partition:
    X = _to_scipy(X) if labels is None else X.reindex(columns=labels)
    return Partition(X, _align_rows(X, y, "y"), _align_rows(X, weights, "sample_weight"))


def _list_partitions(X: Any, y: Any, sample_weight: Any, labels: pd.Index | None = None) -> list:
    """Return a delayed `Partition` for each partition of X. It has the columns `labels`, empty if X lacks them."""
    if y is None or isinstance(y, str):
        raise ValueError(f"y={y!r}; expected the values of the target, such as a column of the DataFrame")
    columns, make = [X, _align_column(X, y, "y")], partial(_make_partition, labels=labels)
    if sample_weight is not None:
        columns.append(_align_column(X, sample_weight, "sample_weight"))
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
    worker = distributed.get_worker()
    # This task mostly waits. Its thread must be free to recompute the partitions of a lost worker, and to run its task.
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
        raise RuntimeError("training on Dask needs a client that is not asynchronous")
    return client


def _raise_if_failed(futures: list[distributed.Future]) -> None:
    for future in futures:
        if future.status == "error":
            future.result()
        if future.status == "cancelled":
            raise RuntimeError("Dask has cancelled the fit; it may have lost data that it cannot compute again")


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
    labels, used, kinds = None, None, _options.resolve_column_kinds(estimator)
    if isinstance(X, dd.DataFrame):
        labels, used = X.columns, [name for name in _frames.get_names(X._meta) if kinds.get(name) != "ignored"]
    X, client = _validate_features(X, used), _get_client()
    partitions, tasks = client.compute(_list_partitions(X, y, sample_weight, labels)), []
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
        for future in [*tasks, *partitions]:  # a traceback would keep them alive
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
    has_one_score = method == "decision_function" and len(estimator.coef_) == 1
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
    graph, repaired = array.__dask_graph__(), {}
    if not isinstance(graph, HighLevelGraph):  # with the option array.query-planning
        return array
    for name, layer in graph.layers.items():
        nodes = layer.items() if layer.is_materialized() else ()
        aliases = {key: node for key, node in nodes if isinstance(node, Alias)}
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
    frozen, X = _freeze(estimator), _validate_features(X, estimator._list_used_columns())
    empty = _make_empty_output(estimator, method)
    if isinstance(X, dd.DataFrame):
        meta = _predict_frame(X._meta, estimator, method)
        output = X.map_partitions(_predict_frame, frozen, method, meta=meta)
        return output if empty.ndim == 1 else _repair_graph(output.to_dask_array(), _find_futures(X))
    shape = {"drop_axis": 1} if empty.ndim == 1 else {"chunks": (X.chunks[0], empty.shape[1])}
    return _repair_graph(X, {}).map_blocks(_predict_block, frozen, method, meta=empty, dtype=empty.dtype, **shape)


@_forward_warnings()
def _measure_partition(partition: Partition, estimator: Any) -> tuple[float, float, float, float]:
    """Return the total weight and the weighted error, and for regression the mean and the variance of y."""
    X, y, weights = partition
    if X.shape[0] != len(y):
        raise ValueError(f"a partition of X has {X.shape[0]} rows, but that of y has {len(y)}")
    weights = np.ones(len(y)) if weights is None else np.asarray(weights, float)
    if not weights.any():
        return 0.0, 0.0, 0.0, 0.0
    if is_classifier(estimator):
        return weights.sum(), weights.sum() * (1 - estimator.score(X, y, weights)), 0.0, 0.0
    y = _validation.validate_targets(y, are_numbers=True)
    mean = np.average(y, weights=weights)
    return weights.sum(), weights @ (y - estimator.predict(X)) ** 2, mean, np.average((y - mean) ** 2, weights=weights)


def score(estimator: Any, X: Any, y: Any, sample_weight: Any) -> float:
    """Return the accuracy or R². Only sums leave the workers."""
    frozen, X = _freeze(estimator), _validate_features(X, estimator._list_used_columns())
    partitions = _list_partitions(X, y, sample_weight)
    measures = dask.compute(*(dask.delayed(_measure_partition)(partition, frozen) for partition in partitions))
    weights, errors, means, variances = np.array(measures).T
    if not weights.any():
        raise ValueError("X has no rows, or all have the weight 0")
    if is_classifier(estimator):
        return float(1 - errors.sum() / weights.sum())
    spread = weights @ (variances + (means - np.average(means, weights=weights)) ** 2)
    return float(1 - errors.sum() / spread) if spread else float(not errors.any())
