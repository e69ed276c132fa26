"""The scikit-learn estimators in python/hogwild, which run the program as a subprocess."""

import inspect
import pickle
import socket
import warnings

import pytest

from support import REPOSITORY, clean_environment, run

pytest.importorskip("sklearn")

import numpy as np
from scipy import sparse
from sklearn.datasets import dump_svmlight_file, make_classification
from sklearn.linear_model import LogisticRegression, SGDClassifier

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning


def make_three_classes():
    X, y = make_classification(2000, 50, n_informative=20, n_classes=3, random_state=0)
    return X * (np.abs(X) > 0.5), np.array(["a", "b", "c"])[y]


ROWS, LABELS = make_three_classes()
# For labels that are computed from the rows without noise, which looks like a leak.
has_exact_labels = pytest.mark.filterwarnings("ignore:the labels are predicted almost")

WEIGHT_CHECKS = [f"check_sample_weight_equivalence_on_{rows}_data" for rows in ("dense", "sparse")]


@pytest.fixture
def waiting_node(swarm, monkeypatch):
    """Starts a node without data, in the cluster that the estimators of the test join."""
    monkeypatch.setenv("HOGWILD_CLUSTER", clean_environment()["HOGWILD_CLUSTER"])
    return swarm.start("node-1", env={"HOGWILD_SEED": ""})  # the estimator chooses the seed


@pytest.mark.parametrize(
    "estimator",
    [
        HogwildClassifier(),
        pytest.param(HogwildClassifier("hinge"), marks=pytest.mark.slow),
        pytest.param(HogwildRegressor("squared_error"), marks=pytest.mark.slow),
        pytest.param(HogwildRegressor("huber"), marks=pytest.mark.slow),
        pytest.param(HogwildRegressor("poisson"), marks=pytest.mark.slow),
    ],
    ids=repr,
)
@has_exact_labels
@pytest.mark.filterwarnings("ignore:Skipping check check_")  # some need pandas or an array API
def test_the_estimator_checks_of_scikit_learn_pass(estimator):
    from sklearn.utils.estimator_checks import check_estimator

    # The automatic alpha and the width of the Huber loss take a row for one observation, whatever its weight. The
    # minimum of a hinge is less precise than these checks demand. The next test runs them where they apply.
    reason = "a weight is not a number of observations"
    check_estimator(estimator, expected_failed_checks=dict.fromkeys(WEIGHT_CHECKS, reason))


@pytest.mark.parametrize("check", WEIGHT_CHECKS)
@pytest.mark.parametrize("estimator", [HogwildClassifier(alpha=0.1), HogwildRegressor(alpha=0.1)], ids=repr)
@has_exact_labels
def test_with_a_given_alpha_a_weight_equals_repeated_rows(estimator, check):
    from sklearn.utils import estimator_checks

    getattr(estimator_checks, check)(type(estimator).__name__, estimator)


def test_the_regressor_matches_least_squares():
    from sklearn.datasets import load_diabetes
    from sklearn.linear_model import LinearRegression

    X, y = load_diabetes(return_X_y=True)
    ours, theirs = (model.fit(X, y).score(X, y) for model in (HogwildRegressor(), LinearRegression()))
    assert ours > theirs - 0.01


@pytest.mark.extended
@has_exact_labels
def test_replaces_the_classifier_of_a_text_pipeline():
    from joblib import parallel_backend
    from sklearn.feature_extraction.text import TfidfVectorizer
    from sklearn.model_selection import GridSearchCV, cross_val_score
    from sklearn.pipeline import make_pipeline

    rng = np.random.default_rng(1)
    words = np.array([f"w{i}" for i in range(400)])
    labels = rng.choice(["ham", "spam"], 1000)
    texts = [" ".join(words[np.minimum(rng.geometric(0.01, 30) + 20 * (label == "spam"), 399)]) for label in labels]
    ours, theirs = (
        cross_val_score(make_pipeline(TfidfVectorizer(), classifier), texts, labels).mean()
        for classifier in (HogwildClassifier(random_state=1), SGDClassifier(random_state=1))
    )
    assert ours > 0.8
    assert ours > theirs - 0.01
    pipeline = make_pipeline(TfidfVectorizer(), HogwildClassifier("log_loss", random_state=1))
    search = GridSearchCV(pipeline, {"hogwildclassifier__alpha": [1e-4, 1]}, cv=2, n_jobs=2, error_score="raise")
    with parallel_backend("multiprocessing"):  # the workers of the default backend would outlive the test
        search.fit(texts, labels)
    again = pickle.loads(pickle.dumps(search))
    np.testing.assert_array_equal(again.predict_proba(texts), search.predict_proba(texts))


