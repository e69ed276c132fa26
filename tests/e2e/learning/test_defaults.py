"""What the learner does when the user gives only the data: its choice of loss and lambda, and the refinement."""

import json
import math
import random
import re
from collections import Counter
from statistics import mean

import pytest

from support import HAS_SKLEARN, SGD, hogwild, trained
from support.wordnet import needs_wordnet, read_noun_topics

REGRESSION_NOTICE = "so this is a regression with the squared loss"
UNITS = [1, 1000, 0.001, 30, 5]
OFFSETS = [0, 5000, 0, 2000, -3]

needs_sklearn = pytest.mark.skipif(not HAS_SKLEARN, reason="scikit-learn is not installed")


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


@pytest.fixture
def model(swarm):
    return swarm.directory / "model"


def write_csv(swarm, name, header, rows):
    return swarm.write(name, [header + "\n", *(",".join(map(str, row)) + "\n" for row in rows)])


def write_xy(swarm, name, x, y):
    """Writes a table or svmlight text, depending on the suffix of `name`."""
    if name.endswith(".csv"):
        header = "label," + ",".join(f"x{i}" for i in range(len(x[0])))
        return write_csv(swarm, name, header, ([label, *row] for row, label in zip(x, y)))
    features = (" ".join(f"{i}:{value}" for i, value in enumerate(row, 1)) for row in x)
    return swarm.write(name, (f"{label} {values}\n" for label, values in zip(y, features)))


def train_verbosely(swarm, *arguments):
    """Runs `hogwild train`, and returns its report and everything that it printed."""
    report = swarm.directory / "report.json"
    completed = hogwild("train", *arguments, "--report", report)
    return json.loads(report.read_text()), completed.stdout + completed.stderr


def predict(model, data, *arguments):
    """Returns the words of each line that `hogwild predict` prints."""
    output = hogwild("predict", data, "--model", model, *arguments).stdout
    return [line.split() for line in output.splitlines()]


def predict_scores(model, data):
    """Returns one list of scores per row. A regression or a model of two classes has one score."""
    lines = predict(model, data, "--scores")
    return [[float(word.rpartition(":")[2]) for word in words[1:] or words] for words in lines]


def assert_close(actual, expected, tolerance):
    """Checks that the distance of two lists of rows is at most `tolerance` times the norm of `expected`."""
    actual, expected = ([value for row in rows for value in row] for rows in (actual, expected))
    assert math.dist(actual, expected) <= tolerance * math.hypot(*expected)


# ---- Difficult tables -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize("limit", [[], [*SGD, "--epochs", 5]])
def test_a_nearly_constant_column_does_not_distort_predictions(swarm, model, seed, limit):
    rows = [(area, "well" if i == 500 else "mains", price) for i, (area, price) in enumerate(homes(1000))]
    train = write_csv(swarm, "homes.csv", "area,water,price", rows)
    new = swarm.write("new.csv", "area,water\n100,mains\n100,well\n100,\n")
    report = trained(train, "--label", "price", "--seed", seed, *limit, "--model", model)
    assert report["result"]["train_rmse"] == pytest.approx(23_000, abs=1500)
    usual, rare, missing = (float(price) for (price,) in predict(model, new))
    assert usual == pytest.approx(200_000, abs=10_000)
    assert rare == pytest.approx(200_000, abs=70_000)
    assert missing == pytest.approx(200_000, abs=70_000)


def write_trades(swarm):
    """Writes a table whose label depends on the difference of two prices, which is 1 % of their deviation."""
    rng, rows = random.Random(1), []
    for _ in range(200_000):
        buy, gain, age = rng.gauss(100, 20), rng.gauss(0, 0.2), rng.gauss(0, 1)
        rows.append((int(10 * gain + age + rng.gauss(0, 1) > 0), f"{buy:.3f}", f"{buy + gain:.3f}", f"{age:.3f}"))
    return write_csv(swarm, "trades.csv", "label,buy,sell,age", rows)


@pytest.mark.slow
def test_the_difference_of_two_similar_columns_is_learned(swarm):
    trades = write_trades(swarm)
    report = trained(trades, "--test", "10%")
    assert report["result"]["test_accuracy"] >= 0.86  # the true model has 86.6 %
    assert report["result"]["optimality_gap"] <= 1e-6
    assert not report["result"]["far_from_optimum"]


