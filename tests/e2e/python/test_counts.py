"""The Poisson loss and exposures, in the program and in the estimator."""

import pytest
from customers import np, pd
from scipy import sparse
from sklearn.linear_model import PoissonRegressor
from sklearn.metrics import mean_poisson_deviance

from hogwild import HogwildRegressor
from support import hogwild, trained

pytestmark = pytest.mark.filterwarnings("ignore:the labels are predicted almost", "ignore:.* has an extreme value")

COUNTS = ["--loss", "poisson", "--label", "claims", "--columns", "years=exposure"]


def make_policies(rate=0.5, rows=4000, columns=3, shape=None, seed=0):
    """Returns standardized columns with an exposure, counts, and their true means. A small `shape` overdisperses."""
    rng = np.random.default_rng(seed)
    X = pd.DataFrame(rng.normal(size=(rows, columns))).add_prefix("x")
    X = ((X - X.mean()) / X.std(ddof=0)).assign(years=rng.uniform(0.01, 2, rows))
    mean = rate * X.years * np.exp(0.7 * X.x0 - 0.3 * X.x1)
    return X, rng.poisson(mean * (rng.gamma(shape, 1 / shape, rows) if shape else 1)), mean


def make_regressor(**parameters):
    return HogwildRegressor("poisson", column_kinds={"years": "exposure"}, random_state=0, **parameters)


def relative_error(mean, predicted):
    """Returns the deviance from the true means, as a share of that of a constant."""
    return mean_poisson_deviance(mean, predicted) / mean_poisson_deviance(mean, np.full(len(mean), mean.mean()))


@pytest.mark.parametrize("rate", [0.01, 3, 1e6])
@pytest.mark.parametrize("fit_intercept", [True, False])
def test_the_model_is_that_of_sklearn_at_equal_lambda(rate, fit_intercept):
    X, y, _ = make_policies(rate)
    matrix, settings = X.drop(columns="years").to_numpy(), {"alpha": rate / 100, "fit_intercept": fit_intercept}
    reference = PoissonRegressor(solver="newton-cholesky", tol=1e-6 * rate, **settings)
    rates = reference.fit(matrix, y / X.years, X.years).predict(matrix)
    model = make_regressor(**settings).fit(X, y)
    np.testing.assert_allclose(model.predict(X), X.years * np.minimum(rates, model.max_rate_), rtol=0.005)
    on_arrays = HogwildRegressor("poisson", **settings).fit(matrix, y / X.years, X.years)
    np.testing.assert_allclose(on_arrays.predict(matrix), np.minimum(rates, model.max_rate_), rtol=0.005)


@pytest.mark.parametrize("rate", [0.01, 3, 1e9])
@pytest.mark.parametrize("solver", ["auto", "sgd"])
@pytest.mark.filterwarnings("ignore:the training loss is still decreasing")
def test_many_threads_learn_counts_of_any_size(rate, solver):
    X, y, mean = make_policies(rate, rows=40_000)
    assert relative_error(mean, make_regressor(solver=solver, n_jobs=16, max_iter=10).fit(X, y).predict(X)) < 0.03


@pytest.mark.extended
def test_overdispersed_counts_are_not_overfitted():
    X, y, mean = make_policies(100, rows=600, columns=80, shape=0.3)
    chosen, free = (relative_error(mean, make_regressor(alpha=a).fit(X, y).predict(X)) for a in ["auto", 0.1])
    assert chosen < 0.8 * free


def test_overdispersed_counts_are_not_interpolated_by_almost_as_many_columns():
    for seed in range(10):
        X, y, mean = make_policies(50, rows=1100, columns=90, shape=1, seed=seed)
        assert relative_error(mean[100:], make_regressor().fit(X[:100], y[:100]).predict(X[100:])) < 2


def test_neither_the_unit_of_the_exposure_nor_one_tiny_exposure_decides_lambda():
    X, y, _ = make_policies()
    expected = make_regressor().fit(X, y).predict(X)
    X["years"] *= 3e7
    odd = X.copy()
    odd.loc[np.argmax(y == 1), "years"] = 1
    np.testing.assert_allclose(make_regressor().fit(odd, y).predict(X), expected, rtol=0.01)


@pytest.mark.extended
@pytest.mark.parametrize("penalty", ["l2", "l1"])
def test_a_wide_sparse_model_learns(penalty):
    X = sparse.random(10_000, 1000, density=0.01, format="csr", random_state=0).sign()
    rng = np.random.default_rng(0)
    mean = np.exp(X @ rng.normal(0, 0.3, 1000) + 1)
    assert (
        relative_error(mean, HogwildRegressor("poisson", penalty=penalty).fit(X, rng.poisson(mean)).predict(X)) < 0.05
    )


def test_an_update_with_other_rates_is_close_to_one_fit():
    X, y, _ = make_policies(200)
    is_old = (X.x0 < 0.5).to_numpy()
    updated = make_regressor(alpha=5).fit(X[is_old], y[is_old]).partial_fit(X[~is_old], y[~is_old])
    np.testing.assert_allclose(updated.predict(X), make_regressor(alpha=5).fit(X, y).predict(X), rtol=0.02)


def test_the_predicted_total_and_the_deviance_of_the_folds_count_the_exposure(swarm):
    X, y, _ = make_policies()
    table, model = swarm.directory / "policies.csv", swarm.directory / "model"
    X.assign(claims=y).to_csv(table, index=False)
    training = trained(table, *COUNTS, "--model", model, "--cv", 3)

    predicted = np.array(hogwild("predict", model, table).stdout.split(), dtype=float)
    assert predicted.sum() == pytest.approx(y.sum(), rel=1e-3)
    deviance = mean_poisson_deviance(y, predicted) / X.years.mean()
    assert training["train"]["cross_validation"]["deviance"]["pooled"] == pytest.approx(deviance, rel=0.02)


@pytest.mark.parametrize("rate", [0.05, 1e4])
def test_an_update_keeps_the_automatic_penalties_of_the_columns(rate):
    X, y, mean = make_policies(rate, rows=8000, shape=2)
    X["useless"] = pd.Categorical(np.arange(len(X)) % 50)
    model = make_regressor().fit(X[:4000], y[:4000])
    error = relative_error(mean, model.predict(X))
    # With one penalty for all columns, either the useless one would add noise, or the others would shrink.
    assert relative_error(mean, model.partial_fit(X[4000:], y[4000:]).predict(X)) < error