def test_multiclass_accuracy_matches_scikit_learn():
    ours = HogwildClassifier(alpha=1e-3, random_state=0, n_jobs=-1).fit(ROWS, LABELS)
    theirs = SGDClassifier(alpha=1e-3, random_state=0).fit(ROWS, LABELS)
    assert ours.score(ROWS, LABELS) > theirs.score(ROWS, LABELS) - 0.01


def test_a_default_fit_is_the_ridge_solution_for_the_alpha_that_it_reports():
    from sklearn.linear_model import BayesianRidge, Ridge

    rng = np.random.default_rng(0)
    X = rng.normal(size=(200, 30)) + rng.normal(size=(200, 1))
    X = (X - X.mean(axis=0)) / X.std(axis=0)
    y = X @ rng.normal(size=30) + rng.normal(0, 8, 200)
    model, bayesian = HogwildRegressor(random_state=0).fit(X, y), BayesianRidge().fit(X, y)
    assert 200 * model.alpha_ / (bayesian.lambda_ / bayesian.alpha_) == pytest.approx(1, abs=0.15)
    np.testing.assert_allclose(model.coef_, Ridge(200 * model.alpha_).fit(X, y).coef_, atol=1e-3)


@pytest.mark.parametrize(
    ("parameters", "expected"),
    [
        ({"solver": "sgd", "max_iter": 5}, 50 / 10 / 2000),
        ({"alpha": 0.02}, 0.02),
        ({"penalty": None}, 0),
        ({"penalty": "l1"}, 1e-4),
        ({"penalty": "elasticnet"}, 1e-4),
        ({"penalty": "elasticnet", "alpha": 0.02}, 0.02),
        ({"penalty": "elasticnet", "l1_ratio": 0, "solver": "sgd", "max_iter": 5}, 50 / 10 / 2000),
    ],
)
def test_alpha_follows_the_documented_rules(tmp_path, parameters, expected):
    model = HogwildClassifier(random_state=0, **parameters).fit(ROWS, LABELS)
    assert model.alpha_ == pytest.approx(expected, abs=5e-13)
    model.save(tmp_path / "model.bin")
    assert HogwildClassifier.load(tmp_path / "model.bin").alpha_ == model.alpha_


def test_partial_fit_chooses_alpha_for_all_rows_so_far():
    y = ROWS[:, 0] + np.random.default_rng(0).normal(size=len(ROWS))
    at_once, model = HogwildRegressor().fit(ROWS, y), HogwildRegressor()
    for batch in np.split(np.arange(len(y)), [1, 2, 10, 500]):
        model.partial_fit(ROWS[batch], y[batch])
    assert model.alpha_ == pytest.approx(at_once.alpha_, rel=0.1)
    # The first two rows each have a batch of their own, so the training state hides them.
    np.testing.assert_allclose(model.predict(ROWS[2:]), at_once.predict(ROWS[2:]), atol=0.03)
    assert model.set_params(alpha=0.5).partial_fit(ROWS[:100], y[:100]).alpha_ == 0.5


def test_a_warm_start_on_the_same_rows_keeps_the_automatic_alpha_and_the_model():
    model = HogwildClassifier("log_loss", warm_start=True, random_state=0).fit(ROWS, LABELS)
    alpha, before = model.alpha_, model.predict(ROWS)
    assert model.fit(ROWS, LABELS).alpha_ == alpha
    assert np.mean(model.predict(ROWS) == before) > 0.97


def test_a_continued_model_warns_only_if_epochs_were_requested(recwarn):
    HogwildClassifier().partial_fit(ROWS, LABELS).partial_fit(ROWS, LABELS)
    assert not [each for each in recwarn if "no effect" in str(each.message)]
    model = HogwildClassifier(max_iter=3, warm_start=True).fit(ROWS, LABELS)
    with pytest.warns(UserWarning, match="max_iter has no effect with partial_fit or warm_start"):
        model.fit(ROWS, LABELS)


def test_a_warm_start_drops_class_weights_that_were_unset():
    model = HogwildClassifier("log_loss", class_weight={"a": 0.05}, warm_start=True, random_state=0)
    assert np.mean(model.fit(ROWS, LABELS).predict(ROWS) == "a") < 0.1
    assert np.mean(model.set_params(class_weight=None).fit(ROWS, LABELS).predict(ROWS) == "a") > 0.25