def test_the_huber_loss_ignores_labels_that_are_off_by_a_billion(swarm):
    x, y = correlated_rows(1000, "number")
    test = write_xy(swarm, "test.csv", x, y)
    train = write_xy(swarm, "train.csv", x, [1e9] * 5 + y[5:])
    assert trained(train, "--loss", "huber", "--test", test)["result"]["metrics"]["rmse"] == pytest.approx(10, abs=0.5)


def test_the_hinge_loss_learns_ordered_classes(swarm):
    rng = random.Random(1)
    x = [[round(rng.uniform(0, 12), 3), round(rng.gauss(0, 1), 3)] for _ in range(2000)]
    rows = write_xy(swarm, "rows.svm", x, [min(11, int(first)) for first, _ in x])
    assert trained(rows, "--test", "30%")["result"]["test_accuracy"] > 0.9


def test_a_table_with_more_columns_than_rows_gets_a_large_lambda(swarm):
    rng = random.Random(1)
    x = [[round(rng.gauss(0, 1), 3) for _ in range(600)] for _ in range(400)]
    report = trained(write_xy(swarm, "rows.csv", x, [rng.randrange(2) for _ in x]), "--test", "50%")
    assert report["settings"]["lambda"] > 0.1
    assert report["result"]["test_loss"] < 1.1 * math.log(2)  # the labels are noise


def test_repeating_integer_ids_are_categories(swarm):
    rng = random.Random(1)
    effects = [rng.gauss(0, 1) for _ in range(50)]
    rows = [(user, round(effects[user] + rng.gauss(0, 0.1), 3)) for user in rng.choices(range(50), k=2000)]
    for name, is_id in [("userId", True), ("user_id", True), ("paid", False)]:
        report = trained(write_csv(swarm, "rows.csv", f"{name},label", rows))
        assert (report["result"]["train_rmse"] < 0.11) == is_id, name


@pytest.mark.parametrize(
    ("kind", "name", "flags"),
    [
        ("two classes", "rows.csv", []),
        ("three classes", "rows.csv", []),
        ("number", "rows.csv", []),
        ("number", "rows.csv", ["--l1", 0.3]),
        ("two classes", "rows.svm", ["--loss", "logistic"]),
        ("number", "rows.svm", ["--l1", 0.3]),
    ],
)
def test_predictions_do_not_depend_on_the_units_of_columns(swarm, model, kind, name, flags):
    x, y = correlated_rows(1000, kind)
    converted = [[1.8 * a + 32, b / 1000, 1e6 * c, d - 2000, -e] for a, b, c, d, e in x]
    scores = []
    for columns in [x, converted]:
        data = write_xy(swarm, name, columns, y)
        hogwild("train", data, *flags, "--model", model)
        scores.append(predict_scores(model, data))
    assert_close(*scores, tolerance=1e-3)


# ---- Automatic loss -------------------------------------------------------------------------------------------------


def write_homes(swarm, name):
    rows = homes(2000)
    return write_xy(swarm, name, [[area] for area, _ in rows], [price for _, price in rows])


def test_prices_get_the_squared_loss_in_every_format(swarm):
    table, svmlight, row_file = write_homes(swarm, "a.csv"), write_homes(swarm, "a.svm"), swarm.directory / "a.hwd"
    hogwild("data", "convert", svmlight, row_file)
    for data in [table, svmlight, row_file]:
        report, output = train_verbosely(swarm, data, "--test", "10%")
        assert report["settings"]["loss"] == "squared"
        assert report["result"]["metrics"]["r2"] > 0.92  # the true model has 0.94
        assert output.count(REGRESSION_NOTICE) == 1


@pytest.mark.parametrize("name", ["a.csv", "a.svm"])
def test_prices_get_the_squared_loss_when_nodes_split_the_data(swarm, name):
    data = write_homes(swarm, name)
    nodes = swarm.start_swarm(2, "--split", *SGD, "--epochs", 20, data=("--train", data, "--test", data))
    report = swarm.assert_same_result(nodes, accuracy=None)
    assert report["settings"]["loss"] == "squared"
    assert report["result"]["metrics"]["r2"] > 0.92


