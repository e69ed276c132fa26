"""What the learner does when the user gives only the data: its choice of loss and lambda, and the exact finish."""

import json
import math
import random
import re
import unittest
from collections import Counter
from statistics import mean

import pytest

from support import HAS_SKLEARN, REPOSITORY, SwarmTest, hogwild, trained
from support.wordnet import needs_wordnet, read_noun_topics

IRIS = REPOSITORY / "tests/e2e/learning/data/iris.csv"
REGRESSION_NOTICE = "so this is a regression with the squared loss"
UNITS = [1, 1000, 0.001, 30, 5]
OFFSETS = [0, 5000, 0, 2000, -3]


def correlated_rows(count, kind):
    """Returns (x, y). The five columns have different units, and the first two have a correlation of 0.98.

    The last column is noise. `kind` is "number", "two classes" or "three classes".
    """
    rng = random.Random(kind)
    x, y = [], []
    for _ in range(count):
        z = [rng.gauss(0, 1) for _ in UNITS]
        z[1] = z[0] + 0.2 * z[1]
        x.append([float(f"{offset + unit * value:.6g}") for value, unit, offset in zip(z, UNITS, OFFSETS)])
        score = 3 * z[0] - 2 * z[1] + z[2] - 0.5 * z[3] + rng.gauss(0, 1)
        labels = {"number": round(50 + 10 * score, 3), "two classes": int(score > 0.5)}
        y.append(labels.get(kind, 2 if z[3] + rng.gauss(0, 1) > 0.7 else int(score > 0)))
    return x, y


def homes(count):
    """Returns rows of (area, price). A home of area 100 is worth 200,000, and the noise has a deviation of 23,000."""
    rng = random.Random("homes")
    areas = [rng.randint(40, 200) for _ in range(count)]
    return [(area, round(2000 * area + rng.uniform(-40_000, 40_000))) for area in areas]


def payments(count, seed):
    """Returns rows of (x, label) with 5 % fraud. The best possible balanced accuracy is 77 %."""
    rng = random.Random(seed)
    labels = ["fraud" if rng.random() < 0.05 else "ok" for _ in range(count)]
    return [(round(rng.gauss(1.5 * (label == "fraud"), 1), 3), label) for label in labels]


class TableTest(SwarmTest):
    def setUp(self):
        super().setUp()
        self.model = self.directory / "model"

    def write_csv(self, name, header, rows):
        return self.write(name, [header + "\n", *(",".join(map(str, row)) + "\n" for row in rows)])

    def write_xy(self, name, x, y):
        """Writes a table or svmlight text, depending on the suffix of `name`."""
        if name.endswith(".csv"):
            header = "label," + ",".join(f"x{i}" for i in range(len(x[0])))
            return self.write_csv(name, header, ([label, *row] for row, label in zip(x, y)))
        features = (" ".join(f"{i}:{value}" for i, value in enumerate(row, 1)) for row in x)
        return self.write(name, (f"{label} {values}\n" for label, values in zip(y, features)))

    def train_verbosely(self, *arguments):
        """Runs `hogwild train`, and returns its report and everything that it printed."""
        report = self.directory / "report.json"
        completed = hogwild("train", *arguments, "--report", report)
        return json.loads(report.read_text()), completed.stdout + completed.stderr

    def predict(self, data, *arguments, model=None):
        """Returns the words of each line that `hogwild predict` prints."""
        output = hogwild("predict", data, "--model", model or self.model, *arguments).stdout
        return [line.split() for line in output.splitlines()]

    def scores(self, data, model=None):
        """Returns one list of scores per row. A regression or a model of two classes has one score."""
        lines = self.predict(data, "--scores", model=model)
        return [[float(word.rpartition(":")[2]) for word in words[1:] or words] for words in lines]

    def assert_close(self, actual, expected, tolerance):
        """Checks that the distance of two lists of rows is at most `tolerance` times the norm of `expected`."""
        actual, expected = ([value for row in rows for value in row] for rows in (actual, expected))
        self.assertLessEqual(math.dist(actual, expected), tolerance * math.hypot(*expected))


