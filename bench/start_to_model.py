#!/usr/bin/env python3
"""From text to model, as a user waits for it: hogwild beside the trainers that are installed.

    python3 bench/start_to_model.py [--hogwild build/daemon/hogwild] [--rows 200000] [--runs 5] [--vw COMMAND]
                                    [--python PYTHON] [--work DIR] [--train FILE --bits 24]

Trains an SVM (lambda 1e-4) on synth:rcv1, written once as svmlight text into DIR: one pass with hogwild (1 and 2
threads, and from its cache), one pass with Vowpal Wabbit, LIBLINEAR (dual, its default tolerance), one pass with
scikit-learn's SGDClassifier (PYTHON is one that has it). What is not there is left out, and said. The trainers take
turns, RUNS times. wall and CPU are of the whole process, from start to the model on disk; peak is the kernel's VmHWM
of it; error is that of the written model on the test rows. Vowpal Wabbit reads a file in its own format, converted
before. Where COMMAND starts an interpreter first (`python -m vowpalwabbit`), the time of `COMMAND --version` is
measured and taken off. The ratio is the peer's median wall over ours with two threads.

With --train the rows are those of FILE, such as bench/wide.py writes them, and only hogwild and Vowpal Wabbit train,
with 2^BITS weights. The error is then that on the training rows.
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
    x.indices, x.indptr = x.indices.astype("int32"), x.indptr.astype("int32")  # SGDClassifier takes no others
    return x, y
model = SGDClassifier(loss="hinge", alpha={LAMBDA}, max_iter=1, tol=None, random_state=1).fit(*load(sys.argv[1]))
pickle.dump(model, open(sys.argv[2], "wb"))
for test in sys.argv[3:]:
    print("accuracy", 100 * model.score(*load(test)))
"""


def start(command):
    with open("log.txt", "wb") as log:
        return subprocess.Popen(
            [str(argument) for argument in command], stdout=log, stderr=log, stdin=subprocess.DEVNULL
        )


def run(command):
    """Its wall and CPU seconds."""
    begin = time.monotonic()
    process = start(command)
    _, process.returncode, used = os.wait4(process.pid, 0)
    wall = time.monotonic() - begin
    if process.returncode != 0:
        sys.exit(f"{command} failed:\n{Path('log.txt').read_text()}")
    return wall, used.ru_utime + used.ru_stime


def measure_peak_memory(command):
    """Its peak memory in MiB. This is a run of its own, because asking holds the process up."""
    process, peak = start(command), 0
    while process.poll() is None:
        peak = max([peak, *map(int, re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text()))])
        time.sleep(0.001)
    if process.returncode:
        sys.exit(f"{command[0]} ended with {process.returncode}")
    return peak / 1024


def measure_error(*commands):
    """Percent of wrong rows, from the accuracy that the last command prints."""
    for command in commands:
        run(command)
    return 100 - float(re.search(r"accuracy ([\d.]+)", Path("log.txt").read_text())[1])


def prepare_vowpal_wabbit(vw, bits, train, test):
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
    """Yields the name, the command, the error in percent, and the wall and CPU seconds that are not the trainer's."""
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
        print("Vowpal Wabbit: no --vw COMMAND, left out")
    if options.train:
        return
    if shutil.which("liblinear-train"):
        command = ["liblinear-train", "-q", "-s", 3, "-c", 1 / (LAMBDA * options.rows), "-B", 1, train, "model"]
        yield "LIBLINEAR", command, measure_error(command, predict), (0, 0)
    else:
        print("LIBLINEAR: no liblinear-train (package liblinear-tools), left out")
    if subprocess.run([options.python, "-c", "import sklearn"], capture_output=True, check=False).returncode == 0:
        command = [options.python, "-c", SKLEARN, train, "sklearn.model"]
        yield "scikit-learn", command, measure_error([*command, test]), (0, 0)
    else:
        print(f"scikit-learn: {options.python} has none, left out")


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
    print(f"{'':26}{'wall s':>9}{'least':>9}{'CPU s':>9}{'peak MiB':>10}{'error %':>9}{'ratio':>8}")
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
    """A path that still holds in another directory, or a name to look for in PATH."""
    return os.path.abspath(argument) if "/" in argument and os.path.exists(argument) else argument


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hogwild", type=os.path.abspath, default="build/daemon/hogwild")
    parser.add_argument("--rows", type=int, default=200000)
    parser.add_argument(
        "--train", type=lambda path: Path(path).resolve(), help="svmlight text to train on in place of synth:rcv1"
    )
    parser.add_argument("--bits", type=int, default=18, help="of Vowpal Wabbit's table of weights")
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
    parser.add_argument("--work", default="bench.work", help="where data and models go")
    options = parser.parse_args()
    os.makedirs(options.work, exist_ok=True)
    os.chdir(options.work)
    measure(options)


if __name__ == "__main__":
    main()
