"""Runs the node of one shard, and turns its log into events for the driver."""

import secrets
import tempfile
import threading
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from .._data import ProgramInput
from .._program import ProgramLog, start_program
from .._training import TrainingResult
from . import messages
from .plan import Plan

_SIGNAL_EXIT_CODES = (130, 143)  # 128 + SIGINT, 128 + SIGTERM
_REFUSED_EXIT_CODE = 4


class Node(ProgramLog):
    """A running ``hogwild node --shard``. `close` kills it and removes its files.

    Parameters
    ----------
    start : messages.Start
        The run, and the nodes to join.
    plan : Plan
        The settings of all nodes.
    data : ProgramInput
        The rows of the shard.
    options : list of str
        Flags that differ between the nodes.
    directory : str or None
        Where to create the node's temporary directory.
    is_verbose : bool
        Whether to emit the node's evaluations.
    emit : callable
        Receives the events, on another thread. The last one is `Exited`, unless the node is closed first.
    """

    def __init__(
        self,
        start: messages.Start,
        plan: Plan,
        data: ProgramInput,
        options: list[str],
        directory: str | None,
        is_verbose: bool,
        emit: Callable[[messages.Event], None],
    ) -> None:
        super().__init__(on_progress=(lambda line: emit(messages.Progress(line))) if is_verbose else None)
        self._run, self._emit = start.run, emit
        self._is_closing = False

        # The stack cleans up if the start fails. After a success, pop_all() leaves that to close().
        with ExitStack() as stack:
            self._directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hogwild-", dir=directory)))
            arguments = ["node", "--shard", f"--train={data.path}", *data.options, *plan.options, *options]
            arguments += [f"--join={seed}" for seed in start.seeds]
            arguments += [
                f"--cluster=run-{start.run}",  # a node of an abandoned run may still be alive
                f"--key-file={self._write_private('key', plan.key)}",
                "--http=127.0.0.1:0",
                f"--http-token-file={self._write_private('token', secrets.token_hex().encode())}",
                f"--out={self._directory}",
                "--pin=off",  # the engine's other tasks use the same CPUs
                "--log-level=2",
            ]

            self._process = stack.enter_context(start_program(arguments, data.fds))
            self._reader = threading.Thread(target=self._follow_log, daemon=True)
            self._reader.start()
            self._resources = stack.pop_all()

    def read_model(self) -> messages.Model:
        """Return the result of a node that has finished its run."""
        return messages.Model(self._run, TrainingResult.read(self._directory, self.advice))

    def close(self) -> None:
        self._is_closing = True
        self._process.kill()
        self._reader.join()
        self._resources.close()

    def _write_private(self, name: str, content: bytes) -> Path:
        path = self._directory / name
        path.touch(0o600)
        path.write_bytes(content)
        return path

    def _follow_log(self) -> None:
        """Emit the events of the node until it ends, and then `Exited`. This runs on the reader thread."""
        error = None
        try:
            self.follow(self._process)
        except (ValueError, RuntimeError) as failure:
            error = failure

        code = self._process.wait()
        if code == _REFUSED_EXIT_CODE:
            error = RuntimeError(f"the workers must reach each other on all TCP and UDP ports: {error}")
        if not self._is_closing:
            self._emit(messages.Exited(self._run, error, was_killed=code < 0 or code in _SIGNAL_EXIT_CODES))

    def on_event(self, event: dict, message: str) -> None:
        if event["event"] == "started":
            self._emit(messages.Listening(self._run, event["gossip"]))
        elif event["event"] == "run_joined":
            self._emit(messages.Training(self._run))
        super().on_event(event, message)

    def on_warning(self, message: str) -> None:
        self._emit(messages.Notice(message, is_about_data=True))

    def on_problem(self, message: str) -> None:
        self._emit(messages.Notice(message, is_about_data=False))
