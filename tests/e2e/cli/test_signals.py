"""Single-process commands, in cases that a transcript cannot express: signals, terminals, memory and binary input."""

import os
import pathlib
import shlex
import shutil
import signal
import struct
import subprocess
import sys
from array import array

import pytest

from support import (
    ANY_PORTS,
    AT_ONCE,
    HOGWILD,
    REPOSITORY,
    SIGHUP,
    SIGINT,
    SIGTERM,
    TEST,
    TRAIN,
    SwarmTest,
    clean_environment,
    hogwild,
    needs_root,
    scaled,
    shell,
    synthetic_rows,
    wait_until,
)
from support.terminal import Terminal

signal.signal(SIGHUP, signal.SIG_DFL)  # undo `nohup`, because child processes would inherit the ignored signal
ROWS = "".join(f"{1 if i % 2 else -1} {i % 2 + 1}:1 {i % 7 + 3}:0.5\n" for i in range(3000))


def has_exited(process):
    """Returns true if the process with this /proc directory is gone or a zombie. Not every container reaps orphans."""
    try:
        return "State:\tZ" in (process / "status").read_text()
    except OSError:
        return True


@pytest.mark.timing
class Termination(SwarmTest):
    def setUp(self):
        super().setUp()
        self.data, self.model = self.write("data.svm", ROWS), self.directory / "model"
        self.endless = ["train", self.data, "--epochs", "1000000"]

    def test_a_signal_terminates_each_command_and_leaves_no_file(self):
        hogwild("train", self.data, "--model", self.model, "--epochs", 1)
        for number in [SIGINT, SIGTERM, SIGHUP]:
            for command in [
                "predict --model model --data - --output labels",
                "data convert - c.svm.gz",
                "train - --model m",
            ]:
                process = self.spawn(*command.split(), cwd=self.directory)
                print(2 * ROWS, file=process.stdin, flush=True)  # overfills the pipe, so blocks until it is read
                process.send_signal(number)
                self.assertEqual(process.wait(scaled(AT_ONCE)), 128 + number, command)
        self.assertEqual(sorted(os.listdir(self.directory)), ["data.svm", "model"])

    def test_ctrl_c_saves_the_current_model_and_reports_what_was_saved(self):
        for arguments, message in [
            (["train", "-", "--model", self.model], "nothing was saved"),
            (self.endless, "the model was not saved"),
            ([*self.endless, "--model", self.model], f"{self.model} has the model so far"),
        ]:
            process = self.spawn(*arguments)
            if "-" in arguments:
                process.stdin.write(2 * ROWS)  # overfills the pipe, so blocks until it is read
            else:
                wait_until(lambda lines=process.stdout: " 100.00 " in lines.readline(), "the first epoch is done")
            process.send_signal(SIGINT)
            self.assertIn(message, process.communicate(timeout=scaled(AT_ONCE))[1])
            self.assertEqual([process.returncode, self.model.exists()], [130, "so far" in message])

    @pytest.mark.system
    @needs_root
    def test_pid_1_of_a_container_can_be_stopped_by_a_signal(self):
        for number in [SIGINT, SIGTERM]:
            with subprocess.Popen(
                ["unshare", "--pid", "--kill-child", HOGWILD, *self.endless],
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                env=clean_environment(),
            ) as outer:
                outer.stdout.readline()  # wait until training has started
                os.kill(int(pathlib.Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), number)
                self.assertEqual(outer.wait(scaled(AT_ONCE)), 128 + number)

    def test_exit_with_parent_exits_when_the_parent_dies(self):
        for command in [["train"], ["node", *ANY_PORTS]]:
            arguments = [HOGWILD, *command, "--train", TEST, "--max-time", "60s", "--exit-with-parent"]
            with subprocess.Popen(
                ["sh", "-c", '"$@" >/dev/null 2>&1 & echo $!; wait', "sh", *arguments],
                stdout=subprocess.PIPE,
                env=clean_environment(),
                cwd=self.directory,
            ) as parent:
                process = pathlib.Path(f"/proc/{int(parent.stdout.readline())}")
                wait_until(lambda process=process: len(os.listdir(process / "task")) > 2, "its threads have started")
                self.assertTrue(process.exists(), "the process exited before its parent")
                parent.kill()
            wait_until(lambda: has_exited(process), "the process has exited", limit=30)

    def test_a_cache_truncated_during_training_is_reported_with_exit_code_3(self):
        shrinking = shutil.copy(TRAIN, self.directory)
        process = self.spawn("train", shrinking, "--epochs", 1000000)
        process.stdout.readline()  # wait until training has started
        os.truncate(shrinking, 5000)
        self.assertIn("train.hwd: the file was truncated", process.communicate(timeout=scaled(AT_ONCE))[1])
        self.assertEqual(process.returncode, 3)


