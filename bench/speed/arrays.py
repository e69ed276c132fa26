"""`fit()` on dense arrays, beside scikit-learn, glum and Snap ML.

table      1,000,000 × 28, two classes: skewed, discrete and related columns with a weak signal
wide       50,000 × 2,000, two classes: correlated columns, in rows of length 1
probe10    100,000 × 768, 10 classes: like the embeddings of a neural network
probe100   30,000 × 768, 100 classes
fashion    Fashion-MNIST, 60,000 × 784, 10 classes, from Debian's dataset-fashion-mnist
small      1,000 × 20, two classes

All programs use the logistic loss, two threads and their defaults. The arrays are float32. Each fit runs in a new process
that has the array in memory and has made one tiny fit. The programs take turns, and a time is the median. A peer gets no
further turn once it takes three times as long as a peer that is as accurate.

The ratio is hogwild's time over that of the fastest peer whose accuracy is within 0.2 points of the best peer's. Memory
is the array plus the peaks that hogwild's fit() adds in Python and in the program, as a multiple of the array.

Needs: pip install numpy scikit-learn glum snapml
"""

import contextlib
import multiprocessing
import os
import threading
import time
import warnings
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

import numpy as np

from bench.data.arrays import DATA_SETS, load_arrays, prepare_arrays
from bench.harness import (
    Timing,
    add_jobs,
    make_parser,
    median_by_field,
    print_header,
    print_row,
    read_memory_kib,
    time_call,
    use_python_package,
)

THREADS = 2
ACCURACY_MARGIN = 0.2
# The Hessian of newton-cholesky has the square of this size. Beyond it, one fit takes minutes.
MAX_NEWTON_PARAMETERS = 4000
# The fit of a small array is too short to time once.
MAX_SMALL_VALUES = 100_000
SMALL_FITS = 21


def make_estimator(program: str, rows: int):
    """Return the unfitted estimator of `program`. The peers all have C = 1."""
    if program == "hogwild":
        from hogwild import HogwildClassifier

        return HogwildClassifier("log_loss", n_jobs=THREADS)
    if program == "glum":
        from glum import GeneralizedLinearRegressor

        return GeneralizedLinearRegressor(family="binomial", alpha=1 / rows, l1_ratio=0)
    if program == "snapml":
        import snapml

        return snapml.LogisticRegression(fit_intercept=True, n_jobs=THREADS)
    from sklearn.linear_model import LogisticRegression

    return LogisticRegression(solver=program)


def list_programs(X: np.ndarray, y: np.ndarray) -> list[str]:
    """Return hogwild and the peers that can fit X and y."""
    classes = len(np.unique(y))
    programs = ["hogwild", "lbfgs", "snapml"]
    if X.shape[1] * (1 if classes == 2 else classes) <= MAX_NEWTON_PARAMETERS:
        programs.append("newton-cholesky")
    return [*programs, "glum"] if classes == 2 else programs


class Measurement(NamedTuple):
    seconds: float
    accuracy: float  # in percent
    memory_ratio: float  # 0 for a peer


def measure_added_bytes(work: Callable[[], object]) -> int:
    """Return the peak memory that `work` adds to this process, plus that of the hogwild process that it starts."""
    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before, child_peak = read_memory_kib(os.getpid(), "VmRSS"), 0
    thread = threading.Thread(target=work)
    thread.start()
    # getrusage() would count the memory that a child shares with this process until it executes the program.
    while thread.is_alive():
        with contextlib.suppress(OSError):  # the thread or the child has just ended
            for child in Path(f"/proc/self/task/{thread.native_id}/children").read_text().split():
                if Path(f"/proc/{child}/exe").readlink() != Path("/proc/self/exe").readlink():
                    child_peak = max(child_peak, read_memory_kib(int(child), "VmHWM"))
        time.sleep(0.002)
    return 1024 * (read_memory_kib(os.getpid(), "VmHWM") - before + child_peak)


