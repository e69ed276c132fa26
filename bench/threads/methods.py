"""Finds the time of a command on many cores, by measuring or by estimating."""

import json
import os
import platform
import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from bench.harness import Command, RunError, run

from . import launcher
from .critical_path import SCRIPT_OPTIONS, START_MARK, Profile, replay

MIN_LINUX = 6, 12  # lets a process choose the length of its slices


class Result(NamedTuple):
    """The measurements of one run."""

    seconds: float
    peak_mib: float  # of the largest process
    profile: Profile | None = None  # only in an estimate


Method = Callable[[Command], Result]


def count_cores() -> int:
    """Return the number of physical cores that this process may use."""
    cpus = (Path(f"/sys/devices/system/cpu/cpu{cpu}") for cpu in os.sched_getaffinity(0))
    return len({(cpu / "topology/thread_siblings_list").read_text() for cpu in cpus})


def require_tracing() -> None:
    """Raise RunError unless this host can run `estimate`."""
    version = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
    requirements = {
        "root": os.geteuid() == 0,
        "perf (apt-get install linux-perf)": shutil.which("perf"),
        "x86-64": platform.machine() == "x86_64",
        "Linux {}.{} or later".format(*MIN_LINUX): version >= MIN_LINUX,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        raise RunError(f"an estimate needs {' and '.join(missing)}; this host can measure --threads {count_cores()}")


def measure(command: Command) -> Result:
    """Return the wall time of a command. It may exclude its preparations by printing "SECONDS s since START_MARK"."""
    with tempfile.TemporaryDirectory(prefix="hogwild-bench-") as directory:
        output = run([*launcher.make_command("run", directory), *command]).stdout
        usage = json.loads(Path(directory, launcher.USAGE_FILE).read_text())
    own_time = re.search(rf"(?m)^(\S+) s since {START_MARK}$", output)
    return Result(float(own_time[1]) if own_time else usage["seconds"], usage["peak_mib"])


def estimate(command: Command) -> Result:
    """Run a command on one core, and return the length of its critical path. This cannot see memory bandwidth."""
    with tempfile.TemporaryDirectory(prefix="hogwild-bench-") as directory:
        run([*launcher.make_command("record", directory), *command])
        usage = json.loads(Path(directory, launcher.USAGE_FILE).read_text())
        trace = Path(directory, launcher.TRACE_FILE)
        events = run(["unshare", "--mount", "perf", "script", f"--input={trace}", *SCRIPT_OPTIONS]).stdout
    profile = replay(events.splitlines(), usage["pid"])
    return Result(profile.path.total(), usage["peak_mib"], profile)
