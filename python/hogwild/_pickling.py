"""Defines what the pickle of an estimator holds, and converts the pickles of earlier versions.

A pickle has only plain data and NumPy arrays, so the package's private classes and attributes stay free to change:

    version     PICKLE_VERSION
    attributes  the parameters, the public attributes that the model file does not determine, such as `classes_`, and
                whatever scikit-learn or the user has attached
    fitted      None, or a dict with these keys:
        model          the bytes of the model file
        feature_names  the names of the features by zero-based id, because a model file has no words
        report         the fields of report.json, or None
        labels         for a classifier, the model's label for each of `classes_`
        label_names    for a classifier, the names of the labels 1, 2, …, if they have any

A change of this layout needs a new PICKLE_VERSION, and a step in `_migrate`.
"""

from typing import TYPE_CHECKING, Any

from ._archive import reject_newer_version
from ._classes import ClassEncoding
from ._feature_names import FeatureNames
from ._model import Model

if TYPE_CHECKING:
    from ._base import LinearModel

PICKLE_VERSION = 1

# `restore_state` rebuilds these from the key `fitted`.
_PRIVATE_ATTRIBUTES = ("_model", "_feature_names", "_report", "_encoding", "_coefficients")


def export_state(estimator: LinearModel) -> dict[str, Any]:
    """Return the state that the pickle of `estimator` holds."""
    attributes = {name: value for name, value in vars(estimator).items() if name not in _PRIVATE_ATTRIBUTES}
    if not estimator.__sklearn_is_fitted__():
        return {"version": PICKLE_VERSION, "attributes": attributes, "fitted": None}

    # The weights are in the model file, unless the user has changed them.
    if not estimator._has_edited_coefficients():
        attributes.pop("coef_", None)
        del attributes["intercept_"]

    encoding = getattr(estimator, "_encoding", None)
    fitted = {
        "model": estimator._model.content,
        "feature_names": estimator._feature_names.to_dict(),
        "report": getattr(estimator, "_report", None),
        "labels": encoding and encoding.labels,
        "label_names": encoding and encoding.names,
    }
    return {"version": PICKLE_VERSION, "attributes": attributes, "fitted": fitted}


def restore_state(estimator: LinearModel, state: dict[str, Any]) -> None:
    """Give an empty `estimator` the `state` of a pickle of any version. Raise ValueError if it is too new."""
    state = _migrate(state)
    attributes, fitted = state["attributes"], state["fitted"]
    estimator.__dict__.update(attributes)
    if fitted is None:
        return

    if fitted["labels"] is not None:
        estimator.__dict__["_encoding"] = ClassEncoding(attributes["classes_"], fitted["labels"], fitted["label_names"])
    if fitted["report"] is not None:
        estimator._report = fitted["report"]
    estimator._set_model(Model(fitted["model"]), FeatureNames(fitted["feature_names"]))

    # Stored attributes, such as edited weights, replace those that were derived from the model.
    estimator.__dict__.update(attributes)


def _migrate(state: dict[str, Any]) -> dict[str, Any]:
    """Return `state` in the layout of PICKLE_VERSION."""
    if "loss" in state:  # Only the first layout has the parameters at its top level.
        state = _migrate_unversioned(state)
    reject_newer_version(state["version"], PICKLE_VERSION, "pickle")

    # Before there was `pos_label`, a threshold always applied to the second class.
    attributes = state["attributes"]
    if attributes.get("threshold") and "pos_label" not in attributes and "classes_" in attributes:
        return state | {"attributes": attributes | {"pos_label": attributes["classes_"].tolist()[1]}}
    return state


def _migrate_unversioned(state: dict[str, Any]) -> dict[str, Any]:
    """Convert the first layout, which is the estimator's ``__dict__``, to version 1.

    Such a pickle names ``_model.Model``, ``_feature_names.FeatureNames`` and ``_classes.ClassEncoding``, so these must
    remain importable. It calls the first two with the model file and with a dict of names.
    """
    attributes = dict(state)
    model, names, report, encoding = (
        attributes.pop(name, None) for name in ("_model", "_feature_names", "_report", "_encoding")
    )
    fitted = model and {
        "model": model.content,
        "feature_names": names.to_dict(),
        "report": report,
        "labels": encoding and encoding.labels,
        "label_names": encoding and encoding.names,
    }
    return {"version": 1, "attributes": attributes, "fitted": fitted}