def time_fit(estimator, X: np.ndarray, y: np.ndarray) -> Timing:
    """Return the time of one fit, or the median of several if the array is small."""
    fits = SMALL_FITS if X.size <= MAX_SMALL_VALUES else 1
    return median_by_field([time_call(estimator.fit, X, y)[0] for _ in range(fits)])


def measure_fit(program: str, path: Path) -> Measurement:
    """Fit `program` to the arrays in the file `path`. Call it in a new process."""
    warnings.simplefilter("ignore")
    tiny = np.arange(40, dtype=np.float32).reshape(20, 2) % 7, np.arange(20) % 2
    make_estimator(program, 20).fit(*tiny)  # loads the libraries
    X, y = load_arrays(path, "train")
    estimator, memory = make_estimator(program, len(X)), None
    if program == "hogwild":  # in a fit of its own, because watching the memory takes CPU time
        memory = 1 + measure_added_bytes(lambda: estimator.fit(X, y)) / X.nbytes
    seconds = time_fit(estimator, X, y).seconds
    test_X, test_y = load_arrays(path, "test")
    predicted = np.round(estimator.predict(test_X))  # glum predicts probabilities
    return Measurement(seconds, 100 * np.mean(predicted == test_y), memory or 0.0)


def is_outclassed(program: str, results: dict[str, Measurement]) -> bool:
    """Return True if another peer is as accurate as the peer `program` in under a third of its time."""
    own = results[program]
    peers = [result for name, result in results.items() if name != "hogwild"]
    return any(3 * peer.seconds < own.seconds and peer.accuracy >= own.accuracy - ACCURACY_MARGIN for peer in peers)


def limit_library_threads() -> None:
    """Give the numerical libraries of new processes THREADS threads."""
    os.environ["OMP_NUM_THREADS"] = os.environ["OPENBLAS_NUM_THREADS"] = str(THREADS)
    # NumPy and SciPy each bring an OpenBLAS. On two cores, their idle threads would spin and slow lbfgs down.
    os.environ["OPENBLAS_THREAD_TIMEOUT"] = "4"


def measure_programs(programs: list[str], path: Path, runs: int) -> dict[str, Measurement]:
    """Return the median result of each program."""
    limit_library_threads()
    turns = {program: [] for program in programs}
    results = {}
    for turn in range(runs):
        for program, measurements in turns.items():
            if turn > 0 and program != "hogwild" and is_outclassed(program, results):
                continue
            with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
                measurements.append(process.submit(measure_fit, program, path).result())
            results[program] = median_by_field(measurements)
    return results


def find_best_peer(results: dict[str, Measurement]) -> str | None:
    """Return the fastest peer that is about as accurate as any, or None if no peer ran."""
    peers = {program: result for program, result in results.items() if program != "hogwild"}
    needed = max((peer.accuracy for peer in peers.values()), default=0) - ACCURACY_MARGIN
    accurate = [program for program, peer in peers.items() if peer.accuracy >= needed]
    return min(accurate, key=lambda program: peers[program].seconds, default=None)


def run_job(name: str, path: Path, runs: int, only: list[str] | None) -> None:
    """Measure all programs on one job, and print a table row for each."""
    X, y = load_arrays(path, "train")
    results = measure_programs([program for program in list_programs(X, y) if not only or program in only], path, runs)
    best = find_best_peer(results)
    for program, (seconds, accuracy, memory) in results.items():
        ratio = f"**{seconds / results[best].seconds:.2f}**" if program == "hogwild" and best else ""
        multiple = f"{memory:.2f}" if memory else ""
        job = f"{name}, {X.shape[0]:,} × {X.shape[1]:,}"
        print_row(job, program, f"{seconds:.3f}", f"{accuracy:.2f}", multiple, ratio)


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, DATA_SETS)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the number of training rows")
    parser.add_argument("--only", type=lambda names: names.split(","), help="the programs to run")
    options = parser.parse_args()
    print_header("job", "program", "fit s", "test accuracy %", "memory / array", "ratio")
    with use_python_package(options.hogwild):
        for name in options.jobs:
            run_job(name, prepare_arrays(name, options.scale), options.runs, options.only)
