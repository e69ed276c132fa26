"""The estimators on pandas, Polars and Arrow tables."""

import csv
import datetime
import decimal
import pickle
import re
import uuid

import pytest
from customers import make_customers, np, pd, to_classes

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning
from hogwild._cluster.summary import summarize_shard, validate_partitions
from support import trained

pa = pytest.importorskip("pyarrow")
pl = pytest.importorskip("polars")

pytestmark = pytest.mark.filterwarnings(
    "error::hogwild.HogwildWarning", "ignore:the labels are predicted almost", "ignore:.* they are clamped"
)

X, SCORE = make_customers()
Y = to_classes(SCORE)
NEW_X, NEW_SCORE = make_customers(500, seed=1)
NEW_Y = to_classes(NEW_SCORE)


@pytest.fixture(scope="module")
def model():
    return HogwildClassifier(random_state=0).fit(X, Y)


def get_kinds(estimator):
    return {column.name: column.kind for column in estimator._model.recipe.columns}


def test_a_mixed_table_is_learned_as_well_as_by_the_command_line(model, tmp_path):
    from sklearn.metrics import log_loss

    X.join(Y).to_csv(tmp_path / "train.csv", index=False)
    NEW_X.join(NEW_Y).to_csv(tmp_path / "test.csv", index=False)
    report = trained(tmp_path / "train.csv", "--label", "status", "--test", tmp_path / "test.csv")
    assert report["result"]["test_accuracy"] > 0.85
    assert model.score(NEW_X, NEW_Y) == pytest.approx(report["result"]["test_accuracy"], abs=0.005)
    assert log_loss(NEW_Y, model.predict_proba(NEW_X)) == pytest.approx(report["result"]["test_loss"], rel=0.005)
    assert model.feature_names_in_.tolist() == list(X)
    assert model.classes_.tolist() == ["leaves", "stays"]


@pytest.mark.parametrize("convert", [pl.from_pandas, pa.Table.from_pandas], ids=["polars", "arrow"])
def test_all_libraries_give_the_same_model(model, convert):
    table = convert(X.join(Y))
    other = HogwildClassifier(random_state=0).fit(table.drop(["status"]), table["status"])
    assert other.get_weights() == model.get_weights()
    assert other.score(table, table["status"]) == model.score(X, Y)
    np.testing.assert_array_equal(model.predict_proba(convert(NEW_X)), model.predict_proba(NEW_X))


def test_the_weights_by_name_give_the_predictions():
    table = X[["age", "plan", "member"]]
    model = HogwildRegressor(random_state=0).fit(table, SCORE)
    weights = model.get_weights()
    assert list(weights) == model.coef_names_.tolist()
    expected = (
        model.intercept_
        + weights["age"] * table.age.fillna(table.age.mean())
        + weights["age="] * table.age.isna()
        + weights["member"] * table.member
        + [weights[f"plan={plan}"] for plan in table.plan]
    )
    np.testing.assert_allclose(model.predict(table), expected, atol=1e-5)


def test_the_weights_favour_the_class_that_is_asked_for(model):
    weights = model.get_weights()
    assert weights["review:great"] > 0 > weights["review:poor"]
    assert weights["joined=Sunday"] > weights["joined=Monday"]
    assert model.get_weights("leaves") == {name: -weight for name, weight in model.get_weights("stays").items()}
    levels = HogwildClassifier(random_state=0).fit(X, pd.qcut(SCORE, 3, ["low", "middle", "high"]))
    assert levels.get_weights("high")["age"] > 0 > levels.get_weights("low")["age"]
    with pytest.raises(ValueError, match="label=None; expected one of the classes"):
        levels.get_weights()


