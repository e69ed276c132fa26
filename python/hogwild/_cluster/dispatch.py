"""Recognizes distributed data, without importing the engines."""

import sys
from collections.abc import Callable
from functools import wraps
from typing import Any, cast

from .._extras import import_optional


def is_dask(X: object) -> bool:
    """Return True for a Dask collection, such as a DataFrame or an array."""
    return "dask" in sys.modules and sys.modules["dask"].is_dask_collection(X)


def import_dask_engine() -> Any:
    """Import the module for Dask, or raise an ImportError that names the extra."""
    return import_optional(f"{__package__}.dask_engine", "dask", "a Dask collection")


def reject_distributed(X: object) -> None:
    """Raise TypeError if X is distributed. Its conversion would move all rows to this process."""
    if is_dask(X):
        raise TypeError(
            "training on a Dask collection is supported only by fit; pass X.compute() if the rows fit into memory"
        )
    if type(X).__module__.startswith("pyspark."):
        raise TypeError("X is in Spark; use the estimators in hogwild.spark, or X.toPandas() if it fits into memory")


def per_partition[Method: Callable](method: Method) -> Method:
    """Let a method that predicts take a Dask collection, for which it returns a lazy result."""

    @wraps(method)
    def dispatch(self: Any, X: Any) -> Any:
        if is_dask(X):
            return import_dask_engine().predict(self, method.__name__, X)
        reject_distributed(X)
        return method(self, X)

    return cast(Method, dispatch)


def reject_distributed_groups(groups: object) -> None:
    """Raise ValueError unless `groups` is None. The rows of a cluster keep their groups in a column."""
    if groups is not None:
        raise ValueError(
            'groups requires an in-memory X; use a column of X instead, as in column_kinds={"id": "group"}'
        )
