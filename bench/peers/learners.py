"""The interface through which `interfaces` trains and applies a model, and the peers that follow scikit-learn's API.

A table is a pandas or polars DataFrame, and either has numbers and categoricals, or only the column `text`.
Classes are numbered from 0. Files go to the current directory.
"""

import pickle
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
from scipy import sparse
from sklearn import linear_model
from sklearn.compose import make_column_transformer
from sklearn.datasets import load_svmlight_file
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.preprocessing import FunctionTransformer, OneHotEncoder, StandardScaler

from bench.experiments.data import find_labels

Features = Any  # a table, an array or a sparse matrix
TEXT_NAMES = {"path": "text", "review": "text"}  # Some tables of bench.data name their text after its subject.


def is_table(X: Features) -> bool:
    return hasattr(X, "columns")


def is_text(X: Features) -> bool:
    return is_table(X) and "text" in X.columns


def list_categoricals(table: Features) -> list[str]:
    return [name for name, dtype in zip(table.columns, table.dtypes) if str(dtype).lower().startswith("categor")]


def read_table(path: Path) -> pl.DataFrame:
    """Read a CSV, Parquet or compressed JSON Lines file. Strings become categoricals, except in the column `text`."""
    scan = {".csv": pl.scan_csv, ".parquet": pl.scan_parquet, ".zst": pl.scan_ndjson}[path.suffix]
    table = scan(path).rename(TEXT_NAMES, strict=False)
    return table.with_columns(pl.col(pl.String).exclude("text").cast(pl.Categorical)).collect()


def read_labelled_rows(path: Path) -> tuple[Features, np.ndarray]:
    if path.suffix == ".npy":
        return np.load(path), np.load(find_labels(path))
    if path.suffix == ".svm":
        X, y = load_svmlight_file(path, zero_based=False)
        X.indices, X.indptr = X.indices.astype(np.int32), X.indptr.astype(np.int32)  # as LIBLINEAR requires
        return X, y.astype(int)
    table = read_table(path)
    return table.drop("label"), table["label"].to_numpy()


class Learner(ABC):
    """A linear model of one library.

    `class_count` is 0 for a regression. `penalty` is the weight of |w|²/2 beside the sum of the losses, which is 1 / C.
    Learners that search for a penalty, or have none, ignore it.
    """

    name: str
    package: str  # the distribution whose version the results record

    def __init__(self, class_count: int, penalty: float) -> None:
        self.class_count = class_count
        self.penalty = penalty

    @abstractmethod
    def fit(self, X: Features, y: np.ndarray) -> None: ...

    @abstractmethod
    def estimate(self, X: Features) -> np.ndarray:
        """Return the probabilities with the shape (rows, classes), or the predictions of a regression."""

    def predict(self, X: Features) -> Any:
        """Return the most likely class or the predicted number of each row."""
        estimates = self.estimate(X)
        return estimates.argmax(axis=1) if self.class_count else estimates

    def update(self, X: Features, y: np.ndarray) -> None:
        """Continue the training on new rows."""
        raise NotImplementedError(f"{self.name} cannot update a model")

    def explain(self, X: Features) -> dict[str, np.ndarray]:
        """Return each column's part of the scores of a table."""
        raise NotImplementedError(f"{self.name} has no contributions")

    def fit_file(self, path: Path) -> None:
        """Do the work of `hogwild train`: read the rows, fit them, and save the model."""
        self.fit(*read_labelled_rows(path))
        self.save(Path("peer.model"))

    def save(self, path: Path) -> None:
        path.write_bytes(pickle.dumps(vars(self)))

    def load(self, path: Path) -> None:
        vars(self).update(pickle.loads(path.read_bytes()))


