"""Paths, time limits, and functions that run the program under test."""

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
SHARED_DATA = REPOSITORY.parent / "shared" / "data"
NOBODY = 65534
SIGKILL, SIGTERM, SIGINT, SIGHUP = signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP
AT_ONCE = 2  # seconds for what waits for nothing
LIMIT_SECONDS = 60  # of any single wait; a loaded machine is slow

# Of nodes that a test kills, too, the tokens are gone at the end.
RUNTIME = tempfile.TemporaryDirectory(prefix="hogwild-e2e-runtime-")
os.environ["XDG_RUNTIME_DIR"] = RUNTIME.name
# Shell commands find the program under test as `hogwild`. Some tools are in directories that only root has on the PATH.
pathlib.Path(RUNTIME.name, "bin").mkdir()
pathlib.Path(RUNTIME.name, "bin", "hogwild").symlink_to(HOGWILD.resolve())
os.environ["PATH"] = f"{RUNTIME.name}/bin:{os.environ['PATH']}:/usr/sbin:/sbin"

ANY_PORTS = ("--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0")
IDLE = ("--mode", "idle", "--log-level", 2)
ENDLESS = ("--rate", 4000, "--max-time", "10m")  # needs little CPU, and lasts until the test ends it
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


def clean_environment(**more):
    """The environment without HOGWILD_* of whoever runs the tests.

    The nodes of tests that run at the same time are of different clusters: a swarm looks for its dead members where they were, and
    their ports may be those of another test by then.
    """
    kept = {key: value for key, value in os.environ.items() if not key.startswith("HOGWILD_")}
    return {**kept, "HOGWILD_CLUSTER": f"tests-{os.getpid()}", **more}


def wait_until(condition, what, limit=LIMIT_SECONDS):
    """The first true value of condition(), asked again and again."""
    end = time.monotonic() + limit
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {limit} s: {what}")
        time.sleep(0.02)


def run(*arguments, limit=LIMIT_SECONDS, **options):
    """Runs `hogwild ARGUMENTS...` to its end."""
    usual = {"env": clean_environment(), "text": True, **({} if "input" in options else {"stdin": subprocess.DEVNULL})}
    return subprocess.run(
        [HOGWILD, *map(str, arguments)], capture_output=True, timeout=limit, check=False, **usual | options
    )


def hogwild(*arguments, code=0, **options):
    """Like run(), and checks the exit code."""
    ended = run(*arguments, **options)
    assert ended.returncode == code, f"{arguments} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}"
    return ended


def trained(*arguments):
    """The report of `hogwild train ARGUMENTS...`."""
    return json.loads(hogwild("train", *arguments, "--report", "-").stdout)


def shell(command):
    """What a shell command prints. It must succeed."""
    ended = subprocess.run(
        command, shell=True, capture_output=True, text=True, timeout=LIMIT_SECONDS, env=clean_environment(), check=False
    )
    assert ended.returncode == 0, f"{command}\n{ended.stdout}{ended.stderr}"
    return ended.stdout


def synthetic_rows(count, part="train"):
    """Lines of svmlight text."""
    return hogwild("data", "synth", f"synth:rcv1?n={count}&part={part}").stdout.splitlines(keepends=True)


def cache(source, name):
    """A cache of the rows of `source`, which is mapped: making them would take each daemon a second."""
    path = pathlib.Path(CACHES.name) / name
    hogwild("data", "convert", source, path)
    return str(path)


CACHES = tempfile.TemporaryDirectory(prefix="hogwild-e2e-caches-")
# Small enough to be quick, large enough to train on.
TRAIN = cache("synth:rcv1?n=20000&part=train", "train.hwd")
TEST = cache("synth:rcv1?n=2000&part=test", "test.hwd")
DATA = ("--train", TRAIN, "--test", TEST)


def free_port():
    """A TCP port that was free a moment ago; whoever takes it must be ready to fail and ask again."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def connect(address):
    return socket.create_connection(address.rsplit(":", 1), timeout=LIMIT_SECONDS)
