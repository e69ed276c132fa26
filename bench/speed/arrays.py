#!/usr/bin/env python3
"""Time `fit()` on dense NumPy arrays, beside scikit-learn, glum and Snap ML.

    python3 bench/arrays.py [--hogwild BIN] [--runs 3] [--scale 1.0] [--work DIR] [--only PROGRAM,…] [JOB…]

table      1,000,000 × 28, two classes: skewed, discrete and related columns with a weak signal
wide       50,000 × 2,000, two classes: correlated columns, in rows of length 1
probe10    100,000 × 768, 10 classes: like the embeddings of a neural network
probe100   30,000 × 768, 100 classes
fashion    Fashion-MNIST, 60,000 × 784, 10 classes, from Debian's dataset-fashion-mnist
small      1,000 × 20, two classes

All programs use the logistic loss, two threads and their defaults. The arrays are float32, and are generated once into
DIR. Each fit runs in a new process that has the array in memory and has made one tiny fit. The programs take turns, and
a time is the median. A peer gets no further turn once it takes three times as long as a peer that is as accurate.

The ratio is hogwild's time over that of the fastest peer whose accuracy is within 0.2 points of the best peer's. Memory
is the array plus the peaks that hogwild's fit() adds in Python and in the program, as a multiple of the array.

Needs: pip install numpy scikit-learn glum snapml
"""

import argparse
import contextlib
import gzip
import multiprocessing
import os
import statistics
import sys
import threading
import time
import warnings
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

import numpy as np

THREADS = 2
ACCURACY_MARGIN = 0.2
FASHION = Path("/usr/share/datasets/fashion-mnist")
# The Hessian of newton-cholesky has the square of this size. Beyond it, one fit takes minutes.
MAX_NEWTON_PARAMETERS = 4000

Samples = tuple[np.ndarray, np.ndarray]


def draw_normal(random: np.random.Generator, *shape: int) -> np.ndarray:
    """Return standard normal float32 values."""
    return random.standard_normal(shape, dtype=np.float32)


def draw_two_classes(random: np.random.Generator, scores: np.ndarray, deviation: float) -> np.ndarray:
    """Return labels 0 and 1 whose log-odds are `scores`, scaled to the standard deviation `deviation`."""
    log_odds = deviation * (scores - scores.mean()) / scores.std()
    return (log_odds + random.logistic(size=len(scores)) > 0).astype(np.int64)


def generate_table(rows: int, columns: int) -> Samples:
    """Return related columns, of which a third is skewed and a sixth discrete, and labels with a weak signal."""
    random = np.random.default_rng(1)
    hidden = draw_normal(random, rows, columns)
    X = hidden @ (np.eye(columns, dtype=np.float32) + draw_normal(random, columns, columns) / 6)
    X[:, ::3] = np.exp(X[:, ::3] / 2)
    X[:, 1::6] = np.clip(np.round(X[:, 1::6]), 0, 2)
    return X, draw_two_classes(random, hidden @ draw_normal(random, columns) + 2 * hidden[:, 0] * hidden[:, 1], 0.8)


def generate_wide(rows: int, columns: int) -> Samples:
    """Return rows of length 1 whose columns share 200 factors of falling size, and labels that depend on all."""
    random = np.random.default_rng(2)
    loadings = draw_normal(random, 200, columns) / np.arange(4, 204, dtype=np.float32)[:, None] ** 0.5
    X = draw_normal(random, rows, 200) @ (loadings / 2) + draw_normal(random, rows, columns)
    X /= np.linalg.norm(X, axis=1, keepdims=True)
    return X, draw_two_classes(random, X @ draw_normal(random, columns), 6.0)


def generate_embeddings(rows: int, columns: int, classes: int, separation: float) -> Samples:
    """Return clusters of rows with a large common mean and a power-law spectrum, three clusters for each class."""
    random = np.random.default_rng(3)
    spectrum = np.arange(1, columns + 1, dtype=np.float32) ** -0.5
    cluster = random.integers(3 * classes, size=rows)
    centres = draw_normal(random, classes, columns).repeat(3, axis=0) + draw_normal(random, 3 * classes, columns) / 2
    hidden = separation * centres[cluster] * spectrum**0.5 + draw_normal(random, rows, columns)
    rotation = np.linalg.qr(draw_normal(random, columns, columns))[0]
    return hidden @ (4 * spectrum[:, None] * rotation) + draw_normal(random, columns) / 3, cluster // 3


