"""The estimators on tables with embeddings, other lists, structs and dicts."""

import pytest
from customers import make_documents, np, pd
from scipy import sparse

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning
from support import hogwild

pa = pytest.importorskip("pyarrow")
pl = pytest.importorskip("polars")

pytestmark = pytest.mark.filterwarnings(
    "error::hogwild.HogwildWarning", "ignore:the labels are predicted almost", "ignore:nested fields are left out"
)

X, Y = make_documents()
TABLE = pa.table(X)
VECTORS = np.stack(X["vector"])


def fit(table, **parameters):
    settings = {"column_kinds": {"meta.lang": "categorical"}, "random_state": 0} | parameters
    return HogwildRegressor(**settings).fit(table, Y[: len(table)])


@pytest.fixture(scope="module")
def model():
    return fit(X)


def mix_types(*converters):
    return X.assign(vector=[converters[i % len(converters)](vector) for i, vector in enumerate(VECTORS)])


FRAMES = {
    "lists": mix_types(np.ndarray.tolist),
    "mixed arrays": mix_types(np.float32, np.float64, tuple),
    "Arrow types": TABLE.to_pandas(types_mapper=pd.ArrowDtype),
    "chunks": pa.concat_tables([TABLE[:0], TABLE[:123], TABLE[123:]]),
    "flat": TABLE.flatten().drop_columns("meta.score"),
    "views": TABLE.set_column(1, "vector", pa.array(VECTORS.tolist(), pa.list_view(pa.float32()))),
    "tensors": TABLE.set_column(1, "vector", pa.FixedShapeTensorArray.from_numpy_ndarray(VECTORS)),
    "Polars lists": pl.from_arrow(TABLE),
    "Polars arrays": pl.from_arrow(TABLE).with_columns(vector=VECTORS),
}


@pytest.mark.parametrize("frame", FRAMES.values(), ids=FRAMES)
def test_every_kind_of_frame_gives_the_same_bits(model, frame):
    np.testing.assert_array_equal(fit(frame).coef_, model.coef_)
    np.testing.assert_array_equal(model.predict(frame[13:]), model.predict(X)[13:])


@pytest.mark.parametrize("first", [np.int64, np.float16])
@pytest.mark.parametrize("second", [np.asarray, list, np.ndarray.tolist])
def test_the_type_of_the_first_array_does_not_round_the_others(model, first, second):
    assert model.predict(mix_types(first, second)[:2])[1] == model.predict(X[:2])[1]


@pytest.mark.parametrize("vectors", [VECTORS, VECTORS / np.linalg.norm(VECTORS, axis=1, keepdims=True)])
def test_the_weights_of_an_embedding_are_in_the_units_of_its_elements(vectors):
    table = X.assign(vector=list(vectors), second=list(vectors[::-1, :2]), x=np.sin(X.index))
    model = fit(table, alpha=1e-3)
    model.coef_[list(model.coef_names_).index("vector[2]")] += 0.1

    weights = model.get_weights()
    expected = model.intercept_ + [weights[f"meta.lang={meta['lang']}"] for meta in X["meta"]]
    for name, length in ("vector", 4), ("second", 2):
        expected += np.stack(table[name]) @ [weights[f"{name}[{index}]"] for index in range(length)]
    np.testing.assert_allclose(model.predict(table), expected + weights["x"] * table["x"], atol=1e-4)


def test_an_embedding_and_a_named_field_are_one_term_each(model):
    parts = model.predict_contributions(X)
    assert list(parts) == ["meta.lang", "vector", "intercept"]
    np.testing.assert_allclose(sum(parts.values()), model.predict(X), atol=1e-4)

    shares = model.term_importances_
    assert list(model.feature_names_in_) == ["meta", "vector"]
    assert list(model.feature_importances_) == [shares["meta.lang"], shares["vector"]]
    assert shares["vector"] > shares["meta.lang"] > 0


def test_a_field_is_used_only_if_it_is_named():
    with pytest.warns(HogwildWarning, match="meta.lang.*column_kinds"):
        assert list(fit(X, column_kinds=None).term_importances_) == ["vector"]
    assert list(fit(X, column_kinds={"meta": "ignored"}).term_importances_) == ["vector"]
    assert "meta.lang" in fit(X.assign(x=VECTORS[:, 0]), column_kinds=None, crosses=[("x", "meta.lang")]).categories_


def test_unnamed_fields_may_hold_anything(model):
    extras = [{"a": 1, "b": [1, "x"], "c": np.inf, 4: {}}, {"a": "x", "b": {"d": 1}}] * 300
    table = X.assign(meta=[meta | extra for meta, extra in zip(X["meta"], extras)])
    np.testing.assert_array_equal(fit(table).predict(table), model.predict(X))


@pytest.mark.filterwarnings("ignore:.*missing")
def test_missing_lists_dicts_and_keys_are_missing_values_even_in_a_single_row():
    gaps = pd.DataFrame({"meta": [None, np.nan, pd.NA, {}, {"score": 1}], "vector": [None, np.nan, pd.NA, None, None]})
    table = pd.concat([gaps, X[5:]])
    model = fit(table)
    assert "vector=" in model.get_weights()
    assert len({*model.predict(table)[:5], *(model.predict(gaps[i : i + 1].infer_objects())[0] for i in range(5))}) == 1


