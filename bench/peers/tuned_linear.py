"""scikit-learn's LogisticRegression or Ridge on a table, with the penalty that cross-validation chooses."""

from collections.abc import Iterable

import numpy as np
import pandas as pd
from sklearn.base import clone
from sklearn.compose import ColumnTransformer
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.metrics import root_mean_squared_error
from sklearn.model_selection import KFold
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

from bench.data.real import Table

FOLDS = 5
PENALTIES = np.logspace(4, -4, 17)  # Ridge's alpha, or 1/C
PATIENCE = 2  # The search ends after this many penalties that do not improve the loss.
MIN_IMPROVEMENT = 1e-4

Model = LogisticRegression | Ridge


def prepare_features(table: Table, rows: pd.DataFrame) -> pd.DataFrame:
    """Return the pipeline's input. A date becomes a number, and its hour, weekday and month become categories."""
    features = rows.drop(columns=table.label)
    for name in table.dates:
        dates = pd.to_datetime(features[name], utc=True, errors="coerce")
        features[name] = (dates - pd.Timestamp(0, tz="UTC")).dt.total_seconds()
        for part in "hour", "day_of_week", "month":
            features[f"{name}.{part}"] = getattr(dates.dt, part).astype("Int64").astype(str)
    for name in table.texts:
        features[name] = features[name].fillna("")
    return features.astype(dict.fromkeys(table.codes, str))


def make_encoder(table: Table, features: pd.DataFrame) -> ColumnTransformer:
    """Return an unfitted transformer that imputes and standardizes numbers, and encodes categories and texts."""
    numbers = list(features.select_dtypes("number"))
    categories = [name for name in features if name not in numbers and name not in table.texts]
    return ColumnTransformer(
        [
            ("numbers", make_pipeline(SimpleImputer(add_indicator=True), StandardScaler()), numbers),
            ("categories", OneHotEncoder(handle_unknown="ignore"), categories),
            *((f"text {name}", TfidfVectorizer(), name) for name in table.texts),
        ]
    )


def log_loss(labels: Iterable[str], probabilities: Iterable[dict[str, float]]) -> float:
    """Return the mean log loss. Rows of a class that the training rows lack do not count."""
    chances = [row[label] for label, row in zip(labels, probabilities, strict=True) if label in row]
    return -np.log(np.maximum(chances, 1e-15)).mean()


def measure_loss(model: Model, x, y: np.ndarray) -> float:
    """Return the RMSE or the log loss of a fitted model."""
    if isinstance(model, Ridge):
        return root_mean_squared_error(y, model.predict(x))
    classes = model.classes_.tolist()
    return log_loss(y, (dict(zip(classes, row, strict=True)) for row in model.predict_proba(x).tolist()))


def set_penalty(model: Model, penalty: float) -> Model:
    return model.set_params(alpha=penalty) if isinstance(model, Ridge) else model.set_params(C=1 / penalty)


def choose_penalty(model: Model, x, y: np.ndarray) -> float:
    """Return the penalty with the lowest validation loss. Each fold continues from its previous model."""
    folds = [(clone(model), train, held_out) for train, held_out in KFold(FOLDS).split(x)]
    means = []
    for penalty in PENALTIES:
        for fold_model, train, _ in folds:
            set_penalty(fold_model, penalty).fit(x[train], y[train])
        means.append(np.mean([measure_loss(fold_model, x[held_out], y[held_out]) for fold_model, _, held_out in folds]))
        # The loss is also flat where the penalty is far too strong, so always go on to scikit-learn's default.
        if penalty <= 1 and min(means[-PATIENCE:]) > (1 - MIN_IMPROVEMENT) * min(means[:-PATIENCE]):
            break
    return PENALTIES[np.argmin(means)]


def tune_and_test(table: Table, train: pd.DataFrame, test: pd.DataFrame) -> dict[str, float]:
    """Return the "loss" on `test` of the tuned model, and its penalty as hogwild's "lambda"."""
    features = prepare_features(table, train)
    encoder = make_encoder(table, features)
    x, y = encoder.fit_transform(features), np.array(train[table.label].tolist())
    model = Ridge() if table.loss == "squared" else LogisticRegression(solver="newton-cg", tol=1e-5, warm_start=True)
    penalty = choose_penalty(model, x, y)
    set_penalty(model, penalty).fit(x, y)
    loss = measure_loss(model, encoder.transform(prepare_features(table, test)), test[table.label].to_numpy())
    return {"loss": loss, "lambda": penalty / len(train)}
