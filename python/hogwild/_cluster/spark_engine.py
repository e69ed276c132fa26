"""Trains and predicts on Spark DataFrames. hogwild.spark wraps this in the interfaces of ``pyspark.ml``.

The rows reach Python as Arrow batches, in which the columns have positions instead of names.
"""

import os
import socket
import tempfile
import threading
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from types import SimpleNamespace
from typing import Any, BinaryIO

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from pyspark import InheritableThread, SparkContext, TaskContext
from pyspark.ml.linalg import VectorUDT
from pyspark.sql import Column, DataFrame, functions, types
from scipy import sparse

from .. import _validation
from . import driver
from .socket_link import Endpoint, SocketDriverLink, SocketTaskLink
from .summary import Partition
from .task import ShardTask, TaskSettings, Worker

# Every node sends its updates to all others, so more nodes rarely help.
MAX_DEFAULT_WORKERS = 16
# Spark's batches are joined up to this size, because each table has fixed costs.
_TABLE_BYTES = 32 * 2**20
_JOB_END_TIMEOUT_S = 10
_TABLE_TYPES = (types.AtomicType, types.NullType, types.ArrayType, types.MapType, types.StructType)


# ── Columns ──


def get_column(name: str) -> Column:
    """Return the column with exactly this name, which may contain dots."""
    return functions.col("`" + name.replace("`", "``") + "`")


def get_type(frame: DataFrame, name: str) -> types.DataType:
    """Return the type of a column. Raise ValueError if it does not exist."""
    if name not in frame.columns:
        raise ValueError(f"the DataFrame has no column {name!r}; its columns are {frame.columns[:20]}")
    return frame.schema[name].dataType


@dataclass(frozen=True)
class FeatureColumns:
    """The columns that make up X: either table columns, or a single column of vectors or numeric arrays."""

    names: tuple[str, ...]
    is_table: bool
    zone: str | None = None  # the time zone in which Spark shows timestamps

    def select(self, frame: DataFrame) -> list[Column]:
        """Return the expressions whose values `convert` expects. Raise an error if `frame` does not fit."""
        if self.is_table:
            for name in self.names:
                if not isinstance(get_type(frame, name), _TABLE_TYPES):
                    raise TypeError(
                        f"column {name!r} has the type {get_type(frame, name).simpleString()}; featuresCols accepts "
                        "numbers, booleans, strings, dates, arrays and structs, "
                        "and featuresCol accepts a column of vectors"
                    )
            return [get_column(name) for name in self.names]

        (name,) = self.names
        type_ = get_type(frame, name)
        if isinstance(type_, VectorUDT):
            return [functions.unwrap_udt(get_column(name))]
        if isinstance(type_, types.ArrayType) and isinstance(type_.elementType, types.NumericType):
            return [get_column(name).cast("array<double>")]
        raise TypeError(f"featuresCol={name!r} has the type {type_.simpleString()}; for such columns, use featuresCols")

    def convert(self, columns: list[pa.ChunkedArray]) -> Any:
        """Return X for the values of the selected expressions, which have at least one row."""
        if self.is_table:
            return pa.table([_set_zone(column, self.zone) for column in columns], names=self.names)
        return _to_matrix(columns[0], self.names[0])


def _set_zone(column: pa.ChunkedArray, zone: str | None) -> pa.ChunkedArray:
    """Label instants with `zone`, whose hours and weekdays the model then learns. Keep any other values."""
    if pa.types.is_struct(column.type) and column.type.num_fields:
        fields = [_set_zone(field, zone) for field in column.flatten()]
        return pa.table(fields, [field.name for field in column.type]).to_struct_array()
    return column.cast(pa.timestamp(column.type.unit, zone)) if zone and getattr(column.type, "tz", None) else column


def _to_matrix(column: pa.ChunkedArray, name: str) -> np.ndarray | sparse.csr_matrix:
    """Convert a column of arrays or of Spark's vectors to a matrix, which is sparse if any row is sparse.

    A vector is a struct. A sparse vector has `type` 0, and has a `size` and `indices` in addition to its `values`.
    """
    if column.null_count:
        raise ValueError(f"column {name!r} contains null values")

    is_vector = pa.types.is_struct(column.type)
    lists = pc.struct_field(column, "values") if is_vector else column
    lengths = pc.list_value_length(lists).to_numpy().astype(np.int64)
    values = pc.list_flatten(lists).to_numpy()

    # Find the number of features of each row. A dense row stores a value for each feature.
    if is_vector:
        is_sparse = pc.struct_field(column, "type").to_numpy() == 0
        sizes = np.where(is_sparse, pc.struct_field(column, "size").fill_null(0).to_numpy(), lengths)
    else:
        is_sparse = np.zeros(len(lengths), bool)
        sizes = lengths
    if sizes.min() != sizes.max():
        raise ValueError(f"the rows of X have different numbers of features, such as {sizes.min()} and {sizes.max()}")

    if not is_sparse.any():
        return values.reshape(len(sizes), sizes[0])

    # Number the values of every row 0, 1, 2, … as if it were dense, and then fill in the indices of the sparse rows.
    starts = np.append(0, lengths.cumsum())
    indices = np.arange(len(values)) - np.repeat(starts[:-1], lengths)
    sparse_indices = pc.struct_field(column, "indices").filter(pa.array(is_sparse))
    indices[np.repeat(is_sparse, lengths)] = pc.list_flatten(sparse_indices).to_numpy()
    return sparse.csr_matrix((values, indices, starts), shape=(len(sizes), sizes[0]))


