"""Python and the program read each other's model files, and predict the same with them."""

import gzip
import json

import pytest
from customers import make_customers, np, pd, to_classes

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning
from hogwild._archive import read_archive
from support import REPOSITORY, hogwild
from support.model_file import make_model_file

pytestmark = pytest.mark.filterwarnings("error::hogwild.HogwildWarning", "ignore:the labels are predicted almost")

X, SCORE = make_customers(600)
TARGETS = {
    "two classes": to_classes(SCORE),
    "three classes": pd.qcut(SCORE, 3, ["low", "so so", "high: 1"]).astype(str),
    "booleans": SCORE > 0,
    "numbered classes": SCORE.round().clip(-1, 2).astype(int),
    "numbers": SCORE + 1.7e9,
}
MATRIX = np.random.default_rng(0).normal(size=(300, 4)).round(3)


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path


def write_svmlight(labels):
    with open("rows.svm", "w") as file:
        for label, row in zip(labels, MATRIX):
            print(label, *(f"{index + 1}:{value}" for index, value in enumerate(row)), file=file)


def predict_lines(*arguments):
    return hogwild("predict", *arguments).stdout.splitlines()


def assert_predicts_as_the_program(estimator, model_file, table, **csv_syntax):
    """Compares `estimator` on `table` with the program on table.csv."""
    has_probabilities = hasattr(estimator, "predict_proba")
    flags = ["--probabilities"] if has_probabilities else []
    hogwild("predict", "table.csv", "--model", model_file, "--output", "out.csv", *flags)
    theirs = pd.read_csv("out.csv", **csv_syntax)
    predicted = theirs.filter(like="predicted_").iloc[:, 0]
    if isinstance(estimator, HogwildRegressor):
        np.testing.assert_allclose(estimator.predict(table), predicted, rtol=0, atol=1e-4)
    else:
        assert estimator.predict(table).tolist() == predicted.tolist()
    if has_probabilities:
        columns = [f"probability_{name}" for name in estimator.classes_]
        np.testing.assert_allclose(estimator.predict_proba(table), theirs[columns], atol=1e-4)


@pytest.mark.extended(except_for=["two classes", "numbers"])
@pytest.mark.parametrize("target", TARGETS)
def test_the_program_reads_a_model_of_a_table(target):
    y = TARGETS[target].rename("y")
    estimator = (HogwildRegressor if target == "numbers" else HogwildClassifier)(random_state=0).fit(X, y)
    X.join(y).to_csv("table.csv", index=False)
    for name in "m.bin", "m.model":
        estimator.save(name)
        assert_predicts_as_the_program(estimator, name, X)
        loaded = type(estimator).load(name)
        assert loaded.predict(X).tolist() == estimator.predict(X).tolist()
        assert loaded.predict(X).dtype == estimator.predict(X).dtype
        assert loaded.feature_names_in_.tolist() == list(X)
    assert json.loads(hogwild("predict", "table.csv", "--model", name, "--report", "-", "--output", "o").stdout)[
        "labelled_rows"
    ] == len(X)


@pytest.mark.parametrize(
    ("target", "flags"),
    [
        *((target, []) for target in TARGETS),
        ("two classes", ["--loss=hinge", "--cross=plan:age", "--ngrams=2"]),
        ("three classes", ["--loss=squared-hinge", "--columns=zip=ignored"]),
        ("numbers", ["--loss=huber", "--columns=member=categorical"]),
    ],
)
def test_python_reads_a_model_of_a_table(target, flags):
    X.assign(y=TARGETS[target]).to_csv("table.csv", index=False)
    hogwild("train", "table.csv", "--label=y", "--model=my.model", *flags)
    loaded = (HogwildRegressor if target == "numbers" else HogwildClassifier).load("my.model")
    assert hasattr(loaded, "predict_proba") == (target != "numbers" and not flags)
    assert_predicts_as_the_program(loaded, "my.model", X)


