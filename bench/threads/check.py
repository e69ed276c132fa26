"""Tries a method on programs whose speed-ups are known. This also exposes a host whose cores are busy or rationed."""

import math
from pathlib import Path

from bench.harness import RunError, print_header, print_row, require_tool, run, scratch_directory

from .methods import Method

MAX_ERROR = 0.2
MAX_THREADS = 16  # The programs are so short that starting more threads would show.
MAX_ATTEMPTS = 3

# The gain of each shape of known_shapes.cpp.
KNOWN_GAINS = {
    "parallel": lambda threads: threads,
    "serial-tenth": lambda threads: 1 / (0.1 + 0.9 / threads),  # Amdahl's law
    "six-tasks": lambda threads: 6 / math.ceil(6 / threads),
    "locked-fifth": lambda threads: min(threads, 5),
    "ordered-fifth": lambda threads: min(threads, 5),
}


def check_shape(method: Method, program: Path, shape: str, threads: int) -> bool:
    """Print a row for each attempt, and return whether one found the known gain. A short run is easily disturbed."""
    known_gain = KNOWN_GAINS[shape](threads)
    for _ in range(MAX_ATTEMPTS):
        gain = method([program, shape, 1]).seconds / method([program, shape, threads]).seconds
        error = gain / known_gain - 1
        print_row(shape, f"{known_gain:.1f}", f"{gain:.1f}", f"{100 * error:+.0f} %")
        if abs(error) <= MAX_ERROR:
            return True
    return False


def check_method(method: Method, threads: int) -> None:
    """Print the known gains next to the gains that `method` finds. Raise RunError if they differ too much."""
    require_tool("g++")
    threads = min(threads, MAX_THREADS)
    with scratch_directory() as directory:
        program = directory / "known_shapes"
        run(["g++", "-O1", "-std=c++23", "-pthread", Path(__file__).with_name("known_shapes.cpp"), "-o", program])

        print_header("check", f"known gain on {threads} cores", "found", "error")
        failed = [shape for shape in KNOWN_GAINS if not check_shape(method, program, shape, threads)]
    if failed:
        raise RunError(f"the gain is over {100 * MAX_ERROR:.0f} % off for {', '.join(failed)}; use a quieter host")
