"""Evaluation metrics and probabilities, with `hogwild train` and on a cluster."""

import json
import math
import random
import statistics

from support import SIGTERM, SwarmTest, hogwild, trained


def generate_rows(count, seed, positive_rate):
    """Returns svmlight text with two imbalanced classes. 20 of the 120 features are noisy predictors of the class."""
    rng = random.Random(seed)
    lines = []
    for _ in range(count):
        is_positive = rng.random() < positive_rate
        ids = {
            rng.randrange(1, 11) + (10 if rng.random() < 0.3 else 0)
            if is_positive and rng.random() < 0.8
            else rng.randrange(11, 31)
            for _ in range(4)
        }
        ids |= {31 + rng.randrange(90) for _ in range(6)}
        lines.append(("1" if is_positive else "-1") + "".join(f" {i}:0.35" for i in sorted(ids)) + "\n")
    return "".join(lines)


class Metrics(SwarmTest):
    def setUp(self):
        super().setUp()
        self.test = self.write("test.svm", generate_rows(2000, 2, 0.05))
        self.data = ["--train", self.write("train.svm", generate_rows(8000, 1, 0.05)), "--test", self.test]
        self.labels = [int(line.split()[0]) for line in self.test.read_text().splitlines()]

    def fit(self, *arguments, model="m"):
        return trained(*self.data, "--seed", 1, "--threads", 1, "--model", self.directory / model, *arguments)

    def predict(self, output_flag, model="m"):
        """Returns the predicted labels, the positive class's score or probability for each row, and the metrics."""
        report = self.directory / "predicted.json"
        lines = hogwild(
            "predict", "--model", self.directory / model, "--data", self.test, "--report", report, output_flag
        ).stdout.splitlines()
        labels, values = zip(
            *((int(fields[0]), float(fields[1].removeprefix("1:"))) for fields in map(str.split, lines))
        )
        return labels, values, json.loads(report.read_text())["measures"]

    def log_loss(self, probabilities):
        return -statistics.mean(math.log(p if label == 1 else 1 - p) for p, label in zip(probabilities, self.labels))

    def test_a_logistic_model_has_probabilities_and_its_metrics_match_scikit_learn(self):
        report = self.fit("--loss", "logistic")
        _, scores, _ = self.predict("--scores")
        predictions, probabilities, reported = self.predict("--probabilities")
        self.assertEqual([report["measures"], report["calibration_rows"]], [reported, 0])
        self.assertAlmostEqual(reported["log_loss"], report["test_loss"], places=6)
        for probability, score in zip(probabilities, scores):
            self.assertAlmostEqual(probability, 1 / (1 + math.exp(-score)))
        try:
            from sklearn import metrics
        except ImportError:
            self.skipTest("scikit-learn is not installed")
        self.assertEqual(reported["confusion"], metrics.confusion_matrix(self.labels, predictions).tolist())
        self.assertGreater(reported["recall"], 0)
        for name, value in [
            ("precision", metrics.precision_score(self.labels, predictions)),
            ("recall", metrics.recall_score(self.labels, predictions)),
            ("f1", metrics.f1_score(self.labels, predictions)),
            ("macro_f1", metrics.f1_score(self.labels, predictions, average="macro")),
            ("balanced_accuracy", metrics.balanced_accuracy_score(self.labels, predictions)),
            ("majority_accuracy", self.labels.count(-1) / 2000),
            ("roc_auc", metrics.roc_auc_score(self.labels, scores)),
            ("log_loss", metrics.log_loss(self.labels, probabilities)),
        ]:
            self.assertAlmostEqual(reported[name], value, places=7, msg=name)

    def test_a_hinge_model_is_calibrated_by_cross_validation(self):
        self.assertIsNone(self.fit()["measures"]["log_loss"])
        for model in ["m", "m.bin"]:
            report = self.fit("--probabilities", model=model)
        self.assertEqual(
            (report["rows"], report["calibration_rows"], report["updates"]), (8000, 0, round(report["epochs"]) * 8000)
        )
        _, probabilities, reported = self.predict("--probabilities")
        self.assertEqual(self.predict("--probabilities", "m.bin")[1:], (probabilities, report["measures"]))
        self.assertAlmostEqual(reported["log_loss"], self.log_loss(probabilities), places=6)
        positive_rate = self.labels.count(1) / 2000
        # The uncalibrated probability 1 / (1 + e^-score) would exceed this bound.
        self.assertLess(reported["log_loss"], 0.8 * self.log_loss([positive_rate] * 2000))
        self.assertAlmostEqual(statistics.mean(probabilities), positive_rate, delta=0.02)

    def test_a_hinge_model_of_many_rows_is_calibrated_on_held_out_rows(self):
        self.data[1] = self.write("many.svm", generate_rows(30000, 1, 0.05))
        report = self.fit("--probabilities", "--epochs", 5)
        self.assertEqual((report["rows"], report["calibration_rows"], report["updates"]), (30000, 3000, 5 * 27000))
        _, probabilities, reported = self.predict("--probabilities")
        positive_rate = self.labels.count(1) / 2000
        self.assertLess(reported["log_loss"], 0.8 * self.log_loss([positive_rate] * 2000))
        self.assertAlmostEqual(statistics.mean(probabilities), positive_rate, delta=0.02)

    def test_all_nodes_end_with_the_same_calibrated_model(self):
        arguments = [*self.data, "--epochs", 5, "--on-finish", "serve"]
        # The second node adopts --probabilities from the run.
        nodes = self.start_together([*arguments, "--probabilities"], arguments)
        result, _ = (node.await_finished()["result"] for node in nodes)
        (response,) = {node.text("/v1/predict?probabilities", "POST", generate_rows(50, 3, 0.5)) for node in nodes}
        self.assertRegex(response, r"\A(-?1 1:[\d.e-]+ -1:[\d.e-]+\n){50}\Z")
        for node in nodes:
            node.signal(SIGTERM)
        reported = self.assert_same_result(nodes, accuracy=0.9)["result"]["measures"]
        self.assertEqual([reported, reported["rows"]], [nodes[1].report()["result"]["measures"], 2000])
        for key in ["majority_accuracy", "balanced_accuracy", "f1", "roc_auc", "log_loss"]:
            self.assertEqual(result[key], reported[key])
        self.assertEqual(self.predict("--probabilities", "node-1/model.liblinear")[2], reported)
