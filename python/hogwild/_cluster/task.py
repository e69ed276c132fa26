"""The task that an engine runs for each shard."""

import pickle
import queue
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
from joblib import effective_n_jobs

from .._data import ProgramInput, Rows, open_rows
from . import messages
from .node import Node
from .plan import Plan
from .summary import Partition, align_table, summarize_shard, validate_partitions


@dataclass(frozen=True)
class TaskSettings:
    """What the tasks know before there is a plan. `shard_count` may be an estimate."""

    shard_count: int
    is_regression: bool
    n_jobs: int | None
    is_verbose: bool
    as_table: bool  # whether a matrix is read as a table


@dataclass(frozen=True)
class Worker:
    """The place where a task runs."""

    name: str
    host: str  # the address by which the other workers reach it
    threads: int  # the CPUs that the engine grants
    directory: str | None  # for temporary files; the engine cleans it up after a crash


class _Cancelled(Exception):
    """The driver has closed the task while it was reading its rows."""


class ShardTask:
    """Reads the partitions of a shard, and runs nodes on them as the driver commands.

    A second thread sends the heartbeats and receives the commands, so both go on while the rows are read.
    """

    def __init__(self, shard: int, settings: TaskSettings, worker: Worker, link: messages.TaskLink) -> None:
        self.is_replaced = False  # set if the driver has closed this task in favour of another
        self._id = uuid.uuid4().hex
        self._shard, self._settings, self._worker, self._link = shard, settings, worker, link
        self._threads = worker.threads if settings.n_jobs is None else effective_n_jobs(settings.n_jobs)
        self._commands: queue.SimpleQueue[messages.Command] = queue.SimpleQueue()
        self._is_closed = threading.Event()
        self._node: Node | None = None

    def run(self, load: Callable[[], Iterable[Partition]]) -> None:
        """Serve the driver until it closes the task.

        `load` returns the partitions, which are iterated twice. Its exceptions are left to the engine, which may repeat
        the task. Later exceptions go to the driver, and end the fit.
        """
        self._emit(messages.Heartbeat())
        listener = threading.Thread(target=self._listen, daemon=True)
        listener.start()

        try:
            partitions = load()
            try:
                self._serve(partitions)
            except _Cancelled:
                pass
            except Exception as error:
                self._emit(messages.Failed(_make_portable(error)))
            self._emit(messages.Closed())
        finally:
            self._is_closed.set()
            listener.join()

    def _emit(self, event: messages.Event) -> None:
        self._link.send(messages.Report(self._id, self._shard, event, self._worker.name))

    def _listen(self) -> None:
        """Queue the driver's commands and send heartbeats, until the task is closed. This runs on the second thread."""
        next_heartbeat = time.monotonic() + messages.HEARTBEAT_INTERVAL_S
        try:
            while not self._is_closed.is_set():
                for command in self._link.receive():
                    if isinstance(command, messages.Close):
                        self.is_replaced = command.is_replaced
                        return
                    self._commands.put(command)

                if time.monotonic() >= next_heartbeat:
                    self._emit(messages.Heartbeat())
                    next_heartbeat = time.monotonic() + messages.HEARTBEAT_INTERVAL_S
        finally:
            self._is_closed.set()
            self._commands.put(messages.Close())  # wakes the main thread if it waits for a command

    def _serve(self, partitions: Iterable[Partition]) -> None:
        """Summarize the partitions, wait for the plan, write the rows to a file, and run nodes on that file."""
        settings = self._settings
        summary = summarize_shard(self._read(partitions), settings.is_regression, self._shard, settings.shard_count)
        self._emit(messages.Summary(summary))

        prepare = self._commands.get()
        if not isinstance(prepare, messages.Prepare):
            return

        with ExitStack() as stack:
            rows = self._label_rows(partitions, prepare.plan)
            create_file = partial(tempfile.TemporaryFile, dir=self._worker.directory)
            data = stack.enter_context(open_rows(rows, None, prepare.plan.column_kinds, create_file))
            stack.callback(self._close_node)
            self._emit(messages.Ready())
            self._run_nodes(prepare.plan, data)

    def _run_nodes(self, plan: Plan, data: ProgramInput) -> None:
        while True:
            match self._commands.get():
                case messages.Start() as start:
                    self._start_node(start, plan, data)
                case messages.Abort():
                    self._close_node()
                case messages.SendModel():
                    self._emit(self._node.read_model())
                case messages.Close():
                    return

    def _read(self, partitions: Iterable[Partition]) -> Iterator[tuple[Rows, np.ndarray]]:
        for part in validate_partitions(partitions, self._settings.is_regression, self._settings.as_table):
            if self._is_closed.is_set():
                raise _Cancelled
            yield part

    def _label_rows(self, partitions: Iterable[Partition], plan: Plan) -> Iterator[Rows]:
        for rows, y in self._read(partitions):
            X = align_table(rows.X, plan.fields) if rows.is_table else rows.X
            yield replace(rows, X=X, labels=plan.encode(y), label_name=plan.label_name)

    def _start_node(self, start: messages.Start, plan: Plan, data: ProgramInput) -> None:
        host = f"[{self._worker.host}]" if ":" in self._worker.host else self._worker.host
        options = [
            f"--name=shard-{self._shard + 1}",
            f"--shard-id={self._shard}",
            f"--gossip={host}:0",
            f"--advertise={host}",
            f"--threads={self._threads}",
        ]
        is_verbose = self._settings.is_verbose and not start.seeds  # only the first node of a run reports progress
        self._node = Node(start, plan, data, options, self._worker.directory, is_verbose, self._emit)

    def _close_node(self) -> None:
        if self._node is not None:
            self._node.close()
            self._node = None


def _make_portable(error: Exception) -> Exception:
    """Return an error with the text of `error` that survives pickling, and has its type if possible."""
    try:
        return pickle.loads(pickle.dumps(type(error)(str(error))))
    except Exception:
        return RuntimeError(f"{type(error).__name__}: {error}")
