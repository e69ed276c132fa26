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

from collections.abc import Mapping
from typing import Any, NamedTuple

from ._archive import reject_newer_version
from ._classes import ClassEncoding
from ._feature_names import FeatureNames
from ._model import Model

PICKLE_VERSION = 1

# `import_state` rebuilds these from the key `fitted`.
_PRIVATE_ATTRIBUTES = ("_model", "_feature_names", "_report", "_encoding", "_coefficients")


class ImportedState(NamedTuple):
    """The content of a pickle: the estimator's attributes, and its model unless it is unfitted."""

    attributes: dict[str, Any]
    model: Model | None = None
    feature_names: FeatureNames | None = None


def export_state(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the state that a pickle holds for the `attributes` of an estimator."""
    public = {name: value for name, value in attributes.items() if name not in _PRIVATE_ATTRIBUTES}
    if "_model" not in attributes:
        return {"version": PICKLE_VERSION, "attributes": public, "fitted": None}

    encoding = attributes.get("_encoding")
    fitted = {
        "model": attributes["_model"].content,
        "feature_names": attributes["_feature_names"].to_dict(),
        "report": attributes.get("_report"),
        "labels": encoding and encoding.labels,
        "label_names": encoding and encoding.names,
    }
    return {"version": PICKLE_VERSION, "attributes": public, "fitted": fitted}


def import_state(state: dict[str, Any]) -> ImportedState:
    """Return the content of the `state` of a pickle of any version. Raise ValueError if it is too new."""
    state = _migrate(state)
    attributes, fitted = dict(state["attributes"]), state["fitted"]
    if fitted is None:
        return ImportedState(attributes)

    if fitted["labels"] is not None:
        attributes["_encoding"] = ClassEncoding(attributes["classes_"], fitted["labels"], fitted["label_names"])
    if fitted["report"] is not None:
        attributes["_report"] = fitted["report"]
    return ImportedState(attributes, Model(fitted["model"]), FeatureNames(fitted["feature_names"]))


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