class ScikitLearn(Learner):
    """Encodes the rows with tf-idf, or with scaling and one-hot columns, and fits LogisticRegression or Ridge."""

    name = package = "scikit-learn"

    def make_estimator(self, row_count: int) -> Any:
        return (
            linear_model.LogisticRegression(alpha=self.penalty)
            if self.class_count
            else linear_model.Ridge(self.penalty)
        )

    @staticmethod
    def make_encoder(X: Features) -> Any:
        if is_text(X):
            return TfidfVectorizer()
        if not is_table(X):
            return FunctionTransformer()
        categoricals = list_categoricals(X)
        numbers = [name for name in X.columns if name not in categoricals]
        return make_column_transformer(
            (StandardScaler(), numbers), (OneHotEncoder(handle_unknown="ignore"), categoricals)
        )

    def encode(self, X: Features) -> Features:
        return self.encoder.transform(X["text"] if is_text(X) else X) if is_table(X) else X

    def fit(self, X: Features, y: np.ndarray) -> None:
        self.encoder = self.make_encoder(X)
        encoded = self.encoder.fit_transform(X["text"] if is_text(X) else X)
        self.estimator = self.make_estimator(len(y)).fit(encoded, y)

    def estimate(self, X: Features) -> np.ndarray:
        return self.estimator.predict_proba(self.encode(X)) if self.class_count else self.predict(X)

    def predict(self, X: Features) -> np.ndarray:
        return self.estimator.predict(self.encode(X))

    def explain(self, X: Features) -> dict[str, np.ndarray]:
        (_, _, numbers), (_, one_hot, categoricals) = self.encoder.transformers_[:2]
        widths = [1] * len(numbers) + [len(values) for values in one_hot.categories_]

        # Column j of this matrix has the weights of the features of the table's column j.
        weights = self.estimator.coef_.ravel()
        by_column = sparse.csc_matrix((weights, np.arange(len(weights)), np.cumsum([0, *widths])))
        parts = self.encode(X) @ by_column
        return dict(zip(numbers + categoricals, (parts.toarray() if sparse.issparse(parts) else parts).T))


class Liblinear(ScikitLearn):
    name = "LIBLINEAR"

    def make_estimator(self, row_count: int) -> Any:
        return linear_model.LogisticRegression(alpha=self.penalty, solver="liblinear")


class ScikitLearnSearch(ScikitLearn):
    """Chooses among ten penalties: by five-fold cross-validation for classes, and by leave-one-out for numbers."""

    name = "scikit-learn's search"

    def make_estimator(self, row_count: int) -> Any:
        if self.class_count:
            return linear_model.LogisticRegressionCV(scoring="neg_log_loss")
        return linear_model.RidgeCV(np.logspace(-4, 4, 10))


class ScikitLearnSgd(ScikitLearn):
    name = "SGDClassifier"

    def make_estimator(self, row_count: int) -> Any:
        return linear_model.SGDClassifier("log_loss", alpha=self.penalty / row_count, random_state=1)

    def update(self, X: Features, y: np.ndarray) -> None:
        self.estimator.partial_fit(self.encode(X), y)


class Glum(Learner):
    """Fits two classes or numbers, and multiplies categoricals without encoding them."""

    name = package = "glum"

    def __init__(self, class_count: int, penalty: float) -> None:
        import glum  # The import takes over a second, and only some rows need it.

        super().__init__(class_count, penalty)
        family = "binomial" if class_count else "normal"
        self.estimator = glum.GeneralizedLinearRegressor(family=family, l1_ratio=0, cat_missing_method="zero")

    def fit(self, X: Features, y: np.ndarray) -> None:
        self.estimator.set_params(alpha=self.penalty / len(y)).fit(self.to_pandas(X), y)

    def estimate(self, X: Features) -> np.ndarray:
        means = self.estimator.predict(self.to_pandas(X))
        return np.column_stack([1 - means, means]) if self.class_count else means

    def predict(self, X: Features) -> np.ndarray:
        means = self.estimator.predict(self.to_pandas(X))
        return (means > 0.5).astype(int) if self.class_count else means

    @staticmethod
    def to_pandas(X: Features) -> pd.DataFrame:
        return X.to_pandas() if isinstance(X, pl.DataFrame) else X
