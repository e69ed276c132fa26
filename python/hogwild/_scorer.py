"""Keeps a child process of the program for each model that scores tables, so that the model is loaded only once.

daemon/serving/python_scorer.hpp defines the messages. A process starts with the first prediction, and ends with its
model or with Python. Threads that predict at the same time use separate processes, and a forked Python starts its own.
"""

import json
import os
import socket
import struct
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from enum import IntEnum
from queue import SimpleQueue
from subprocess import Popen
from typing import Any, NoReturn

from ._model import Model
from ._program import ProgramLog, open_program

# Each process takes two descriptors and a copy of its model, so a program with many models must not keep them all.
MAX_IDLE_PROCESSES = 32
_SIZE = struct.Struct("<Q")
_REQUEST = struct.Struct("<4Q")

Batch = Sequence[Any]  # the buffers whose concatenation is one batch of columns


class Task(IntEnum):
    """What a request asks for; see ScorerTask in python_scorer.cpp."""

    VOTE_ON_DATES, SCORE, SCORE_WITH_CONTRIBUTIONS, NAME_CONTRIBUTIONS, LIST_WORDS = range(5)


def _end_process(process: Popen, channel: socket.socket) -> None:
    channel.close()
    with process:
        process.kill()


class Scorer:
    """A process that has loaded one model. Each call of `send` must be followed by one of `receive`.

    Only one thread may use it at a time. After an exception between these calls, it must be ended.
    """

    def __init__(self, model: Model, threads: int) -> None:
        self._model, self._threads = weakref.ref(model), threads
        self._channel, their_end = socket.socketpair()
        with their_end:
            # Both ends must block, regardless of socket.setdefaulttimeout().
            self._channel.setblocking(True)
            os.set_blocking(their_end.fileno(), True)
            # A separate session keeps Ctrl-C, and the interrupt of a notebook, from ending the process.
            self._process = open_program(["python-scorer", str(threads)], stdin=their_end, start_new_session=True)

        self.end = weakref.finalize(model, _end_process, self._process, self._channel)
        try:
            self._write(_SIZE.pack(len(model.content)))
            self._write(model.content)
        except BaseException:
            self.end()
            raise

    def is_for(self, model: Model, threads: int) -> bool:
        """Return True if this scorer was created with these arguments."""
        return self._model() is model and self._threads == threads

    def is_running(self) -> bool:
        """Return False if the process has ended, or was killed."""
        # Ctrl-C can make Popen.poll() keep its lock, and _end_process() would then wait forever.
        with suppress(ChildProcessError):
            return self.end.alive and not os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return False

    def send(self, task: Task, batches: Sequence[Batch] = (), ends_table: bool = True, words: int = 0) -> None:
        """Send a request, on which the process then works."""
        parts = [_REQUEST.pack(task, words, ends_table, len(batches))]
        for batch in batches:
            parts += _SIZE.pack(sum(map(len, batch))), *batch
        self._write(b"".join(parts))

    def receive(self, output: memoryview | None = None) -> tuple[memoryview, list[dict[str, Any]]]:
        """Return the scores and the events of the reply. The scores use the start of the bytes `output`, if given."""
        size = self._read_size()
        scores = memoryview(bytearray(size)) if output is None else output[:size]
        self._read_into(scores)
        events = bytearray(self._read_size())
        self._read_into(memoryview(events))
        return scores, [json.loads(line) for line in events.splitlines()]

    def leave_to_parent(self) -> None:
        """Close this scorer in a forked Python, without affecting the process."""
        if self.end.detach():
            self._channel.close()
            self._process.poll()  # finds that the process is not a child, after which Popen does not wait for it
            if self._process.stdout:
                self._process.stdout.close()

    def _write(self, content: bytes) -> None:
        try:
            self._channel.sendall(content, socket.MSG_NOSIGNAL)
        except ConnectionError:
            self._raise_exit()

    def _read_size(self) -> int:
        size = bytearray(_SIZE.size)
        self._read_into(memoryview(size))
        return _SIZE.unpack(size)[0]

    def _read_into(self, buffer: memoryview) -> None:
        while buffer:
            try:
                received = self._channel.recv_into(buffer)
            except ConnectionError:
                received = 0
            if received == 0:
                self._raise_exit()
            buffer = buffer[received:]

    def _raise_exit(self) -> NoReturn:
        """Raise the error with which the process has ended."""
        ProgramLog().follow(self._process)
        raise RuntimeError("hogwild has exited before it scored all rows")


class _Pool:
    """The scorers of this Python process. It has no lock, because each change of its collections is atomic."""

    def __init__(self) -> None:
        self._all: weakref.WeakSet[Scorer] = weakref.WeakSet()
        self._idle: list[Scorer] = []  # the least recently used comes first

        # Each busy scorer takes one slot. A Semaphore is written in Python, so Ctrl-C can leave it locked.
        self.slots: SimpleQueue[None] = SimpleQueue()
        for _ in range(max(2, len(os.sched_getaffinity(0)))):
            self.slots.put(None)

    def take(self, model: Model, threads: int) -> Scorer:
        """Return an idle scorer for `model`, or else a new one."""
        for scorer in self._idle[::-1]:
            if scorer.is_for(model, threads) and scorer.is_running() and self._claim(scorer):
                return scorer

        for scorer in self._idle[:]:
            if not scorer.is_running() and self._claim(scorer):
                scorer.end()
        scorer = Scorer(model, threads)
        self._all.add(scorer)
        return scorer

    def give_back(self, scorer: Scorer) -> None:
        """Keep `scorer` for a later table."""
        self._idle.append(scorer)
        for oldest in self._idle[:-MAX_IDLE_PROCESSES]:
            if self._claim(oldest):
                oldest.end()

    def leave_to_parent(self) -> None:
        """Close all scorers in a forked Python."""
        for scorer in self._all:
            scorer.leave_to_parent()

    def _claim(self, scorer: Scorer) -> bool:
        """Remove `scorer` from the idle ones. Return False if another thread has done so first."""
        with suppress(ValueError):
            self._idle.remove(scorer)
            return True
        return False


_pool = _Pool()


def _replace_pool() -> None:
    global _pool
    _pool.leave_to_parent()
    _pool = _Pool()


os.register_at_fork(after_in_child=_replace_pool)


@contextmanager
def use_scorer(model: Model, threads: int) -> Iterator[Scorer]:
    """Lend the calling thread a scorer for `model`, for whole tables. An exception in the block ends the scorer."""
    pool = _pool
    try:
        pool.slots.get()  # inside the block, so that Ctrl-C may add a slot but never loses one
        scorer = pool.take(model, threads)
        try:
            yield scorer
        except BaseException:
            scorer.end()
            raise
        pool.give_back(scorer)
    finally:
        pool.slots.put(None)
