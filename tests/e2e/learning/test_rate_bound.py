"""A Poisson model predicts at most a few times the largest training rate."""

import csv
import json
import math

import pytest

from support import hogwild, trained
from support.model_file import read_model
from support.routes import ROUTES, predict_numbers, train_by_route

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
metrics = pytest.importorskip("sklearn.metrics")
package = pytest.importorskip("hogwild")

POISSON = ["--loss", "poisson"]
HUGE = pd.DataFrame({"size": [1e6], "years": [10]})
BOUND = 600  # Four times 137, rounded up.

pytestmark = pytest.mark.filterwarnings("ignore:.*far outside the training range", "ignore:.*has an extreme value")


def make_visits(rows=300, seed=1, max_size=5000, max_count=137):
    """Returns counts that grow with the square root of a long-tailed size. The largest is `max_count`, if given."""
    rng = np.random.default_rng(seed)
    sizes = rng.lognormal(5, 1.5, rows).round().clip(max=max_size)
    counts = (sizes**0.5 * rng.gamma(8, 1 / 8, rows)).round()
    if max_count:
        counts = np.where(counts == counts.max(), max_count, counts.clip(max=max_count))
    return pd.DataFrame({"size": sizes, "label": counts})


def write(swarm, rows, name="rows.csv"):
    return swarm.write(name, rows.to_csv(index=False))


def train(swarm, rows, *options, name="model"):
    hogwild("train", write(swarm, rows), *POISSON, "--model", swarm.directory / name, *options)
    return swarm.directory / name


@pytest.mark.parametrize("options", [[], ["--solver=sgd"]], ids=str)
def test_a_long_tail_does_not_lose_to_a_constant(swarm, options):
    test, model = make_visits(3000, seed=2, max_size=None, max_count=None), swarm.directory / "model"
    files = write(swarm, make_visits()), "--test", write(swarm, test, "test.csv")
    result = trained(*files, *POISSON, "--model", model, *options)["result"]["metrics"]
    assert result["deviance"] < result["null_deviance"]

    predicted = predict_numbers(swarm, model, test)
    assert max(predicted) == BOUND
    assert result["deviance"] == pytest.approx(metrics.mean_poisson_deviance(test.label, predicted), rel=1e-4)
    assert "the predicted rate is at most 600" in hogwild("info", model).stdout


def test_cross_validation_uses_the_bound(swarm):
    rows = make_visits()
    rows.loc[0, "size"] = 1e6
    report = trained(write(swarm, rows), *POISSON, "--cv", 3)
    assert report["train"]["cross_validation"]["deviance"]["pooled"] < 20


@pytest.mark.parametrize("route", ROUTES)
def test_every_route_bounds_the_rate_and_not_the_count(swarm, route):
    rows = make_visits().assign(years=2, label=lambda rows: 2 * rows.label).sort_values("label")
    model = train_by_route(swarm, route, [rows[:150], rows[150:]], "poisson", {"years": "exposure"})
    assert predict_numbers(swarm, model, HUGE) == [10 * BOUND]


def test_rows_of_weight_zero_and_test_rows_do_not_raise_the_bound(swarm):
    rows = make_visits().assign(weight=50)
    rows.loc[len(rows)] = [10, 1e6, 0]
    test = write(swarm, rows.assign(weight=1), "test.csv")
    assert float(read_model(train(swarm, rows, "--columns=weight=weight", "--test", test))["max_rate"]) == BOUND


@pytest.mark.parametrize(("largest", "bound"), [(126, 600), (149, 600), (151, 700), (0.07, 0.3)])
def test_the_bound_does_not_reveal_the_largest_label(swarm, largest, bound):
    rows = make_visits().assign(label=lambda rows: rows.label / 137 * largest)
    assert float(read_model(train(swarm, rows))["max_rate"]) == bound


def test_a_trend_continues_beyond_the_largest_count(swarm):
    rows = pd.DataFrame({"day": np.arange(300) % 30}).assign(label=lambda rows: (100 * 1.1**rows.day).round())
    assert predict_numbers(swarm, train(swarm, rows), pd.DataFrame({"day": [43]})) == pytest.approx(
        [100 * 1.1**43], rel=0.02
    )


@pytest.mark.parametrize("is_exported", [False, True])
@pytest.mark.parametrize(("largest", "bound"), [(40, BOUND), (240, 1000)])
def test_an_update_bounds_the_rates_of_all_rows_so_far(swarm, is_exported, largest, bound):
    first = train(swarm, make_visits(), name="first")
    if is_exported:
        hogwild("export", first, swarm.directory / "exported.model")
        first = swarm.directory / "exported.model"
    updated = train(swarm, make_visits(seed=2, max_size=1000, max_count=largest), "--init", first)
    assert predict_numbers(swarm, updated, HUGE) == [bound]


def test_the_bound_does_not_hide_an_erroneous_value_from_the_test_of_an_update(swarm):
    rows = make_visits(3000, seed=2)
    rows.loc[0, "size"] = 1e9
    first = train(swarm, make_visits(), name="first")
    assert "refused" in hogwild("train", write(swarm, rows), "--init", first, code=3).stderr


def test_the_contributions_the_server_and_the_weight_table_have_the_bound(swarm):
    weights = swarm.directory / "weights.csv"
    model = train(swarm, make_visits().assign(years=1), "--columns=years=exposure", "--weights-csv", weights)
    rows = json.dumps([{"size": 1e6, "years": 10}, {"size": 100, "years": 10}])
    answer = swarm.serve(model).text("/v1/predict?contributions&from=json", "POST", rows)
    bounded, ordinary = json.loads(answer)["predictions"]
    assert bounded["score"] == 10 * BOUND
    assert sum(bounded["contributions"].values()) == pytest.approx(math.log(10 * BOUND))
    assert ordinary["contributions"]["bound"] == 0

    lines = {line["name"]: float(line["weight"]) for line in csv.DictReader(weights.read_text().splitlines())}
    assert lines["(max score)"] == pytest.approx(math.log(BOUND))


def test_a_model_of_a_matrix_has_the_bound_until_its_weights_are_edited(swarm):
    rows, model = make_visits(), swarm.directory / "model"
    estimator = package.HogwildRegressor("poisson").fit(rows[["size"]].to_numpy(), rows.label.to_numpy())
    assert estimator.predict([[1e7]]) == estimator.max_rate_ == BOUND

    estimator.save(model)
    assert hogwild("predict", model, swarm.write("new.svm", "0 1:1e7\n")).stdout.split() == ["600"]
    assert "limit them to 600" in hogwild("export", model, swarm.directory / "weights.csv").stderr

    usual = estimator.predict([[100]])
    estimator.intercept_ = estimator.intercept_ + math.log(1000)
    assert estimator.predict([[100]]) == pytest.approx(1000 * usual)