def test_python_reads_a_model_of_a_spreadsheet():
    table = X.assign(member=np.where(X.member, "TRUE", "FALSE"), share=SCORE.abs() + 0.5, y=TARGETS["two classes"])
    table.to_csv("table.csv", index=False, sep=";", decimal=",", date_format="%d.%m.%Y %H:%M")
    hogwild("train", "table.csv", "--label=y", "--columns=share=weight", "--model=m.bin", "--weights-csv=weights.csv")
    loaded = HogwildClassifier.load("m.bin", weights_csv="weights.csv")
    assert loaded.feature_names_in_.tolist() == list(X)
    assert loaded.get_weights()["review:great"] > 0
    assert_predicts_as_the_program(loaded, "m.bin", X, sep=";", decimal=",")


def test_names_that_look_like_formulas_come_back_unchanged():
    table = X[["review"]].assign(**{"=a": X.review, "'=a": X.review, "'a": X.review})
    names = HogwildClassifier().fit(table, TARGETS["two classes"]).coef_names_
    assert {"=a:great", "'=a:great", "'a:great"} <= set(names)


def test_a_model_of_a_table_of_numbers_reads_files_of_that_table():
    table = pd.DataFrame(MATRIX + 50, columns=list("abcd")).assign(e=MATRIX[:, 0] > 1)
    for fit_intercept in True, False:
        estimator = HogwildClassifier(fit_intercept=fit_intercept).fit(table, MATRIX[:, 0] > MATRIX[:, 1])
        estimator.save("m.bin")
        table.iloc[:, ::-1].to_csv("table.csv", index=False)
        assert_predicts_as_the_program(estimator, "m.bin", table)
        np.testing.assert_allclose(HogwildClassifier.load("m.bin").coef_, estimator.coef_)


@pytest.mark.parametrize("n_rows", [2000, 30_000], ids=["text", "binary"])
def test_a_table_of_numbers_has_the_same_predictions_and_ranges_everywhere(n_rows):
    rng = np.random.default_rng(0)
    table = pd.DataFrame({"time": 1.7e9 + rng.uniform(0, 3e7, n_rows), "price": rng.normal(50, 1, n_rows)})
    fitted = HogwildRegressor().fit(table, (table.time - 1.7e9) / 1000 + table.price)
    fitted.save("m.bin")
    loaded = HogwildRegressor.load("m.bin")
    table.to_csv("table.csv", index=False)
    for estimator in fitted, loaded:
        assert estimator.predict(table).tolist() == list(map(float, predict_lines("m.bin", "table.csv")))
        with pytest.warns(HogwildWarning, match='"price".*range'):
            estimator.predict(table[:1].assign(price=5000))


def test_a_changed_model_keeps_the_fields_that_python_does_not_know():
    model = HogwildClassifier().fit(X, TARGETS["two classes"])._model.with_fields(later={"values": np.arange(3.0)})
    coef, intercept = model.to_coefficients(X.shape[1]), model.to_intercepts()
    changed = model.with_label_names(["a", "b"]).with_coefficients(coef, intercept)
    assert read_archive(changed.content)["later"]["values"].tolist() == [0, 1, 2]


def test_both_sides_continue_the_other_ones_model_with_its_class_weights():
    y = TARGETS["two classes"]
    X.join(y).to_csv("table.csv", index=False)
    HogwildClassifier(class_weight={"stays": 3}, random_state=0).fit(X, y).save("m.bin")
    assert "weights are leaves=1,stays=3" in hogwild("train", "table.csv", "--init=m.bin", "--model=n.bin").stdout
    assert HogwildClassifier.load("n.bin").partial_fit(X, y).score(X, y) > 0.85


@pytest.mark.parametrize(
    "classes",
    [["ham", "spam"], ["10", "9", "a b%"], [False, True], [9, 10**10], [-1, 3, 10**10, 9 * 10**9], [-1, 3, 7]],
)
def test_a_model_of_a_matrix_keeps_its_classes(classes):
    y = np.array(classes)[MATRIX[:, : len(classes)].argmax(axis=1)]
    estimator = HogwildClassifier().fit(MATRIX, y)
    assert estimator.score(MATRIX, y) > 0.9
    write_svmlight([1] * len(y))
    for name in "m.bin", "m.model":
        estimator.save(name)
        assert predict_lines("rows.svm", "--model", name) == list(map(str, estimator.predict(MATRIX)))
        loaded = HogwildClassifier.load(name)
        assert list(map(repr, loaded.classes_.tolist())) == list(map(repr, sorted(classes)))
        np.testing.assert_array_equal(loaded.predict_proba(MATRIX), estimator.predict_proba(MATRIX))