def read_fashion(rows: int) -> Samples:
    """Return the first images of Fashion-MNIST's training set and all its test images, with pixels from 0 to 1."""

    def read(name: str, header_bytes: int) -> np.ndarray:
        return np.frombuffer(gzip.decompress((FASHION / f"{name}-ubyte.gz").read_bytes()), "u1", offset=header_bytes)

    if not FASHION.exists():
        sys.exit(f"{FASHION} is missing; run apt-get install dataset-fashion-mnist")
    X = np.concatenate([read(f"{part}-images-idx3", 16).reshape(-1, 784) for part in ("train", "t10k")])
    y = np.concatenate([read(f"{part}-labels-idx1", 8) for part in ("train", "t10k")])
    kept = np.r_[: rows - 10_000, 60_000:70_000]
    return X[kept] / np.float32(255), y[kept].astype(np.int64)


class Job(NamedTuple):
    """A data set. `generate` returns the given number of rows, of which the last ones are for the test."""

    train_rows: int
    test_rows: int
    generate: Callable[[int], Samples]
    fits_per_run: int = 1


JOBS = {
    "table": Job(1_000_000, 200_000, lambda rows: generate_table(rows, 28)),
    "wide": Job(50_000, 30_000, lambda rows: generate_wide(rows, 2000)),
    "probe10": Job(100_000, 50_000, lambda rows: generate_embeddings(rows, 768, 10, 0.3)),
    "probe100": Job(30_000, 50_000, lambda rows: generate_embeddings(rows, 768, 100, 0.35)),
    "fashion": Job(60_000, 10_000, read_fashion),
    "small": Job(1000, 50_000, lambda rows: generate_table(rows, 20), fits_per_run=21),
}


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