DAYS = [datetime.datetime(2026, 1, day, 12) for day in (1, 2, 9)]
# Three values of each type, and the kind that the type implies.
TYPED_VALUES = {
    "category of integers": (pd.Categorical([1, 2, 3]), "categorical"),
    "category of sentences": (pd.Categorical(["a b c d e", "e d c b a", "a a b c d e"]), "categorical"),
    "category of intervals": (pd.cut([1, 5, 9], 3), "categorical"),
    "category of dates": (pd.Categorical(DAYS), "categorical"),
    "digits": (["1", "01", "2"], "categorical"),
    "versions": (["1.1", "1.10", "2"], "categorical"),
    "signs": (["+", "-", None], "categorical"),
    "words for missing": (["NA", "None", ""], "categorical"),
    "syntax of CSV": (['a "b"', "a,b", "a\r\nb"], "categorical"),
    "mixed objects": (pd.Series([1, "a", 2.5], dtype=object), "categorical"),
    "bytes": ([b"a", b"b", None], "categorical"),
    "sentences": (['one, "two"\nthree and four', "five and six and seven", "just a few more words"], "categorical"),
    "nullable integers": (pd.array([1, 2, None], "Int64"), "numeric"),
    "nullable booleans": (pd.array([True, False, None], "boolean"), "numeric"),
    "floats that differ late": ([1e9 + 1e-3, 1e9 + 2e-3, np.nan], "numeric"),
    "tiny floats": ([1e-60, 2e-60, np.nan], "numeric"),
    "half floats": (np.array([1, 2, np.nan], np.float16), "numeric"),
    "sparse": (pd.arrays.SparseArray([1, 2, np.nan]), "numeric"),
    "decimals": ([decimal.Decimal("1.25"), decimal.Decimal("2.50"), None], "numeric"),
    "durations": (pd.to_timedelta(["1s", "2s", None]), "numeric"),
    "timestamps": (pd.to_datetime([*DAYS[:2], None]).as_unit("ns"), "date"),
    "dates": ([DAYS[0].date(), DAYS[1].date(), None], "date"),
    "dates as strings": (["2026-01-01", "2026-01-02", None], "date"),
    "times": ([datetime.time(8), datetime.time(9, 30), None], "date"),
    "periods": (pd.PeriodIndex(["2026-01", "2026-02", None], freq="M"), "date"),
}


@pytest.mark.parametrize("name", TYPED_VALUES)
def test_the_type_decides_the_kind_and_distinct_values_stay_distinct(name):
    values, kind = TYPED_VALUES[name]
    table = pd.DataFrame({"x": values}).iloc[[0, 1, 2] * 30]
    model = HogwildRegressor(alpha=1e-6, random_state=0).fit(table, [0, 10, -20] * 30)
    assert get_kinds(model) == {"x": kind}
    np.testing.assert_allclose(model.predict(table[:3]), [0, 10, -20], atol=0.01)


def test_nan_is_missing_in_polars_too():
    table = pl.DataFrame({"x": [1.0, 2.0, float("nan"), None] * 20})
    predicted = HogwildRegressor(alpha=1e-6).fit(table, [0, 10, -20, -20] * 20).predict(table[:4])
    np.testing.assert_allclose(predicted, [0, 10, -20, -20], atol=0.01)


CALLED = pd.Series(pd.date_range("2024-01-01", periods=8000, freq="67min", tz="America/Denver"), name="t")
WAITED = pd.Series(pd.to_timedelta(np.arange(8000) % 60 - 5, unit="h"), name="t")


@pytest.mark.parametrize("zone", ["America/Denver", "Europe/London", "UTC", "-03:30"])
def test_hours_are_local_and_an_instant_is_the_same_in_each_time_zone(zone):
    called = CALLED.dt.tz_convert(zone)
    is_open = called.dt.hour.between(9, 16)
    model = HogwildClassifier().fit(called[:1000].to_frame(), is_open[:1000])  # before summer time
    assert model.score(called.to_frame(), is_open) == 1
    elsewhere = pl.from_pandas(called.dt.tz_convert("Asia/Kolkata").to_frame())
    np.testing.assert_allclose(model.decision_function(elsewhere), model.decision_function(called.to_frame()), 1e-6)


@pytest.mark.parametrize("column", [CALLED, WAITED], ids=["zone", "duration"])
def test_times_mean_the_same_in_a_frame_and_in_its_csv_file(column, tmp_path):
    table = column.to_frame().assign(label=CALLED.dt.hour + WAITED.dt.total_seconds() / 3600)
    table.to_csv(tmp_path / "t.csv", index=False)
    zone = ["--columns", "t=date@America/Denver"] if column is CALLED else []  # pandas writes only offsets
    trained(tmp_path / "t.csv", *zone, "--loss", "squared", "--lambda", 0.01, "--model", tmp_path / "t.bin")
    model = HogwildRegressor(alpha=0.01).fit(table[["t"]], table["label"])
    np.testing.assert_allclose(
        HogwildRegressor.load(tmp_path / "t.bin").predict(table), model.predict(table), atol=0.01
    )
    np.testing.assert_array_equal(model.predict(pd.read_csv(tmp_path / "t.csv")), model.predict(table))


