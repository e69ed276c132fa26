"""Estimates how long a program would take if each of its threads had a core of its own.

The input is a trace of one core, which says when each thread ran, and which thread woke which. Each thread gets a clock
that counts only its own CPU time, and a woken thread's clock jumps forward to that of its waker, like a Lamport clock.
The latest clock is the length of the critical path. Other load on the host does not count, except through the caches.

The estimate cannot see memory bandwidth, cache lines that move between cores, the kernel's spin locks, NUMA or
hyperthreads. It omits waits for timers and disks, and a thread that spins counts as working.
"""

import functools
import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from bench.harness import RunError

START_MARK = "bench-start"  # A program excludes its preparations by giving its first thread this name.
MAX_SLICE_SECONDS = 600e-6  # Samples are more frequent, so a longer slice means that a hypervisor stopped the core.
EXITED_THREAD = -1  # A thread may lose its id before its last switch.
GENERIC_PREFIXES = "_", "std::", "malloc", "cfree", "operator"

# The arguments of `perf script` that print the lines for `replay`.
SCRIPT_OPTIONS = [
    *("--ns", "--show-switch-events", "--show-task-events", "--show-lost-events"),
    *("--fields=trace:tid,time,event,trace", "--fields=sw:tid,time,event,ip,sym"),
]


@dataclass
class Profile:
    """The CPU seconds of a run, by function."""

    work: Counter[str] = field(default_factory=Counter)  # of all threads
    serial: Counter[str] = field(default_factory=Counter)  # while no other thread could run
    path: Counter[str] = field(default_factory=Counter)  # on the critical path, in the order of first appearance


class Slice(NamedTuple):
    """A time for which one thread ran, and the index of the slice that had to end before it."""

    function: str
    seconds: float
    predecessor: int | None


@dataclass
class Thread:
    """The state of a thread during a replay."""

    symbol: str = "[unknown]"  # of the latest sample outside the kernel
    is_in_kernel: bool = False
    clock: float = 0
    last_slice: int | None = None  # the end of the chain of slices that add up to `clock`

    @property
    def function(self) -> str:
        return ("the kernel, after " if self.is_in_kernel else "") + shorten_symbol(self.symbol)

    def add_sample(self, address: int, symbol: str) -> None:
        """Note where the thread is. The time of memcpy() and the like goes to its last function of hogwild."""
        self.is_in_kernel = address >= 1 << 63
        is_generic = symbol.startswith(GENERIC_PREFIXES) and "hogwild::" not in symbol
        if not self.is_in_kernel and not (is_generic and "hogwild::" in self.symbol):
            self.symbol = symbol


@functools.cache
def shorten_symbol(symbol: str) -> str:
    """Return a C++ function's name without its namespaces, its parameters and any std::function around it."""
    noise = r"hogwild::([a-z_]+::)?|\(anonymous namespace\)::|std::_Function_handler<[^(]*\(.*?\), "
    return re.sub(noise, "", symbol).split("(")[0][:70]


class Replay:
    """Follows the threads of the process `root`, and those of its descendants, through the events of one core."""

    def __init__(self, root: int) -> None:
        self._root = root
        self._threads = {root: Thread()}
        self._runnable: set[int] = set()
        self._current = root  # the thread that runs, or that ran last
        self._slice_start: float | None = None  # None while none of the threads runs
        self._slices: list[Slice] = []
        self._profile = Profile()

    def add_event(self, thread_id: int, now: float, event: str) -> None:
        is_switch_out = event.startswith("PERF_RECORD_SWITCH_CPU_WIDE OUT")
        if thread_id == EXITED_THREAD and is_switch_out and self._slice_start is not None:
            self._switch_out(self._current, now, is_preempted=False)
        if thread_id not in self._threads:
            return
        thread = self._threads[thread_id]

        if is_switch_out:
            self._switch_out(thread_id, now, is_preempted="preempt" in event)
        elif event.startswith("PERF_RECORD_SWITCH_CPU_WIDE IN"):
            if thread_id not in self._runnable:  # A timer or the disk has woken the thread.
                self._wake(thread_id, self._threads[self._current])
            self._current, self._slice_start = thread_id, now
        elif event.startswith("cpu-clock"):
            _, address, symbol = event.split(None, 2)
            thread.add_sample(int(address, 16), symbol)
            self._end_slice(now)
        elif event.startswith("sched:sched_waking"):
            self._end_slice(now)
            if (woken := int(re.search(r" pid=(\d+)", event)[1])) in self._threads:
                self._wake(woken, thread)
        elif fork := re.match(r"PERF_RECORD_FORK\(\d+:(\d+)\)", event):
            self._end_slice(now)
            self._threads[int(fork[1])] = Thread(thread.symbol)
            self._wake(int(fork[1]), thread)
        elif event.startswith("PERF_RECORD_EXIT"):
            self._end_slice(now)
            thread.symbol, thread.is_in_kernel = "an exit", True
        elif event.startswith(f"PERF_RECORD_COMM: {START_MARK}:") and thread_id == self._root:
            self._end_slice(now)
            self._reset_clocks()

    def finish(self) -> Profile:
        """Trace the critical path back from the latest clock, and return the profile."""
        path = []
        index = max(self._threads.values(), key=lambda thread: thread.clock).last_slice
        while index is not None:
            path.append(self._slices[index])
            index = path[-1].predecessor

        for function, seconds, _ in reversed(path):
            self._profile.path[function] += seconds
        return self._profile

    def _end_slice(self, now: float) -> None:
        """Charge the time since the last event to the running thread, and start its next slice."""
        if self._slice_start is None:
            return
        thread = self._threads[self._current]
        function, seconds = thread.function, min(now - self._slice_start, MAX_SLICE_SECONDS)
        self._slice_start = now

        self._slices.append(Slice(function, seconds, thread.last_slice))
        thread.clock += seconds
        thread.last_slice = len(self._slices) - 1

        self._profile.work[function] += seconds
        if len(self._runnable) <= 1:
            self._profile.serial[function] += seconds

    def _switch_out(self, thread_id: int, now: float, is_preempted: bool) -> None:
        self._end_slice(now)
        self._slice_start = None
        if not is_preempted:
            self._runnable.discard(thread_id)

    def _wake(self, thread_id: int, waker: Thread) -> None:
        thread = self._threads[thread_id]
        if waker.clock >= thread.clock:
            thread.clock, thread.last_slice = waker.clock, waker.last_slice
        self._runnable.add(thread_id)

    def _reset_clocks(self) -> None:
        self._slices, self._profile = [], Profile()
        for thread in self._threads.values():
            thread.clock, thread.last_slice = 0, None


def replay(lines: Iterable[str], root: int) -> Profile:
    """Return the profile of the process `root` from the output of `perf script`. Raise RunError if that has gaps."""
    state = Replay(root)
    for line in lines:
        thread_id, time, event = line.strip().split(None, 2)
        if event.startswith("PERF_RECORD_LOST"):
            raise RunError("perf has lost events; try again when the host is less busy")
        state.add_event(int(thread_id), float(time.removesuffix(":")), event)
    return state.finish()