def read_kibibytes(field: str, process: str = "self") -> int:
    """Return a memory figure of a process from /proc."""
    lines = Path(f"/proc/{process}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field))


def measure_added_bytes(work: Callable[[], object]) -> int:
    """Return the peak memory that `work` adds to this process, plus that of the hogwild process that it starts."""
    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before, child_peak = read_kibibytes("VmRSS"), 0
    thread = threading.Thread(target=work)
    thread.start()
    # getrusage() would count the memory that a child shares with this process until it executes the program.
    while thread.is_alive():
        with contextlib.suppress(OSError, StopIteration):  # the thread or the child has just ended
            for child in Path(f"/proc/self/task/{thread.native_id}/children").read_text().split():
                if Path(f"/proc/{child}/exe").readlink() != Path("/proc/self/exe").readlink():
                    child_peak = read_kibibytes("VmHWM", child)
        time.sleep(0.002)
    return 1024 * (read_kibibytes("VmHWM") - before + child_peak)


def measure_fit(program: str, stem: Path, fits: int) -> Measurement:
    """Fit `program` to the arrays that start with `stem`. Call it in a new process."""
    warnings.simplefilter("ignore")
    tiny = np.arange(40, dtype=np.float32).reshape(20, 2) % 7, np.arange(20) % 2
    make_estimator(program, 20).fit(*tiny)  # loads the libraries
    X, y = np.load(f"{stem}.train.X.npy"), np.load(f"{stem}.train.y.npy")
    estimator, memory = make_estimator(program, len(X)), None
    if program == "hogwild":  # in a fit of its own, because watching the memory takes CPU time
        memory = 1 + measure_added_bytes(lambda: estimator.fit(X, y)) / X.nbytes
    times = []
    for _ in range(fits):
        begin = time.perf_counter()
        estimator.fit(X, y)
        times.append(time.perf_counter() - begin)
    predicted = np.round(estimator.predict(np.load(f"{stem}.test.X.npy")))  # glum predicts probabilities
    accuracy = 100 * np.mean(predicted == np.load(f"{stem}.test.y.npy"))
    return Measurement(statistics.median(times), accuracy, memory or 0.0)


def prepare_arrays(name: str, scale: float, directory: Path) -> Path:
    """Write the arrays of a job unless they exist, and return the start of their paths."""
    job = JOBS[name]
    rows = max(1000, round(job.train_rows * scale))
    stem = directory / f"{name}.{rows}"
    if not Path(f"{stem}.test.y.npy").exists():
        X, y = job.generate(rows + job.test_rows)
        for part, selected in ("train", slice(rows)), ("test", slice(rows, None)):
            np.save(f"{stem}.{part}.X.npy", X[selected].astype(np.float32))
            np.save(f"{stem}.{part}.y.npy", y[selected])
    return stem


def is_outclassed(program: str, results: dict[str, Measurement]) -> bool:
    """Return True if another peer is as accurate as the peer `program` in under a third of its time."""
    own = results[program]
    peers = [result for name, result in results.items() if name != "hogwild"]
    return any(3 * peer.seconds < own.seconds and peer.accuracy >= own.accuracy - ACCURACY_MARGIN for peer in peers)


def run_job(name: str, stem: Path, runs: int, only: list[str] | None) -> None:
    """Measure all programs on one job, and print a table row for each."""
    X, y = np.load(f"{stem}.train.X.npy", mmap_mode="r"), np.load(f"{stem}.train.y.npy")
    turns = {program: [] for program in list_programs(X, y) if not only or program in only}
    results = {}
    for turn in range(runs):
        for program, measurements in turns.items():
            if turn > 0 and program != "hogwild" and is_outclassed(program, results):
                continue
            with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
                measurements.append(process.submit(measure_fit, program, stem, JOBS[name].fits_per_run).result())
            results[program] = Measurement(*map(statistics.median, zip(*measurements)))
    peers = [result for program, result in results.items() if program != "hogwild"]
    needed = max((peer.accuracy for peer in peers), default=0) - ACCURACY_MARGIN
    fastest = min((peer.seconds for peer in peers if peer.accuracy >= needed), default=None)
    for program, (seconds, accuracy, memory) in results.items():
        ratio = f"**{seconds / fastest:.2f}**" if program == "hogwild" and fastest else ""
        multiple = f"{memory:.2f}" if memory else ""
        job = f"{name}, {X.shape[0]:,} × {X.shape[1]:,}"
        print(f"| {job} | {program} | {seconds:.3f} | {accuracy:.2f} | {multiple} | {ratio} |", flush=True)


def main() -> None:
    """Run the jobs that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("jobs", nargs="*", default=list(JOBS))
    parser.add_argument("--hogwild", type=Path, default="build/daemon/hogwild")
    parser.add_argument("--runs", type=int, default=3, help="timed runs of each program")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the number of training rows")
    parser.add_argument("--work", type=Path, default="bench.work", help="the directory for the arrays")
    parser.add_argument("--only", type=lambda names: names.split(","), help="the programs to run")
    options = parser.parse_args()
    for name in options.jobs:
        if name not in JOBS:
            parser.error(f"unknown job {name}; choose from {', '.join(JOBS)}")
    options.work.mkdir(parents=True, exist_ok=True)
    sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "python"))
    os.environ["PATH"] = f"{options.hogwild.resolve().parent}{os.pathsep}{os.environ['PATH']}"
    os.environ["OMP_NUM_THREADS"] = os.environ["OPENBLAS_NUM_THREADS"] = str(THREADS)
    # NumPy and SciPy each bring an OpenBLAS. On two cores, their idle threads would spin and slow lbfgs down.
    os.environ["OPENBLAS_THREAD_TIMEOUT"] = "4"
    print("| job | program | fit s | test accuracy % | memory / array | ratio |\n|---|---|---|---|---|---|")
    for name in options.jobs:
        run_job(name, prepare_arrays(name, options.scale, options.work), options.runs, options.only)


if __name__ == "__main__":
    main()