def test_balanced_class_weights_count_sample_weights():
    y, weights = np.arange(100) < 50, np.repeat([4.5, 0.5], 50)
    model = HogwildClassifier("log_loss", class_weight="balanced").fit(np.zeros((100, 1)), y, weights)
    with pytest.warns(HogwildWarning, match="class_weight inflates"):
        np.testing.assert_allclose(model.predict_proba([[0]]), [[0.5, 0.5]], atol=1e-3)


@pytest.mark.parametrize("as_class_weight", [False, True])
def test_downsampled_negatives_give_the_true_coefficients(as_class_weight):
    y = (np.arange(1500) % 5 == 0).astype(int)
    x = np.random.RandomState(1).normal(size=(1500, 8)) + 0.4 * y[:, None]
    model = HogwildClassifier("log_loss", class_weight={0: 100} if as_class_weight else None)
    model.fit(x, y, None if as_class_weight else np.where(y, 1, 100))
    assert model.coef_.mean() == pytest.approx(0.4, abs=0.1)


def test_classes_are_found_and_weighted_in_all_parts_of_a_long_y():
    y = np.repeat([3, 5, 7], [200_000, 90_000, 10_000])
    weights = np.where(y == 5, 4.0, 0.5)
    model = HogwildClassifier(class_weight="balanced").fit(np.ones((len(y), 1)), y, weights)
    np.testing.assert_array_equal(model.classes_, [3, 5, 7])
    with pytest.warns(HogwildWarning, match="class_weight inflates"):
        np.testing.assert_allclose(model.predict_proba([[1]]), [[1 / 3] * 3], atol=5e-3)


@has_exact_labels
def test_a_fit_that_reaches_the_optimum_does_not_warn():
    from sklearn.exceptions import ConvergenceWarning

    rng = np.random.default_rng(0)
    X = rng.normal(size=(2000, 1)) + rng.normal(0, 0.01, (2000, 2))  # two nearly equal columns
    y = X[:, 0] - X[:, 1] + rng.normal(0, 0.001, 2000)
    for model, target in (HogwildRegressor(alpha=1e-8), y), (HogwildClassifier("log_loss", alpha=1e-8), y > 0):
        with warnings.catch_warnings():
            warnings.simplefilter("error", ConvergenceWarning)
            model.partial_fit(X, target)
            assert model.fit(X, target).score(X, target) > 0.95


def test_partial_fit_is_as_good_as_fit_on_all_rows():
    at_once = HogwildClassifier("log_loss", random_state=0).fit(ROWS, LABELS)
    model = HogwildClassifier("log_loss", random_state=0)
    for batch in np.array_split(np.arange(2000), 10):
        model.partial_fit(ROWS[batch], LABELS[batch], classes=["a", "b", "c"])
    assert model.score(ROWS, LABELS) > at_once.score(ROWS, LABELS) - 0.015
    model.partial_fit(ROWS[:1], LABELS[:1])  # rows of one class
    with pytest.raises(ValueError, match="classes that were not declared in the first call"):
        model.partial_fit(ROWS[:2], ["a", "d"])


def test_data_with_few_distinct_rows_is_learned_in_one_pass():
    rng = np.random.default_rng(0)
    X = rng.integers(0, 2, (9000, 4))
    y = X @ [2, -2, 1, 0] + rng.logistic(size=9000) > 0.5  # the best accuracy is 75 %
    assert HogwildClassifier(random_state=0).partial_fit(X, y).score(X, y) > 0.72


def test_a_column_of_tiny_values_and_a_large_alpha_do_no_harm():
    X = np.c_[ROWS, ROWS[:, 0] * 1e-25]
    assert np.isfinite(HogwildClassifier(alpha=1e4).fit(X, LABELS).coef_).all()
    assert HogwildClassifier(alpha=1e-3, random_state=0).fit(X, LABELS).score(X, LABELS) > 0.6


def test_a_damaged_model_file_is_refused(tmp_path):
    file = tmp_path / "model.bin"
    HogwildClassifier(max_iter=1).fit(ROWS, LABELS).save(file)
    content = bytearray(file.read_bytes())
    content[-20] ^= 1
    file.write_bytes(content)
    with pytest.raises(ValueError, match="checksum"):
        HogwildClassifier.load(file)


