#!/usr/bin/env python3
"""Measures the time from a text file to a model file, for hogwild and for the other trainers that are installed.

    python3 bench/start_to_model.py [--hogwild build/daemon/hogwild] [--rows 200000] [--runs 5] [--vw COMMAND]
                                    [--python PYTHON] [--work DIR] [--train FILE --bits 24]

Writes synth:rcv1 to DIR as svmlight text, and trains an SVM with lambda 1e-4. hogwild (1 thread, 2 threads, and from its
cache), Vowpal Wabbit and scikit-learn's SGDClassifier run one epoch. LIBLINEAR runs its dual solver to the default
tolerance. Missing trainers are skipped with a note. The trainers take turns, --runs times.

"wall" and "CPU" are medians for the whole process, "peak" is its VmHWM, and "error" is the model's test error. "ratio" is
the wall time divided by that of hogwild with two threads. Vowpal Wabbit's input is converted in advance, and the time of
`COMMAND --version` is subtracted, because COMMAND may start an interpreter (`python -m vowpalwabbit`).

With --train, only hogwild and Vowpal Wabbit (with 2^BITS weights) run, and "error" is the training error. bench/wide.py
writes suitable files.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

LAMBDA = 1e-4

SKLEARN = f"""
import pickle, sys
from sklearn.datasets import load_svmlight_file
from sklearn.linear_model import SGDClassifier
def load(path):
    x, y = load_svmlight_file(path, n_features=47236, zero_based=False)
    x.indices, x.indptr = x.indices.astype("int32"), x.indptr.astype("int32")  # required by SGDClassifier
    return x, y
model = SGDClassifier(loss="hinge", alpha={LAMBDA}, max_iter=1, tol=None, random_state=1).fit(*load(sys.argv[1]))
pickle.dump(model, open(sys.argv[2], "wb"))
for test in sys.argv[3:]:
    print("accuracy", 100 * model.score(*load(test)))
"""


def start(command):
    """Starts a command with its output in log.txt, and returns the process."""
    with open("log.txt", "wb") as log:
        return subprocess.Popen(
            [str(argument) for argument in command], stdout=log, stderr=log, stdin=subprocess.DEVNULL
        )


def run(command):
    """Runs a command, and returns its wall time and CPU time in seconds. Exits if the command fails."""
    begin = time.monotonic()
    process = start(command)
    _, process.returncode, used = os.wait4(process.pid, 0)
    wall = time.monotonic() - begin
    if process.returncode != 0:
        sys.exit(f"{command} failed:\n{Path('log.txt').read_text()}")
    return wall, used.ru_utime + used.ru_stime


def measure_peak_memory(command):
    """Returns a command's peak memory in MiB. This is a separate run, because polling slows the process down."""
    process, peak = start(command), 0
    while process.poll() is None:
        peak = max([peak, *map(int, re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text()))])
        time.sleep(0.001)
    if process.returncode:
        sys.exit(f"{command[0]} ended with {process.returncode}")
    return peak / 1024


def measure_error(*commands):
    """Runs the commands, and returns the error in percent, from the accuracy that the last command prints."""
    for command in commands:
        run(command)
    return 100 - float(re.search(r"accuracy ([\d.]+)", Path("log.txt").read_text())[1])


def prepare_vowpal_wabbit(vw, bits, train, test):
    """Converts the data and trains once. Returns the command, the error in percent, and the start-up times."""
    for source in {train, test}:
        with open(source) as lines, open(f"{source.stem}.vw", "w") as converted:
            for line in lines:
                label, _, rest = line.rstrip("\n").partition(" ")
                converted.write(f"{'1' if float(label) > 0 else '-1'} | {rest}\n")
    command = [
        *vw,
        "-d",
        f"{train.stem}.vw",
        "--loss_function",
        "hinge",
        "-b",
        bits,
        "--holdout_off",
        "-l",
        0.1,
        "--quiet",
        "-f",
        "vw.model",
    ]
    run(command)
    run([*vw, "-d", f"{test.stem}.vw", "-t", "-i", "vw.model", "-p", "vw.out", "--quiet"])
    with open("vw.out") as scores, open(test) as rows:
        error = 100 * statistics.mean(
            (float(score) > 0) != (float(row.split(" ", 1)[0]) > 0) for score, row in zip(scores, rows)
        )
    return command, error, [statistics.median(column) for column in zip(*(run([*vw, "--version"]) for _ in range(5)))]