def test_the_program_keeps_the_class_names_when_it_continues_a_model():
    with pytest.warns(UserWarning, match="mainly from the column with index 0"):
        HogwildClassifier().fit(MATRIX, np.where(MATRIX[:, 0] > 0, "spam", "ham")).save("m.bin")
    write_svmlight(1 + (MATRIX[:, 0] > 0))
    hogwild("train", "rows.svm", "--init=m.bin", "--model=n.bin")
    assert HogwildClassifier.load("n.bin").predict([[3, 0, 0, 0], [-3, 0, 0, 0]]).tolist() == ["spam", "ham"]


@pytest.mark.parametrize(
    ("labels", "weights", "classes", "coef"),
    [
        ([1, 0], [2], [0, 1], [[2]]),
        ([0.1, 3, 7], [2, 3, 1], [0.1, 3, 7], [[2], [3], [1]]),
    ],
)
def test_python_reads_compressed_models(labels, weights, classes, coef):
    with gzip.open("m.gz", "wb") as file:
        file.write(make_model_file(weights, labels))
    loaded = HogwildClassifier.load("m.gz")
    assert (loaded.classes_.tolist(), loaded.coef_.tolist()) == (classes, coef)
    loaded.coef_[0] += 1
    loaded.save("changed.bin")
    assert HogwildClassifier.load("changed.bin").coef_.tolist() == loaded.coef_.tolist()


def test_python_reads_a_multi_label_model():
    write_svmlight(",".join(map(str, np.flatnonzero(row[:3] > 0) + 5)) for row in MATRIX)
    hogwild("train", "rows.svm", "--loss=logistic", "--model=m.bin")
    loaded = HogwildClassifier.load("m.bin")
    ours = [",".join(map(str, loaded.classes_[row == 1])) for row in loaded.predict(MATRIX)]
    assert ours == predict_lines("rows.svm", "--model=m.bin")
    np.testing.assert_array_equal(loaded.predict_proba(MATRIX) > 0.5, loaded.predict(MATRIX))


def test_python_reads_a_model_of_lines_of_text(directory):
    y = TARGETS["two classes"]
    (directory / "texts.txt").write_text("".join(f"{label}\t{text}\n" for label, text in zip(y, X.review)))
    hogwild("train", "texts.txt", "--from=text", "--model=m.bin")
    loaded = HogwildClassifier.load("m.bin")
    assert loaded.predict(X.review).tolist() == predict_lines("texts.txt", "--from=text", "--model=m.bin")
    assert loaded.predict(["so\tgreat\nreally", "poor"]).tolist() == ["stays", "leaves"]


@pytest.mark.parametrize("rows", [X, MATRIX], ids=["table", "matrix"])
def test_changed_coefficients_are_used_and_saved(rows):
    estimator = HogwildRegressor().fit(rows, SCORE[: len(rows)])
    expected = 2 * (estimator.predict(rows) - estimator.intercept_) + 5
    estimator.coef_, estimator.intercept_ = 2 * estimator.coef_, 5
    np.testing.assert_allclose(estimator.predict(rows), expected, atol=1e-4)
    estimator.save("m.bin")
    np.testing.assert_allclose(HogwildRegressor.load("m.bin").predict(rows), expected, atol=1e-4)


def test_files_that_do_not_fit_are_refused():
    with pytest.warns(UserWarning, match="mainly from the column with index 0"):
        regressor = HogwildRegressor().fit(MATRIX, MATRIX[:, 0])
    regressor.save("m.bin")
    with pytest.raises(ValueError, match="the model predicts numbers; use HogwildRegressor.load"):
        HogwildClassifier.load("m.bin")
    with pytest.raises(FileNotFoundError):
        HogwildRegressor.load("other.bin")
    with pytest.raises(OSError, match="nowhere/m.bin"):
        regressor.save("nowhere/m.bin")
    with pytest.raises(ValueError, match="^'.*: cannot write this format; use .model or .bin"):
        regressor.save("m.onnx")
    with pytest.raises(ValueError, match="cannot write a model in this format"):
        regressor.save("m.csv")
    with pytest.raises(ValueError, match="X has 2 features, but HogwildRegressor is expecting 4"):
        HogwildRegressor.load("m.bin").predict(MATRIX[:, :2])


