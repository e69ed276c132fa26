"""Gives the estimators of pickles/ their rows, and describes their public state as NAME.json records it."""

import warnings

import pytest
from stored_files import INPUTS

np, pd, datasets = map(pytest.importorskip, ["numpy", "pandas", "sklearn.datasets"])

ATTRIBUTES = [
    "alpha_",
    "categories_",
    "classes_",
    "coef_",
    "coef_names_",
    "crosses_",
    "feature_importances_",
    "feature_names_in_",
    "intercept_",
    "label_name_",
    "n_features_in_",
    "n_iter_",
    "score_factor_",
    "term_importances_",
]


def load_rows(part, form, label):
    """Returns X as a "frame", an "array" or a "sparse" matrix, and y, for a part of inputs/."""
    table = pd.read_csv(INPUTS / f"{part}.csv", parse_dates=["time"])
    tags = pd.Series([[grade, "sold"] if sold == "yes" else [] for grade, sold in zip(table.grade, table.sold)])
    y = {"is_sold": table.sold == "yes", "stars": table.grade.str.len(), "tags": tags}.get(label, table.get(label))
    if form == "frame":
        return table[["size", "rooms", "time", "city", "note"]], y

    X, _ = datasets.load_svmlight_file(str(INPUTS / f"{part}.svm"), n_features=100, zero_based=False)
    return (X if form == "sparse" else X[:, :12].toarray()), y.to_numpy()


def to_plain(value):
    """Converts `value` to the types of JSON."""
    if isinstance(value, dict):
        return {str(key): to_plain(item) for key, item in value.items()}
    if isinstance(value, np.ndarray | np.generic):
        return value.tolist()
    return [to_plain(item) for item in value] if isinstance(value, list | tuple) else value


def predict(estimator, form, label):
    """Returns the results of each method of `estimator` for the first test rows."""
    X = load_rows("test", form, label)[0][:12]
    methods = [name for name in ["predict", "decision_function", "predict_proba"] if hasattr(estimator, name)]
    with warnings.catch_warnings(action="ignore", category=UserWarning):  # The rows have unseen values.
        return {name: to_plain(getattr(estimator, name)(X)) for name in methods}


def describe(estimator, form, label):
    """Returns the parameters, the fitted attributes and the predictions of `estimator`."""
    facts = {"class": type(estimator).__name__, "params": to_plain(estimator.get_params())}
    if hasattr(estimator, "coef_"):
        facts["attributes"] = {
            name: to_plain(getattr(estimator, name)) for name in ATTRIBUTES if hasattr(estimator, name)
        }
        facts["has_report"] = hasattr(estimator, "report_")
        facts["predictions"] = predict(estimator, form, label)
    return facts


def update(estimator, form, label):
    """Trains `estimator` on the later rows, and returns its score on the test rows."""
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        return estimator.partial_fit(*load_rows("later", form, label)).score(*load_rows("test", form, label))
