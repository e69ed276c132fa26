"""Paths, timeouts, and functions that run the program under test."""

import contextlib
import fcntl
import itertools
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time

from .environment import hide_caller_settings

hide_caller_settings()

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
HOGWILD = pathlib.Path(os.environ.get("E2E_HOGWILD", REPOSITORY / "build" / "daemon" / "hogwild"))
NOBODY = 65534
SIGKILL, SIGTERM, SIGINT, SIGHUP = signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP
COMPARED_BYTES = 4 << 20  # the sample of the files that every node reads with --split
LIMIT_SECONDS = 120  # the default timeout of a wait; it only detects hangs, so even a busy machine stays far below it

# Nodes store their tokens here, so the tokens of killed nodes are removed too.
RUNTIME = tempfile.TemporaryDirectory(prefix="hogwild-e2e-runtime-")
os.environ["XDG_RUNTIME_DIR"] = RUNTIME.name
# Shell commands find the program under test as `hogwild`. Some tools are in directories that only root has on the PATH.
pathlib.Path(RUNTIME.name, "bin").mkdir()
pathlib.Path(RUNTIME.name, "bin", "hogwild").symlink_to(HOGWILD.resolve())
# The program reads Parquet with the Python of the tests.
os.environ["PATH"] = f"{RUNTIME.name}/bin:{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}:/usr/sbin:/sbin"
# Generated data. The workers of pytest-xdist inherit this directory from their parent, so they share the files.
GENERATED = pathlib.Path(os.environ.setdefault("E2E_GENERATED", RUNTIME.name))

ANY_PORTS = ("--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0")
IDLE = ("--mode", "idle", "--log-level", 2)
SGD = ("--solver", "sgd")  # for tests of SGD itself, whose faults refinement would hide
ENDLESS = (*SGD, "--rate", 4000, "--max-time", "10m")  # needs little CPU, and lasts until the test ends it
# The files that a node writes to its output directory, sorted by name.
FILES = [
    "all_logs.txt",
    "filtered_logs.txt",
    "model.bin",
    "report.html",
    "report.json",
    "train_stats.csv",
    "val_stats.csv",
]


def clean_environment(**overrides):
    """Returns the environment for the program: without other HOGWILD_* settings, and with a fixed seed.

    Each test process has its own cluster name. Nodes keep probing the ports of dead members, and a test that runs in
    parallel may have taken those ports.
    """
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("HOGWILD_")}
    return {
        **inherited,
        "HOGWILD_CLUSTER": f"tests-{os.getpid()}",
        "HOGWILD_SEED": os.environ.get("E2E_SEED", "1"),
        **({"HOGWILD_THREADS": threads} if (threads := os.environ.get("E2E_THREADS")) else {}),
        **overrides,
    }


def wait_until(condition, description, limit=LIMIT_SECONDS, interval=0.02):
    """Polls condition() and returns its first true value. Fails after `limit` seconds."""
    deadline = time.monotonic() + limit
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {limit} s waiting for: {description}")
        time.sleep(interval)


def run(*arguments, limit=LIMIT_SECONDS, **options):
    """Runs `hogwild ARGUMENTS...`, and returns the CompletedProcess with the captured output."""
    defaults = {
        "env": clean_environment(),
        "text": True,
        **({} if "input" in options else {"stdin": subprocess.DEVNULL}),
    }
    return subprocess.run(
        [HOGWILD, *map(str, arguments)], capture_output=True, timeout=limit, check=False, **defaults | options
    )


def hogwild(*arguments, code=0, **options):
    """Runs `hogwild ARGUMENTS...`, checks that it exits with `code`, and returns the CompletedProcess."""
    completed = run(*arguments, **options)
    assert completed.returncode == code, (
        f"{arguments} exited with {completed.returncode}:\n{completed.stdout}{completed.stderr}"
    )
    return completed


def trained(*arguments):
    """Runs `hogwild train ARGUMENTS...`, and returns its parsed JSON report."""
    return json.loads(hogwild("train", *arguments, "--report", "-").stdout)


def has_exited(process):
    """Returns true if the process with this /proc directory is gone or a zombie. Not every container reaps orphans."""
    try:
        return "State:\tZ" in (process / "status").read_text()
    except OSError:
        return True


def list_children(pid):
    """Returns the process ids of the children that any thread of the process `pid` has started."""
    children = []
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has just ended.
            children += map(int, (thread / "children").read_text().split())
    return children


def find_reader(process):
    """Returns the process id of the Parquet reader, which must be the only child of `process`."""
    (child,) = list_children(process.pid)
    return child


def shell(command):
    """Runs a shell command, which must succeed, and returns its output."""
    completed = subprocess.run(
        command,
        shell=True,
        capture_output=True,
        text=True,
        timeout=LIMIT_SECONDS,
        env=clean_environment(),
        check=False,
    )
    assert completed.returncode == 0, f"{command}\n{completed.stdout}{completed.stderr}"
    return completed.stdout


def _generate(source, name):
    """Returns the path of the file that `hogwild data convert SOURCE NAME` writes. Runs the command only once."""
    path = GENERATED / name
    with open(f"{path}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            hogwild("data", "convert", source, path)
    return path


def synthetic_file(count, part="train"):
    """Returns the path of an svmlight file with `count` rows of synth:rcv1. All tests share the file."""
    return _generate(f"synth:rcv1?n={count}&part={part}", f"{part}-{count}.svm")


def synthetic_rows(count, part="train"):
    """Returns the first `count` lines of svmlight text of the "train" or "test" split of synth:rcv1."""
    total = max(count, 20000)  # starting the generator costs as much as these rows, so most calls share one file
    with synthetic_file(total, part).open() as lines:
        return list(itertools.islice(lines, count))


def make_row_file(source, name):
    """Converts `source` to a row file and returns its path. All tests share the file, so `name` must be unique."""
    return str(_generate(source, name))


# Small enough to be quick, large enough to train on.
TRAIN = make_row_file("synth:rcv1?n=20000&part=train", "train.hwd")
TEST = make_row_file("synth:rcv1?n=2000&part=test", "test.hwd")
DATA = ("--train", TRAIN, "--test", TEST)
THREADED_DATA = ("--train", "synth:rcv1?n=64000&part=train", "--test", TEST)  # enough for two workers on four nodes


def free_port():
    """Returns a TCP port that was free a moment ago. Prefer port 0 where the program accepts it."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def connect(address):
    """Opens a TCP connection to "HOST:PORT"."""
    return socket.create_connection(address.rsplit(":", 1), timeout=LIMIT_SECONDS)
