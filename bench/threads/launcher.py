"""Starts a command for `methods`. This is a script, because its steps change their own process for good.

    launcher.py run DIRECTORY COMMAND...      runs the command, and writes USAGE_FILE
    launcher.py record DIRECTORY COMMAND...   does so on one core under perf, and also writes TRACE_FILE

It imports little, because a child's peak memory includes what the child shares with its parent at first.
"""

import ctypes
import json
import os
import signal
import struct
import sys
import time

USAGE_FILE = "usage.json"
TRACE_FILE = "perf.data"

SLICE_NS = 100_000  # the shortest that Linux accepts
WAKE_UP_SECONDS = 200e-6
SAMPLE_NS = 500_000
MALLOC_ARENAS = 512  # what glibc allows on 64 cores

# From the headers of Linux for x86-64.
SYS_SCHED_YIELD, SYS_SCHED_SETATTR = 24, 314
PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 22, 2
BPF_LOAD_WORD, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x20, 0x15, 0x06
SECCOMP_RET_ERRNO, SECCOMP_RET_ALLOW = 0x0005_0000, 0x7FFF_0000


def call_libc(function: str, *arguments: int | bytes) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


def request_short_slices() -> None:
    """Shorten the time slices of this process and its children. SCHED_BATCH makes a woken thread wait for its turn."""
    sched_attr = struct.Struct("IIQiIQQQ")  # size, policy, flags, nice, priority, runtime, deadline, period
    attributes = sched_attr.pack(sched_attr.size, os.SCHED_BATCH, 0, 0, 0, SLICE_NS, 0, 0)
    call_libc("syscall", SYS_SCHED_SETATTR, 0, attributes, 0)


def disable_yielding() -> None:
    """Make sched_yield() return immediately. A thread that waits by yielding is never woken, which hides the wait."""
    rules = [  # operation, rules to skip if true and if false, operand
        (BPF_LOAD_WORD, 0, 0, 0),  # the number of the system call
        (BPF_JUMP_IF_EQUAL, 0, 1, SYS_SCHED_YIELD),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ERRNO),  # with the error 0, which is success
        (BPF_RETURN, 0, 0, SECCOMP_RET_ALLOW),
    ]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    call_libc("prctl", PR_SET_SECCOMP, SECCOMP_MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(program)))


def run(directory: str, command: list[str]) -> int:
    """Run a command, write its process id, time and peak memory, and return its wait status."""
    start = time.perf_counter()
    pid, status, usage = os.wait4(os.posix_spawnp(command[0], command, os.environ), 0)
    seconds = time.perf_counter() - start

    with open(f"{directory}/{USAGE_FILE}", "w") as file:
        json.dump({"pid": pid, "seconds": seconds, "peak_mib": usage.ru_maxrss / 1024}, file)
    return status


def run_in_slices(directory: str, command: list[str]) -> int:
    """Call `run` so that all threads advance at the same pace, as they would on many cores."""
    request_short_slices()
    disable_yielding()
    os.environ.setdefault("MALLOC_ARENA_MAX", str(MALLOC_ARENAS))
    return run(directory, command)


def record(directory: str, command: list[str]) -> int:
    """Call `run_in_slices` on one core under perf, and return the wait status."""
    core = max(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {core})

    perf = ["unshare", "--mount", "perf", "record"]  # perf would leave tracefs mounted
    perf += ["--quiet", "--no-buildid", "--no-buildid-cache", "--no-bpf-event", "--synth=no", "--mmap-pages=16M"]
    # The events of a core, unlike those of a process, do not slow down the start of a thread.
    perf += [f"--output={directory}/{TRACE_FILE}", f"--cpu={core}", "--switch-events"]
    perf += ["--event=sched:sched_waking", "--filter=prio >= 100"]  # omits the wake-ups of the loop below
    perf += [f"--event=cpu-clock/period={SAMPLE_NS}/"]
    pid = os.posix_spawnp(perf[0], [*perf, *make_command("run_in_slices", directory), *command], os.environ)

    # The kernel ends a slice only at a tick or a wake-up, so keep waking up.
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    while True:
        has_ended, status = os.waitpid(pid, os.WNOHANG)
        if has_ended:
            return status
        time.sleep(WAKE_UP_SECONDS)


def make_command(step: str, directory: str) -> list[str]:
    """Return the prefix that passes a command to the function `step` in a new process."""
    return [sys.executable, "-S", __file__, step, directory]


def main() -> int:
    name, directory, *command = sys.argv[1:]
    step = {"run": run, "run_in_slices": run_in_slices, "record": record}[name]
    if step is not run_in_slices:  # The outermost step ends all of its descendants if the benchmark is interrupted.
        os.setsid()
        signal.signal(signal.SIGTERM, lambda *_: os.killpg(0, signal.SIGKILL))
    return os.waitstatus_to_exitcode(step(directory, command))


if __name__ == "__main__":
    sys.exit(main())
