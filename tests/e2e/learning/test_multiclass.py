"""Multiclass and multilabel classification, with `hogwild train` and on a cluster."""

import random
import re

import pytest

from support import REAL_DATA, SwarmTest, hogwild, trained

LABELS = [3, 17, 4, 100000, 9]
REUTERS = [REAL_DATA / f"reuters21578.ml.{part}.svm.gz" for part in ["train", "test"]]


def generate_rows(count, seed, is_multilabel):
    """Returns svmlight text with 20 informative features per label, 100 noise features, and 10 % label noise."""
    rng = random.Random(seed)
    lines = []
    for _ in range(count):
        max_labels = 3 if is_multilabel else 1
        chosen = rng.sample(LABELS, rng.randint(0 if is_multilabel else 1, max_labels))
        ids = {101 + 20 * LABELS.index(label) + rng.randrange(20) for label in chosen for _ in range(4)}
        ids |= {1 + rng.randrange(100) for _ in range(8)}
        if chosen and rng.random() < 0.1:
            chosen[0] = rng.choice([label for label in LABELS if label not in chosen])
        lines.append(",".join(map(str, chosen)) + "".join(f" {i}:0.3" for i in sorted(ids)) + "\n")
    return "".join(lines)


class MulticlassAndMultilabel(SwarmTest):
    def data(self, is_multilabel):
        self.test = self.write("test.svm", generate_rows(1000, 2, is_multilabel))
        return ["--train", self.write("train.svm", generate_rows(4000, 1, is_multilabel)), "--test", self.test]

    def train_and_predict(self, is_multilabel, *arguments):
        """Returns the report, the predictions and the stderr of `predict`. Text and binary models must agree."""
        predicted = set()
        for model in [self.directory / "m", self.directory / "m.bin"]:
            report = trained(*self.data(is_multilabel), "--seed", 1, "--threads", 1, "--model", model)
            completed = hogwild("predict", "--model", model, "--data", self.test, *arguments)
            predicted.add((completed.stdout, completed.stderr))
        ((lines, stderr),) = predicted
        self.assertEqual((report["labels"], report["multilabel"]), (5, is_multilabel))
        return report, lines.splitlines(), stderr

    def train_together(self, count, is_multilabel, accuracy):
        """Trains on a cluster, and returns the result and the stderr of `predict` for its model."""
        nodes = self.start_swarm(count, "--epochs", 5, data=self.data(is_multilabel))
        report = self.assert_same_result(nodes, accuracy)
        self.assertEqual((report["run"]["labels"], report["run"]["multilabel"]), (5, is_multilabel))
        return report["result"], hogwild(
            "predict", "--model", nodes[0].out / "model.liblinear", "--data", self.test
        ).stderr

    def test_a_model_of_five_classes_is_trained_and_used(self):
        report, lines, stderr = self.train_and_predict(False, "--scores")
        self.assertGreater(report["test_accuracy"], 0.85)
        self.assertNotIn("micro_f1", report)
        self.assertAlmostEqual(
            float(re.search(r"accuracy ([\d.]+)%", stderr).group(1)) / 100, report["test_accuracy"], places=5
        )
        for line in lines:
            label, *scores = line.split()
            scores = dict(score.split(":") for score in scores)
            self.assertEqual(list(scores), sorted(map(str, LABELS), key=int))
            self.assertEqual(label, max(scores, key=lambda key: float(scores[key])))

    def test_nodes_end_with_the_same_model_of_five_classes(self):
        result, stderr = self.train_together(2, False, accuracy=0.85)
        self.assertNotIn("micro_f1", result)
        self.assertIn(f"accuracy {100 * result['test_accuracy']:.4f}%", stderr)
        rows = (self.nodes[0].out / "weights.csv").read_text().splitlines()
        self.assertEqual(rows[0], "id,weight,label")
        self.assertEqual({row.split(",")[2] for row in rows[1:]}, set(map(str, LABELS)))

    def test_a_multilabel_model_is_trained_and_used(self):
        report, lines, stderr = self.train_and_predict(True)
        self.assertEqual(report["unknown_test_labels"], 0)
        self.assertGreater(min(report["micro_f1"], report["macro_f1"]), 0.85)
        exact_matches = sum(
            set(line.split(",")) == set(row.split(" ")[0].split(","))
            for line, row in zip(lines, self.test.read_text().splitlines(), strict=True)
        )
        self.assertAlmostEqual(report["test_accuracy"], exact_matches / 1000, places=12)
        self.assertIn(f"micro-F1 {report['micro_f1']:.4f}, macro-F1 {report['macro_f1']:.4f}", stderr)

    def test_nodes_end_with_the_same_multilabel_model_and_report_f1_scores(self):
        result, stderr = self.train_together(3, True, accuracy=0.5)
        self.assertGreater(result["macro_f1"], 0.85)
        self.assertIn(f"micro-F1 {result['micro_f1']:.4f}, macro-F1 {result['macro_f1']:.4f}", stderr)

    @pytest.mark.real_data
    def test_reuters_topics(self):
        # LIBLINEAR with one model per topic (hinge loss, equal lambda, regularised bias) gets micro-F1 0.8518, macro-F1
        # 0.3027, subset accuracy 80.4 % and objective 0.5165.
        report = trained(
            REUTERS[0], "--test", REUTERS[1], "--lambda", "1e-4", "--bias", "--epochs", "20", "--seed", "1"
        )
        self.assertEqual((report["labels"], report["unknown_test_labels"]), (115, 3))
        self.assertGreater(report["micro_f1"], 0.845)
        self.assertGreater(report["macro_f1"], 0.285)
        self.assertGreater(report["test_accuracy"], 0.795)
        self.assertLess(report["objective"], 0.54)