def prepare_trainers(options, train, test):
    """Yields (name, command, error in percent, start-up wall and CPU seconds to subtract) for each trainer."""
    predict = [options.hogwild, "predict", test, "--model", "model", "--output", "/dev/null"]
    cache = Path(f"{train.stem}.hwd")
    if not cache.exists():
        run([options.hogwild, "data", "convert", train, cache])
    for name, rows, threads in ("2 threads", train, 2), ("1 thread", train, 1), ("from its cache", cache, 2):
        command = [
            options.hogwild,
            "train",
            "--train",
            rows,
            "--bias",
            "--epochs",
            1,
            "--threads",
            threads,
            "--seed",
            1,
            "--loss",
            "hinge",
            "--lambda",
            LAMBDA,
            "--log-level",
            0,
            "--model",
            "model",
        ]
        yield f"hogwild, {name}", command, measure_error(command, predict), (0, 0)
    if options.vw:
        yield "Vowpal Wabbit", *prepare_vowpal_wabbit(options.vw, options.bits, train, test)
    else:
        print("Skipping Vowpal Wabbit: --vw COMMAND is not given")
    if options.train:
        return
    if shutil.which("liblinear-train"):
        command = ["liblinear-train", "-q", "-s", 3, "-c", 1 / (LAMBDA * options.rows), "-B", 1, train, "model"]
        yield "LIBLINEAR", command, measure_error(command, predict), (0, 0)
    else:
        print("Skipping LIBLINEAR: liblinear-train is not installed (Debian: liblinear-tools)")
    if subprocess.run([options.python, "-c", "import sklearn"], capture_output=True, check=False).returncode == 0:
        command = [options.python, "-c", SKLEARN, train, "sklearn.model"]
        yield "scikit-learn", command, measure_error([*command, test]), (0, 0)
    else:
        print(f"Skipping scikit-learn: {options.python} cannot import it")


def measure(options):
    def write_synthetic(split, rows):
        path = Path(f"{split}-{rows}.svm")
        if not path.exists():
            run([options.hogwild, "data", "synth", f"synth:rcv1?part={split}&n={rows}", path])
        return path

    train = options.train or write_synthetic("train", options.rows)
    trainers = list(prepare_trainers(options, train, options.train or write_synthetic("test", 23149)))
    times = {name: [] for name, *_ in trainers}
    for _ in range(options.runs):
        for name, command, _, overhead in trainers:
            if options.warm:
                run(command)
            times[name].append([spent - other for spent, other in zip(run(command), overhead)])
    print(
        f"{train.name}, {train.stat().st_size / 1e6:.0f} MB of text, {os.cpu_count()} CPUs, {options.runs} runs each, in turn"
    )
    print(f"{'':26}{'wall s':>9}{'min s':>9}{'CPU s':>9}{'peak MiB':>10}{'error %':>9}{'ratio':>8}")
    rows = []
    for name, command, error, _ in trainers:
        wall, cpu = map(statistics.median, zip(*times[name]))
        rows.append(
            {
                "trainer": name,
                "wall_s": wall,
                "least_s": min(times[name])[0],
                "cpu_s": cpu,
                "peak_mib": measure_peak_memory(command),
                "error_percent": error,
                "ratio": wall / rows[0]["wall_s"] if rows else 1.0,
            }
        )
        print("{:26}{:9.3f}{:9.3f}{:9.3f}{:10.0f}{:9.2f}{:8.2f}".format(*rows[-1].values()))
    Path("start_to_model.json").write_text(json.dumps(rows, indent=1))


def resolve_program(argument):
    """Makes the path of an existing file absolute, so that it survives chdir. Leaves other arguments unchanged."""
    return os.path.abspath(argument) if "/" in argument and os.path.exists(argument) else argument


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hogwild", type=os.path.abspath, default="build/daemon/hogwild")
    parser.add_argument("--rows", type=int, default=200000)
    parser.add_argument(
        "--train", type=lambda path: Path(path).resolve(), help="svmlight text to train on in place of synth:rcv1"
    )
    parser.add_argument("--bits", type=int, default=18, help="Vowpal Wabbit uses 2^BITS weights")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument(
        "--warm",
        action="store_true",
        help="run each trainer twice and time the second run: a virtual "
        "machine may give free memory back to its host, and the first run then waits for it",
    )
    parser.add_argument(
        "--vw",
        type=lambda text: list(map(resolve_program, shlex.split(text))),
        help="how to start Vowpal Wabbit, such as vw or 'python -m vowpalwabbit'",
    )
    parser.add_argument("--python", type=resolve_program, default=sys.executable, help="a Python that has scikit-learn")
    parser.add_argument("--work", default="bench.work", help="directory for data and models")
    options = parser.parse_args()
    os.makedirs(options.work, exist_ok=True)
    os.chdir(options.work)
    measure(options)


if __name__ == "__main__":
    main()
