"""The estimators on dense arrays, which reach the program without a copy in Python."""

import copy
import threading
import tracemalloc

import pytest

np = pytest.importorskip("numpy")
sparse = pytest.importorskip("scipy.sparse")
hogwild = pytest.importorskip("hogwild")

RANDOM = np.random.default_rng(0)
# Too many rows to be sorted in Python, and too many bytes for the pipe.
X = RANDOM.integers(0, 9, size=(40_000, 100)).astype(np.float32)
Y = X[:, 0] - X[:, 1] + RANDOM.normal(size=len(X)) > 0
WEIGHTS = RANDOM.uniform(0.5, 2, size=len(X))


def fit(features, **options):
    return hogwild.HogwildClassifier(random_state=0).fit(features, Y, **options)


@pytest.fixture(scope="module")
def model():
    return fit(X, sample_weight=WEIGHTS)


@pytest.mark.extended(except_for=["fortran", "sparse"])
@pytest.mark.parametrize(
    "convert",
    [
        lambda X: X.astype(np.float64),
        lambda X: X.astype(np.float16),
        lambda X: X.astype(">i2"),
        np.asfortranarray,
        lambda X: np.repeat(X, 2, axis=1)[:, ::2],
        lambda X: sparse.csr_matrix(X),
    ],
    ids=["float64", "float16", "big-endian", "fortran", "strided", "sparse"],
)
def test_the_form_of_an_array_does_not_change_the_model(model, convert):
    other = fit(convert(X), sample_weight=WEIGHTS)
    np.testing.assert_array_equal(other.coef_, model.coef_)
    np.testing.assert_allclose(other.decision_function(convert(X)), model.decision_function(X), atol=1e-9)
    assert other.score(X, Y) > 0.88


@pytest.mark.parametrize("dtype", [np.float32, np.float64])
def test_neither_fit_nor_predict_copies_the_array(dtype):
    features = np.asfortranarray(X, dtype)
    tracemalloc.start()
    try:
        fit(features).predict(features)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < X.nbytes / 3


@pytest.mark.parametrize(("value", "message"), [(np.inf, "infinity"), (1e300, "too large")])
@pytest.mark.parametrize("row", [0, -1])
def test_a_value_that_is_infinite_is_an_error_and_leaves_no_thread(model, value, message, row):
    features = X.astype(np.float64)
    features[row, 5] = value
    threads = threading.active_count()
    with pytest.raises(ValueError, match=message):
        fit(features)
    assert threading.active_count() == threads


@pytest.mark.parametrize(("value", "message"), [(np.inf, "infinity"), (np.nan, "NaN")])
@pytest.mark.parametrize("convert", [np.asarray, np.float32, sparse.csr_matrix])
def test_prediction_refuses_a_value_that_is_not_finite_even_if_its_weight_is_zero(model, value, message, convert):
    edited = copy.deepcopy(model)
    edited.coef_[:, 5] = 0
    features = X[:3000].astype(np.float64)
    features[-1, 5] = value
    with pytest.raises(ValueError, match=message):
        edited.predict(convert(features))


@pytest.mark.parametrize("convert", [np.ndarray.tolist, lambda X: X.astype(object)], ids=["list", "objects"])
def test_prediction_does_not_round_rows_that_it_must_convert(model, convert):
    features = X[:50] + np.full(100, 1 / 3)
    np.testing.assert_allclose(model.decision_function(convert(features)), model.decision_function(features), 1e-12)


@pytest.mark.parametrize("convert", [np.asarray, sparse.csr_matrix])
def test_integer_weights_do_not_overflow(model, convert):
    edited = copy.deepcopy(model)
    edited.coef_, edited.intercept_ = np.ones((1, 100), np.int8), np.zeros(1)
    np.testing.assert_array_equal(edited.decision_function(convert(X[:5].astype(np.int8))), X[:5].sum(axis=1))


@pytest.mark.parametrize("convert", [np.asarray, np.ndarray.tolist, np.ma.masked_invalid, sparse.csr_matrix])
def test_missing_values_give_the_model_of_a_table(convert):
    pandas = pytest.importorskip("pandas")
    gaps = np.where(X[:500, 3:6] == 0, np.nan, X[:500, :3])
    scores = [
        hogwild.HogwildClassifier(random_state=0).fit(rows, Y[:500]).decision_function(rows)
        for rows in (convert(gaps), pandas.DataFrame(gaps))
    ]
    np.testing.assert_array_equal(*scores)


def test_a_later_missing_value_is_refused_before_and_after_saving(model, tmp_path):
    model.save(tmp_path / "m.bin")
    loaded = hogwild.HogwildClassifier.load(tmp_path / "m.bin")
    for method in model.score, loaded.score, loaded.partial_fit:
        with pytest.raises(ValueError, match="X contains NaN.*train on a DataFrame"):
            method(np.where(X[:9] == 0, np.nan, X[:9]), Y[:9])


@pytest.mark.parametrize(
    "classes", [np.array([False, True]), np.uint8([254, 255]), np.int8([-1, 0, 1]), np.int8([-128, 0, 127])], ids=str
)
def test_integer_classes_keep_their_values_and_their_dtype(classes):
    found = hogwild.HogwildClassifier(alpha=1).fit(X[:60, :2], np.resize(classes, 60)).classes_
    np.testing.assert_array_equal(found, classes, strict=True)