TIME_TYPES = {
    "a date in the time zone": CALLED,
    "a date without a time zone": CALLED.dt.tz_localize(None),
    "a time of day": CALLED.dt.time,
    "a duration": WAITED,
    "a number": WAITED.dt.days,
}


@pytest.mark.parametrize("expected", TIME_TYPES)
def test_a_column_of_another_type_is_refused_with_both_types(expected):
    model = HogwildRegressor(alpha=1).fit(TIME_TYPES[expected].to_frame(), CALLED.index)
    for found in TIME_TYPES.keys() - {expected}:
        for method in model.score, model.partial_fit:
            with pytest.raises(ValueError, match=f'column "t", which is {found}.*; expected {expected}'):
                method(TIME_TYPES[found].to_frame(), CALLED.index)


@pytest.mark.parametrize("column", [CALLED, WAITED], ids=["zone", "duration"])
def test_a_column_keeps_its_type_although_the_sample_misses_its_values(column):
    table = column[:2].set_axis([77_777, 77_778]).reindex(range(200_000)).to_frame()
    model = HogwildRegressor(alpha=1, max_iter=1).fit(table, table.index % 2)
    with pytest.raises(ValueError, match="expected a (duration|date in the time zone)"):
        model.predict(pd.DataFrame({"t": [1]}))


@pytest.mark.parametrize(
    ("estimator", "table", "y"),
    [
        (HogwildClassifier(), X.assign(copy=Y), Y),
        (HogwildClassifier(), X[["member"]].assign(copy=SCORE > 0), Y),
        (HogwildRegressor(), X.assign(copy=SCORE), SCORE),
    ],
)
def test_fit_warns_of_a_column_that_leaks_the_label(estimator, table, y):
    with pytest.warns(HogwildWarning, match=r'mainly from (column )?"copy"\. '):
        estimator.fit(table, y)


def test_crossed_columns_may_have_any_names():
    names = ["a=numeric,c", "b\\,:d"]
    model = HogwildClassifier(crosses=[names]).fit(X[["age", "member"]].set_axis(names, axis=1), Y)
    assert ":".join(names) in model.coef_names_


def test_ids_stay_the_same_categories_when_pandas_turns_them_into_floats():
    table = pd.DataFrame({"shop": [12345678901, 7, 8] * 20})
    model = HogwildRegressor(alpha=1e-6, column_kinds={"shop": "categorical"}).fit(table, [0, 10, -20] * 20)
    np.testing.assert_allclose(model.predict(table[:3].astype(float)), [0, 10, -20], atol=0.01)


@pytest.mark.parametrize(
    "names",
    [
        ["a,b=c", 'say "hi"\nthere', " padded ", "größe;|\t%41", "", "--lambda=1"],
        ["label", "status", "sample_weight", "label_", "last", "NA"],
        [0, 1, 2.5, ("a", 1), None, "5"],
    ],
    ids=["syntax", "reserved", "not strings"],
)
def test_columns_may_have_any_names(model, names):
    labels = pd.Index(names, dtype=object, tupleize_cols=False)
    renamed = HogwildClassifier(random_state=0).fit(X.set_axis(labels, axis=1), Y, np.ones(len(Y)))
    assert hasattr(renamed, "feature_names_in_") == all(isinstance(name, str) for name in names)
    scores = renamed.decision_function(NEW_X.set_axis(labels, axis=1).iloc[:, ::-1])
    np.testing.assert_allclose(scores, model.decision_function(NEW_X), atol=0.02)


def test_prediction_accepts_another_spelling_of_a_column_unless_training_had_both(model):
    assert np.array_equal(model.predict_proba(NEW_X.rename(columns=str.upper)), model.predict_proba(NEW_X))

    table = pd.DataFrame({"P95": np.arange(30) % 7, "p95": np.arange(30) % 5, "city": ["a", "b"] * 15})
    with pytest.raises(ValueError, match="X is missing columns that the model was trained with: 'P95'"):
        HogwildClassifier().fit(table, [0, 1] * 15).predict(table.drop(columns="P95"))


