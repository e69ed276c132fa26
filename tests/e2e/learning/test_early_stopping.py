"""Early stopping, and exporting the best model instead of the last."""

import csv
import json

from support import SwarmTest, cache, hogwild, run

TEST = cache("synth:rcv1?n=1000&part=test", "few-test.hwd")
# With so few rows and so little regularisation, the test loss soon rises.
OVERFITS = ["--train", cache("synth:rcv1?n=2000&part=train", "few.hwd"), "--test", TEST, "--lambda", "1e-7"]


class BestModel(SwarmTest):
    def test_a_run_stops_when_it_no_longer_improves(self):
        nodes = self.start_swarm(2, "--epochs", "300", "--rate", "20000", "--early-stopping", "5", data=OVERFITS)
        report = self.assert_same_result(nodes, accuracy=0.8)
        self.assertEqual(report["result"]["stop_reason"], "early_stopping")
        self.assertLess(report["result"]["epochs"], 100)
        # The exported model must match the best evaluation, which the report names. Check the second node, which did
        # not run the evaluations.
        node = nodes[1]
        rows = list(csv.DictReader((node.out / "val_stats.csv").read_text().splitlines()))
        losses = [float(row["loss"]) for row in rows if int(row["updates"]) >= 2000]
        best = float(rows[report["result"]["best_row"]]["loss"])
        self.assertLessEqual(best, min(losses) * 1.0002)
        self.assertAlmostEqual(best, report["result"]["test_loss"], places=6)
        predicted = hogwild("predict", "--model", node.out / "model.liblinear", "--data", TEST)
        self.assertIn(f"accuracy {100 * report['result']['test_accuracy']:.4f}%", predicted.stderr)

    def test_train_keeps_the_best_model_unless_it_has_a_limit(self):
        for limit in [[], ["--epochs", "40"]]:
            report = self.directory / "report.json"
            table = run("train", *OVERFITS, "--loss", "logistic", "--seed", "1", "--report", report, *limit).stdout
            losses = [float(line.split()[-2]) for line in table.splitlines() if line.endswith("%")]
            self.assertLess(min(losses), losses[-1])
            self.assertAlmostEqual(
                json.loads(report.read_text())["test_loss"], losses[-1] if limit else min(losses), places=4
            )
