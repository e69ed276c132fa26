"""Single-process commands, in cases that a transcript cannot express: signals, terminals, memory and binary input."""

import fcntl
import functools
import os
import pathlib
import re
import shlex
import shutil
import signal
import struct
import subprocess
import sys
from array import array

import pytest

from hogwild._program import create_memory_file
from support import (
    ANY_PORTS,
    HOGWILD,
    LIMIT_SECONDS,
    REPOSITORY,
    SGD,
    SIGHUP,
    SIGINT,
    SIGTERM,
    TEST,
    clean_environment,
    hogwild,
    needs_root,
    shell,
    synthetic_rows,
    wait_until,
)
from support.process import has_exited
from support.terminal import Terminal

ROWS = "".join(f"{1 if i % 2 else -1} {i % 2 + 1}:1 {i % 7 + 3}:0.5\n" for i in range(3000))


@pytest.fixture
def data(swarm):
    return swarm.write("data.svm", ROWS)


@pytest.fixture
def model(swarm):
    return swarm.directory / "model"


@pytest.fixture
def endless(data):
    """Returns the arguments of a training that lasts until the test ends it."""
    return ["train", data, *SGD, "--epochs", "1000000"]


@pytest.fixture(
    params=[pytest.param(LIMIT_SECONDS, id="eventually"), pytest.param(2, id="at-once", marks=pytest.mark.timing)]
)
def exit_seconds(request):
    """Returns the time that a process may take to exit after a signal."""
    return request.param


def test_a_signal_terminates_each_command_and_leaves_no_file(swarm, data, model, exit_seconds):
    hogwild("train", data, "--model", model, *SGD, "--epochs", 1)
    for number in [SIGINT, SIGTERM, SIGHUP]:
        for command in [
            "predict --model model --data - --output labels",
            "data convert - c.svm.gz",
            "train - --model m",
        ]:
            process = swarm.spawn(*command.split(), cwd=swarm.directory)
            print(2 * ROWS, file=process.stdin, flush=True)  # overfills the pipe, so blocks until it is read
            process.send_signal(number)
            assert process.wait(exit_seconds) == 128 + number, command
    assert sorted(os.listdir(swarm.directory)) == ["data.svm", "model"]


def test_ctrl_c_saves_the_current_model_and_reports_what_was_saved(swarm, model, endless, exit_seconds):
    for arguments, message in [
        (["train", "-", "--model", model], "nothing was saved"),
        (endless, "the model was not saved"),
        ([*endless, "--model", model], f"{model} contains the model trained so far"),
    ]:
        process = swarm.spawn(*arguments)
        if "-" in arguments:
            print(2 * ROWS, file=process.stdin, flush=True)  # overfills the pipe, so blocks until it is read
        else:
            wait_until(lambda lines=process.stdout: " 100.00 " in lines.readline(), "100 epochs are done")
        process.send_signal(SIGINT)
        assert message in process.communicate(timeout=exit_seconds)[1]
        assert [process.returncode, model.exists()] == [130, "so far" in message]


def deliver(process, number):
    """Sends a signal and waits for its delivery, so that the kernel cannot merge it with the next signal."""
    process.send_signal(number)
    status = pathlib.Path(f"/proc/{process.pid}/status")
    while process.poll() is None and not re.search(r"ShdPnd:\s*0+\n", status.read_text()):
        os.sched_yield()


@pytest.mark.extended(except_for=["term-term-local", "term-int-train"])
@pytest.mark.parametrize(
    "command", [["train"], ["local", 2, "--first-port", 0, "--rate", 4000]], ids=["train", "local"]
)
@pytest.mark.parametrize(
    ("first", "second"),
    [
        pytest.param(SIGTERM, SIGTERM, id="term-term"),
        pytest.param(SIGTERM, SIGINT, id="term-int"),
        pytest.param(SIGINT, SIGTERM, id="int-term"),
        pytest.param(SIGHUP, SIGHUP, id="hup-hup"),
        pytest.param(SIGINT, SIGINT, id="int-duplicate", marks=pytest.mark.timing),
    ],
)
def test_two_signals_do_not_lose_the_model(swarm, data, command, first, second):
    out = swarm.directory / "out"
    process = swarm.spawn(*command, "--train", data, *SGD, "--epochs", 1000000, "--out", out)
    assert any("train_loss" in line for line in process.stdout)
    deliver(process, first)
    deliver(process, second)
    output = process.communicate(timeout=LIMIT_SECONDS)
    assert process.returncode in (128 + first, 128 + second), output
    assert list(out.rglob("model.bin")), output


