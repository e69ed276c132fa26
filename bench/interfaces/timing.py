"""Times contestants in turns."""

import os
import sys
import time
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from bench.harness import HOST_CORES, Command, RunError, require_tool, run, take_turns

MIN_TURN_SECONDS = 0.05  # Shorter calls are repeated within a turn.
MAX_TOTAL_SECONDS = 2.0  # A contestant that has used this much time gets no further turn.


class Contestant(NamedTuple):
    """One program's way to do the task of a row. `measure` takes a turn, and returns the seconds for one task.

    The other two functions are called after the last turn. They return None if the figure does not apply.
    """

    program: str
    measure: Callable[[], float]
    compute_loss: Callable[[], float | None] = lambda: None
    read_peak_mib: Callable[[], float | None] = lambda: None


def use_cores(count: int) -> None:
    """Confine this thread, and the threads and processes that it starts, to `count` cores."""
    if count > len(HOST_CORES):
        raise RunError(f"this job needs {count} cores, but the host has {len(HOST_CORES)}")
    os.sched_setaffinity(0, HOST_CORES[-count:])


def prepare_process() -> None:
    """Prepare this process for timing on one core. Libraries size their thread pools on import, so call this first."""
    use_cores(1)
    # With the batch policy, a thread that wakes up does not interrupt another. Vowpal Wabbit's two threads need that.
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))

    warnings.simplefilter("ignore")  # The loss shows whether a solver has converged.
    os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"  # hogwild reads Parquet with pyarrow.


def repeat(call: Callable[[], object], reset: Callable[[], object] = lambda: None) -> Callable[[], float]:
    """Return a function that takes a turn of `call`, and returns its mean time. `reset` precedes each call untimed."""

    def measure() -> float:
        calls, seconds = 0, 0.0
        while seconds < MIN_TURN_SECONDS:
            reset()
            start = time.perf_counter()
            call()
            seconds += time.perf_counter() - start
            calls += 1
        return seconds / calls

    return measure


def time_program(program: str, command: Command) -> Contestant:
    """Return a contestant that runs `command`. Only the first run records the peak memory, which adds a millisecond."""
    require_tool("time")
    peak = Path(f"{program}.peak")

    def call() -> None:
        run(command if peak.exists() else ["time", "--format=%M", f"--output={peak}", *command])

    return Contestant(program, repeat(call), read_peak_mib=lambda: int(peak.read_text()) / 1024)


def compete(contestants: list[Contestant], runs: int, max_seconds: float = MAX_TOTAL_SECONDS) -> list[dict]:
    """Return the figures of each contestant. Its time is that of its best turn, because disturbances only add time."""
    used_seconds = dict.fromkeys(contestants, 0.0)

    def take_turn(contestant: Contestant) -> float:
        if used_seconds[contestant] > max_seconds:
            return float("inf")
        start = time.perf_counter()
        seconds = contestant.measure()
        used_seconds[contestant] += time.perf_counter() - start
        return seconds

    def shorten(figure: float | None) -> float | None:
        return None if figure is None else float(f"{figure:.5g}")

    return [
        {
            "program": contestant.program,
            "seconds": shorten(min(times)),
            "loss": shorten(contestant.compute_loss()),
            "peak_mib": shorten(contestant.read_peak_mib()),
        }
        for contestant, times in zip(contestants, take_turns(take_turn, contestants, runs))
    ]