class DifficultTables(TableTest):
    def test_a_nearly_constant_column_does_not_distort_predictions(self):
        rows = [(area, "well" if i == 500 else "mains", price) for i, (area, price) in enumerate(homes(1000))]
        train = self.write_csv("homes.csv", "area,water,price", rows)
        new = self.write("new.csv", "area,water\n100,mains\n100,well\n100,\n")
        for seed in [1, 2, 3]:
            for limit in [[], ["--epochs", 5]]:
                with self.subTest(seed=seed, limit=limit):
                    report = trained(train, "--label", "price", "--seed", seed, *limit, "--model", self.model)
                    self.assertAlmostEqual(report["train_rmse"], 23_000, delta=1500)
                    usual, rare, missing = (float(price) for (price,) in self.predict(new))
                    self.assertAlmostEqual(usual, 200_000, delta=10_000)
                    self.assertAlmostEqual(rare, 200_000, delta=70_000)
                    self.assertAlmostEqual(missing, 200_000, delta=70_000)

    def write_trades(self):
        """Writes a table whose label depends on the difference of two prices, which is 1 % of their deviation."""
        rng, rows = random.Random(1), []
        for _ in range(200_000):
            buy, gain, age = rng.gauss(100, 20), rng.gauss(0, 0.2), rng.gauss(0, 1)
            rows.append((int(10 * gain + age + rng.gauss(0, 1) > 0), f"{buy:.3f}", f"{buy + gain:.3f}", f"{age:.3f}"))
        return self.write_csv("trades.csv", "label,buy,sell,age", rows)

    def test_the_difference_of_two_similar_columns_is_learned(self):
        report = trained(self.write_trades(), "--test", "10%")
        self.assertGreaterEqual(report["test_accuracy"], 0.86)  # the true model has 86.6 %
        self.assertLessEqual(report["optimality_gap"], 1e-6)
        self.assertEqual(report["warning"], "")

    def test_sgd_alone_warns_that_it_ends_far_from_the_optimum(self):
        report, output = self.train_verbosely(self.write_trades(), "--epochs", 5)
        self.assertFalse(report["exact_passes"])
        self.assertIn("far from the optimum", report["warning"])
        self.assertIn(report["warning"], output)

    def test_sgd_alone_does_not_warn_near_the_optimum(self):
        self.assertEqual(trained(self.write_csv("a.csv", "x,label", payments(5000, 1)), "--epochs", 5)["warning"], "")

    def test_the_huber_loss_ignores_labels_that_are_off_by_a_billion(self):
        x, y = correlated_rows(1000, "number")
        test = self.write_xy("test.csv", x, y)
        train = self.write_xy("train.csv", x, [1e9] * 5 + y[5:])
        self.assertAlmostEqual(trained(train, "--loss", "huber", "--test", test)["measures"]["rmse"], 10, delta=0.5)

    def test_the_hinge_loss_learns_ordered_classes(self):
        rng = random.Random(1)
        x = [[round(rng.uniform(0, 12), 3), round(rng.gauss(0, 1), 3)] for _ in range(2000)]
        rows = self.write_xy("rows.svm", x, [min(11, int(first)) for first, _ in x])
        self.assertGreater(trained(rows, "--test", "30%")["test_accuracy"], 0.9)

    def test_a_table_with_more_columns_than_rows_gets_a_large_lambda(self):
        rng = random.Random(1)
        x = [[round(rng.gauss(0, 1), 3) for _ in range(600)] for _ in range(400)]
        report = trained(self.write_xy("rows.csv", x, [rng.randrange(2) for _ in x]), "--test", "50%")
        self.assertGreater(report["lambda"], 0.1)
        self.assertLess(report["test_loss"], 1.1 * math.log(2))  # the labels are noise

    def test_repeating_integer_ids_are_categories(self):
        rng = random.Random(1)
        effects = [rng.gauss(0, 1) for _ in range(50)]
        rows = [(user, round(effects[user] + rng.gauss(0, 0.1), 3)) for user in rng.choices(range(50), k=2000)]
        for name, is_id in [("userId", True), ("user_id", True), ("paid", False)]:
            report = trained(self.write_csv("rows.csv", f"{name},label", rows))
            self.assertEqual(report["train_rmse"] < 0.11, is_id, name)

    def test_predictions_do_not_depend_on_the_units_of_columns(self):
        for kind, name, flags in [
            ("two classes", "rows.csv", []),
            ("three classes", "rows.csv", []),
            ("number", "rows.csv", []),
            ("number", "rows.csv", ["--l1", 0.3]),
            ("two classes", "rows.svm", ["--loss", "logistic"]),
            ("number", "rows.svm", ["--l1", 0.3]),
        ]:
            with self.subTest(kind=kind, name=name, flags=flags):
                x, y = correlated_rows(1000, kind)
                converted = [[1.8 * a + 32, b / 1000, 1e6 * c, d - 2000, -e] for a, b, c, d, e in x]
                scores = []
                for columns in [x, converted]:
                    data = self.write_xy(name, columns, y)
                    hogwild("train", data, *flags, "--model", self.model)
                    scores.append(self.scores(data))
                self.assert_close(*scores, tolerance=1e-3)