def test_partial_fit_continues_with_nested_values(model):
    updated = fit(X[:300]).partial_fit(pl.from_arrow(TABLE[300:]), Y[300:], sample_weight=[0] + [1] * 299)
    np.testing.assert_allclose(updated.predict(X), model.predict(X), atol=0.1)


def test_a_model_of_the_program_finds_its_fields_in_a_frame(tmp_path):
    data, path = tmp_path / "a.jsonl", tmp_path / "a.model"
    pl.from_arrow(TABLE).write_ndjson(data)
    hogwild("train", data, "--label", "meta.score", "--columns", "meta.lang=categorical", "--model", path)
    hogwild("predict", path, data, "--binary-scores", "--output", tmp_path / "scores")

    loaded = HogwildRegressor.load(path)
    assert list(loaded.feature_names_in_) == ["meta.lang", "vector"]
    np.testing.assert_array_equal(loaded.predict(X), np.fromfile(tmp_path / "scores"))


@pytest.mark.parametrize(
    "lists",
    [[["a"], ["b"], []], [[1], [1, 2], [1, 2, 3]], [[1, "a"], [2, "b"], None], [np.eye(2), np.ones((2, 2)), None]],
    ids=["strings", "ragged", "mixed", "matrices"],
)
def test_other_lists_are_ignored_with_a_warning(lists):
    with pytest.warns(HogwildWarning, match='"other"'):
        assert "other" not in fit(X.assign(other=lists * 200)).term_importances_


@pytest.mark.parametrize(
    ("table", "expected"),
    [
        (X.assign(vector=list(VECTORS[:, :3])), '"vector"'),
        (X.assign(vector=list(VECTORS * [1, np.nan, 1, 1])), '"vector"'),
        (X.assign(vector=list(VECTORS * [1, np.inf, 1, 1])), '"vector"'),
        (mix_types(sparse.csr_matrix), "'vector' has objects of the types csr_matrix"),
        (X.drop(columns="meta"), "X is missing .* 'meta.lang'"),
        (X.assign(meta="en"), "X is missing .* 'meta.lang'"),
        (X.assign(**{"meta.lang": "en"}), '"meta.lang" names both'),
    ],
)
def test_prediction_refuses_values_that_it_would_misread(model, table, expected):
    with pytest.raises((ValueError, TypeError), match=expected):
        model.predict(table)


def test_a_struct_has_no_kind():
    with pytest.raises(ValueError, match="specify one of its fields, such as 'meta.lang'"):
        fit(X, column_kinds={"meta": "categorical"})


@pytest.mark.parametrize("classes", [["no", "yes"], [3, 7]], ids=["names", "numbers"])
def test_labels_and_texts_in_lists_mean_the_same_in_frames_and_in_parquet(tmp_path, classes):
    plain = pd.DataFrame({"text": [f"w{i % 6} é\nw{i % 7}" for i in range(90)], "label": classes * 45})
    listed = pd.DataFrame({"text": [[{"content": text}] for text in plain.text], "label": [[y] for y in plain.label]})

    results = []
    for frame in plain, listed:
        texts = frame[["text"]]
        classifier = HogwildClassifier(column_kinds={"text": "text"}, random_state=0).fit(texts, frame.label)
        frame.to_parquet(tmp_path / "rows.parquet")
        hogwild("train", "rows.parquet", "--columns=text=text", "--model=model", cwd=tmp_path)
        predictions = classifier.predict_proba(texts).tolist(), classifier.score(texts, frame.label)
        results.append([*predictions, (tmp_path / "model").read_bytes()])
    assert results[0] == results[1]

    for label, message in ([], "missing values"), ([classes], "flat list"):
        with pytest.raises(ValueError, match=message):
            classifier.fit(texts, pd.Series([label, *listed.label[1:]]))


@pytest.mark.parametrize(
    "to_text",
    [str, repr, lambda array: str(list(array)), lambda array: str(array[None])],
    ids=["str", "repr", "list", "batch"],
)
@pytest.mark.parametrize("unit", [1, 0.125])
def test_printed_arrays_in_csv_are_embeddings(tmp_path, to_text, unit):
    vectors = np.random.default_rng(1).integers(-99, 99, (200, 40)).astype(np.float32) * unit

    def train(texts, code=0):
        pd.DataFrame({"vector": texts, "label": vectors[:, 0] > 0}).to_csv(tmp_path / "rows.csv", index=False)
        return hogwild("train", "rows.csv", "--model=model", "--threads=1", cwd=tmp_path, code=code)

    assert "embedding columns: vector" in str(train(vectors.tolist()))
    expected = (tmp_path / "model").read_bytes()
    train(map(to_text, vectors))
    assert (tmp_path / "model").read_bytes() == expected
    assert 'abbreviated with "..."' in train(map(str, vectors.repeat(30, axis=1)), code=3).stderr


@pytest.mark.extended
def test_a_model_of_many_classes_has_the_same_scores_in_python_and_in_the_program(tmp_path):
    rows = 4000
    matrix, labels = sparse.identity(rows, format="csr"), np.arange(rows) % 300
    path = tmp_path / "classes.model"
    HogwildClassifier(alpha=1e-5).fit(matrix, labels).save(path)
    assert b'"pattern"' in path.read_bytes().split(b"\n")[1]

    scores = hogwild("predict", path, "-", "--binary-scores", input=b"0 3000:1", text=False).stdout
    assert HogwildClassifier.load(path).decision_function(matrix[2999])[0] == pytest.approx(np.frombuffer(scores))
