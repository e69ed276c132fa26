"""Measures beside the accuracy, and probabilities, on one machine and across nodes."""

import json
import math
import random
import statistics

from support import SIGTERM, SwarmTest, hogwild, trained


def made_rows(count, seed, share):
    """Two classes, a `share` of the rows positive, told apart by 20 of 120 words, and not always."""
    draw = random.Random(seed)
    lines = []
    for _ in range(count):
        is_positive = draw.random() < share
        ids = {
            draw.randrange(1, 11) + (10 if draw.random() < 0.3 else 0)
            if is_positive and draw.random() < 0.8
            else draw.randrange(11, 31)
            for _ in range(4)
        }
        ids |= {31 + draw.randrange(90) for _ in range(6)}
        lines.append(("1" if is_positive else "-1") + "".join(f" {i}:0.35" for i in sorted(ids)) + "\n")
    return "".join(lines)


class Measures(SwarmTest):
    def setUp(self):
        super().setUp()
        self.test = self.write("test.svm", made_rows(2000, 2, 0.05))
        self.data = ["--train", self.write("train.svm", made_rows(8000, 1, 0.05)), "--test", self.test]
        self.labels = [int(line.split()[0]) for line in self.test.read_text().splitlines()]

    def fit(self, *arguments, model="m"):
        return trained(*self.data, "--seed", 1, "--threads", 1, "--model", self.directory / model, *arguments)

    def predict(self, form, model="m"):
        """The predicted labels, the score or the probability of the positive class in each row, and the measures."""
        report = self.directory / "predicted.json"
        lines = hogwild(
            "predict", "--model", self.directory / model, "--data", self.test, "--report", report, form
        ).stdout.splitlines()
        labels, numbers = zip(*((int(words[0]), float(words[1].removeprefix("1:"))) for words in map(str.split, lines)))
        return labels, numbers, json.loads(report.read_text())["measures"]

    def log_loss(self, probabilities):
        return -statistics.mean(math.log(p if label == 1 else 1 - p) for p, label in zip(probabilities, self.labels))

    def test_a_logistic_model_has_probabilities_and_the_measures_of_scikit_learn(self):
        facts = self.fit("--loss", "logistic")
        _, scores, _ = self.predict("--scores")
        said, probabilities, measures = self.predict("--probabilities")
        self.assertEqual([facts["measures"], facts["calibration_rows"]], [measures, 0])
        self.assertAlmostEqual(measures["log_loss"], facts["test_loss"], places=6)
        for probability, score in zip(probabilities, scores):
            self.assertAlmostEqual(probability, 1 / (1 + math.exp(-score)))
        try:
            from sklearn import metrics
        except ImportError:
            self.skipTest("scikit-learn is not here")
        self.assertEqual(measures["confusion"], metrics.confusion_matrix(self.labels, said).tolist())
        self.assertGreater(measures["recall"], 0)
        for name, value in [
            ("precision", metrics.precision_score(self.labels, said)),
            ("recall", metrics.recall_score(self.labels, said)),
            ("f1", metrics.f1_score(self.labels, said)),
            ("macro_f1", metrics.f1_score(self.labels, said, average="macro")),
            ("balanced_accuracy", metrics.balanced_accuracy_score(self.labels, said)),
            ("majority_accuracy", self.labels.count(-1) / 2000),
            ("roc_auc", metrics.roc_auc_score(self.labels, scores)),
            ("log_loss", metrics.log_loss(self.labels, probabilities)),
        ]:
            self.assertAlmostEqual(measures[name], value, places=7, msg=name)

    def test_a_hinge_model_gets_probabilities_from_rows_that_it_never_saw(self):
        self.assertIsNone(self.fit()["measures"]["log_loss"])
        for model in ["m", "m.bin"]:
            facts = self.fit("--probabilities", model=model)
        self.assertEqual(
            (facts["rows"], facts["calibration_rows"], facts["updates"]), (8000, 800, round(facts["epochs"]) * 7200)
        )
        _, probabilities, measures = self.predict("--probabilities")
        self.assertEqual(self.predict("--probabilities", "m.bin")[1:], (probabilities, facts["measures"]))
        self.assertAlmostEqual(measures["log_loss"], self.log_loss(probabilities), places=6)
        share = self.labels.count(1) / 2000
        self.assertLess(
            measures["log_loss"], 0.8 * self.log_loss([share] * 2000)
        )  # 1 / (1 + e^-score) is worse than that
        self.assertAlmostEqual(statistics.mean(probabilities), share, delta=0.02)

    def test_nodes_hold_one_calibrated_model(self):
        arguments = [*self.data, "--epochs", 5, "--on-finish", "serve"]
        nodes = self.start_together(
            [*arguments, "--probabilities"], arguments
        )  # the second one takes the run's setting
        result, _ = (node.await_finished()["result"] for node in nodes)
        (answer,) = {node.text("/v1/predict?probabilities", "POST", made_rows(50, 3, 0.5)) for node in nodes}
        self.assertRegex(answer, r"\A(-?1 1:[\d.e-]+ -1:[\d.e-]+\n){50}\Z")
        for node in nodes:
            node.signal(SIGTERM)
        measures = self.assert_same_result(nodes, accuracy=0.9)["result"]["measures"]
        self.assertEqual([measures, measures["rows"]], [nodes[1].report()["result"]["measures"], 2000])
        for key in ["majority_accuracy", "balanced_accuracy", "f1", "roc_auc", "log_loss"]:
            self.assertEqual(result[key], measures[key])
        self.assertEqual(self.predict("--probabilities", "node-1/model.liblinear")[2], measures)
        self.assertRegex((nodes[0].out / "report.html").read_text(), r'<th scope="row">-1</th><td>\d+</td><td>\d+</td>')