class AutomaticLoss(TableTest):
    def write_homes(self, name):
        rows = homes(2000)
        return self.write_xy(name, [[area] for area, _ in rows], [price for _, price in rows])

    def test_prices_get_the_squared_loss_in_every_format(self):
        table, svmlight, cache = self.write_homes("a.csv"), self.write_homes("a.svm"), self.directory / "a.hwd"
        hogwild("data", "convert", svmlight, cache)
        for data in [table, svmlight, cache]:
            with self.subTest(data.name):
                report, output = self.train_verbosely(data, "--test", "10%")
                self.assertEqual(report["loss"], "squared")
                self.assertGreater(report["measures"]["r2"], 0.92)  # the true model has 0.94
                self.assertEqual(output.count(REGRESSION_NOTICE), 1)

    def test_prices_get_the_squared_loss_when_nodes_split_the_data(self):
        for data in [self.write_homes("a.csv"), self.write_homes("a.svm")]:
            with self.subTest(data.name):
                nodes = self.start_swarm(2, "--split", data=("--train", data, "--test", data))
                report = self.assert_same_result(nodes, accuracy=None)
                self.assertEqual(report["settings"]["loss"], "squared")
                self.assertGreater(report["result"]["measures"]["r2"], 0.92)

    def test_class_ids_stay_classes(self):
        for ids in [range(40), range(1, 41), [3, 17, 100_000], [0.5, 1.5, 2.5]]:
            y = [*ids] * 10
            for name, loss in [("a.csv", "logistic"), ("a.svm", "hinge")]:
                with self.subTest(ids=ids, name=name):
                    data = self.write_xy(name, [[i % len(ids)] for i in range(len(y))], y)
                    report, output = self.train_verbosely(data)
                    self.assertEqual((report["loss"], report["labels"]), (loss, len(ids)))
                    self.assertNotIn(REGRESSION_NOTICE, output)

    def test_a_given_loss_treats_numbers_as_classes(self):
        data = self.write_xy("a.csv", [[i % 30] for i in range(300)], [1000 * (i % 30) for i in range(300)])
        self.assertEqual(trained(data)["loss"], "squared")
        self.assertEqual(trained(data, "--loss", "logistic")["labels"], 30)

    @pytest.mark.real_data
    @needs_wordnet
    def test_the_26_topics_of_wordnet_are_learned_with_either_loss(self):
        """LinearSVC on tf-idf gets 81.4 %."""
        data = self.write("topics.txt", (f"{topic}\t{definition}\n" for topic, definition in read_noun_topics()))
        for flags, loss in [([], "logistic"), (["--loss", "hinge"], "hinge")]:
            with self.subTest(loss):
                report = trained(data, "--from", "text", "--test", "10%", "--threads", 1, *flags)
                self.assertEqual((report["loss"], report["labels"]), (loss, 26))
                self.assertGreaterEqual(report["test_accuracy"], 0.805)


