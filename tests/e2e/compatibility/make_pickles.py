"""Stores estimators with pickle and with joblib."""

import pickle
import tempfile

import joblib
from pickled_estimators import describe, load_rows, update
from stored_files import write_json

from hogwild import HogwildClassifier, HogwildRegressor

TABLE = {"column_kinds": {"note": "text"}, "random_state": 0}
# Each estimator, with the form of its X and the name of its y.
JOBS = {
    "classifier-array": (HogwildClassifier(random_state=0, threshold=0.3), "array", "is_sold"),
    "classifier-sparse": (HogwildClassifier("hinge", alpha=0.01, class_weight={3: 2.0}), "sparse", "stars"),
    "classifier-frame": (HogwildClassifier(**TABLE), "frame", "grade"),
    "classifier-tags": (HogwildClassifier(threshold=0.4, **TABLE), "frame", "tags"),
    "classifier-loaded": (HogwildClassifier(**TABLE), "frame", "sold"),
    "classifier-unfitted": (HogwildClassifier(penalty="elasticnet", class_weight="balanced", **TABLE), "frame", "sold"),
    "regressor-array": (HogwildRegressor("huber", random_state=0), "array", "amount"),
    "regressor-frame": (HogwildRegressor(crosses=[("size", "city")], **TABLE), "frame", "amount"),
    "regressor-edited": (HogwildRegressor(**TABLE), "frame", "amount"),
    "regressor-unfitted": (HogwildRegressor(alpha=0.01, fit_intercept=False), "array", "amount"),
}


def prepare(name):
    """Returns the estimator of the job `name`, in the state that its name describes."""
    estimator, form, label = JOBS[name]
    if not name.endswith("-unfitted"):
        estimator.fit(*load_rows("train-1", form, label))
    if name.endswith("-edited"):
        estimator.coef_[0] = 0.0
        estimator.intercept_ += 0.25
    if name.endswith("-loaded"):
        with tempfile.NamedTemporaryFile(suffix=".model") as file:
            estimator.save(file.name)
            return type(estimator).load(file.name)
    return estimator


def make_pickles(folder):
    """Adds the pickles that `folder` lacks."""
    for name, (_, form, label) in JOBS.items():
        path = folder / f"{name}.json"
        if path.exists():
            continue
        estimator = prepare(name)
        path.with_suffix(".pickle").write_bytes(pickle.dumps(estimator))
        joblib.dump(estimator, path.with_suffix(".joblib"), compress=3)
        facts = describe(estimator, form, label)
        write_json(path, {"form": form, "label": label, **facts, "updated_score": update(estimator, form, label)})