@has_exact_labels
def test_uniform_sample_weights_count_relative_to_other_batches(tmp_path):
    model = HogwildRegressor(random_state=0)
    for weight in [5, 1]:
        model.partial_fit(ROWS[:100], ROWS[:100, 0], sample_weight=np.full(100, weight))
    model.save(tmp_path / "model.bin")
    (tmp_path / "more.svm").write_text("1.5 1:1\n2.5 50:1\n")
    completed = run("train", tmp_path / "more.svm", "--epochs", 1, "--init", tmp_path / "model.bin")
    assert "is weighted as 600 training rows" in completed.stdout


def test_takes_the_usual_arguments_of_scikit_learn():
    assert HogwildClassifier(penalty=None, max_iter=5, tol=None).fit(ROWS, LABELS).n_iter_ == 5
    assert HogwildClassifier(max_iter=1000, tol=1e-3).fit(ROWS, LABELS).n_iter_ < 1000


def test_the_weighted_objective_on_standardized_columns_matches_scikit_learn():

    X, y = make_classification(10000, 50, n_informative=20, n_classes=3, random_state=0)
    X, y = X * (np.abs(X) > 0.5), y == 0
    weights = np.random.default_rng(0).uniform(0, 2, len(y))
    deviations = np.sqrt(np.cov(X.T, aweights=weights, ddof=0).diagonal())

    def objective(coef, intercept):
        losses = np.logaddexp(0, -np.where(y, 1, -1) * (X @ coef[0] + intercept))
        return 0.005 * np.sum((coef * deviations) ** 2) + np.average(losses, weights=weights)

    theirs = LogisticRegression(alpha=0.01 * weights.sum(), tol=1e-8, max_iter=1000).fit(X / deviations, y, weights)
    ours = HogwildClassifier("log_loss", alpha=0.01, random_state=0).fit(X, y, weights)
    assert objective(ours.coef_, ours.intercept_) < 1.00001 * objective(theirs.coef_ / deviations, theirs.intercept_)


@pytest.mark.slow
def test_large_sample_weights_converge_to_the_weighted_optimum():
    from sklearn.linear_model import Ridge

    rng = np.random.default_rng(0)

    def relative_gap(ours, theirs, X, y, loss):
        weights = np.where(rng.random(len(y)) < 0.01, 100.0, 1.0)
        models = ours.fit(X, y, weights), theirs(1e-4 * weights.sum()).fit(X, y, weights)
        objectives = [
            5e-5 * np.sum(model.coef_**2)
            + np.average(loss(X @ model.coef_.ravel() + model.intercept_, y), weights=weights)
            for model in models
        ]
        return objectives[0] / objectives[1] - 1

    def make_labels(X):
        scores = X @ rng.normal(size=X.shape[1])
        return np.sign(scores - np.median(scores) + rng.normal(0, scores.std() / 2, len(scores)))

    table = (rng.random((20000, 100)) < rng.random(100) ** 4).astype(float)  # frequent and rare categories
    assert (
        relative_gap(
            HogwildClassifier("log_loss", alpha=1e-4, random_state=0),
            lambda alpha: LogisticRegression(alpha=alpha, tol=1e-8, max_iter=1000),
            table,
            make_labels(table),
            lambda score, y: np.logaddexp(0, -score * y),
        )
        < 0.002
    )
    text = sparse.csr_matrix((np.full(240000, 20**-0.5), rng.integers(0, 20000, 240000), np.arange(0, 240001, 20)))
    assert (
        relative_gap(
            HogwildRegressor(alpha=1e-4, max_iter=5, random_state=0),
            lambda alpha: Ridge(alpha, tol=1e-8),
            text,
            make_labels(text),
            lambda score, y: (score - y) ** 2 / 2,
        )
        < 0.1
    )


def test_join_trains_together_with_waiting_nodes(swarm, waiting_node):
    others = [waiting_node, swarm.start("node-2", "--join", waiting_node.gossip)]
    waiting_node.await_alive(2)
    model = HogwildClassifier("log_loss", max_iter=20, join=waiting_node.gossip).fit(ROWS, LABELS)
    assert model.score(ROWS, LABELS) > 0.6
    digests = set()
    for node in others:
        assert node.end() == 0, node.log
        digests.add((node.out / "model.bin").read_bytes())
    assert digests == {model._model.content}


def test_join_trains_on_a_table_and_passes_on_the_warnings(waiting_node):
    from customers import make_customers, to_classes

    X, score = make_customers()
    with pytest.warns(HogwildWarning, match='"key" has a diff'):
        model = HogwildClassifier(join=waiting_node.gossip).fit(
            X.assign(key=[f"k{i}" for i in X.index]), to_classes(score)
        )
    assert model.score(X, to_classes(score)) > 0.85
    assert model.get_weights()["review:great"] > 0


