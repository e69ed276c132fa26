"""Times groups of processes that start together."""

import contextlib
import time
from collections.abc import Sequence
from pathlib import Path

from .processes import Command, check_exit_code, read_cpu_seconds, read_memory_kib, start

POLL_SECONDS = 0.02


class ProcessGroup(contextlib.ExitStack):
    """Processes that run one job. Entering the context starts them, and leaving it kills the remaining ones.

    Attributes
    ----------
    start_time : float
        The Unix time of the start.
    seconds : float
        The time until the last process exited, or until the last call of `poll`.
    peak_mib, cpu_seconds : list of float
        The last sample of each process.
    """

    def __init__(self, commands: Sequence[Command], directory: Path) -> None:
        super().__init__()
        self.commands = commands
        self.logs = [directory / f"{index}.log" for index in range(len(commands))]
        self.start_time = self.seconds = 0.0
        self.peak_mib = [0.0] * len(commands)
        self.cpu_seconds = [0.0] * len(commands)
        self._running = {}

    def __enter__(self) -> ProcessGroup:
        self.start_time = time.time()
        with contextlib.ExitStack() as started:
            for index, command in enumerate(self.commands):
                with self.logs[index].open("wb") as log:
                    self._running[index] = started.enter_context(start(command, stdout=log, stderr=log))
                started.callback(self._running[index].kill)
            self.push(started.pop_all())
        return self

    def read_log(self, index: int) -> str:
        return self.logs[index].read_text(errors="replace")

    def find_pid(self, index: int) -> int | None:
        """Return the id of a process, or None if it has ended."""
        return self._running[index].pid if index in self._running else None

    def kill(self, index: int) -> None:
        """Kill a process. That does not count as a failure."""
        self._running.pop(index).kill()

    def poll(self) -> bool:
        """Sample the processes, and return whether all have exited. Raise RunError if one has failed."""
        for index, process in list(self._running.items()):
            self.seconds = time.time() - self.start_time
            self.cpu_seconds[index] = read_cpu_seconds(process.pid)  # readable until poll() reaps the process
            self.peak_mib[index] = max(self.peak_mib[index], read_memory_kib(process.pid, "VmHWM") / 1024)
            if process.poll() is not None:
                del self._running[index]
                check_exit_code(process, self.read_log(index)[-2000:])
        return not self._running

    def wait(self) -> None:
        """Return when all processes have exited."""
        while not self.poll():
            time.sleep(POLL_SECONDS)