@pytest.mark.parametrize("ids", [range(40), range(1, 41), [3, 17, 100_000], [0.5, 1.5]])
@pytest.mark.parametrize("name", ["a.csv", "a.svm"])
def test_class_ids_stay_classes(swarm, ids, name):
    y = [*ids] * 10
    data = write_xy(swarm, name, [[i % len(ids)] for i in range(len(y))], y)
    report, output = train_verbosely(swarm, data)
    assert (report["settings"]["loss"], report["run"]["labels"]) == ("logistic", len(ids))
    assert REGRESSION_NOTICE not in output


def test_a_given_loss_treats_numbers_as_classes(swarm):
    data = write_xy(swarm, "a.csv", [[i % 30] for i in range(300)], [1000 * (i % 30) for i in range(300)])
    assert trained(data)["settings"]["loss"] == "squared"
    assert trained(data, "--loss", "logistic")["run"]["labels"] == 30


@pytest.mark.slow
@needs_wordnet
@pytest.mark.parametrize(("flags", "loss"), [([], "logistic"), (["--loss", "hinge"], "hinge")])
def test_the_26_topics_of_wordnet_are_learned_with_either_loss(swarm, flags, loss):
    """LinearSVC on tf-idf gets 81.4 %."""
    data = swarm.write("topics.txt", (f"{topic}\t{definition}\n" for topic, definition in read_noun_topics()))
    report = trained(data, "--from", "text", "--test", "10%", "--threads", 1, *flags)
    assert (report["settings"]["loss"], report["run"]["labels"]) == (loss, 26)
    assert report["result"]["test_accuracy"] >= 0.805


# ---- Against exact solvers ------------------------------------------------------------------------------------------


ROWS = 1000
LAMBDA = 1e-3


def compare_weights(swarm, model, kind, peer, *flags):
    """Checks that hogwild's weights are within 1 % of those of `peer` on standardized columns.

    Returns hogwild's last report.
    """
    from sklearn.preprocessing import StandardScaler

    x, y = correlated_rows(ROWS, kind)
    scaler = StandardScaler().fit(x)
    peer.fit(scaler.transform(x), y)
    # The score of the mean row is the intercept. One deviation more in a column adds the weight of that column.
    probes = scaler.inverse_transform([[float(i == j) for j in range(5)] for i in range(-1, 5)]).tolist()
    for name in ["rows.csv", "rows.svm"]:
        report = trained(write_xy(swarm, name, x, y), *flags, "--model", model)
        intercepts, *shifted = predict_scores(model, write_xy(swarm, name, probes, y[:6]))
        weights = [[score - base for score, base in zip(row, intercepts)] for row in shifted]
        assert_close(weights, peer.coef_.reshape(-1, 5).T, tolerance=0.01)
        if len(intercepts) > 1:  # the softmax is the same if a constant is added to all scores
            intercepts = [value - mean(intercepts) for value in intercepts]
        assert_close([intercepts], [peer.intercept_.reshape(-1)], tolerance=0.01)
    return report


@needs_sklearn
@pytest.mark.parametrize("kind", ["two classes", "three classes"])
def test_the_logistic_loss_equals_logistic_regression(swarm, model, kind):
    from sklearn.linear_model import LogisticRegression

    peer = LogisticRegression(alpha=LAMBDA * ROWS, tol=1e-10, max_iter=10_000)
    compare_weights(swarm, model, kind, peer, "--loss", "logistic", "--lambda", LAMBDA)


@needs_sklearn
def test_the_squared_loss_equals_ridge(swarm, model):
    from sklearn.linear_model import Ridge

    compare_weights(swarm, model, "number", Ridge(alpha=LAMBDA * ROWS), "--lambda", LAMBDA)


@needs_sklearn
def test_l1_equals_lasso(swarm, model):
    from sklearn.linear_model import Lasso

    peer = Lasso(alpha=0.7, tol=1e-10, max_iter=100_000)
    report = compare_weights(swarm, model, "number", peer, "--l1", 0.7, "--lambda", 0)
    assert report["settings"]["lambda"] == 0
    assert (report["result"]["nonzero_weights"], sum(peer.coef_ != 0)) == (3, 3)


# ---- Weights and probabilities --------------------------------------------------------------------------------------


def test_balanced_class_weights_count_the_weights_of_rows(swarm, model):
    rows = [(round(2 * x) / 2, label) for x, label in payments(20_000, 1)]
    repeated = write_csv(swarm, "rows.csv", "x,label", rows)
    counted = write_csv(swarm, "counts.csv", "x,label,n", ((*row, n) for row, n in Counter(rows).items()))
    by_rows, by_counts = (
        balanced_accuracy(model, repeated, *data, "--class-weight", "balanced")
        for data in [[repeated], [counted, "--columns", "n=weight"]]
    )
    assert by_rows == pytest.approx(77, abs=3)
    assert by_counts == pytest.approx(by_rows, abs=1)