def test_prediction_finds_columns_by_name_and_keeps_every_row(model):
    expected = model.decision_function(NEW_X)
    np.testing.assert_array_equal(model.decision_function(NEW_X.iloc[:, ::-1].assign(extra=[[]] * 500)), expected)
    with pytest.warns(UserWarning, match="X does not have valid feature names"):
        np.testing.assert_array_equal(model.decision_function(NEW_X.to_numpy()), expected)
    with pytest.raises(ValueError, match="X is missing columns that the model was trained with: 'zip'"):
        model.predict(NEW_X.drop(columns="zip"))
    assert model.predict_proba(NEW_X[:0]).shape == (0, 2)
    table = pd.DataFrame({"a;b": ["a;b", None, "c"] * 10})  # a row that equals the header, and an empty one
    assert HogwildClassifier().fit(table, [1, 2, 3] * 10).predict(table).tolist() == [1, 2, 3] * 10


def test_a_table_of_several_batches_keeps_its_order():
    rng = np.random.default_rng(0)
    table = pd.DataFrame(rng.integers(0, 9, (2500, 999))).assign(kind=rng.choice(["a", 'b"'], 2500))
    model = HogwildRegressor(n_jobs=2, max_iter=5, random_state=0).fit(table[:300], table[0][:300])
    weights = model.get_weights()
    expected = table.iloc[:, :999] @ model.coef_[:999] + [weights[f"kind={kind}"] for kind in table.kind]
    np.testing.assert_allclose(model.predict(table), expected + model.intercept_, atol=1e-4)


class TestTableOfNumbers:
    table = pd.DataFrame(
        {"size": np.arange(200) % 17 + 100.0, "rooms": np.arange(200) % 5, "lift": np.arange(200) < 70}
    )
    price = 3 * table["size"] - 2 * table.rooms + table.lift

    def test_gives_the_model_of_the_array(self):
        from_table = HogwildRegressor(random_state=0).fit(self.table, self.price)
        from_array = HogwildRegressor(random_state=0).fit(self.table.to_numpy(float), self.price)
        np.testing.assert_allclose(from_table.coef_, from_array.coef_, rtol=1e-3)
        assert from_table.get_weights() == pytest.approx({"size": 3, "rooms": -2, "lift": 1}, abs=0.01)
        np.testing.assert_allclose(from_table.predict(self.table.iloc[:, ::-1]), self.price, atol=0.01)

    def test_takes_a_later_missing_value_for_the_mean(self):
        model, gaps = HogwildRegressor().fit(self.table, self.price), self.table.copy()
        gaps.loc[0, "size"] = np.nan
        expected = model.predict(gaps.fillna(self.table.mean()))
        with pytest.warns(HogwildWarning, match="1 of 200 values are missing"):
            np.testing.assert_allclose(model.predict(gaps), expected, atol=1e-3)
        with pytest.warns(HogwildWarning, match="old model.*1 of 200 values are missing"):
            model.partial_fit(gaps, self.price)
        assert model.score(self.table, self.price) > 0.99

    def test_stays_sparse(self):
        table = self.table.astype(pd.SparseDtype(float, 0))
        model = HogwildRegressor().fit(table, self.price)
        assert model.label_name_ is None
        assert model.get_weights() == pytest.approx({"size": 3, "rooms": -2, "lift": 1}, abs=0.01)
        np.testing.assert_allclose(model.predict(table), self.price, atol=0.01)

    @pytest.mark.parametrize("fit_intercept", [True, False])
    def test_gives_the_model_of_its_csv_file(self, fit_intercept, tmp_path):
        rng, rows = np.random.default_rng(0), np.arange(30_000)
        table = pd.DataFrame({"x": rng.normal(5, 1, len(rows)), "rare": rows == 7, "same": 0.1, "none": 0, "n": rows})
        y, weights = table.x + 9 * table.rare + rng.normal(size=len(rows)), rng.uniform(1, 9, len(rows))
        binary = HogwildRegressor(alpha=0.01, fit_intercept=fit_intercept, column_kinds={"n": "numeric"})
        binary.fit(table, y, weights)
        table.assign(label=y, w=weights).to_csv(tmp_path / "t.csv", index=False)
        job = ["--columns", "n=numeric,w=weight", "--lambda", 0.01, f"--bias={int(fit_intercept)}"]
        trained(tmp_path / "t.csv", *job, "--model", tmp_path / "t.bin")
        text = HogwildRegressor.load(tmp_path / "t.bin")
        np.testing.assert_allclose(binary.predict(table), text.predict(table), atol=0.01)
        assert binary.coef_names_.tolist() == list(table)

    def test_keeps_digits_that_float32_would_lose(self):
        far = self.table.assign(size=self.table["size"] + 1.7e9)
        assert HogwildRegressor().fit(far, self.price).score(far, self.price) > 0.999
        assert HogwildRegressor().fit(self.table, self.price + 1.7e9).score(self.table, self.price + 1.7e9) > 0.999