@unittest.skipUnless(HAS_SKLEARN, "scikit-learn is not installed")
class AgainstExactSolvers(TableTest):
    ROWS = 1000
    LAMBDA = 1e-3

    def compare_weights(self, kind, peer, *flags):
        """Checks that hogwild's weights are within 1 % of those of `peer` on standardized columns.

        Returns hogwild's last report.
        """
        from sklearn.preprocessing import StandardScaler

        x, y = correlated_rows(self.ROWS, kind)
        scaler = StandardScaler().fit(x)
        peer.fit(scaler.transform(x), y)
        # The score of the mean row is the intercept. One deviation more in a column adds the weight of that column.
        probes = scaler.inverse_transform([[float(i == j) for j in range(5)] for i in range(-1, 5)]).tolist()
        for name in ["rows.csv", "rows.svm"]:
            with self.subTest(name):
                report = trained(self.write_xy(name, x, y), *flags, "--model", self.model)
                intercepts, *shifted = self.scores(self.write_xy(name, probes, y[:6]))
                weights = [[score - base for score, base in zip(row, intercepts)] for row in shifted]
                self.assert_close(weights, peer.coef_.reshape(-1, 5).T, tolerance=0.01)
                if len(intercepts) > 1:  # the softmax is the same if a constant is added to all scores
                    intercepts = [value - mean(intercepts) for value in intercepts]
                self.assert_close([intercepts], [peer.intercept_.reshape(-1)], tolerance=0.01)
        return report

    def compare_with_logistic_regression(self, kind):
        from sklearn.linear_model import LogisticRegression

        peer = LogisticRegression(C=1 / (self.LAMBDA * self.ROWS), tol=1e-10, max_iter=10_000)
        self.compare_weights(kind, peer, "--loss", "logistic", "--lambda", self.LAMBDA)

    def test_the_logistic_loss_equals_logistic_regression(self):
        self.compare_with_logistic_regression("two classes")

    def test_the_softmax_equals_multinomial_logistic_regression(self):
        self.compare_with_logistic_regression("three classes")

    def test_the_squared_loss_equals_ridge(self):
        from sklearn.linear_model import Ridge

        self.compare_weights("number", Ridge(alpha=self.LAMBDA * self.ROWS), "--lambda", self.LAMBDA)

    def test_l1_equals_lasso(self):
        from sklearn.linear_model import Lasso

        peer = Lasso(alpha=0.7, tol=1e-10, max_iter=100_000)
        report = self.compare_weights("number", peer, "--l1", 0.7)
        self.assertEqual(report["lambda"], 0)
        self.assertEqual((report["nonzero_weights"], sum(peer.coef_ != 0)), (3, 3))


class WeightsAndProbabilities(TableTest):
    def test_balanced_class_weights_count_the_weights_of_rows(self):
        rows = [(round(2 * x) / 2, label) for x, label in payments(20_000, 1)]
        repeated = self.write_csv("rows.csv", "x,label", rows)
        counted = self.write_csv("counts.csv", "x,label,n", ((*row, n) for row, n in Counter(rows).items()))
        by_rows, by_counts = (
            self.balanced_accuracy(repeated, *data, "--class-weight", "balanced")
            for data in [[repeated], [counted, "--columns", "n=weight"]]
        )
        self.assertAlmostEqual(by_rows, 77, delta=3)
        self.assertAlmostEqual(by_counts, by_rows, delta=1)

    def balanced_accuracy(self, test, *arguments):
        """Trains with `arguments`, and returns the balanced accuracy on `test` in percent."""
        hogwild("train", *arguments, "--model", self.model)
        stderr = hogwild("predict", test, "--model", self.model).stderr
        return float(re.search(r"balanced accuracy ([\d.]+)%", stderr)[1])

    def test_a_common_factor_of_the_class_weights_does_not_change_the_model(self):
        rows = self.write_csv("rows.csv", "x,label", payments(300, 1))
        scores = []
        for weights in ["fraud=1,ok=1", "fraud=0.001,ok=0.001"]:
            trained(rows, "--class-weight", weights, "--model", self.model)
            scores.append(self.scores(rows))
        self.assert_close(*scores, tolerance=0.01)

    def test_the_hinge_loss_has_calibrated_probabilities_on_iris(self):
        header, *rows = IRIS.read_text().splitlines(keepends=True)
        confidences, hits, losses = [], [], []
        for fold in range(5):
            test = rows[fold::5]
            train = self.write("train.csv", [header, *(row for i, row in enumerate(rows) if i % 5 != fold)])
            hogwild("train", train, "--loss", "hinge", "--probabilities", "--model", self.model)
            lines = self.predict(self.write("test.csv", [header, *test]), "--probabilities")
            for row, (predicted, *words) in zip(test, lines, strict=True):
                label, probabilities = row.split(",")[0], dict(word.split(":") for word in words)
                confidences.append(float(probabilities[predicted]))
                hits.append(predicted == label)
                losses.append(-math.log(float(probabilities[label])))
        self.assertGreater(mean(hits), 0.9)
        self.assertAlmostEqual(mean(confidences), mean(hits), delta=0.04)
        self.assertLess(mean(losses), 0.2)