@pytest.mark.timing  # the warning must come before the timeout
def test_join_without_waiting_nodes_warns_and_then_gives_up(monkeypatch):
    monkeypatch.setattr("hogwild._training.JOIN_TIMEOUT_S", 3)
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        model = HogwildClassifier(join=f"127.0.0.1:{silent.getsockname()[1]}")
        with pytest.warns(HogwildWarning, match="no response"):
            with pytest.raises(RuntimeError, match="cannot join .* start them again for each fit"):
                model.fit(ROWS, LABELS)


def test_a_warning_of_the_program_becomes_a_python_warning():
    X = ROWS.copy()
    X[0, 3] = 1e9
    with pytest.warns(HogwildWarning, match="^the column with index 3 has a few values that are much larger"):
        HogwildClassifier().fit(X, LABELS)


def test_dense_and_sparse_rows_give_the_same_model_in_any_order():
    dense, reversed_sparse = (
        HogwildClassifier(max_iter=20, random_state=0).fit(X, y).coef_
        for X, y in ((ROWS, LABELS), (sparse.csr_matrix(ROWS[::-1]), LABELS[::-1]))
    )
    np.testing.assert_allclose(dense, reversed_sparse, atol=1e-3)


@pytest.mark.parametrize("classes", [[-1, 1], [3, 1, 7]])
def test_the_estimator_and_the_program_read_each_others_model_files(tmp_path, classes):
    rows, file = tmp_path / "rows.svm", tmp_path / "model.bin"
    y = np.array(classes)[np.unique(LABELS, return_inverse=True)[1] % len(classes)]
    dump_svmlight_file(ROWS.astype(np.float32), y, str(rows), zero_based=False)
    assert run("train", "--train", rows, "--model", file, "--loss", "logistic").returncode == 0
    loaded = HogwildClassifier.load(file)
    ours = run("predict", "--model", file, "--data", rows).stdout.split()
    assert list(map(int, ours)) == list(loaded.predict(ROWS))
    HogwildClassifier("log_loss").fit(ROWS, y).save(file)
    assert list(HogwildClassifier.load(file).classes_) == sorted(classes)
    assert run("predict", "--model", file, "--data", rows).returncode == 0


def test_a_loaded_model_accepts_trailing_all_zero_columns(tmp_path):
    wide, file = np.pad(ROWS, [(0, 0), (0, 7)]), tmp_path / "model.bin"
    y = LABELS == "a"
    model = HogwildClassifier(max_iter=1).fit(wide, y.astype(int))
    model.save(file)
    loaded = HogwildClassifier.load(file)
    for rows in wide, sparse.csr_matrix(wide):
        np.testing.assert_allclose(loaded.decision_function(rows), model.decision_function(rows))
    with pytest.raises(ValueError, match="X has 5 features"):
        loaded.partial_fit(wide[:, :5], y)
    assert loaded.partial_fit(wide, y).n_features_in_ == 57


def test_a_warm_start_with_other_columns_or_classes_is_refused_and_changes_nothing():
    model = HogwildClassifier(max_iter=1, warm_start=True).fit(ROWS, LABELS)
    before = model.predict(ROWS)
    with pytest.raises(ValueError, match="X has 5 features"):
        model.fit(ROWS[:, :5], LABELS)
    with pytest.raises(ValueError, match="the classes were"):
        model.fit(ROWS, LABELS == "a")
    np.testing.assert_array_equal(model.predict(ROWS), before)


def test_options_in_the_environment_do_not_change_a_fit(monkeypatch):
    model = HogwildClassifier(max_iter=1, random_state=0)
    expected = model.fit(ROWS, LABELS).coef_
    monkeypatch.setenv("HOGWILD_CLASS_WEIGHT", "0=9")
    monkeypatch.setenv("HOGWILD_TEST", "50%")
    monkeypatch.setenv("HOGWILD_NO_OPTION", "1")
    np.testing.assert_array_equal(model.fit(ROWS, LABELS).coef_, expected)


@has_exact_labels
def test_rows_of_zeros_train_the_intercept():
    zeros = np.zeros((100, 50))
    model = HogwildRegressor(random_state=0).partial_fit(ROWS[:100], ROWS[:100, 0])
    before = model.intercept_[0]
    assert model.partial_fit(zeros, np.full(100, 5)).intercept_[0] > before
    assert HogwildClassifier().fit(zeros, np.arange(100) < 80).predict(zeros[:1]) == [True]