def balanced_accuracy(model, test, *arguments):
    """Trains with `arguments`, and returns the balanced accuracy on `test` in percent."""
    hogwild("train", *arguments, "--model", model)
    stderr = hogwild("predict", test, "--model", model).stderr
    return float(re.search(r"balanced accuracy ([\d.]+) %", stderr)[1])


def test_a_common_factor_of_the_class_weights_does_not_change_the_model(swarm, model):
    rows = write_csv(swarm, "rows.csv", "x,label", payments(300, 1))
    scores = []
    for weights in ["fraud=1,ok=1", "fraud=0.001,ok=0.001"]:
        trained(rows, "--class-weight", weights, "--model", model)
        scores.append(predict_scores(model, rows))
    assert_close(*scores, tolerance=0.01)


# ---- Initial model --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("loss", ["logistic", "hinge"])
def test_the_settings_of_the_model_are_kept_unless_they_are_given(swarm, model, loss):
    monday, tuesday, test = (write_csv(swarm, f"{day}.csv", "x,label", payments(3000, day)) for day in range(3))
    first = swarm.directory / "first"
    settings = ["--class-weight", "balanced", "--lambda", 1e-3, "--l1", 1e-4]
    before = trained(monday, "--loss", loss, *settings, "--test", test, "--model", first)
    after = trained(tuesday, "--init", first, "--test", test, "--model", model)
    for report in [before, after]:
        kept = [report["settings"][key] for key in ["loss", "lambda", "l1", "class-weight"]]
        assert kept == [loss, 1e-3, 1e-4, "balanced"]
        assert report["result"]["metrics"]["balanced_accuracy"] == pytest.approx(0.77, abs=0.04)
    changed = trained(tuesday, "--init", first, "--lambda", 0.01)
    assert (changed["settings"]["lambda"], changed["settings"]["class-weight"]) == (0.01, "balanced")


def test_an_automatic_lambda_is_chosen_again_for_all_rows(swarm, model):
    noise = write_csv(swarm, "noise.csv", "x,label", [(i // 2, ["fraud", "ok"][i % 2]) for i in range(100)])
    assert trained(noise, "--model", model)["settings"]["lambda"] >= 1 / 1000
    more = write_csv(swarm, "more.csv", "x,label", payments(900, 1))
    expected = trained(swarm.directory / "*.csv")["settings"]["lambda"]
    assert trained(more, "--init", model)["settings"]["lambda"] == pytest.approx(expected, rel=0.5)


def test_a_column_that_was_constant_in_the_first_file_is_learned_later(swarm, model):
    rng = random.Random(1)

    def write_sales(name, promotions):
        rows = [(round(rng.gauss(0, 1), 3), rng.choice(promotions)) for _ in range(300)]
        rows = [(x, promo, round(10 * x + 50 * promo + rng.gauss(0, 1), 2)) for x, promo in rows]
        return write_csv(swarm, name, "x,promo,sales", rows)

    later = write_sales("later.csv", [0, 1])
    hogwild("train", write_sales("first.csv", [0]), "--label", "sales", "--model", model)
    assert trained(later, "--init", model, "--test", later)["result"]["metrics"]["rmse"] == pytest.approx(1, abs=0.1)


# ---- Cluster --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", ["two classes", "three classes", "number"])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_four_nodes_end_with_the_model_of_train(swarm, model, kind, mode):
    """Checks that the model files of four nodes are identical, and that their scores equal those of `train`."""
    data = write_xy(swarm, "rows.csv", *correlated_rows(2000, kind))
    alone = trained(data, "--model", model)
    out = swarm.directory / mode
    hogwild("local", mode, 4, "--train", data, "--out", out)
    assert len({(out / f"node-{i}" / "model.bin").read_bytes() for i in range(1, 5)}) == 1
    assert_close(predict_scores(out / "node-1/model.bin", data), predict_scores(model, data), tolerance=1e-3)
    result = json.loads((out / "node-1/report.json").read_text())["result"]
    assert result["objective"] / alone["result"]["objective"] == pytest.approx(1, abs=1e-3)