def _join_batches(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.Table]:
    """Join consecutive `batches` to tables of about `_TABLE_BYTES`. Each table has at least one row."""
    group, size = [], 0
    for batch in batches:
        if batch.num_rows > 0:
            group.append(batch)
            size += batch.nbytes
        if size >= _TABLE_BYTES:
            yield pa.Table.from_batches(group)
            group, size = [], 0
    if group:
        yield pa.Table.from_batches(group)


def _number_columns(columns: list[Column]) -> list[Column]:
    """Name the columns by their positions, because Arrow functions stumble over dots and repeated names."""
    return [column.alias(f"c{position}") for position, column in enumerate(columns)]


# ── Training ──


class _Spool:
    """Keeps a task's batches in a file, because Spark delivers them only once. Iterating yields partitions."""

    def __init__(self, file: BinaryIO, features: FeatureColumns) -> None:
        self._file, self._features = file, features

    def fill(self, batches: Iterator[pa.RecordBatch]) -> Iterable[Partition]:
        """Store all `batches`, and return the partitions."""
        first = next(batches, None)
        if first is None:
            return []
        with pa.ipc.new_stream(self._file, first.schema) as writer:
            writer.write_batch(first)
            for batch in batches:
                writer.write_batch(batch)
        return self

    def __iter__(self) -> Iterator[Partition]:
        self._file.seek(0)
        count = len(self._features.names)
        for table in _join_batches(pa.ipc.open_stream(self._file)):
            X = self._features.convert(table.columns[:count])
            y_and_sample_weights = [column.to_numpy() for column in table.columns[count:]]
            yield Partition(X, *y_and_sample_weights)


def _train_shard(
    batches: Iterator[pa.RecordBatch], features: FeatureColumns, settings: TaskSettings, endpoint: Endpoint
) -> Iterator[pa.RecordBatch]:
    """Run the task of one shard on an executor. It yields no rows, but mapInArrow() needs a generator."""
    context = TaskContext.get()
    directory = os.environ.get("SPARK_LOCAL_DIRS", "").split(",")[0] or None
    with closing(SocketTaskLink(endpoint)) as link, tempfile.TemporaryFile(dir=directory) as file:
        worker = Worker(socket.gethostname(), link.host, context.cpus(), directory)
        task = ShardTask(context.partitionId(), settings, worker, link)
        task.run(partial(_Spool(file, features).fill, iter(batches)))

    # A replaced task must fail. If it succeeded, Spark would not repeat the partition when the new task is lost too.
    if task.is_replaced:
        raise RuntimeError("a later attempt of this task has taken over its shard")
    yield from ()


class _Job:
    """Runs a Spark action on another thread."""

    def __init__(self, context: SparkContext, action: Callable[[], object]) -> None:
        self._context, self._tag = context, f"hogwild-{uuid.uuid4().hex}"
        self._error: Exception | None = None
        self._has_ended = threading.Event()
        InheritableThread(self._run, args=[action], daemon=True).start()

    def raise_if_failed(self) -> None:
        if self._error is not None:
            raise self._error

    def wait(self) -> None:
        """Give the tasks time to return, so that Spark does not show the job as cancelled."""
        self._has_ended.wait(_JOB_END_TIMEOUT_S)

    def close(self) -> None:
        if not self._has_ended.is_set():
            self._context.cancelJobsWithTag(self._tag)

    def _run(self, action: Callable[[], object]) -> None:
        try:
            self._context.addJobTag(self._tag)
            action()
        except Exception as error:
            self._error = error
        finally:
            self._has_ended.set()


def _get_context(frame: DataFrame) -> SparkContext:
    if type(frame).__module__.startswith("pyspark.sql.connect"):
        raise RuntimeError("hogwild cannot train through Spark Connect, because the executors must reach this process")
    return frame.sparkSession.sparkContext


