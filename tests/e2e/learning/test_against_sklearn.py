"""With default options, hogwild is as good as scikit-learn's linear models on the data sets in data/sets.py.

The default tier trains on a few splits of each set. After changing the learner, run all splits (ten minutes):

    sh tests/run.sh long -- -k against_sklearn
"""

import functools
import json
import re
import sys
from statistics import mean

import pytest

from support import REPOSITORY, SwarmTest, hogwild, run, trained

sys.path.insert(0, str(REPOSITORY / "tests/e2e/learning/data"))
import sets  # noqa: E402

PEERS = json.loads((REPOSITORY / "tests/e2e/learning/data" / "peers.json").read_text(encoding="ascii"))
LOSSES = ["hinge", "logistic"]
GENERATORS = sets.CLASSIFICATION_SETS | {f"{name}, numbers": make for name, make in sets.REGRESSION_SETS.items()}


@functools.cache
def load_data_set(name):
    return GENERATORS[name]()


class FewSplits(SwarmTest):
    splits = range(6)
    cluster_splits = range(3)
    cluster_sets = ["durations", "years", "census", "blobs"]
    is_full = False
    # In percentage points of accuracy. With few splits, one misclassified row can move the mean by over one point.
    tolerance = 2.0

    def write_split(self, name, seed):
        """Writes one split of a data set, and returns the paths of the training file and the test file."""
        x, y = load_data_set(name)
        files = [self.directory / f"{name}-{seed}.{part}.svm" for part in ("train", "test")]
        for file, rows in zip(files, sets.split(len(x), seed)):
            if not file.exists():
                sets.write(file, x, y, rows)
        return files

    def score(self, name, seed, loss, node_count):
        """Trains on `node_count` nodes, and returns the accuracy in percent, or the RMSE, on held-out rows."""
        train, test = self.write_split(name, seed)
        if loss == "huber":
            rows = [line.partition(" ") for line in train.read_text().splitlines()]
            train = self.write(
                "wrong.svm", [f"{float(y) * (1 if i % 20 else 10)} {x}\n" for i, (y, _, x) in enumerate(rows)]
            )
        model = self.directory / "model"
        if node_count == 1:
            hogwild("train", train, "--loss", loss, "--seed", seed + 1, "--model", model)
        else:
            nodes = self.start_swarm(node_count, "--loss", loss, data=("--train", train))
            self.assert_same_result(nodes, accuracy=None)
            model = nodes[0].out / "model.liblinear"
        return float(
            re.search(r"(?:accuracy|RMSE) ([\d.e+-]+)", hogwild("predict", "--model", model, "--data", test).stderr)[1]
        )

    def compare_accuracy(self, name, loss, splits, node_count):
        ours = mean(self.score(name, seed, loss, node_count) for seed in splits)
        theirs = max(100 * mean(each[seed] for seed in splits) for each in PEERS[name][loss].values())
        print(f"{name:15}{loss:10}{node_count} nodes: {ours:6.1f} %, scikit-learn {theirs:5.1f} %", file=sys.stderr)
        self.assertGreaterEqual(ours, theirs - self.tolerance, f"{name}, {loss}")

    def compare_rmse(self, name, loss, splits, node_count, factor):
        ours = mean(self.score(f"{name}, numbers", seed, loss, node_count) for seed in splits)
        theirs = mean(PEERS[f"{name}, numbers"]["rmse"][seed] for seed in splits)
        print(f"{name:15}{loss:10}{node_count} nodes: RMSE {ours:.5g}, least squares {theirs:.5g}", file=sys.stderr)
        self.assertLess(ours, factor * theirs, f"{name}, {node_count} nodes")

    def test_the_stored_scores_match_the_current_data_sets(self):
        for name in GENERATORS:
            self.assertEqual(
                sets.fingerprint(*load_data_set(name)),
                PEERS[name]["fingerprint"],
                f"{name}: see tests/e2e/learning/data/peers.py",
            )

    def test_one_node_matches_the_accuracy_of_scikit_learn(self):
        for name in sets.CLASSIFICATION_SETS:
            for loss in LOSSES:
                with self.subTest(f"{name}, {loss}"):
                    self.compare_accuracy(name, loss, self.splits, 1)

    def test_a_warm_start_preserves_the_loss_on_unscaled_data(self):
        """A model stores weights for the raw features, whereas training continues on centred and scaled features."""
        for name in ["years", "scales"]:
            train, model = self.write_split(name, 0)[0], self.directory / "model"
            first, more = (
                trained(train, "--seed", 1, *flags) for flags in [["--model", model], ["--init", model, "--updates", 1]]
            )
            self.assertAlmostEqual(more["train_loss"] / first["train_loss"], 1, delta=0.05, msg=name)

    def test_a_value_that_dwarfs_its_column_is_reported(self):
        for value, is_reported in [(30, False), (99999, True)]:
            rows = self.write(
                "rows.svm", "".join(f"{i % 2} 1:{i % 7} 4:{i % 5}\n" for i in range(300)) + f"1 4:{value}\n"
            )
            stderr = run("train", rows, "--epochs", 1).stderr
            self.assertEqual("a few values of feature 4 dwarf" in stderr, is_reported, stderr)

    @pytest.mark.slow
    def test_regression_matches_the_rmse_of_least_squares(self):
        """Covers both `hogwild train` and a cluster of four nodes."""
        for number, name in enumerate(sets.REGRESSION_SETS):
            self.compare_rmse(name, "squared", self.splits, 1, factor=1.01)
            if self.is_full or number % 3 == 1:
                self.compare_rmse(name, "squared", self.cluster_splits, 4, factor=1.01)

    def test_wrong_labels_do_little_harm_with_the_huber_loss(self):
        """Every twentieth training label is ten times too large. The least squares baseline has the correct labels."""
        for name, node_count in [("prices", 1), ("precise", 1), ("far from 0", 1), ("precise", 4)]:
            self.compare_rmse(
                name,
                "huber",
                self.splits if self.is_full else range(2 if node_count == 1 else 1),
                node_count,
                factor=1.1,
            )

    @pytest.mark.slow
    def test_four_nodes_match_the_accuracy_of_scikit_learn(self):
        for number, name in enumerate(self.cluster_sets):
            for loss in LOSSES if self.is_full else [LOSSES[number % 2]]:
                with self.subTest(f"{name}, {loss}"):
                    self.compare_accuracy(name, loss, self.cluster_splits, 4)


@pytest.mark.long
class AllSplits(FewSplits):
    splits = cluster_splits = range(sets.SPLITS)
    cluster_sets = list(sets.CLASSIFICATION_SETS)
    is_full = True
    tolerance = 1.0