@pytest.mark.parametrize("make", [np.asarray, pd.DataFrame], ids=["array", "frame"])
def test_equal_weights_give_the_same_coefficients_whatever_their_size(make):
    rng = np.random.default_rng(1)
    rows = rng.normal(size=(300, 2))
    y = 0.3 * rows[:, 0] + 2 * rng.normal(size=300) > 0
    expected = HogwildClassifier(random_state=0).fit(rows, y).coef_
    for weight in 2, 33, 34:
        model = HogwildClassifier(random_state=0).fit(make(rows), y, np.full(300, weight))
        np.testing.assert_allclose(model.coef_, expected, rtol=0.02)


def test_slices_and_chunks_of_a_table_keep_their_values():
    rng, rows = np.random.default_rng(0), 3000
    missing = rng.random(rows) < 0.2
    columns = {"x": rng.normal(size=rows), "flag": rng.random(rows) < 0.5, "town": rng.choice(["Ulm", "Bonn"], rows)}
    table = pa.table({name: pa.array(values, mask=rng.permutation(missing)) for name, values in columns.items()})
    model = HogwildRegressor().fit(table, columns["x"] + columns["flag"] + (columns["town"] == "Ulm"))
    expected = model.predict(table)
    for first in 1, 7, 8, 1003:
        np.testing.assert_array_equal(model.predict(table[first:]), expected[first:])
    np.testing.assert_array_equal(model.predict(pa.concat_tables([table[:5], table[5:77], table[77:]])), expected)


def test_sample_weights_count_also_if_the_first_batch_had_none():
    table, y = pd.DataFrame({"x": ["a"] * 300}), [0.0, 10.0, 1e6] * 100
    weights = [1, 9, 0] * 100
    assert HogwildRegressor().fit(table, y, weights).predict(table[:1]) == pytest.approx(9, abs=0.01)
    model = HogwildRegressor(random_state=0).partial_fit(table[:2], y[:2])
    assert model.partial_fit(table, y, weights).predict(table[:1]) == pytest.approx(9, abs=1)


# Polars gives all of these types to Arrow as views of strings or of bytes.
VIEW_TYPES = [pl.String, pl.Binary, pl.Categorical, pl.Enum(["a", "b"])]


@pytest.mark.parametrize("dtype", VIEW_TYPES, ids=str)
def test_a_polars_frame_with_strings_accepts_a_sample_weight_of_zero(dtype):
    nested = {"list": pl.concat_list("x"), "array": pl.concat_list("x").list.to_array(1), "struct": pl.struct("x")}
    table = pl.DataFrame({"x": ["a", "b", "a"] * 30}).cast(dtype).with_columns(**nested)
    model = HogwildRegressor(alpha=1e-6, column_kinds=dict.fromkeys(nested, "ignored"))

    for fit in [model.fit, model.partial_fit]:
        fit(table, [0, 10, 1000] * 30, sample_weight=[1, 1, 0] * 30)
        assert model.predict(table[:2]) == pytest.approx([0, 10], abs=0.01)


@pytest.mark.parametrize("dtype", VIEW_TYPES, ids=str)
def test_the_workers_of_a_cluster_can_sample_partitions_with_views_of_strings(dtype):
    partition = pl.DataFrame({"x": ["a", "b"]}).cast(dtype), [0, 10], [0, 1]
    parts = validate_partitions([partition] * 2, is_regression=True, as_table=True)
    sample = summarize_shard(parts, is_regression=True, shard=0, shard_count=1).sample
    assert sample.table["x"].cast(pa.string()).to_pylist() == ["b", "b"]