class InputAndResources(SwarmTest):
    def test_the_version_includes_the_commit(self):
        commit = r" \([0-9a-f]{7,}(-dirty)?\)" if (REPOSITORY / ".git").exists() and shutil.which("git") else ""
        self.assertRegex(hogwild("--version").stdout, rf"^hogwild \d+\.\d+\.\d+{commit}\n$")

    def test_loading_progress_is_shown_only_on_a_terminal_and_is_erased_afterwards(self):
        rows = self.write("rows.svm", synthetic_rows(3000))
        slow_pipeline = f"(head -n 2999 {rows}; sleep 0.7; tail -n 1 {rows}) | hogwild data info -"
        with Terminal(["sh", "-c", f"{slow_pipeline} >/dev/null"]) as terminal:
            self.assertEqual(terminal.end(), 0)
            self.assertRegex(terminal.read(), r"\rloading  [\d.]+ .B, .*B/s.*\x1b\[K(?s:.*)\r\x1b\[K$")
        self.assertRegex(shell(f"{slow_pipeline} 2>&1"), r"\Aname .*\nrows 3000\n")

    def test_a_long_prediction_shows_a_bar_that_fits_the_terminal(self):
        rows = [f"{row % 2},{row % 7}\n" for row in range(400_000)]
        for name, lines in [("rows.csv", ["label,x\n", *rows]), ("rows.svm", [r.replace(",", " 1:") for r in rows])]:
            data, model, pipe = self.write(name, lines), self.directory / "model", self.directory / f"{name}.out"
            hogwild("train", self.write(f"few-{name}", lines[:100]), "--model", model)
            os.mkfifo(pipe)  # the prediction cannot end before the test has read it
            command = f"exec hogwild predict {model} {data} --threads 1 > {pipe}"
            with Terminal(["sh", "-c", command], columns=50) as terminal, pipe.open() as predictions:
                line = terminal.await_text(r"\r(predicting \[#+-*\] +\d+ %.*?)\x1b\[K")[1]
                self.assertLess(len(line), 50)
                self.assertEqual(len(predictions.readlines()), len(rows))
                self.assertEqual(terminal.end(), 0)
                self.assertRegex(terminal.read(), r"\r\x1b\[K(accuracy|RMSE)")

    def test_help_is_wrapped_to_the_terminal(self):
        for columns in [80, 110]:
            with Terminal([HOGWILD, "train", "--help"], columns=columns) as terminal:
                self.assertEqual(terminal.end(), 0)
                self.assertIn(max(map(len, terminal.read().splitlines())), range(columns - 5, columns + 1))

    def test_peak_memory_is_close_to_the_documented_estimate(self):
        """The check that refuses oversized models relies on this estimate. See "Memory" in docs/data.md."""
        features = 1_000_000
        rows = self.write(
            "rows.svm",
            [f"{row % 2} " + " ".join(f"{250 * row + i + 1}:0.06" for i in range(250)) + "\n" for row in range(4000)],
        )
        row_bytes = features * (8 + 8 + 8)  # each feature occurs once: an entry, its id, its mean square
        overhead_bytes = 50 << 20  # the program itself and the allocator's reserves
        # A child inherits its parent's peak RSS, so start it from a small process.
        measure = "from resource import *; import os, sys; assert not os.system(sys.argv[1]); print(getrusage(RUSAGE_CHILDREN).ru_maxrss)"
        for threads in [1, 2]:
            train = f"hogwild train {rows} --threads {threads} --epochs 2 --log-level 0 --model {self.directory}/m.bin"
            peak = 1024 * int(shell(shlex.join([sys.executable, "-S", "-c", measure, train])))
            documented_bytes = features * (72 + 16 * threads)
            self.assertTrue(
                documented_bytes / 2 < peak < documented_bytes + row_bytes + overhead_bytes, (threads, peak)
            )

    def test_binary_csr_input_is_equivalent_to_text(self):
        lines = synthetic_rows(3000)
        starts, features, values, labels = array("Q", [0]), array("I"), array("f"), array("f")
        for label, *entries in map(str.split, lines):
            labels.append(float(label))
            features.extend(int(entry.split(":")[0]) - 1 for entry in entries)
            values.extend(float(entry.split(":")[1]) for entry in entries)
            starts.append(len(features))
        content = b"".join(
            [b"\x89HWR\r\n\x1a\n", struct.pack("<3Q", len(labels), len(values), 0), starts, features, values, labels]
        )
        text, binary, model = self.write("t.svm", lines), self.write("t.csr", content), self.directory / "m"
        training = ["--seed", 1, "--threads", 1, "--epochs", 2, "--model"]
        hogwild("train", text, "--test", text, *training, model)
        with open(os.memfd_create("rows"), "w+b", 0) as rows:
            rows.write(content)
            source = f"/dev/fd/{rows.fileno()}"
            self.assertEqual(
                hogwild("train", source, "--test", source, *training, "-", pass_fds=[rows.fileno()]).stdout,
                model.read_text(),
            )
        self.assertEqual(*(hogwild("predict", "--model", model, "--data", data).stdout for data in (text, binary)))
        self.assertEqual(*(hogwild("data", "info", data).stdout.split("\n")[1:] for data in (text, binary)))
        self.assertIn(
            b"must be the only DATA, in a regular, uncompressed file",
            hogwild("train", "-", input=content, text=False, code=3).stderr,
        )
