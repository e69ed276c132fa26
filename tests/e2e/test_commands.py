"""Commands of one process: exit codes, messages, files."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import time
import unittest

from swarm import HOGWILD, REPOSITORY, TEST, TRAIN, SwarmTest, clean_environment, needs_tool, run, wait_until


class ExitCodes(SwarmTest):

    def assert_refused(self, code, words, *arguments, **options):
        ended = run(*arguments, **options)
        self.assertEqual(ended.returncode, code, f"{arguments}: {ended.stdout}{ended.stderr}")
        for word in words:
            self.assertIn(word, ended.stderr, arguments)

    def test_wrong_usage_is_2_and_names_flag_value_and_what_is_right(self):
        for arguments, words in [
            (["node", "--lambda", "much"], ["--lambda", "much", "number"]),
            (["node", "--train", "synth:nothing"], ["synth:nothing", "synth:rcv1"]),
            (["train", "--train", "synth:rcv1?n=0"], ["synth:rcv1?n=0", "from 1"]),
            (["data", "info", "synth:rcv1?n=x"], ["synth:rcv1?n=x", "number"]),
        ]:
            with self.subTest(arguments=arguments):
                self.assert_refused(2, words, *arguments)
        self.assert_refused(2, ["HOGWILD_LAMDA"], "node", env=clean_environment(HOGWILD_LAMDA="1"))

    def test_programs_get_a_json_object_per_line(self):
        ended = run("train", "--train", TEST, "--epochs", 3, "--log-format", "json")
        events = [json.loads(line) for line in ended.stdout.splitlines()]
        self.assertEqual([event["event"] for event in events], ["evaluation"] * 3 + ["result"])
        self.assertEqual(events[2]["epoch"], 3)
        self.assertLess(events[3]["objective"], 1)
        for arguments, code, reason in [(["--train", "nowhere"], 3, "nowhere"), (["--epochs", "x"], 2, "--epochs")]:
            ended = run("train", *arguments, "--log-format=json")
            self.assertEqual(ended.returncode, code)
            error = json.loads(ended.stderr)
            self.assertEqual([error["event"], error["command"], error["exit_code"]], ["error", "train", code])
            self.assertIn(reason, error["reason"])

    def test_ends_with_its_parent_if_asked(self):
        for command in [["train"], ["node", "--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0"]]:
            with self.subTest(command[0]):
                shell = subprocess.Popen(
                    ["sh", "-c", '"$@" >/dev/null 2>&1 & echo $!; wait', "sh", HOGWILD, *command, "--train", TEST,
                     "--max-time", "60s", "--exit-with-parent", *([] if command[0] == "train" else ["--out", self.directory / "out"])],
                    stdout=subprocess.PIPE, text=True, env=clean_environment())
                with shell:
                    process = int(shell.stdout.readline())
                    time.sleep(0.5)  # until it has read its options
                    self.assertTrue(os.path.exists(f"/proc/{process}"), "it ended before its parent")
                    shell.kill()
                wait_until(lambda process=process: not os.path.exists(f"/proc/{process}"), "it ended")

    def test_help_and_version_are_0(self):
        for arguments in [["--help"], ["node", "--help"], ["data", "synth", "--help"]]:
            ended = run(*arguments)
            self.assertEqual(ended.returncode, 0)
            self.assertIn("usage: hogwild", ended.stdout)
        commit = r" \([0-9a-f]{7,}(-dirty)?\)" if (REPOSITORY / ".git").exists() and shutil.which("git") else ""
        self.assertRegex(run("--version").stdout, rf"^hogwild \d+\.\d+\.\d+{commit}\n$")

    def test_unusable_data_is_3_with_file_line_and_column(self):
        bad = self.directory / "bad.svm"
        for text, place in [("+1 1:1\n+1 1:x\n", ":2:6"), ("+1 1:1\nabc 1:1\n", ":2:1"), ("+1 1:1 1:2\n", ":1:")]:
            bad.write_text(text)
            for command in [["train", "--train", bad], ["data", "info", bad]]:
                with self.subTest(text=text, command=command[0]):
                    self.assert_refused(3, [f"bad.svm{place}"], *command)
        good = self.directory / "good.svm"
        good.write_text("+1 1:1\n-1 2:1\n")
        for text in ["", "\n\r\n# no row at all\n"]:
            bad.write_text(text)
            self.assert_refused(3, ["bad.svm: no rows"], "train", "--train", bad)
            self.assert_refused(3, ["bad.svm: no rows"], "train", "--train", good, "--test", bad)
        self.assert_refused(3, ["missing.svm"], "train", "--train", self.directory / "missing.svm")

    def test_a_daemon_with_unusable_data_ends_with_3(self):
        bad = self.directory / "bad.svm"
        bad.write_text("+1 1:1\n+1 1:x\n")
        node = self.start("node-1", "--train", bad)
        self.assertEqual(node.end(limit=2), 3, node.log)
        node.await_log("bad.svm:2:6")

    def test_an_unusable_model_is_3_with_file_line_and_column(self):
        model = self.directory / "m"
        rows = self.directory / "rows.svm"
        rows.write_text("1 1:1\n")
        model.write_text("solver_type L2R_LR\nnr_class x\n")
        self.assert_refused(3, [f"{model}:2:10", '"x"', "2 to 65536"], "predict", "--model", model, "--data", rows)

    def test_an_unusable_binary_model_is_3(self):
        model, text = self.directory / "m.bin", self.directory / "m.txt"
        rows = self.directory / "rows.svm"
        rows.write_text("1 1:1\n-1 2:1\n")
        for path in [model, text]:
            ended = run("train", "--train", rows, "--model", path, "--seed", "1", "--threads", "1")
            self.assertEqual(ended.returncode, 0, ended.stderr)
        whole = model.read_bytes()
        self.assertEqual(whole[:4], b"\x89HWM")
        told = [run("predict", "--scores", "--model", path, "--data", rows).stdout for path in [model, text]]
        self.assertEqual(told[0], told[1])
        self.assertEqual(told[0].split()[::2], ["1", "-1"])
        for changed, word in [(whole[:-1], "checksum"), (whole[:20], "ends early"), (whole[:3], "first bytes"),
                              (whole[:50] + b"x" + whole[51:], "checksum"), (whole + b"\0", "checksum"),
                              (whole[:8] + b"\2" + whole[9:], "version 2")]:
            with self.subTest(word=word, size=len(changed)):
                model.write_bytes(changed)
                self.assert_refused(3, [str(model), word], "predict", "--model", model, "--data", rows)

    def test_values_too_large_for_the_sums_end_training_with_1(self):
        rows = self.directory / "rows.svm"
        for value in ["1e30", "2e9"]:
            rows.write_text("+1 1:1 2:0.5\n-1 2:1 3:0.5\n" * 50 + f"+1 3:{value}\n")
            for threads in ["1", "2"]:
                with self.subTest(value=value, threads=threads):
                    # With --l1 columns stay as they are.
                    self.assert_refused(1, [str(rows), "of another size than the rest", "norms up to"], "train", "--train", rows,
                                        "--threads", threads, "--l1", "1e-9")
                    self.assertEqual(run("train", "--train", rows, "--threads", threads).returncode, 0)

    def test_what_cannot_be_written_is_1_and_said_before_the_work(self):
        rows = self.directory / "rows.svm"
        rows.write_text("1 1:1\n-1 2:1\n")
        nowhere = self.directory / "missing" / "m"
        for flag in ["--model", "--report"]:
            self.assert_refused(1, [str(nowhere)], "train", "--train", self.directory / "not read yet", flag, nowhere)
        model = self.directory / "m"
        self.assertEqual(run("train", "--train", rows, "--model", model).returncode, 0)
        self.assert_refused(1, [str(nowhere)], "predict", "--model", model, "--data", rows, "--output", nowhere)
        # A device is written to; nothing takes its place.
        full = self.directory / "full"
        full.symlink_to("/dev/full")
        self.assert_refused(1, [str(full), "No space"], "predict", "--model", model, "--data", rows, "--output", full)
        self.assert_refused(1, [str(full), "No space"], "train", "--train", rows, "--model", full)
        self.assertTrue(full.is_symlink())

    def test_rows_before_a_bad_one_are_predicted_and_no_file_is_left(self):
        model, rows, output = (self.directory / name for name in ["m", "rows.svm", "out"])
        rows.write_text("1 1:1\n-1 2:1\n")
        self.assertEqual(run("train", "--train", rows, "--model", model).returncode, 0)
        rows.write_text("1 1:1\n-1 2:1\n1 1:x\n")
        self.assert_refused(3, ["rows.svm:3:5", '"x"'], "predict", "--model", model, "--data", rows, "--output", output)
        self.assertEqual(sorted(path.name for path in self.directory.glob("out*")), [])

    def test_a_port_that_is_taken_is_named(self):
        first = self.start("node-1", "--mode", "idle")
        second = run("node", "--gossip", "127.0.0.1:0", "--http", first.http)
        self.assertEqual(second.returncode, 1, second.stderr)
        self.assertIn(first.http, second.stderr)


class OneMachine(SwarmTest):

    def test_a_model_is_trained_and_used(self):
        model, report, labels = (self.directory / name for name in ["m", "r.json", "labels"])
        trained = run("train", "--train", "synth:rcv1?n=20000", "--test", "synth:rcv1", "--threads", "1", "--epochs", "3",
                      "--model", model, "--report", report)
        self.assertEqual(trained.returncode, 0, trained.stderr)
        facts = json.loads(report.read_text())
        for key in ["load_s", "train_s", "updates", "nonzeros", "test_accuracy", "test_loss", "objective", "threads",
                    "epochs"]:
            self.assertIn(key, facts)
        self.assertEqual(facts["updates"], 60000)
        self.assertGreater(facts["test_accuracy"], 0.9)

        predicted = run("predict", "--model", model, "--data", "synth:rcv1", "--output", labels)
        self.assertEqual(predicted.returncode, 0, predicted.stderr)
        self.assertEqual(len(labels.read_text().splitlines()), 23149)
        accuracy = float(re.search(r"ccuracy\D*([\d.]+)", predicted.stdout + predicted.stderr).group(1)) / 100
        self.assertAlmostEqual(accuracy, facts["test_accuracy"], places=4)

    @needs_tool("liblinear-predict")
    def test_liblinear_reads_the_model_and_agrees(self):
        model, rows, ours, theirs = (self.directory / name for name in ["m", "t.svm", "ours", "theirs"])
        self.assertEqual(run("train", "--train", TRAIN, "--bias", "--model", model).returncode, 0)
        self.assertEqual(run("data", "convert", TEST, rows).returncode, 0)
        self.assertEqual(run("predict", "--model", model, "--data", rows, "--output", ours).returncode, 0)
        subprocess.run(["liblinear-predict", rows, model, theirs], check=True, capture_output=True, timeout=60)
        self.assertEqual([float(line) for line in ours.read_text().split()],
                         [float(line) for line in theirs.read_text().split()])

    def test_the_synthetic_sets_are_those_of_the_specification(self):
        for part, digest in [("train", "d95985f75c478e9d161629b81d0a25ffc87d1d5ca3601ea54be1c177888d930f"),
                             ("test", "e0ec334fef15f92232efd668a3c3905702cd38f644e26468f16c391391821c6c")]:
            ended = run("data", "synth", f"synth:rcv1?n=1000&part={part}")
            self.assertEqual(ended.returncode, 0, ended.stderr)
            self.assertEqual(hashlib.sha256(ended.stdout.encode()).hexdigest(), digest)

    def test_info_tells_what_a_set_holds_in_both_forms(self):
        text = dict(line.split(maxsplit=1) for line in run("data", "info", TEST).stdout.splitlines())
        facts = json.loads(run("data", "info", "--json", TEST).stdout)
        for key in ["rows", "nonzeros", "features", "labels", "positive", "fingerprint"]:
            self.assertIn(key, text)
            self.assertIn(key, facts)
        self.assertEqual(facts["rows"], 2000)
        self.assertEqual(text["fingerprint"], facts["fingerprint"])

    def test_a_converted_set_is_the_same_set(self):
        packed = self.directory / "c.svm.gz"
        self.assertEqual(run("data", "convert", TEST, packed).returncode, 0)
        self.assertEqual(packed.read_bytes()[:2], b"\x1f\x8b")
        self.assertEqual(json.loads(run("data", "info", "--json", packed).stdout)["fingerprint"],
                         json.loads(run("data", "info", "--json", TEST).stdout)["fingerprint"])


if __name__ == "__main__":
    unittest.main()