def test_partial_fit_learns_new_classes_of_the_list_and_new_categories():
    model = HogwildClassifier(class_weight={"a,b": 2}, random_state=0)
    model.partial_fit(pd.DataFrame({"x": ["p", "q"] * 100}), ["a,b", "c"] * 100, classes=["a,b", "c", " d"])
    table = pd.DataFrame({"x": ["p", "q", "r"] * 300})
    with pytest.warns(HogwildWarning, match='"x": 300 of 900 values did not occur in training'):
        model.partial_fit(table, ["a,b", "c", " d"] * 300)
    assert model.predict(table[:3]).tolist() == ["a,b", "c", " d"]
    assert sorted(model.coef_names_) == ["x=p", "x=q", "x=r"]


def test_the_parameters_for_tables_reach_the_recipe():
    kinds = {"zip": "ignored", "age": "categorical"}
    model = HogwildClassifier(column_kinds=kinds, crosses=[("plan", "member")], ngrams=2, hash_bits=20).fit(X, Y)
    assert {"review:great service", "plan:member=pro", "age=40"} <= set(model.coef_names_)
    assert model._model.n_features > 2**19
    assert model.score(X.drop(columns="zip"), Y) > 0.8


@pytest.mark.filterwarnings("ignore::sklearn.exceptions.ConvergenceWarning")
def test_searches_and_pickles_take_tables(model):
    from sklearn.model_selection import GridSearchCV

    search = GridSearchCV(HogwildClassifier(random_state=0), {"alpha": [1e3, 1e-3]}, cv=2)
    assert search.fit(X, Y).best_estimator_.alpha_ == 1e-3
    again = pickle.loads(pickle.dumps(model))
    assert again.get_weights() == model.get_weights()
    np.testing.assert_array_equal(again.predict_proba(NEW_X), model.predict_proba(NEW_X))


def fit_words(*words):
    return HogwildClassifier(column_kinds={"note": "text"}, alpha=0.1).fit(*make_notes(*words))


def make_notes(*words):
    return pd.DataFrame({"note": words * 20}), [0, 1] * 20


def test_the_names_of_words_are_parsed_only_on_request(monkeypatch):
    with monkeypatch.context() as patch:
        patch.delattr(csv, "reader")
        model = fit_words("bad", "good")
        assert model.score(*make_notes("bad", "good")) == 1
    assert set(model.coef_names_) == {"note:bad", "note:good"}


def test_names_that_nobody_has_read_survive_an_update_and_a_pickle():
    with pytest.warns(HogwildWarning, match="20 of 40 texts have no known word"):
        pickled = pickle.dumps(fit_words("bad", "good").partial_fit(*make_notes("bad", "fine")))
    assert set(pickle.loads(pickled).coef_names_) == {"note:bad", "note:good", "note:fine"}
    assert b"id,weight" not in pickled  # the header of the weight table, which is much larger than the names


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"plan": "gold"}, 'column "plan": 500 of 500 values did not occur in training, such as "gold"'),
        (
            {"plan": "a --l1 in line 3"},
            'column "plan": 500 of 500 values did not occur in training, such as "a --l1 in line 3"',
        ),
    ],
)
def test_prediction_warns_of_strange_values_at_the_line_of_the_caller(model, changes, expected):
    with pytest.warns(HogwildWarning) as caught:
        model.predict(NEW_X.assign(**changes))
    assert [(str(warning.message), warning.filename) for warning in caught] == [(expected, __file__)]


def test_a_word_in_a_column_of_numbers_is_an_error_as_in_a_file(model):
    with pytest.raises(ValueError, match='"old" in the numeric column "age"'):
        model.predict(NEW_X.assign(age="old"))


def test_fit_warns_of_an_integer_id_at_the_line_of_the_caller():
    table = pd.DataFrame({"shop_id": np.arange(200) % 7, "town": ["Ulm", "Bonn"] * 100})
    with pytest.warns(HogwildWarning, match="name that suggests an id") as caught:
        HogwildClassifier().fit(table, np.arange(200) % 2)
    assert {warning.filename for warning in caught} == {__file__}


@pytest.mark.parametrize(
    ("column", "expected"),
    [
        (
            {"key": [f"k{i}" for i in range(1500)]},
            'so it is ignored; use column_kinds={"key": "categorical"} to keep it',
        ),
        ({"price": X.index.astype(str)}, "convert the column to a numeric type"),
        (
            {"born": ["3/14/56", "5/6/78"] * 750},
            'read as 1956-03-14; use column_kinds={"born": "date:ORDER:YEAR"} to set',
        ),
        ({"shop_id": X.index % 7}, 'column_kinds={"shop_id": "numeric"} to read them as numbers'),
    ],
)
def test_training_warns_of_columns_that_may_be_misread(column, expected):
    for table in X[["age"]], X[["member"]]:
        with pytest.warns(HogwildWarning, match=re.escape(expected)):
            HogwildClassifier().fit(table.assign(**column), Y)


