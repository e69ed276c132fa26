"""A diverged model is written and reported, and the exit code is 1.

tests/daemon/training/divergence_test.cpp tests the thresholds.
"""

import itertools
import json
import random

from support import ANY_PORTS, FILES, SIGTERM, SwarmTest, hogwild, trained

MESSAGE = "training diverged"
# On rows with outliers, steps of the squared loss overshoot. After one epoch, the objective is about 15 times that of
# the zero model.
DIVERGING = ("--loss", "squared", "--epochs", 1, "--seed", 1)


def random_rows(count, label, scale=lambda row, column: 1):
    """Returns lines of svmlight text whose labels do not depend on the ten columns."""
    rng = random.Random(1)
    return [
        f"{label(rng)} " + " ".join(f"{j}:{rng.gauss(0, 1) * scale(row, j):.4g}" for j in range(1, 11)) + "\n"
        for row in range(count)
    ]


def random_target(rng):
    return round(rng.gauss(100, 1), 3)


def outlier_scale(row, column):
    return 1000 if row % 301 == 0 and (row + column) % 3 == 0 else 1


class DivergedRun(SwarmTest):
    def setUp(self):
        super().setUp()
        self.lines = random_rows(12000, random_target, outlier_scale)
        self.rows = self.write("rows.svm", self.lines)

    def test_train_writes_its_files_and_exits_with_1(self):
        model, report = self.directory / "model", self.directory / "report.json"
        completed = hogwild("train", self.rows, *DIVERGING, "--model", model, "--report", report, code=1)
        self.assertEqual((completed.stdout + completed.stderr).count(MESSAGE), 1)
        self.assertTrue(json.loads(report.read_text())["diverged"])
        hogwild("predict", "--model", model, "--data", self.rows)
        self.assertIn(MESSAGE, hogwild("train", self.rows, *DIVERGING, "--log-level", 0, code=1).stderr)

    def test_a_run_that_starts_from_a_bad_model_is_compared_with_that_model(self):
        model = self.directory / "model"
        hogwild("train", self.rows, *DIVERGING, "--model", model, code=1)
        report = trained(self.rows, "--init", model, "--loss", "huber", "--epochs", 1)
        self.assertFalse(report["diverged"])

    def test_training_stops_if_the_sums_overflow(self):
        rows = self.write("huge.svm", random_rows(12000, random_target, lambda row, _: 1 if row % 301 else 3000))
        self.assertIn("values are too large", hogwild("train", rows, *DIVERGING, "--bias=false", code=1).stderr)

    def test_a_node_stops_if_the_sums_overflow_in_either_mode(self):
        for scale, mode in itertools.product([3000, 1e9], ["async", "sync"]):
            lines = random_rows(12000, random_target, lambda row, _, scale=scale: 1 if row % 301 else scale)
            rows = self.write("huge.svm", lines)
            node = self.launch(mode, "--train", rows, *DIVERGING, "--bias=false", "--mode", mode)
            node.assert_ends(1, "values are too large")
            self.assertFalse((node.out / "model.bin").exists())

    def test_all_nodes_and_watch_report_it(self):
        serve = ("--on-finish", "serve")
        nodes = self.start_together(["--train", self.rows, *DIVERGING, *serve], serve)
        for node in nodes:
            self.assertEqual(hogwild("watch", node.http, code=1).stdout.count(MESSAGE), 1)
            self.assertTrue(node.status()["result"]["diverged"])
        for node in nodes:
            node.signal(SIGTERM)
            node.assert_ends(1, "event=diverged")
            self.assertEqual(sorted(file.name for file in node.out.glob("[!.]*")), FILES)
            self.assertTrue(node.report()["result"]["diverged"])
            self.assertIn("<h1>Diverged", (node.out / "report.html").read_text())
            self.assertIn(MESSAGE, hogwild("report", node.out).stdout)

    def test_local_reports_divergence_once(self):
        for mode in ["async", "sync"]:
            completed = hogwild(
                "local", mode, 3, "--train", self.rows, *DIVERGING, "--out", self.directory / mode, code=1
            )
            self.assertEqual(
                (completed.stdout + completed.stderr).count(MESSAGE), 1, completed.stdout + completed.stderr
            )
            self.assertNotIn("without a result", completed.stdout)

    def test_shard_and_split_runs_also_report_divergence(self):
        shards = [self.write(f"part-{i}.svm", self.lines[i::2]) for i in range(2)]
        for node in self.start_together(*[["--shard", "--train", shard, *DIVERGING] for shard in shards]):
            node.assert_ends(1, "event=diverged")
        for node in self.start_swarm(2, "--split", "--train", self.directory / "part-*.svm", *DIVERGING, data=()):
            node.assert_ends(1, "event=diverged")


class HealthyRun(SwarmTest):
    def test_short_runs_exit_with_0_however_bad_their_model_is(self):
        rows = self.write("rows.svm", random_rows(3000, random_target, outlier_scale))
        for limit in [("--updates", 1), ("--updates", 100), ("--epochs", 0.01), ("--max-time", "1ms")]:
            self.assertFalse(trained(rows, "--loss", "squared", *limit)["diverged"])
        short = ("--loss", "squared", "--epochs", 0.9, "--seed", 1)
        self.assertGreater(trained(rows, *short)["objective"], 2 * 0.5)
        hogwild("node", "--train", rows, *short, *ANY_PORTS, "--out", self.directory / "out")

    def test_badly_scaled_data_without_signal_exit_with_0(self):
        for label, losses in [
            (lambda rng: rng.choice([-1, 1]), ["hinge", "logistic", "squared-hinge"]),
            (lambda rng: rng.randrange(5), ["hinge", "logistic", "squared-hinge"]),
            (random_target, ["squared", "huber"]),
        ]:
            rows = self.write("rows.svm", random_rows(2000, label, lambda row, column: 10.0 ** (column - 6)))
            for loss in losses:
                for strength in [0, 1e-4, 1000]:
                    hogwild("train", rows, "--loss", loss, "--lambda", strength, "--epochs", 2, "--seed", 1)
