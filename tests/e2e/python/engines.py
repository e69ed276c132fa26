"""What the tests of Dask and Spark share: their data, and ways to watch and slow down the nodes."""

import contextlib
import os
import pathlib
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from customers import make_customers, np, to_classes
from sklearn.metrics import log_loss

from hogwild import HogwildClassifier
from support import HOGWILD, REPOSITORY, wait_until
from support.markdown import parse_sections, shows
from support.reader import run_python

SETTINGS = {"alpha": 1e-3, "max_iter": 5, "random_state": 0}
X, SCORE = make_customers(12_000, seed=0)
Y = to_classes(SCORE)
NEW_X, NEW_SCORE = make_customers(4000, seed=1)
NEW_Y = to_classes(NEW_SCORE)


def assert_as_good_as_one_machine(model, X=X, y=Y, new_X=NEW_X, new_y=NEW_Y, weights=None, new_weights=None):
    """Checks that the log loss on new rows is within 1 % of that of a local fit with the same parameters."""
    local = HogwildClassifier(**model.get_params()).fit(X, y, weights)
    assert model.classes_.tolist() == local.classes_.tolist()
    losses = [log_loss(new_y, each.predict_proba(new_X), sample_weight=new_weights) for each in (model, local)]
    np.testing.assert_allclose(*losses, rtol=0.01)


def follow_guide(heading, directory):
    """Runs the example in a section of docs/how-to/clusters.md. The engine's working directory is `directory`."""
    (directory / "docs").symlink_to(REPOSITORY / "docs")
    (_, code), (_, excerpt) = parse_sections("docs/how-to/clusters.md")[heading]
    output = run_python(code, {})
    assert shows(output, excerpt), output


class Nodes:
    """Puts a wrapper of the program in `directory`, and finds the nodes that were started through it."""

    def __init__(self, directory):
        self.directory = directory
        self._flags = directory / "flags"
        self._flags.touch()
        wrapper = directory / "hogwild"
        wrapper.write_text(
            f'#!/bin/sh\n[ "$1" = node ] || exec {HOGWILD} "$@"\n'
            f'echo $$ >>{directory}/pids\nexec {HOGWILD} "$@" $(cat {self._flags})\n'
        )
        wrapper.chmod(0o755)
        self.reset()

    def reset(self):
        self.set_flags("")
        (self.directory / "pids").write_text("")

    def set_flags(self, flags):
        """Sets further flags for the nodes that start from now on."""
        self._flags.write_text(flags)

    def list_started(self):
        return [int(pid) for pid in (self.directory / "pids").read_text().split()]

    def list_running(self):
        return [pid for pid in self.list_started() if "--shard" in read_arguments(pid)]

    def are_training(self, count):
        """Returns True if `count` nodes run, and their coordinator has evaluated a model."""
        pids = self.list_running()
        flags = [flag for pid in pids for flag in read_arguments(pid) if flag.startswith("--out=")]
        logs = [log for flag in flags for log in pathlib.Path(flag.removeprefix("--out=")).glob("filtered_logs.txt*")]
        return len(pids) == count and any('"event":"evaluation"' in log.read_text() for log in logs)

    @contextlib.contextmanager
    def while_training(self, count, action, rate=4000):
        """Slows down the next `count` nodes, and calls action(process ids) on another thread when they train."""
        has_ended = threading.Event()

        def watch():
            try:
                wait_until(lambda: has_ended.is_set() or self.are_training(count), "the nodes train", limit=120)
            except Exception:
                interrupt()  # the slow fit could take very long
                raise
            if has_ended.is_set():
                return False
            self.set_flags("")
            action(self.list_running())
            return True

        self.set_flags(f"--rate {rate}")
        with ThreadPoolExecutor(1) as pool:
            watcher = pool.submit(watch)
            try:
                yield
            finally:
                has_ended.set()
                has_acted = watcher.result()
        assert has_acted, "the fit ended before the nodes were seen to train"


def read_arguments(pid):
    """Returns the command line of a process. It is empty if the process has ended."""
    try:
        return pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")
    except OSError:
        return []


def get_parent(pid):
    return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


def interrupt(_pids=()):
    """Does what Ctrl-C does in a notebook, where it reaches no other process."""
    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)


def kill(pid):
    os.kill(pid, signal.SIGKILL)


def kill_executor(pid):
    """Kills the Spark executor that runs the node `pid`."""
    while not any(argument.endswith("ExecutorBackend") for argument in read_arguments(pid)):
        pid = get_parent(pid)
    kill(pid)
