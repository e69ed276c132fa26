"""Runs the node of one shard, and turns its log into events for the driver."""

import json
import secrets
import tempfile
import threading
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from .._data import ProgramInput
from .._messages import reword
from .._program import make_error, start_program
from .._training import TrainingResult, raise_if_diverged
from . import messages
from .plan import Plan

_SIGNAL_EXIT_CODES = (130, 143)
_REFUSED_EXIT_CODE = 4
_INCOMPLETE_EXIT_CODE = 5


class Node:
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
        self._run, self._emit, self._is_verbose = start.run, emit, is_verbose
        self._problems: list[str] = []
        self._warnings: list[str] = []
        self._is_closing = False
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
                "--log-format=json",
                "--log-level=2",
                "--exit-with-parent",
            ]
            if plan.recipe:
                arguments.append(f"--recipe={self._write_private('recipe', plan.recipe.text)}")
            self._process = stack.enter_context(start_program(arguments, data.fds))
            self._reader = threading.Thread(target=self._follow_log, daemon=True)
            self._reader.start()
            self._resources = stack.pop_all()

    def read_model(self) -> messages.Model:
        """Return the result of a node that has finished its run."""
        return messages.Model(self._run, TrainingResult.read(self._directory), tuple(self._warnings))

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
        for line in self._process.stdout:
            try:
                event = json.loads(line)
            except ValueError:  # the message of a crash
                self._problems.append(line.strip())
            else:
                self._handle_event(event)
        exit_code = self._process.wait()
        if not self._is_closing:
            self._emit(self._describe_exit(exit_code))

    def _handle_event(self, event: dict) -> None:
        match event["event"]:
            case "started":
                self._emit(messages.Listening(self._run, event["gossip"]))
            case "run_joined":
                self._emit(messages.Training(self._run))
            case "evaluation" if self._is_verbose:
                self._emit(messages.Progress(f"epoch {event['epoch']:.2f}, training loss {event['train_loss']}"))
            case "features_badly_scaled" | "data_warning" | "result_partial":
                self._warnings.append(reword(event["reason"]))
            case _ if event["level"] == 0 and event.get("reason") and event["reason"] not in self._problems:
                self._problems.append(event["reason"])

    def _describe_exit(self, exit_code: int) -> messages.Exited:
        return messages.Exited(
            self._run,
            error=self._make_error(exit_code),
            was_killed=exit_code < 0 or exit_code in _SIGNAL_EXIT_CODES,
            has_timed_out=exit_code == _INCOMPLETE_EXIT_CODE,
        )

    def _make_error(self, exit_code: int) -> Exception | None:
        if exit_code == 0:
            return None
        try:
            raise_if_diverged(self._directory)
        except RuntimeError as error:
            return error
        message = "\n".join(self._problems)
        if exit_code == _REFUSED_EXIT_CODE:
            message = f"the nodes did not meet; the workers must reach each other on all TCP and UDP ports\n{message}"
        return make_error(exit_code, message)
