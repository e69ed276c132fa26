"""With defaults, hogwild is as good as scikit-learn's linear models on the small sets of tests/ordinary.

Here a few splits of each set are trained on, in 12 CPU seconds. All of them, after a change of the learner, take ten minutes:

    python3 tests/e2e/test_ordinary.py
"""

import json
import re
import sys
import unittest

from swarm import REPOSITORY, SwarmTest, run

sys.path.insert(0, str(REPOSITORY / "tests" / "ordinary"))
import sets  # noqa: E402

PEERS = json.loads((REPOSITORY / "tests" / "ordinary" / "peers.json").read_text(encoding="ascii"))
LOSSES = ["hinge", "logistic"]


def mean(values):
    return sum(values) / len(values)


class Ordinary(SwarmTest):
    splits = range(6)
    swarm_splits = range(3)
    swarm_sets = ["durations", "years", "census", "blobs"]
    is_full = False
    # In points of accuracy. A mean of few splits moves by more than one point when one row changes sides.
    shortfall = 2.0

    def write(self, name, seed):
        """The files of one split: rows to train on, and rows to test on."""
        x, y = self.rows[name]
        files = [self.directory / f"{name}-{seed}.{part}.svm".replace(" ", "-") for part in ("train", "test")]
        for file, rows in zip(files, sets.split(len(x), seed)):
            if not file.exists():
                sets.write(file, x, y, rows)
        return files

    def setUp(self):
        super().setUp()
        self.rows = {name: make() for name, make in sets.SETS.items()}

    def trained(self, name, seed, loss):
        """The accuracy of `hogwild train`. It never sees the test rows: it would choose its model by them."""
        train, test = self.write(name, seed)
        model = self.directory / "model"
        ended = run("train", "--train", train, "--loss", loss, "--log-level", "0", "--seed", seed + 1, "--model", model)
        self.assertEqual(ended.returncode, 0, ended.stderr)
        return self.accuracy(model, test)

    def swarm_of_four(self, name, seed, loss):
        """The accuracy of the model that four nodes make, which never saw the test rows."""
        train, test = self.write(name, seed)
        nodes = self.start_swarm(4, "--loss", loss, "--log-level", "0", data=("--train", train))
        for node in nodes:
            self.assertEqual(node.end(), 0, node.log)
        return self.accuracy(nodes[0].out / "model.liblinear", test)

    def accuracy(self, model, test):
        ended = run("predict", "--model", model, "--data", test, "--output", "/dev/null")
        return float(re.search(r"accuracy ([\d.]+)%", ended.stderr)[1]) / 100

    def compare(self, name, loss, splits, accuracy):
        ours = 100 * mean([accuracy(name, seed, loss) for seed in splits])
        theirs = max(100 * mean([each[seed] for seed in splits]) for each in PEERS[name][loss].values())
        print(f"{name:15}{loss:10}{accuracy.__name__:15}{ours:6.1f} %, scikit-learn {theirs:5.1f} %", file=sys.stderr)
        self.assertGreaterEqual(ours, theirs - self.shortfall, f"{name}, {loss}")

    def test_the_stored_figures_are_of_these_sets(self):
        for name, (x, y) in self.rows.items():
            self.assertEqual(sets.fingerprint(x, y), PEERS[name]["fingerprint"], f"{name}: see tests/ordinary/peers.py")

    def test_one_node(self):
        for name in sets.SETS:
            for loss in LOSSES:
                with self.subTest(f"{name}, {loss}"):
                    self.compare(name, loss, self.splits, self.trained)

    def test_a_model_is_a_start_for_more_training(self):
        """Its weights are those of the data as they are; training goes on with columns centred and scaled."""
        for name in ["years", "scales"]:
            train, _ = self.write(name, 0)
            model, report = self.directory / "model", self.directory / "report.json"
            losses = []
            for more in [["--model", model], ["--init", model, "--updates", "1"]]:
                ended = run("train", "--train", train, "--log-level", "0", "--seed", "1", "--report", report, *more)
                self.assertEqual(ended.returncode, 0, ended.stderr)
                losses.append(json.loads(report.read_text())["train_loss"])
            self.assertLess(abs(losses[1] / losses[0] - 1), 0.05, (name, losses))

    def test_a_value_that_dwarfs_its_column_is_reported(self):
        rows = self.directory / "rows.svm"
        for value, is_reported in [(30, False), (99999, True)]:
            rows.write_text("".join(f"{i % 2} 1:{i % 7} 4:{i % 5}\n" for i in range(300)) + f"1 4:{value}\n")
            said = run("train", rows, "--epochs", 1).stderr
            self.assertEqual("one value of feature 4 dwarfs" in said, is_reported, said)

    def test_numbers(self):
        """The mean RMSE is that of ordinary least squares, of `hogwild train` and of four nodes."""
        for number, (name, make) in enumerate(sets.NUMBERS.items()):
            self.rows[name] = make()
            peer = PEERS[f"{name}, numbers"]
            self.assertEqual(sets.fingerprint(*self.rows[name]), peer["fingerprint"], name)
            nodes = [1, 4] if self.is_full or number % 3 == 1 else [1]
            for count in nodes:
                splits = self.splits if count == 1 else self.swarm_splits
                ours = mean([self.error(name, seed, count) for seed in splits])
                theirs = mean([peer["rmse"][seed] for seed in splits])
                print(f"{name:15}{count} nodes: RMSE {ours:.5g}, least squares {theirs:.5g}", file=sys.stderr)
                self.assertLess(ours, 1.01 * theirs, f"{name}, {count} nodes")

    def test_wrong_labels_do_little_harm_with_the_huber_loss(self):
        """Each twentieth training label is ten times too large. Least squares has the right labels."""
        for name, count in [("prices", 1), ("precise", 1), ("far from 0", 1), ("precise", 4)]:
            self.rows[name] = sets.NUMBERS[name]()
            splits = self.splits if self.is_full else range(2 if count == 1 else 1)
            ours = mean([self.error(name, seed, count, "huber") for seed in splits])
            theirs = mean([PEERS[f"{name}, numbers"]["rmse"][seed] for seed in splits])
            print(f"{name:15}{count} nodes, wrong labels: RMSE {ours:.5g}, least squares {theirs:.5g}", file=sys.stderr)
            self.assertLess(ours, 1.1 * theirs, f"{name}, {count} nodes")

    def test_columns_that_stay_as_they_are_get_a_warning(self):
        for name, is_reported in [("places", True), ("alike", False)]:
            said = run("train", self.write(name, 0)[0], "--l1", "1e-4", "--epochs", 1).stderr
            self.assertEqual("is far from zero or of another size" in said, is_reported, said)

    def error(self, name, seed, count, loss="squared"):
        train, test = self.write(name, seed)
        if loss == "huber":
            rows = [line.partition(" ") for line in train.read_text().splitlines()]
            train = self.directory / "wrong.svm"
            train.write_text("".join(f"{float(y) * (1 if i % 20 else 10)} {x}\n" for i, (y, _, x) in enumerate(rows)))
        options = ["--loss", loss, "--log-level", "0"]
        model = self.directory / "model"
        if count == 1:
            ended = run("train", "--train", train, *options, "--seed", seed + 1, "--model", model)
            self.assertEqual(ended.returncode, 0, ended.stderr)
        else:
            nodes = self.start_swarm(count, *options, data=("--train", train))
            for node in nodes:
                self.assertEqual(node.end(), 0, node.log)
            model = nodes[0].out / "model.liblinear"
        ended = run("predict", "--model", model, "--data", test, "--output", "/dev/null")
        return float(re.search(r"RMSE ([\d.e+-]+)", ended.stderr)[1])

    def test_four_nodes(self):
        for number, name in enumerate(self.swarm_sets):
            for loss in LOSSES if self.is_full else [LOSSES[number % 2]]:
                with self.subTest(f"{name}, {loss}"):
                    self.compare(name, loss, self.swarm_splits, self.swarm_of_four)


if __name__ == "__main__":
    Ordinary.splits = Ordinary.swarm_splits = range(sets.SPLITS)
    Ordinary.swarm_sets = list(sets.SETS)
    Ordinary.is_full = True
    Ordinary.shortfall = 1.0
    unittest.main()