@pytest.mark.parametrize("name", ["train", "local", "node", "serve"])
def test_sigint_is_ignored_if_it_was_ignored_at_the_start(swarm, data, model, name):
    job = ["--train", data, *SGD, "--epochs", 1000000, "--out", swarm.directory / "out"]
    hogwild("train", data, "--model", model)
    arguments, is_running = {
        "train": (job, "train_loss"),
        "local": ([2, "--first-port", 0, "--rate", 4000, *job], "train_loss"),
        "node": ([*ANY_PORTS, "--rate", 4000, *job], "event=evaluation"),
        "serve": ([model, "--http", "127.0.0.1:0"], "/v1/predict"),
    }[name]
    ignore_sigint = functools.partial(signal.signal, SIGINT, signal.SIG_IGN)
    process = swarm.spawn(name, *arguments, stderr=subprocess.STDOUT, preexec_fn=ignore_sigint)
    assert any(is_running in line for line in process.stdout)

    # The first signal that has an effect sets the exit code.
    deliver(process, SIGINT)
    deliver(process, SIGTERM)
    output = process.communicate(timeout=LIMIT_SECONDS)
    assert process.returncode == (0 if name == "serve" else 128 + SIGTERM), output


@pytest.mark.timing
@needs_root
@pytest.mark.parametrize("number", [SIGINT, SIGTERM])
def test_pid_1_of_a_container_can_be_stopped_by_a_signal(endless, number):
    with subprocess.Popen(
        ["unshare", "--pid", "--kill-child", HOGWILD, *endless],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        env=clean_environment(),
    ) as outer:
        outer.stdout.readline()  # wait until training has started
        os.kill(int(pathlib.Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), number)
        assert outer.wait(2) == 128 + number


@pytest.mark.parametrize("command", [["train"], ["node", *ANY_PORTS]])
def test_exit_with_parent_exits_when_the_parent_dies(swarm, command):
    arguments = [HOGWILD, *command, "--train", TEST, *SGD, "--max-time", "10m", "--exit-with-parent"]
    with subprocess.Popen(
        ["sh", "-c", '"$@" >/dev/null 2>&1 & echo $!; wait', "sh", *arguments],
        stdout=subprocess.PIPE,
        env=clean_environment(),
        cwd=swarm.directory,
    ) as parent:
        process = pathlib.Path(f"/proc/{int(parent.stdout.readline())}")
        wait_until(lambda: len(os.listdir(process / "task")) > 2, "its threads have started")
        assert process.exists(), "the process exited before its parent"
        parent.kill()
    wait_until(lambda: has_exited(process), "the process has exited")


def test_the_version_includes_the_commit():
    commit = r" \([0-9a-f]{7,}(-dirty)?\)" if (REPOSITORY / ".git").exists() and shutil.which("git") else ""
    assert re.search(rf"^hogwild \d+\.\d+\.\d+{commit}\n$", hogwild("--version").stdout)


def test_loading_progress_is_shown_only_on_a_terminal_and_is_erased_afterwards(swarm):
    rows = swarm.write("rows.svm", synthetic_rows(3000))
    gate = swarm.directory / "gate"
    # The input of both commands stays open until the terminal has shown the progress.
    pipeline = f"(cat {rows}; flock --shared {gate} true) | hogwild data info -"
    with gate.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        piped = swarm.spawn("data", "info", "-")
        print(rows.read_text(), end="", file=piped.stdin, flush=True)  # blocks until it is read
        terminal = swarm.enter(Terminal(["sh", "-c", f"{pipeline} >/dev/null"]))
        terminal.await_text(r"\rloading  [\d.]+ .B, .*B/s.*\x1b\[K")
    assert terminal.end() == 0
    assert terminal.read().endswith("\r\x1b[K")
    stdout, stderr = piped.communicate(timeout=LIMIT_SECONDS)
    assert re.match(r"name .*\nrows 3000\n", stdout)
    assert stderr == ""