def test_a_class_of_weight_zero_is_not_predicted():
    model = HogwildClassifier(class_weight={"a": 0}, solver="sgd", max_iter=5, random_state=0).fit(ROWS, LABELS)
    assert np.mean(model.predict(ROWS) == "a") < 0.01
    # One batch has only that class, and one lacks it.
    with pytest.warns(HogwildWarning, match="no summary of its training rows"):
        model.partial_fit(ROWS[LABELS == "a"][:20], ["a"] * 20, force=True).partial_fit(
            ROWS[LABELS == "b"][:20], ["b"] * 20
        )
    assert np.mean(model.predict(ROWS) == "a") < 0.01
    assert model.score(ROWS[LABELS != "a"], LABELS[LABELS != "a"]) > 0.7


def test_the_guide_lists_each_unsupported_scikit_learn_name():
    from sklearn.linear_model import SGDRegressor

    def names(model):
        methods = [name for name, _ in inspect.getmembers(type(model), callable) if not name.startswith("_")]
        return {*model.get_params(), *methods, *inspect.signature(model.fit).parameters}

    differences = (REPOSITORY / "docs/reference/python.md").read_text().partition("## Differences")[2]
    for ours, theirs in (HogwildClassifier(), SGDClassifier()), (HogwildRegressor(), SGDRegressor()):
        assert [name for name in names(theirs) - names(ours) if f"`{name}`" not in differences] == []


def test_an_invalid_parameter_raises_with_the_reason():
    with pytest.raises(ValueError, match="alpha=-1"):
        HogwildClassifier(alpha=-1).fit(ROWS, LABELS)
    with pytest.raises(ValueError, match="alpha='best'; expected 'auto' or a number"):
        HogwildClassifier(alpha="best").fit(ROWS, LABELS)
    with pytest.raises(ValueError, match="loss='log'; expected one of 'log_loss'"):
        HogwildClassifier("log").fit(ROWS, LABELS)


@pytest.mark.parametrize("estimator_type", [HogwildClassifier, HogwildRegressor])
def test_every_parameter_is_validated(estimator_type):
    for name in estimator_type().get_params():
        for value in [object(), -1.5] + ([] if name in ("join", "key_file") else ["no"]):
            with pytest.raises(ValueError, match=f"^{name}=.*; expected"):
                estimator_type(**{name: value}).fit(ROWS, ROWS[:, 0] > 0)


def test_progress_and_advice_use_the_names_of_python(capsys):
    from sklearn.exceptions import ConvergenceWarning

    with pytest.warns(ConvergenceWarning, match="more max_iter may give"):
        HogwildClassifier(solver="sgd", max_iter=2, random_state=0, verbose=1).fit(ROWS, LABELS)
    assert "epoch 2.00, training loss " in capsys.readouterr().out


def test_divergence_raises_an_exception():
    rng = np.random.default_rng(0)
    X, y = rng.normal(size=(3000, 10)), rng.normal(size=3000)
    X[::100] *= 300  # steps of the squared loss overshoot on these rows
    model = HogwildRegressor(solver="sgd", max_iter=1, random_state=0)
    with pytest.raises(RuntimeError, match="^training diverged"):
        model.fit(X, y)
    assert not hasattr(model, "coef_")


def test_text_features_match_the_hashing_vectorizer(tmp_path):
    from sklearn.datasets import load_svmlight_file
    from sklearn.feature_extraction.text import HashingVectorizer, TfidfTransformer

    texts = ["The cat sat; the cat ran.", "A dog sat", "Dogs and cats_2 ran, ran", "nothing of it", "x"] * 5
    raw, rows = tmp_path / "raw.txt", tmp_path / "rows.svm"
    raw.write_text("".join(f"1\t{text}\n" for text in texts))
    completed = run("data", "convert", "--from", "text", raw, rows)
    assert completed.returncode == 0, completed.stderr
    counts = HashingVectorizer(n_features=2**18, alternate_sign=False, norm=None).transform(texts)
    tfidf = TfidfTransformer(norm=None).fit(counts)
    terms = tfidf.transform(counts.sqrt())
    average = tfidf.transform(counts.sign()).power(2).sum() / len(texts)
    norms = np.sqrt(np.maximum(np.ravel(terms.power(2).sum(axis=1)), average / 2))
    ours, _ = load_svmlight_file(str(rows), n_features=2**18, zero_based=False)
    assert abs(ours - sparse.diags(1 / norms) @ terms).max() < 1e-6