class InitialModel(TableTest):
    def test_the_settings_of_the_model_are_kept_unless_they_are_given(self):
        monday, tuesday, test = (self.write_csv(f"{day}.csv", "x,label", payments(3000, day)) for day in range(3))
        first = self.directory / "first"
        settings = ["--class-weight", "balanced", "--lambda", 1e-3, "--l1", 1e-4, "--probabilities"]
        for loss in ["logistic", "hinge"]:
            with self.subTest(loss):
                before = trained(monday, "--loss", loss, *settings, "--test", test, "--model", first)
                after = trained(tuesday, "--init", first, "--test", test, "--model", self.model)
                for report in [before, after]:
                    kept = [report[key] for key in ["loss", "lambda", "l1", "class_weight"]]
                    self.assertEqual(kept, [loss, 1e-3, 1e-4, "balanced"])
                    self.assertAlmostEqual(report["measures"]["balanced_accuracy"], 0.77, delta=0.04)
                _, *words = self.predict(test, "--probabilities")[0]
                self.assertAlmostEqual(sum(float(word.split(":")[1]) for word in words), 1)
                changed = trained(tuesday, "--init", first, "--lambda", 0.01)
                self.assertEqual((changed["lambda"], changed["class_weight"]), (0.01, "balanced"))

    def test_an_automatic_lambda_falls_as_the_rows_add_up(self):
        noise = self.write_csv("noise.csv", "x,label", [(i // 2, ["fraud", "ok"][i % 2]) for i in range(100)])
        self.assertGreater(trained(noise, "--model", self.model)["lambda"], 0.01)
        more = self.write_csv("more.csv", "x,label", payments(900, 1))
        self.assertEqual(trained(more, "--init", self.model)["lambda"], 1 / 1000)

    def test_a_column_that_was_constant_in_the_first_file_is_named(self):
        rng = random.Random(1)

        def write_sales(name, promotions):
            rows = [(round(rng.gauss(0, 1), 3), rng.choice(promotions)) for _ in range(300)]
            rows = [(x, promo, round(10 * x + 50 * promo + rng.gauss(0, 1), 2)) for x, promo in rows]
            return self.write_csv(name, "x,promo,sales", rows)

        later = write_sales("later.csv", [0, 1])
        for promotions, is_named in [([0], True), ([0, 1], False)]:
            hogwild("train", write_sales("first.csv", promotions), "--label", "sales", "--model", self.model)
            report, output = self.train_verbosely(later, "--init", self.model)
            self.assertEqual(report["loss"], "squared")
            self.assertEqual('column "promo" is not used' in output, is_named, output)


class Cluster(TableTest):
    def test_four_nodes_end_with_the_model_of_train_for_two_classes(self):
        self.compare_with_train("two classes")

    def test_four_nodes_end_with_the_model_of_train_for_three_classes(self):
        self.compare_with_train("three classes")

    def test_four_nodes_end_with_the_model_of_train_for_numbers(self):
        self.compare_with_train("number")

    def compare_with_train(self, kind):
        """Checks that the model files of four nodes are identical, and that their scores equal those of `train`."""
        data = self.write_xy("rows.csv", *correlated_rows(2000, kind))
        alone = trained(data, "--model", self.model)
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                out = self.directory / mode
                hogwild("local", mode, 4, "--train", data, "--out", out)
                for name in ["model.bin", "model.liblinear"]:
                    self.assertEqual(len({(out / f"node-{i}" / name).read_bytes() for i in range(1, 5)}), 1, name)
                self.assert_close(self.scores(data, out / "node-1/model.bin"), self.scores(data), tolerance=1e-3)
                result = json.loads((out / "node-1/report.json").read_text())["result"]
                self.assertAlmostEqual(result["objective"] / alone["objective"], 1, delta=1e-3)
