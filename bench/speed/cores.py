"""The gain from many cores: measured if the host has them, and estimated otherwise.

check    five small programs whose gains are known; the benchmark stops if it does not find these gains
paths    `train` on 7 million file paths, grouped by package
clicks   `train` on a million generated rows in Criteo's shape
kddb     `train` on a million generated rows in kddb's shape
narrow   `train` on 3 million generated rows of two numbers and two categories
predict  `predict` on the 7 million paths with their labels, by a model of a tenth of them
fit      Python's `fit` on a DataFrame with a tenth of the paths

A gain is the time with one thread over the time with --threads. The programs take turns, and figures are medians.
Peak memory is measured for the largest process.

For an estimate, all threads share one core in short slices, and the time is the critical path through the scheduler's
events. Estimates cannot see memory bandwidth, contended cache lines or NUMA, so real machines may gain less.
The work is the CPU time of all threads, and its serial share is the part during which only one thread could run.
A measurement shows the serial share that would explain its gain by Amdahl's law.

Needs Debian 12 among apt's sources, g++, and: pip install numpy pandas polars pyarrow scikit-learn
Estimates also need root, x86-64, Linux 6.12 or later, and: apt-get install linux-perf
"""

from argparse import ArgumentTypeError, Namespace
from pathlib import Path
from statistics import median
from typing import NamedTuple

from bench.harness import (
    REPOSITORY,
    add_jobs,
    find_program,
    make_parser,
    parse_count,
    print_header,
    print_row,
    scratch_directory,
    take_turns,
)
from bench.threads.check import check_method
from bench.threads.jobs import JOBS, Program
from bench.threads.methods import Method, Result, count_cores, estimate, measure, require_tracing

CAVEAT = "These are estimates from one core. They cannot see memory bandwidth, so real machines may gain less."


class Series(NamedTuple):
    """The runs of one program on one job."""

    job: str
    program: Program
    one_thread: list[Result]
    many_threads: list[Result]


def parse_program(text: str) -> Program:
    name, _, directory = text.partition(",")
    python_path = Path(directory or REPOSITORY / "python").resolve()
    if not (python_path / "hogwild").is_dir():
        raise ArgumentTypeError(f"{directory} has no package hogwild; name the folder python/ of a checkout")
    return Program(text, find_program(name), python_path)


def run_job(job: str, method: Method, options: Namespace) -> list[Series]:
    """Run each program with one thread and with many, in turns."""
    with scratch_directory():
        factories = [JOBS[job](program, options.scale) for program in options.programs]
        commands = [make_command(threads) for make_command in factories for threads in (1, options.threads)]
        results = take_turns(method, commands, options.runs)
    return [Series(job, *fields) for fields in zip(options.programs, results[::2], results[1::2])]


def print_series(series: Series, threads: int) -> None:
    both = series.one_thread, series.many_threads
    single_seconds, seconds = (median(result.seconds for result in results) for results in both)
    peaks = [f"{median(result.peak_mib for result in results):.0f}" for results in both]
    gain = single_seconds / seconds

    if profiles := [result.profile for result in series.many_threads if result.profile]:
        serial_share = median(profile.serial.total() / profile.work.total() for profile in profiles)
        work = [f"{median(profile.work.total() for profile in profiles):.2f}"]
    else:
        serial_share = min(1, max(0, (threads / gain - 1) / (threads - 1)))  # Karp and Flatt, 1990
        work = []

    times = f"{single_seconds:.2f}", f"{seconds:.2f}"
    print_row(series.job, series.program.name, *times, f"**{gain:.2f}**", f"{100 * serial_share:.1f} %", *peaks, *work)


def print_functions(series: Series, count: int) -> None:
    """Print the functions with the most time on the critical path of the median run, in the order of that path."""
    results = sorted(series.many_threads, key=lambda result: result.seconds)
    profile = results[len(results) // 2].profile
    largest = dict(profile.path.most_common(count))

    print(f"\nThe critical path of {series.job} with {series.program.name}.\n{CAVEAT}\n")
    print_header("s on the path", "share", "serial s", "work, s", "function")
    for function, seconds in profile.path.items():
        if function in largest:
            share = f"{100 * seconds / profile.path.total():2.0f} %"
            serial, work = f"{profile.serial[function]:.3f}", f"{profile.work[function]:.3f}"
            print_row(f"{seconds:.3f}", share, serial, work, function)


def compare_programs(jobs: list[str], method: Method, options: Namespace) -> None:
    threads = options.threads
    gain, work = ("estimated gain", ["work, s"]) if method is estimate else ("measured gain", [])
    times, peaks = ([f"{unit}, 1 thread", f"{threads} threads"] for unit in ("s", "peak MiB"))
    print_header("job", "program", *times, gain, "serial share", *peaks, *work)

    finished = []
    for job in jobs:
        for series in run_job(job, method, options):
            print_series(series, threads)
            finished.append(series)

    if options.functions:
        for series in finished:
            print_functions(series, options.functions)


def parse_options() -> Namespace:
    parser = make_parser(__doc__, runs=3, hogwild=False)
    add_jobs(parser, ["check", *JOBS])
    parser.add_argument(
        "--hogwild",
        type=parse_program,
        action="append",
        dest="programs",
        metavar="PROGRAM[,DIR]",
        help="a program, and for `fit` the folder python/ of its checkout; repeatable (default: those of this checkout)",
    )
    parser.add_argument("--threads", type=parse_count, default=16, help="the number of threads and cores")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of rows")
    parser.add_argument("--estimate", action="store_true", help="estimate even if the host has the cores")
    parser.add_argument("--functions", type=parse_count, metavar="N", help="estimate, and list N functions of the path")

    options = parser.parse_intermixed_args()
    if options.threads == 1:
        parser.error("--threads must be at least 2, because it is compared with one thread")
    if not options.programs:
        options.programs = parser.parse_args([f"--hogwild={REPOSITORY}/build/daemon/hogwild"]).programs
    return options


def main() -> None:
    options = parse_options()
    if options.estimate or options.functions or count_cores() < options.threads:
        require_tracing()
        method = estimate
        print(CAVEAT)
    else:
        method = measure
        print(f"These are measurements on a host with {count_cores()} cores.")

    if "check" in options.jobs:
        print()
        check_method(method, options.threads)
    if jobs := [job for job in options.jobs if job != "check"]:
        print()
        compare_programs(jobs, method, options)