def test_a_long_prediction_shows_a_bar_that_fits_the_terminal(swarm):
    rows = [f"{row % 2},{row % 7}\n" for row in range(400_000)]
    for name, lines in [("rows.csv", ["label,x\n", *rows]), ("rows.svm", [r.replace(",", " 1:") for r in rows])]:
        data, model, pipe = swarm.write(name, lines), swarm.directory / "model", swarm.directory / f"{name}.out"
        hogwild("train", swarm.write(f"few-{name}", lines[:100]), "--model", model)
        os.mkfifo(pipe)  # the prediction cannot end before the test has read it
        command = f"exec hogwild predict {model} {data} --threads 1 > {pipe}"
        with Terminal(["sh", "-c", command], columns=50) as terminal, pipe.open() as predictions:
            line = terminal.await_text(r"\r(predicting \[#+-*\] +\d+ %.*?)\x1b\[K")[1]
            assert len(line) < 50
            assert len(predictions.readlines()) == len(rows)
            assert terminal.end() == 0
            assert re.search(r"\r\x1b\[K\x1b\[1m(accuracy|RMSE)", terminal.read())


@pytest.mark.slow
def test_peak_memory_is_close_to_the_documented_estimate(swarm):
    """The check that refuses oversized models relies on this estimate. See "Memory" in docs/reference/data.md."""
    features = 1_000_000
    model = swarm.directory / "m.bin"
    rows = swarm.write(
        "rows.svm",
        [f"{row % 2} " + " ".join(f"{250 * row + i + 1}:0.06" for i in range(250)) + "\n" for row in range(4000)],
    )
    row_bytes = features * (8 + 8 + 8)  # each feature occurs once: an entry, its id, its mean square
    overhead_bytes = 50 << 20  # the program itself and the allocator's reserves
    # A child inherits its parent's peak RSS, so start it from a small process.
    measure = "from resource import *; import os, sys; assert not os.system(sys.argv[1]); print(getrusage(RUSAGE_CHILDREN).ru_maxrss)"
    for threads in [1, 2]:
        train = f"hogwild train {rows} --threads {threads} --solver sgd --epochs 2 --log-level 0 --model {model}"
        peak = 1024 * int(shell(shlex.join([sys.executable, "-S", "-c", measure, train])).split()[-1])
        documented_bytes = features * (72 + 16 * threads)
        assert documented_bytes / 2 < peak < documented_bytes + row_bytes + overhead_bytes, (threads, peak)


def test_a_row_file_from_another_program_is_equivalent_to_text(swarm):
    lines = synthetic_rows(3000)
    lengths, features, values, labels = array("I"), array("I"), array("f"), array("d")
    for label, *entries in map(str.split, lines):
        labels.append(float(label))
        features.extend(int(entry.split(":")[0]) - 1 for entry in entries)
        values.extend(float(entry.split(":")[1]) for entry in entries)
        lengths.append(len(entries))
    header = struct.pack("<8sI2HQ4I", b"\x89HWD\r\n\x1a\n", 13, 0, 0, 0, 0, 1, 0, 0)
    blocks, no_checksum = struct.pack("<3I", len(labels), len(values), 0), bytes(8)
    content = b"".join([header, blocks, no_checksum, lengths, features, values, labels, no_checksum])
    text, binary, model = swarm.write("t.svm", lines), swarm.write("t.hwd", content), swarm.directory / "m"
    training = ["--seed", 1, "--threads", 1, *SGD, "--epochs", 2, "--model"]
    hogwild("train", text, "--test", text, *training, model)
    with create_memory_file(content) as rows:
        source = f"/dev/fd/{rows.fileno()}"
        assert (
            hogwild("train", source, "--test", source, *training, "-", pass_fds=[rows.fileno()], text=False).stdout
            == model.read_bytes()
        )
    from_text, from_binary = (hogwild("predict", "--model", model, "--data", data).stdout for data in (text, binary))
    assert from_text == from_binary
    from_text, from_binary = (hogwild("data", "info", data).stdout.split("\n")[1:] for data in (text, binary))
    assert from_text == from_binary
    assert (
        b"must be the only input, and must be a regular, uncompressed file"
        in hogwild("train", "-", input=content, text=False, code=3).stderr
    )