@pytest.mark.parametrize(
    ("parameters", "table", "y", "expected"),
    [
        ({}, X.assign(age=np.inf), Y, "column 'age' of X contains infinity"),
        ({}, X.assign(age=[[1], 2] * 750), Y, "column 'age' has objects of the types int, list"),
        ({}, X.rename(columns={"zip": "age "}), Y, "X has several columns named 'age'"),
        ({}, X, Y.where(SCORE > -2), "y has missing values"),
        ({}, X, Y[:5], "inconsistent numbers of samples: 1500 and 5"),
        ({}, X, "status", "expected the target values"),
        ({}, X.to_numpy(), Y, "pass X as a DataFrame"),
        ({}, pl.from_pandas(X).lazy(), Y, "X is a LazyFrame"),
        ({}, X[:0], Y[:0], "expected at least one row"),
        ({"column_kinds": {"city": "text"}}, X, Y, "column_kinds names 'city', which is not a column"),
        ({"column_kinds": {"plan": "numeric"}}, X, Y, '^found "[a-z]+" in the numeric column "plan"'),
        ({"crosses": [("plan", "city")]}, X, Y, "crosses names 'city', which is not a column"),
        ({"crosses": [("plan", "review")]}, X, Y, "^crosses plan:review"),
        ({"class_weight": {"stay": 2}}, X, Y, "class_weight names 'stay'"),
    ],
)
def test_errors_speak_of_parameters_and_columns(parameters, table, y, expected):
    with pytest.raises((ValueError, TypeError), match=expected) as caught:
        HogwildClassifier(**parameters).fit(table, y)
    assert not re.search("--|/dev/fd", str(caught.value))


@pytest.mark.parametrize(
    "make_id", [lambda i: decimal.Decimal(2**60 + i), lambda i: uuid.UUID(int=i)], ids=["decimal", "uuid"]
)
def test_long_ids_stay_apart(make_id):
    shops = pd.Series(range(400)) % 20
    X, y = shops.map(make_id).to_frame("shop"), shops % 2
    assert HogwildClassifier(column_kinds={"shop": "categorical"}).fit(X, y).score(X, y) == 1


def test_a_warm_start_keeps_a_useless_column_out_of_the_model():
    rng = np.random.default_rng(0)
    shop, colour = rng.integers(30, size=(2, 1500))
    rows = pd.DataFrame({"shop": shop, "colour": colour}).map("v{}".format)
    labels = shop / 3 + rng.logistic(size=len(rows)) > 5
    warm = HogwildClassifier("log_loss", warm_start=True, random_state=0)
    before = warm.fit(rows, labels).predict_proba(rows)
    assert warm.fit(rows, labels).predict_proba(rows) == pytest.approx(before, abs=0.05)


def test_a_warm_start_on_the_same_rows_does_not_overfit_a_scaled_model():
    rng = np.random.default_rng(0)
    labels = rng.integers(8, size=5000)
    words = rng.integers(400, size=(5000, 6))
    words[:, :2] = np.where(rng.random((5000, 2)) < 0.95, words[:, :2] // 8 * 8 + labels[:, None], words[:, :2])
    texts = pd.DataFrame({"text": [" ".join(f"w{slot}x{word}" for slot, word in enumerate(row)) for row in words]})

    model = HogwildClassifier("log_loss", warm_start=True, random_state=0)
    before = model.fit(texts, labels).alpha_, model.score_factor_
    assert model.score_factor_ > 1
    assert (model.fit(texts, labels).alpha_, model.score_factor_) == pytest.approx(before, rel=0.05)


def test_the_warning_about_a_leak_suggests_valid_python():
    frame = pd.DataFrame(np.random.default_rng(1).normal(size=(300, 2)), columns=["a", "b"])
    hints = 'column_kinds={"NAME": "ignored"}.*column_kinds={"NAME": "group"}'
    with pytest.warns(HogwildWarning, match=hints):
        HogwildClassifier().fit(frame.assign(leak=(frame.a > 0) * 1.0), frame.a > 0)
