"""Paths, timeouts, and functions that run the program under test."""

import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
HOGWILD = pathlib.Path(os.environ.get("E2E_HOGWILD", REPOSITORY / "build" / "daemon" / "hogwild"))
REAL_DATA = pathlib.Path(os.environ.get("E2E_DATA", "."))  # the folder of the data sets that `real_data` tests read
NOBODY = 65534
SIGKILL, SIGTERM, SIGINT, SIGHUP = signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP
LIMIT_SECONDS = 120  # the default timeout of a wait; it only detects hangs, so even a busy machine stays far below it

# Nodes store their tokens here, so the tokens of killed nodes are removed too.
RUNTIME = tempfile.TemporaryDirectory(prefix="hogwild-e2e-runtime-")
os.environ["XDG_RUNTIME_DIR"] = RUNTIME.name
# Shell commands find the program under test as `hogwild`. Some tools are in directories that only root has on the PATH.
pathlib.Path(RUNTIME.name, "bin").mkdir()
pathlib.Path(RUNTIME.name, "bin", "hogwild").symlink_to(HOGWILD.resolve())
os.environ["PATH"] = f"{RUNTIME.name}/bin:{os.environ['PATH']}:/usr/sbin:/sbin"

ANY_PORTS = ("--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0")
IDLE = ("--mode", "idle", "--log-level", 2)
ENDLESS = ("--rate", 4000, "--max-time", "10m")  # needs little CPU, and lasts until the test ends it
# The files that a node writes to its output directory, sorted by name.
FILES = [
    "all_logs.txt",
    "filtered_logs.txt",
    "model.bin",
    "model.liblinear",
    "report.html",
    "report.json",
    "train_stats.csv",
    "val_stats.csv",
    "weights.csv",
]


def clean_environment(**overrides):
    """Returns the environment for the program: without the user's HOGWILD_* settings, and with a fixed seed.

    Each test process has its own cluster name. Nodes keep probing the ports of dead members, and a test that runs in
    parallel may have taken those ports.
    """
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("HOGWILD_")}
    return {
        **inherited,
        "HOGWILD_CLUSTER": f"tests-{os.getpid()}",
        "HOGWILD_SEED": os.environ.get("E2E_SEED", "1"),
        **overrides,
    }


def wait_until(condition, description, limit=LIMIT_SECONDS):
    """Polls condition() and returns its first true value. Fails after `limit` seconds."""
    deadline = time.monotonic() + limit
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {limit} s waiting for: {description}")
        time.sleep(0.02)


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


def synthetic_rows(count, part="train"):
    """Returns `count` lines of svmlight text from the "train" or "test" split of synth:rcv1."""
    return hogwild("data", "synth", f"synth:rcv1?n={count}&part={part}").stdout.splitlines(keepends=True)


def cache(source, name):
    """Converts `source` to a cache file and returns its path. Generating rows would cost each node a second."""
    path = pathlib.Path(CACHES.name) / name
    hogwild("data", "convert", source, path)
    return str(path)


CACHES = tempfile.TemporaryDirectory(prefix="hogwild-e2e-caches-")
# Small enough to be quick, large enough to train on. The workers of pytest-xdist inherit the files of their parent.
if "E2E_TRAIN_CACHE" not in os.environ:
    os.environ["E2E_TRAIN_CACHE"] = cache("synth:rcv1?n=20000&part=train", "train.hwd")
    os.environ["E2E_TEST_CACHE"] = cache("synth:rcv1?n=2000&part=test", "test.hwd")
TRAIN, TEST = os.environ["E2E_TRAIN_CACHE"], os.environ["E2E_TEST_CACHE"]
DATA = ("--train", TRAIN, "--test", TEST)


def free_port():
    """Returns a TCP port that was free a moment ago. Prefer port 0 where the program accepts it."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def connect(address):
    """Opens a TCP connection to "HOST:PORT"."""
    return socket.create_connection(address.rsplit(":", 1), timeout=LIMIT_SECONDS)
