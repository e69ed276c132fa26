"""Smoke tests for the scripts in bench/ that parse the program's output."""

import csv
import subprocess
import sys
import unittest
import xml.etree.ElementTree

from support import HAS_SKLEARN, HOGWILD, REPOSITORY, SwarmTest, clean_environment, synthetic_rows


class Bench(SwarmTest):
    def bench(self, tool, *arguments):
        return subprocess.run(
            [sys.executable, REPOSITORY / "bench" / f"{tool}.py", "--hogwild", HOGWILD, *arguments],
            cwd=self.directory,
            capture_output=True,
            text=True,
            timeout=120,
            env=clean_environment(),
            check=False,
        )

    @unittest.skipUnless(HAS_SKLEARN, "scikit-learn is not installed")
    def test_against_peers_compares_objectives_with_other_libraries(self):
        completed = self.bench(
            "against_peers",
            "--only",
            "logistic, L2",
            "--updates",
            "100000",
            self.write("rows.svm", synthetic_rows(1000)),
        )
        self.assertEqual(
            [completed.returncode, completed.stdout.count("| ok |")], [0, 2], completed.stdout + completed.stderr
        )

    def test_a_sweep_writes_a_table_and_charts(self):
        completed = self.bench(
            "sweep",
            "--replicas",
            "2,1",
            "--train",
            "synth:rcv1?n=20000",
            "--epochs",
            "1.5",
            "--rate",
            "30000",
            "--target",
            "0.4",
            "--",
            "--lambda",
            "1e-3",
        )
        self.assertEqual(completed.returncode, 0, completed.stderr)
        with (self.directory / "sweep" / "sweep.csv").open() as file:
            rows = list(csv.DictReader(file))
        self.assertEqual([(row["mode"], row["replicas"]) for row in rows], [("async", "1"), ("async", "2")])
        for row in rows:
            self.assertGreater(float(row["test_accuracy"]), 0.8)
            self.assertGreater(float(row["time_to_target"]), 0)
            self.assertAlmostEqual(float(row["epochs"]), 1.5, delta=0.5)
        page = (self.directory / "sweep" / "sweep.html").read_text()
        charts = page.split("<svg ")[1:]
        self.assertEqual(len(charts), 4)
        for chart in charts:
            xml.etree.ElementTree.fromstring("<svg " + chart.split("</svg>")[0] + "</svg>")
        self.assertNotRegex(page, r"(src|href)=")
        self.assertNotIn("nan", page)

    def test_a_failed_run_is_reported_and_fails_the_sweep(self):
        completed = self.bench("sweep", "--replicas", "1", "--train", "synth:rcv1?n=2000", "--", "--no-such-flag")
        self.assertEqual(completed.returncode, 1)
        self.assertIn("async, 1 node, run 1: node-1 did not start: hogwild: ", completed.stderr)
        self.assertEqual(self.bench("sweep", "--replicas", "none").returncode, 2)