def test_a_model_file_alone_names_its_label_its_categories_and_its_weights():
    rows = np.arange(3000)
    days = pd.Timestamp("2025-01-01") + pd.to_timedelta(7 * rows, "h")
    frame = pd.DataFrame({"x": rows % 5, "day": days, "town": np.array(["Köln", "a %", "=b"])[rows % 3]})
    fitted = HogwildRegressor(splines=True).fit(frame, pd.Series(rows % 5 + np.sin(rows), name="sales"))
    fitted.save("m.bin")
    loaded = HogwildRegressor.load("m.bin")
    assert (loaded.label_name_, loaded.categories_) == ("sales", {"town": ["=b", "Köln", "a %"]})
    hogwild("export", "m.bin", "weights.csv")
    table = pd.read_csv("weights.csv").dropna(subset=["id", "name"]).set_index("name")["weight"]
    indicators = {name: weight for name, weight in loaded.get_weights().items() if "=" in name}
    assert indicators == pytest.approx(table.drop(["x", "day"]).to_dict())


def test_a_category_may_be_very_long():
    values = ["a" * 140_000, *["b", "c"] * 50]
    fitted = HogwildRegressor().fit(pd.DataFrame({"kind": values}), [float(ord(value[0])) for value in values])
    assert fitted.categories_ == {"kind": values[:3]}


def test_splines_learn_a_curve_from_an_array():
    x = np.linspace(-3, 3, 500)[:, np.newaxis]
    assert HogwildRegressor(splines=True).fit(x, x[:, 0] ** 2).predict(x) == pytest.approx(x[:, 0] ** 2, abs=0.05)


def test_a_threshold_is_saved_and_loaded():
    y = np.where(MATRIX[:, 0] + np.random.default_rng(1).normal(size=300) > 0, "yes", "no")
    model = HogwildClassifier(threshold=0.2, random_state=0).fit(MATRIX, y)
    expected = np.where(model.predict_proba(MATRIX)[:, 1] > 0.2, "yes", "no").tolist()
    model.save("m.model")
    np.save("X.npy", MATRIX)
    loaded = HogwildClassifier.load("m.model")
    assert loaded.threshold == 0.2
    assert model.predict(MATRIX).tolist() == loaded.predict(MATRIX).tolist() == expected
    assert predict_lines("m.model", "X.npy") == expected
    loaded.set_params(threshold=None).partial_fit(MATRIX, y)
    assert np.array_equal(loaded.predict(MATRIX) == "yes", loaded.decision_function(MATRIX) > 0)


def test_the_lines_in_the_guide_read_a_model():
    fitted = HogwildRegressor().fit(MATRIX, MATRIX.sum(axis=1))
    fitted.save("my.model")
    variables = {}
    exec((REPOSITORY / "docs/reference/formats.md").read_text().split("```python\n")[1].split("```")[0], variables)
    assert variables["model"]["weights"].tolist() == fitted.coef_.tolist()


def test_a_threshold_needs_pos_label_if_the_program_has_guessed_the_positive_class():
    rows = pd.DataFrame({"size": MATRIX[:, 0]})
    findings = np.where(MATRIX[:, 0] + MATRIX[:, 1] > -0.7, "malignant", "benign")
    rows.assign(label=findings).to_csv("rows.csv", index=False)
    hogwild("train", "rows.csv", "--model", "guessed.model")

    HogwildClassifier.load("guessed.model").partial_fit(rows, findings).save("updated.model")
    assert '"benign" (guessed)' in hogwild("info", "updated.model").stdout

    model = HogwildClassifier.load("guessed.model").set_params(threshold=0.1)
    with pytest.raises(ValueError, match="unclear which class"):
        model.partial_fit(rows, findings)
    model.set_params(pos_label="malignant").partial_fit(rows, findings)
    assert np.array_equal(model.predict(rows) == "malignant", model.predict_proba(rows)[:, 1] > 0.1)