def _count_slots(context: SparkContext) -> int:
    """Return the number of tasks that can run concurrently. PySpark has no public API for this."""
    scala_context = context._jsc.sc()
    return scala_context.maxNumConcurrentTasks(scala_context.resourceProfileManager().defaultResourceProfile())


def _choose_worker_count(context: SparkContext) -> int:
    """Return the default number of training tasks: one per slot, up to `MAX_DEFAULT_WORKERS`."""
    if _count_slots(context) == 0:
        # A new application has no executors yet. Running an empty job waits for the first executor.
        context._jsc.emptyRDD().repartition(1).count()
    return max(1, min(_count_slots(context), MAX_DEFAULT_WORKERS))


def _check_local_slots(context: SparkContext, shard_count: int) -> None:
    """Raise ValueError if Spark runs in one process, and thus will never have more slots than now."""
    if context._jsc.isLocal() and shard_count > _count_slots(context):
        raise ValueError(
            f"{shard_count} training tasks must run at the same time, but {context.master} has too few slots; "
            f"use num_workers={_count_slots(context)} or less"
        )


class _Slots:
    """Lets a fit wait until the other fits of this process leave it enough slots.

    Otherwise, two fits could deadlock, each holding some slots while waiting for the other's slots.
    """

    def __init__(self) -> None:
        self._reserved = 0
        self._changed = threading.Condition()

    @contextmanager
    def reserve(self, context: SparkContext, count: int) -> Iterator[None]:
        with self._changed:
            self._changed.wait_for(lambda: self._reserved == 0 or self._reserved + count <= _count_slots(context))
            self._reserved += count
        try:
            yield
        finally:
            with self._changed:
                self._reserved -= count
                self._changed.notify_all()


_slots = _Slots()


def _get_time_zone(frame: DataFrame) -> str:
    """Return the time zone of the session as Arrow spells it. Java also accepts names such as GMT+8 and PST."""
    zones = _get_context(frame)._jvm.java.time.ZoneId
    name = zones.of(frame.sparkSession.conf.get("spark.sql.session.timeZone"), zones.SHORT_IDS).normalized().getId()
    return "UTC" if name == "Z" else name


def run_tasks(
    estimator: Any,
    frame: DataFrame,
    features: FeatureColumns,
    label: str,
    weight_column: str | None,
    num_workers: int | None,
    has_missing_values: bool,
) -> None:
    """Run up to `num_workers` tasks for driver.fit(), each on some partitions of `frame`."""
    context = _get_context(frame)
    features = replace(features, zone=_get_time_zone(frame))

    # The tasks expect the columns of X, then the label, and then any sample weights.
    columns = features.select(frame)
    for name in [label] if weight_column is None else [label, weight_column]:
        match get_type(frame, name):
            case types.NumericType():
                columns.append(get_column(name).cast("double"))
            case types.ArrayType(elementType=types.NumericType()):
                columns.append(get_column(name).cast("array<double>"))
            case _:
                columns.append(get_column(name))
    num_workers = num_workers or _choose_worker_count(context)

    host = context.getConf().get("spark.driver.host")
    with closing(SocketDriverLink(host, context.getConf().get("spark.driver.bindAddress", host))) as link:
        settings = driver.make_task_settings(estimator, num_workers, has_missing_values)
        train = partial(_train_shard, features=features, settings=settings, endpoint=link.endpoint)
        # coalesce() groups the partitions by their location, and moves no rows if it can.
        tasks = frame.select(_number_columns(columns)).coalesce(num_workers).mapInArrow(train, "unused int").rdd
        shard_count = tasks.getNumPartitions()
        if shard_count == 0:
            raise ValueError("X has no rows")
        _check_local_slots(context, shard_count)

        # The Spark job runs in the background, while this thread coordinates its tasks.
        with _slots.reserve(context, shard_count), closing(_Job(context, tasks.collect)) as job:
            names = features.names if features.is_table else None
            label_name = _validation.get_label_name(SimpleNamespace(name=label))
            driver.fit_shards(estimator, shard_count, names, label_name, link, job.raise_if_failed)
            job.wait()


# ── Prediction ──


def make_prediction(
    frame: DataFrame,
    features: FeatureColumns,
    fields: list[types.StructField],
    compute: Callable[[Any], list[pa.Array]],
) -> Column:
    """Return an expression for a struct of `fields`. On the executors, `compute` returns them for a part of X."""

    def predict(structs: Iterator[pa.Array]) -> Iterator[pa.Array]:
        for table in _join_batches(map(pa.RecordBatch.from_struct_array, structs)):
            yield pa.StructArray.from_arrays(compute(features.convert(table.columns)), [field.name for field in fields])

    columns = functions.struct(_number_columns(features.select(frame)))
    return functions.arrow_udf(predict, types.StructType(fields))(columns)
