"""Runs commands, and measures their time and memory."""

import os
import re
import resource
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

Command = list[str | float | Path]


class RunError(Exception):
    """Raised if a benchmark produces no result, or misses a limit. The message gives the reason."""


class ExitCodeError(RunError):
    """Raised if a command fails. `code` is its exit code."""

    def __init__(self, message: str, code: int = 1):
        super().__init__(message)
        self.code = code


class Timing(NamedTuple):
    seconds: float
    cpu_seconds: float


def start(command: Command, variables: dict[str, str] | None = None, **options) -> subprocess.Popen:
    """Start a command with additional environment `variables`, and without the user's settings for hogwild."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HOGWILD_")}
    environment.update(variables or {})
    return subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, env=environment, **options)


def check_exit_code(process: subprocess.Popen, output: str = "") -> None:
    if process.returncode != 0:
        message = f"{shlex.join(process.args)} ended with exit code {process.returncode}\n{output}"
        raise ExitCodeError(message.strip(), process.returncode)


def run(command: Command, variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Run a command, and capture its output. Raise RunError if it fails."""
    with start(command, variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, errors="replace") as process:
        try:
            stdout, stderr = process.communicate()
        finally:
            process.terminate()  # has an effect only if the benchmark is interrupted
    check_exit_code(process, stdout + stderr)
    return subprocess.CompletedProcess(process.args, 0, stdout, stderr)


def time_call(function: Callable, *arguments) -> tuple[Timing, object]:
    """Return the time of a call, and its result. The CPU time includes the child processes that end during the call."""

    def read_clocks() -> Timing:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return Timing(time.perf_counter(), time.process_time() + children.ru_utime + children.ru_stime)

    before = read_clocks()
    result = function(*arguments)
    after = read_clocks()
    return Timing(after.seconds - before.seconds, after.cpu_seconds - before.cpu_seconds), result


def time_command(command: Command) -> Timing:
    """Run a command, and return its time. Raise RunError if it fails."""
    return time_call(run, command)[0]


def read_cpu_seconds(pid: int) -> float:
    """Return the CPU time of a running process, including that of threads that have exited."""
    return time.clock_gettime((~pid << 3) | 2)  # the clock id of clock_getcpuclockid(pid)


def read_memory_kib(pid: int, field: str) -> int:
    """Return a field of /proc/PID/status, such as VmHWM. A process that is exiting has 0."""
    match = re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(match[1]) if match else 0
