"""Several classes and several labels, on one machine and across nodes."""

import random
import re

import pytest

from support import REAL_DATA, SwarmTest, hogwild, trained

LABELS = [3, 17, 4, 100000, 9]
REUTERS = [REAL_DATA / f"reuters21578.ml.{part}.svm.gz" for part in ["train", "test"]]


def made_rows(count, seed, is_multilabel):
    """Rows that words of each label give away: 20 words a label, 100 that say nothing, one label in ten wrong."""
    draw = random.Random(seed)
    lines = []
    for _ in range(count):
        most = 3 if is_multilabel else 1
        chosen = draw.sample(LABELS, draw.randint(0 if is_multilabel else 1, most))
        ids = {101 + 20 * LABELS.index(label) + draw.randrange(20) for label in chosen for _ in range(4)}
        ids |= {1 + draw.randrange(100) for _ in range(8)}
        if chosen and draw.random() < 0.1:
            chosen[0] = draw.choice([label for label in LABELS if label not in chosen])
        lines.append(",".join(map(str, chosen)) + "".join(f" {i}:0.3" for i in sorted(ids)) + "\n")
    return "".join(lines)


class Labels(SwarmTest):
    def data(self, is_multilabel):
        self.test = self.write("test.svm", made_rows(1000, 2, is_multilabel))
        return ["--train", self.write("train.svm", made_rows(4000, 1, is_multilabel)), "--test", self.test]

    def train_and_predict(self, is_multilabel, *arguments):
        """The report, the predicted lines and what is said beside them, which are the same for both forms of the model."""
        predicted = set()
        for model in [self.directory / "m", self.directory / "m.bin"]:
            facts = trained(*self.data(is_multilabel), "--seed", 1, "--threads", 1, "--model", model)
            ended = hogwild("predict", "--model", model, "--data", self.test, *arguments)
            predicted.add((ended.stdout, ended.stderr))
        ((lines, said),) = predicted
        self.assertEqual((facts["labels"], facts["multilabel"]), (5, is_multilabel))
        return facts, lines.splitlines(), said

    def train_together(self, count, is_multilabel, accuracy):
        """The result of a run, and what `predict` says of its model."""
        nodes = self.start_swarm(count, "--epochs", 5, data=self.data(is_multilabel))
        report = self.assert_same_result(nodes, accuracy)
        self.assertEqual((report["run"]["labels"], report["run"]["multilabel"]), (5, is_multilabel))
        return report["result"], hogwild(
            "predict", "--model", nodes[0].out / "model.liblinear", "--data", self.test
        ).stderr

    def test_a_model_of_five_classes_is_trained_and_used(self):
        facts, lines, said = self.train_and_predict(False, "--scores")
        self.assertGreater(facts["test_accuracy"], 0.85)
        self.assertNotIn("micro_f1", facts)
        self.assertAlmostEqual(
            float(re.search(r"accuracy ([\d.]+)%", said).group(1)) / 100, facts["test_accuracy"], places=5
        )
        for line in lines:
            label, *scores = line.split()
            scores = dict(score.split(":") for score in scores)
            self.assertEqual(list(scores), sorted(map(str, LABELS), key=int))
            self.assertEqual(label, max(scores, key=lambda key: float(scores[key])))

    def test_nodes_end_with_one_model_of_five_classes(self):
        result, said = self.train_together(2, False, accuracy=0.85)
        self.assertNotIn("micro_f1", result)
        self.assertIn(f"accuracy {100 * result['test_accuracy']:.4f}%", said)
        rows = (self.nodes[0].out / "weights.csv").read_text().splitlines()
        self.assertEqual(rows[0], "id,weight,label")
        self.assertEqual({row.split(",")[2] for row in rows[1:]}, set(map(str, LABELS)))

    def test_a_multilabel_model_is_trained_and_used(self):
        facts, lines, said = self.train_and_predict(True)
        self.assertEqual(facts["unknown_test_labels"], 0)
        self.assertGreater(min(facts["micro_f1"], facts["macro_f1"]), 0.85)
        right = sum(
            set(line.split(",")) == set(row.split(" ")[0].split(","))
            for line, row in zip(lines, self.test.read_text().splitlines(), strict=True)
        )
        self.assertAlmostEqual(facts["test_accuracy"], right / 1000, places=12)
        self.assertIn(f"micro-F1 {facts['micro_f1']:.4f}, macro-F1 {facts['macro_f1']:.4f}", said)

    def test_nodes_end_with_one_multilabel_model_and_its_scores(self):
        result, said = self.train_together(3, True, accuracy=0.5)
        self.assertGreater(result["macro_f1"], 0.85)
        self.assertIn(f"micro-F1 {result['micro_f1']:.4f}, macro-F1 {result['macro_f1']:.4f}", said)

    @pytest.mark.real_data
    def test_reuters_topics(self):
        # LIBLINEAR, one model a topic (hinge, the same lambda, a regularised bias): micro-F1 0.8518, macro-F1 0.3027,
        # 80.4 % of whole sets, objective 0.5165.
        facts = trained(REUTERS[0], "--test", REUTERS[1], "--lambda", "1e-4", "--bias", "--epochs", "20", "--seed", "1")
        self.assertEqual((facts["labels"], facts["unknown_test_labels"]), (115, 3))
        self.assertGreater(facts["micro_f1"], 0.845)
        self.assertGreater(facts["macro_f1"], 0.285)
        self.assertGreater(facts["test_accuracy"], 0.795)
        self.assertLess(facts["objective"], 0.54)
