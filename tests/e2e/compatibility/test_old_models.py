"""The models of released versions still predict what they did, as docs/reference/compatibility.md promises.

If a prediction differs, fix the program. Never regenerate the files in models/; see make_files.py.
"""

import csv
import json
import re
import shlex

import pytest
from recorded_predictions import predict
from stored_files import ROOT, close_to

from support import hogwild
from support.model_file import read_model

ALL_MODELS = sorted(ROOT.glob("models/*/*.model"))


def for_models(models):
    """The default tier has the models of the first version, and one with masked arrays."""
    ids = [f"{model.parent.name}-{model.stem}" for model in models]
    quick = [name for name in ids if name.startswith("0.1.0-") or name == "ca059aef-masked"]
    parametrize = pytest.mark.parametrize("model", models, ids=ids)
    return lambda test: parametrize(pytest.mark.extended(except_for=quick)(test))


def read_record(model, suffix=".json"):
    """Returns the `options` of a model's training, the path of its `rows`, and its recorded `predictions`."""
    record = json.loads(model.with_suffix(suffix).read_text(encoding="utf-8"))
    return record | {"rows": model.with_name(record["rows"])}


def read_rows(path):
    """Returns the rows of a file as /v1/predict takes them in JSON."""
    lines = path.read_text(encoding="utf-8").splitlines()
    if path.suffix == ".csv":
        return list(csv.DictReader(lines))
    if path.suffix == ".jsonl":
        return [json.loads(line) for line in lines]
    if path.suffix == ".svm":
        return [{feature: float(value) for feature, value in re.findall(r"(\d+):(\S+)", line)} for line in lines]
    return lines


@for_models(ALL_MODELS)
def test_the_program_predicts_the_same(model):
    record = read_record(model)
    for actual, expected in zip(predict(model, record["rows"]), record["predictions"], strict=True):
        assert actual == {name: close_to(value) for name, value in expected.items()}


@for_models(ALL_MODELS)
def test_the_server_predicts_the_same(swarm, model):
    record = read_record(model)
    response = swarm.serve(model).predict(read_rows(record["rows"]))
    for actual, expected in zip(response["predictions"], record["predictions"], strict=True):
        if isinstance(expected["label"], float):
            assert actual["label"] == close_to(expected["label"])
        else:
            labels = actual["label"] if isinstance(actual["label"], list) else [actual["label"]]
            assert ",".join(map(str, labels)) == expected["label"]
            assert actual["score"] == close_to(max(expected["scores"]))
            assert (actual["probabilities"] or {}) == close_to(expected["probabilities"])


@for_models(ALL_MODELS)
@pytest.mark.filterwarnings("ignore::UserWarning")  # The rows have unseen and extreme values on purpose.
def test_python_predicts_the_same(model):
    np, pd, _ = map(pytest.importorskip, ["numpy", "pandas", "sklearn"])
    from sklearn.datasets import load_svmlight_file

    from hogwild import HogwildClassifier, HogwildRegressor

    record = read_record(model)
    path, expected = record["rows"], pd.DataFrame(record["predictions"])
    if path.suffix == ".svm":
        rows, _ = load_svmlight_file(str(path), zero_based=False)
    elif path.suffix == ".txt":
        rows = read_rows(path)
    else:
        rows = pd.DataFrame(read_rows(path))

    if isinstance(expected.label[0], float):
        assert list(HogwildRegressor.load(model).predict(rows)) == close_to(list(expected.label))
        return

    classifier = HogwildClassifier.load(model)
    labels = classifier.predict(rows)
    if labels.ndim == 2:  # With several labels per row, each class has a column of indicators.
        labels = [",".join(map(str, classifier.classes_[row == 1])) for row in labels]
    assert list(map(str, labels)) == list(expected.label)

    if expected.probabilities[0]:
        for actual, probabilities in zip(classifier.predict_proba(rows), expected.probabilities, strict=True):
            assert dict(zip(classifier.classes_, actual)) == close_to(probabilities)
    else:
        assert list(classifier.classes_) == sorted(read_model(model)["labels"])
        assert classifier.decision_function(rows).ravel() == close_to(np.ravel(list(expected.scores)))


