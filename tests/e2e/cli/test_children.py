"""No child outlives its program, however the program ends and whatever the child is doing."""

import contextlib
import os
import pathlib
import subprocess
import sys
from signal import SIGSTOP

import pytest

from support import ENDLESS, REPOSITORY, SIGKILL, SIGTERM, TEST, clean_environment, wait_until
from support.process import has_exited, list_children


def assert_all_exit(pids):
    try:
        wait_until(lambda: all(has_exited(pathlib.Path(f"/proc/{pid}")) for pid in pids), "the children have exited")
    except AssertionError:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, SIGKILL)
        raise


def freeze(swarm, pid):
    """Stops a process for good.

    The kernel resumes a stopped process group that loses its last parent in the session. A child of the test joins the
    group to prevent that.
    """
    companion = swarm.enter(subprocess.Popen(["sleep", "600"], process_group=os.getpgid(pid)))
    swarm.defer(companion.kill)
    os.kill(pid, SIGSTOP)
    wait_until(lambda: "State:\tT" in pathlib.Path(f"/proc/{pid}/status").read_text(), "the process has stopped")


@pytest.mark.parametrize("signal", [SIGTERM, SIGKILL], ids=["terminated", "killed"])
@pytest.mark.parametrize("is_wrapped", [False, True], ids=["direct", "wrapped"])
def test_a_stopped_parquet_reader_ends_with_its_node(swarm, monkeypatch, signal, is_wrapped):
    pa, pq = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    rows = swarm.directory / "rows.parquet"
    pq.write_table(pa.table({"x": range(100), "label": [0, 1] * 50}), rows)
    if is_wrapped:
        swarm.write("python3", f'#!/bin/sh\n"{sys.executable}" "$@"\nexit $?\n').chmod(0o700)
        monkeypatch.setenv("PATH", str(swarm.directory), prepend=":")

    node = swarm.start("node", rows, "--split", "--expect", 2)
    node.await_status(lambda s: s["node"]["wait_reason"] == "more_nodes", "the node has opened its file")
    (child,) = list_children(node.process.pid)
    (reader,) = list_children(child) if is_wrapped else [child]
    freeze(swarm, reader)

    node.signal(signal)
    assert_all_exit([child, reader])


def test_a_stopped_node_ends_when_local_is_killed(swarm):
    environment = clean_environment(TMPDIR=str(swarm.directory), HOGWILD_CLUSTER="")
    local = swarm.spawn("local", 2, "--train", TEST, *ENDLESS, env=environment, cwd=swarm.directory)
    assert any("http://" in line for line in local.stdout)
    first, second = list_children(local.pid)
    freeze(swarm, second)

    local.kill()
    assert_all_exit([first, second])


@pytest.mark.extended
def test_a_prediction_ends_when_python_is_killed(swarm):
    pytest.importorskip("sklearn")
    model = swarm.directory / "model"
    os.mkfifo(model)
    code = "import sys; from hogwild._program import run_program; run_program(sys.argv[1:])"
    environment = clean_environment(PYTHONPATH=str(REPOSITORY / "python"))
    python = swarm.enter(subprocess.Popen([sys.executable, "-c", code, "predict", model, TEST], env=environment))
    swarm.defer(python.kill)

    with model.open("w"):  # The program has opened the pipe, and now waits for a model.
        (program,) = list_children(python.pid)
        python.kill()
        assert_all_exit([program])


@pytest.mark.parametrize(("script", "code"), [("true", 0), ("exit 3", 3), ("setsid sleep 6000 &", 1)])
def test_a_step_of_the_tests_fails_if_it_leaves_a_process_behind(script, code):
    command = [sys.executable, REPOSITORY / "tests/support/check_orphans.py", "--grace=0", "sh", "-c", script]
    completed = subprocess.run(command, capture_output=True, text=True, check=False)
    assert completed.returncode == code
    assert ("was left behind" in completed.stderr) == ("sleep" in script)