def list_scores(predictions):
    return [score for prediction in predictions for score in prediction["scores"]]


@for_models([model for model in ALL_MODELS if read_model(model).get("state")])
def test_an_update_of_an_old_model_still_gives_about_the_same_model(model, tmp_path):
    update, repeated = read_record(model, ".update.json"), tmp_path / "repeated.model"
    hogwild("train", *shlex.split(update["options"]), "--model", repeated, cwd=model.parent)

    # Training may improve, so the limit is wide. An update that leaves the model as it was must still exceed it.
    def measure_differing_share(predictions):
        pairs = list(zip(list_scores(predictions), list_scores(update["predictions"]), strict=True))
        return sum(score != pytest.approx(expected, rel=0.02, abs=0.05) for score, expected in pairs) / len(pairs)

    # Before version 11, an update of many classes had all weights. In these rows, two classes share a hash bucket, and
    # the weight that told them apart is now missing, so one of the 200 intercepts moves instead.
    max_share = 0.01 if model.stem == "classes" and model.parent.name in ("ca059aef", "71aa68ee") else 0
    assert measure_differing_share(predict(repeated, update["rows"])) <= max_share
    assert measure_differing_share(read_record(model)["predictions"]) > max_share


def list_accepted_values(option, wrong_value):
    """Returns the values that the program offers when it rejects `wrong_value`."""
    message = hogwild("train", "rows.csv", option, wrong_value, code=2).stderr
    return set(re.split(", | or ", re.search(r".*(?:expected|KIND is) (.+)", message)[1]))


def test_the_models_cover_every_kind_of_column_and_every_loss():
    """If this fails for a new kind or loss, add an entry to JOBS in make_models.py, and run make_files.py."""
    models = [read_model(path) for path in ALL_MODELS]
    kinds = {column["kind"] for model in models if model.get("recipe") for column in model["recipe"]["columns"]}
    assert kinds == list_accepted_values("--columns", "a=unknown")
    assert {model["loss"] for model in models} == list_accepted_values("--loss", "unknown")


def test_an_old_model_accepts_other_spellings_and_the_other_order_of_day_and_month(swarm):
    model = ROOT / "models/0.1.0/columns.model"
    rows = read_rows(read_record(model)["rows"])
    known = [row for row in rows if row["city"] in ("Oslo", "São Paulo")]
    respelled = [
        row | {"city": row["city"].upper(), "born": re.sub(r"^(\d+)/(\d+)/", r"\2/\1/", row["born"])} for row in known
    ]
    server = swarm.serve(model)
    assert server.predict(respelled)["predictions"] == server.predict(known)["predictions"]


def test_an_old_model_finds_its_missing_category_in_any_spelling(swarm):
    model = ROOT / "models/99405aa9/columns.model"
    row = read_rows(read_record(model)["rows"])[0]
    empty, *others = swarm.serve(model).predict([row | {"city": city} for city in ("", "NULL", "n/a")])["predictions"]
    assert others == [empty] * 2


def test_a_placeholder_of_version_11_still_counts_as_missing_after_an_update_with_a_new_one(swarm):
    rows = "".join(f"{i % 10},{9999 if i % 4 == 0 else i % 10},{i % 3 - 1}\n" for i in range(40))
    table, model = swarm.write("new.csv", "size,depth,amount\n" + rows), swarm.directory / "model"
    hogwild("train", table, "--init", ROOT / "models/99405aa9/placeholder.model", "--model", model)
    old, empty, new = hogwild(
        "predict", model, swarm.write("rows.csv", "size,depth\n5,-999\n5,\n5,9999\n")
    ).stdout.split()
    assert old == empty != new
    assert abs(float(new)) < 2
