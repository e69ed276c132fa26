"""Estimators for ``pyspark.ml``, which train on the executors. docs/how-to/clusters.md has an example.

They need ``pip install 'hogwild[spark]'`` on the driver and on all executors.
"""

import json
import os
from collections.abc import Mapping
from functools import partial
from numbers import Integral
from typing import Any, ClassVar

from ._extras import import_optional

for _module in ("pyspark", "sklearn", "pandas", "pyarrow", "cryptography"):
    import_optional(_module, "spark", "hogwild.spark")

import numpy as np
import pyarrow as pa
from pyspark.ml import Estimator, Model
from pyspark.ml.functions import array_to_vector
from pyspark.ml.param import Param, Params, TypeConverters
from pyspark.ml.param.shared import (
    HasFeaturesCol,
    HasLabelCol,
    HasPredictionCol,
    HasProbabilityCol,
    HasRawPredictionCol,
    HasWeightCol,
)
from pyspark.ml.util import (
    DefaultParamsReadable,
    DefaultParamsReader,
    DefaultParamsWritable,
    DefaultParamsWriter,
    MLReadable,
    MLReader,
    MLWritable,
    MLWriter,
)
from pyspark.sql import DataFrame, types
from scipy.special import expit, softmax

from ._archive import reject_newer_version
from ._classes import ClassEncoding
from ._classifier import HogwildClassifier
from ._cluster import driver, spark_engine
from ._cluster.spark_engine import FeatureColumns
from ._feature_names import FeatureNames
from ._frames import find_sources, to_name
from ._model import Model as ModelFile
from ._regressor import HogwildRegressor
from ._spelling import find_spellings
from ._training import TrainingResult

__all__ = [
    "SparkHogwildClassifier",
    "SparkHogwildClassifierModel",
    "SparkHogwildRegressor",
    "SparkHogwildRegressorModel",
]

_SPARK_TYPES = {"b": types.BooleanType(), "f": types.DoubleType(), "O": types.StringType()}  # by the dtype of classes
_SCORES_TYPE = types.ArrayType(types.DoubleType())
_SAVED_VERSION = 1  # of the column `state` in a saved model; `_ModelReader` must keep reading all earlier versions


# ── Parameters ──


def _to_plain(value: Any) -> Any:
    """Convert a NumPy scalar, as in a grid of parameters, to the Python value, which JSON can store."""
    return value.item() if isinstance(value, np.generic) else value


def _to_pairs(value: Any) -> Any:
    """Convert a dict to a list of pairs, because JSON would turn its keys into strings."""
    return [[_to_plain(key), _to_plain(item)] for key, item in value.items()] if isinstance(value, Mapping) else value


def _declare(name: str, description: str, converter: Any = _to_plain) -> Param:
    return Param(Params._dummy(), name, description, converter)


class _HogwildParams(HasFeaturesCol, HasLabelCol, HasPredictionCol, HasWeightCol):
    """Parameters shared by both estimators. Training parameters have the scikit-learn class's names and defaults."""

    featuresCols = _declare("featuresCols", "columns of numbers, strings and dates", TypeConverters.toListString)
    num_workers = _declare("num_workers", "maximum number of tasks that train together")

    loss = _declare("loss", "loss function")
    penalty = _declare("penalty", "regularisation term: l2, l1, elasticnet or None")
    alpha = _declare("alpha", "strength of the penalty, or auto")
    l1_ratio = _declare("l1_ratio", "fraction of alpha that goes to the L1 term of the elastic net")
    fit_intercept = _declare("fit_intercept", "whether to learn an intercept")
    solver = _declare("solver", "auto for SGD and then exact passes, or sgd for SGD alone")
    max_iter = _declare("max_iter", "number of SGD epochs")
    column_kinds = _declare("column_kinds", "overrides for the column kinds inferred from the column types")
    auto_features = _declare("auto_features", "whether to find curves, crosses and character n-grams")
    crosses = _declare("crosses", "pairs of columns whose products are features")
    splines = _declare("splines", "whether to learn a curve for each numeric column")
    ngrams = _declare("ngrams", "maximum length of word n-grams in text columns")
    char_ngrams = _declare("char_ngrams", "whether to use character n-grams of length 3 and 4 in text columns")
    hash_bits = _declare("hash_bits", "words are hashed into 2^hash_bits features")
    min_count = _declare("min_count", "features that occur in fewer training rows are dropped")
    n_jobs = _declare("n_jobs", "number of threads per task; None means spark.task.cpus")
    random_state = _declare("random_state", "random seed for shuffling")
    timeout = _declare("timeout", "seconds to wait for a lost task or for free slots")
    verbose = _declare("verbose", "whether to print progress")

    _sklearn_class: ClassVar[type]

    def __init__(self) -> None:
        super().__init__()
        defaults = self._sklearn_class().get_params()
        self._setDefault(num_workers=None, **{name: value for name, value in defaults.items() if self.hasParam(name)})

    def setParams(self, **params: Any) -> Any:
        """Set parameters by name, and return this object. Raise TypeError for an unknown name."""
        for name, value in params.items():
            if not self.hasParam(name):
                known = ", ".join(param.name for param in self.params)
                raise TypeError(f"{type(self).__name__} has no parameter {name!r}; it has {known}")
            if value is None and name.endswith(("Col", "Cols")):
                self.clear(self.getParam(name))
            else:
                self.set(self.getParam(name), value)
        return self

    def setFeaturesCol(self, value: str) -> Any:
        """Set `featuresCol`, and return this object."""
        return self.setParams(featuresCol=value)

    def setLabelCol(self, value: str) -> Any:
        """Set `labelCol`, and return this object."""
        return self.setParams(labelCol=value)

    def setPredictionCol(self, value: str) -> Any:
        """Set `predictionCol`, and return this object."""
        return self.setParams(predictionCol=value)

    def setWeightCol(self, value: str) -> Any:
        """Set `weightCol`, and return this object."""
        return self.setParams(weightCol=value)

    def _make_sklearn_estimator(self) -> Any:
        names = [name for name in self._sklearn_class().get_params() if self.hasParam(name)]
        params = {name: self.getOrDefault(name) for name in names}
        if isinstance(params.get("class_weight"), list):
            params["class_weight"] = dict(params["class_weight"])
        return self._sklearn_class(**params)


class _ClassifierParams(_HogwildParams, HasProbabilityCol, HasRawPredictionCol):
    class_weight = _declare("class_weight", "weight of each class, or balanced", _to_pairs)
    threshold = _declare("threshold", "probability above which the positive class is predicted")
    pos_label = _declare("pos_label", "the positive one of two classes")

    _sklearn_class = HogwildClassifier


class _RegressorParams(_HogwildParams):
    _sklearn_class = HogwildRegressor


# ── Models ──


class _HogwildModel(Model, _HogwildParams, MLReadable, MLWritable):
    """Base class of the models: keeps the fitted scikit-learn estimator, and applies it on the executors."""

    def __init__(self, estimator: Any = None, features: FeatureColumns | None = None) -> None:
        super().__init__()
        self._estimator, self._features = estimator, features

    def to_sklearn(self) -> Any:
        """Return the fitted scikit-learn estimator, which has the weights, and predicts and saves without Spark.

        Returns
        -------
        estimator : HogwildClassifier or HogwildRegressor
            The estimator that this model applies. It is not a copy.
        """
        return self._estimator

    def write(self) -> MLWriter:
        """Return the writer that `save` uses."""
        return _ModelWriter(self)

    @classmethod
    def read(cls) -> MLReader:
        """Return the reader that `load` uses."""
        return _ModelReader(cls)

    def _list_outputs(self) -> dict[str, types.StructField]:
        """Return the columns that `transform` can add, by the name of the estimator's method."""
        raise NotImplementedError

    def _find_used_features(self, dataset: DataFrame) -> FeatureColumns:
        """Return the columns that prediction reads, which leaves out the ignored columns of a table."""
        if not self._features.is_table:
            return FeatureColumns((self.getFeaturesCol(),), is_table=False)
        used = set(find_sources(self._estimator._list_used_columns(), map(to_name, self._features.names)))
        spellings = find_spellings(self._features.names, dataset.columns)
        names = tuple(spellings.get(name, name) for name in self._features.names if to_name(name) in used)
        return FeatureColumns(names, is_table=True)

    def _transform(self, dataset: DataFrame) -> DataFrame:
        """Return `dataset` with an additional column for each output whose name is not empty."""
        outputs = {method: field for method, field in self._list_outputs().items() if field.name}
        for field in outputs.values():
            if field.name in dataset.columns:
                raise ValueError(f"the DataFrame already has a column {field.name!r}; drop or rename it")
        if "predict_proba" in outputs:
            self._estimator._warn_of_shifted_probabilities()

        # The executors compute all outputs together, as one struct.
        compute = partial(_compute_outputs, self._estimator, list(outputs))
        prediction = spark_engine.make_prediction(
            dataset, self._find_used_features(dataset), list(outputs.values()), compute
        )

        # Unpack the struct. MLlib expects scores and probabilities as vectors.
        columns = []
        for method, field in outputs.items():
            column = prediction[field.name]
            if method != "predict":
                column = array_to_vector(column)
            columns.append(column.alias(field.name))
        return dataset.select("*", *columns)


def _compute_outputs(estimator: Any, methods: list[str], X: Any) -> list[pa.Array]:
    """Return the result of each method as an Arrow array. The scores are computed only once."""
    if isinstance(estimator, HogwildRegressor):
        return [pa.array(estimator.predict(X)) for _ in methods]

    scores = estimator.decision_function(X)
    classes = estimator._choose_classes(scores[:, np.newaxis] if scores.ndim == 1 else scores)
    if scores.ndim == 1:  # Spark has a score for each of two classes
        scores = np.column_stack([-scores, scores])

    outputs = {
        "decision_function": _to_lists(scores),
        "predict_proba": _to_lists(softmax(scores, axis=1) if estimator._are_outputs_exclusive() else expit(scores)),
        "predict": pa.array(classes) if classes.ndim == 1 else _list_tags(classes, estimator.classes_),
    }
    return [outputs[method] for method in methods]


def _list_tags(indicators: np.ndarray, tags: np.ndarray) -> pa.Array:
    """Return an Arrow array with a list of the `tags` that each row of `indicators` marks."""
    starts = np.append(0, indicators.sum(axis=1).cumsum()).astype(np.int32)
    return pa.ListArray.from_arrays(starts, pa.array(tags).take(indicators.nonzero()[1]))


def _to_lists(matrix: np.ndarray) -> pa.Array:
    """Convert `matrix` to an Arrow array with one list per row."""
    return pa.ListArray.from_arrays(np.arange(0, matrix.size + 1, matrix.shape[1], dtype=np.int32), matrix.ravel())


class SparkHogwildClassifierModel(_HogwildModel, _ClassifierParams):
    """A classifier that `SparkHogwildClassifier` has fitted.

    `transform` adds the vectors `rawPredictionCol` and, with ``loss="log_loss"``, `probabilityCol`. They have one
    element for each of `classes`. It also adds `predictionCol`, which is a double if the labels were numbers, and
    otherwise has their type. For tags, it is an array of these. An empty name leaves a column out.
    """

    @property
    def classes(self) -> list:
        """The sorted classes."""
        return self._estimator.classes_.tolist()

    def _list_outputs(self) -> dict[str, types.StructField]:
        outputs = {"decision_function": types.StructField(self.getRawPredictionCol(), _SCORES_TYPE)}
        if hasattr(self._estimator, "predict_proba"):
            outputs["predict_proba"] = types.StructField(self.getProbabilityCol(), _SCORES_TYPE)
        label_type = _SPARK_TYPES[self._estimator.classes_.dtype.kind]
        if self._estimator._model.is_multilabel:
            label_type = types.ArrayType(label_type)
        return outputs | {"predict": types.StructField(self.getPredictionCol(), label_type)}


class SparkHogwildRegressorModel(_HogwildModel, _RegressorParams):
    """A regressor that `SparkHogwildRegressor` has fitted. `transform` adds the column `predictionCol`."""

    def _list_outputs(self) -> dict[str, types.StructField]:
        return {"predict": types.StructField(self.getPredictionCol(), types.DoubleType())}


class _ModelWriter(MLWriter):
    """Writes the parameters as all Spark models do, and the model file and its names as one row of Parquet."""

    def __init__(self, model: _HogwildModel) -> None:
        super().__init__()
        self._model = model

    def saveImpl(self, path: str) -> None:
        DefaultParamsWriter.saveMetadata(self._model, path, self.sc)

        estimator, features = self._model._estimator, self._model._features
        state = {
            "version": _SAVED_VERSION,
            "columns": features.names,
            "is_table": features.is_table,
            "n_features": estimator.n_features_in_,
            "classes": estimator.classes_.tolist() if hasattr(estimator, "classes_") else None,
            "epochs": estimator.n_iter_,
            "feature_names": list(estimator._feature_names.to_dict().items()),
        }

        row = (bytearray(estimator._get_model().content), json.dumps(state))
        frame = self.sparkSession.createDataFrame([row], "model binary, state string")
        frame.coalesce(1).write.parquet(os.path.join(path, "data"))


class _ModelReader(MLReader):
    """Reads what `_ModelWriter` has written."""

    def __init__(self, model_class: type[_HogwildModel]) -> None:
        super().__init__()
        self._model_class = model_class

    def load(self, path: str) -> _HogwildModel:
        """Restore the parameters of the model in `path`, and then its fitted scikit-learn estimator."""
        model = self._model_class()
        metadata = DefaultParamsReader.loadMetadata(path, self.sc, f"{__name__}.{self._model_class.__name__}")
        row = self.sparkSession.read.parquet(os.path.join(path, "data")).first()
        state = json.loads(row.state)
        reject_newer_version(state.get("version", 1), _SAVED_VERSION, "Spark model")

        model._resetUid(metadata["uid"])
        DefaultParamsReader.getAndSetParams(model, metadata)
        result = TrainingResult(
            model=ModelFile(bytes(row.model)),
            report={"result": {"epochs": state["epochs"]}},
            feature_names=FeatureNames(dict(state["feature_names"])),
        )
        encoding = None
        if classes := state["classes"]:
            encoding = ClassEncoding.from_classes(np.array(classes, object if isinstance(classes[0], str) else None))

        model._estimator = model._make_sklearn_estimator()
        model._features = FeatureColumns(tuple(state["columns"]), state["is_table"])
        columns = state["columns" if state["is_table"] else "n_features"]
        driver.set_fitted_state(model._estimator, result, encoding, columns)
        return model


# ── Estimators ──


class _HogwildEstimator(Estimator, _HogwildParams, DefaultParamsReadable, DefaultParamsWritable):
    """Base class of the estimators: finds the columns, and fits a scikit-learn estimator on the executors."""

    _model_class: ClassVar[type[_HogwildModel]]

    def __init__(self, **params: Any) -> None:
        super().__init__()
        self.setParams(**params)

    def _find_features(self, dataset: DataFrame, targets: list[str | None]) -> FeatureColumns:
        """Return the columns of X. `targets` names the label and the sample weights, which an error must not suggest."""
        if self.isSet(self.featuresCols) and self.isSet(self.featuresCol):
            raise ValueError("set either featuresCol, for a column of vectors, or featuresCols, but not both")

        if self.isSet(self.featuresCols):
            names = self.getOrDefault(self.featuresCols)
        elif self.isSet(self.featuresCol) or self.getFeaturesCol() in dataset.columns:
            return FeatureColumns((self.getFeaturesCol(),), is_table=False)
        else:
            raise ValueError(
                "the DataFrame has no column 'features', so list the feature columns, omitting any that were used to "
                f"compute the label: featuresCols={[name for name in dataset.columns if name not in targets]}"
            )

        if not names or self.getLabelCol() in names:
            raise ValueError(f"the feature columns are {names}; expected at least one, not including the label")
        return FeatureColumns(tuple(names), is_table=True)

    def _fit(self, dataset: DataFrame) -> _HogwildModel:
        num_workers, label = self.getOrDefault(self.num_workers), self.getLabelCol()
        if num_workers is not None and not (isinstance(num_workers, Integral) and 1 <= num_workers <= 1000):
            raise ValueError(f"num_workers={num_workers!r}; expected None or an integer from 1 to 1000")
        label_type = spark_engine.get_type(dataset, label)
        has_lists = isinstance(label_type, types.ArrayType) and isinstance(self, _ClassifierParams)
        value_type = label_type.elementType if has_lists else label_type
        if not isinstance(value_type, types.NumericType | types.StringType | types.BooleanType):
            raise TypeError(f"labelCol={label!r} has the type {label_type.simpleString()}; expected numbers or strings")

        weight_column = (self.isSet(self.weightCol) and self.getWeightCol()) or None
        estimator = self._make_sklearn_estimator()
        features = self._find_features(dataset, [label, weight_column])
        run_tasks = partial(spark_engine.run_tasks, estimator, dataset, features, label, weight_column, num_workers)
        driver.fit(estimator, run_tasks)

        model = self._model_class(estimator, features)
        model._resetUid(self.uid)  # as in MLlib, so that a parameter map for the estimator applies to the model too
        return self._copyValues(model)


class SparkHogwildClassifier(_HogwildEstimator, _ClassifierParams):
    """Logistic regression or linear SVM for a Spark DataFrame or ``Pipeline``.

    Parameters
    ----------
    featuresCols : list of str, optional
        Columns of numbers, booleans, strings, dates, arrays and structs. They need no indexing, hashing or scaling.
    featuresCol : str, default="features"
        One column of vectors, or of arrays of numbers. It is used unless `featuresCols` is set.
    labelCol : str, default="label"
        Column of the classes: numbers, strings or booleans. Arrays of these are tags.
    weightCol : str, optional
        Column of the sample weights.
    predictionCol, probabilityCol, rawPredictionCol : str
        Names of the columns that the model adds. The defaults are the same as in MLlib.
    num_workers : int, default=None
        Maximum number of training tasks, which must all run at the same time. None uses the slots that the cluster
        has, up to 16. There are never more tasks than partitions.
    **params
        ``loss``, ``penalty``, ``alpha``, ``l1_ratio``, ``class_weight``, ``fit_intercept``, ``solver``, ``max_iter``,
        ``column_kinds``, ``crosses``, ``ngrams``, ``hash_bits``, ``n_jobs``, ``random_state``, ``timeout``,
        ``auto_features``, ``splines``, ``char_ngrams``, ``min_count``, ``threshold``, ``pos_label`` and ``verbose``,
        as for :class:`hogwild.HogwildClassifier`.

    Examples
    --------
    >>> model = SparkHogwildClassifier(featuresCols=["site"], labelCol="clicked").fit(clicks)  # doctest: +SKIP
    >>> model.transform(clicks).select("prediction", "probability").show()  # doctest: +SKIP
    """

    _model_class = SparkHogwildClassifierModel


class SparkHogwildRegressor(_HogwildEstimator, _RegressorParams):
    """Linear regression for a Spark DataFrame or ``Pipeline``.

    Parameters
    ----------
    featuresCols, featuresCol, weightCol, predictionCol, num_workers
        As for :class:`SparkHogwildClassifier`.
    labelCol : str, default="label"
        Column of the numbers to predict.
    **params
        ``loss``, ``penalty``, ``alpha``, ``l1_ratio``, ``fit_intercept``, ``solver``, ``max_iter``, ``column_kinds``,
        ``crosses``, ``splines``, ``ngrams``, ``hash_bits``, ``n_jobs``, ``random_state``, ``timeout``,
        ``auto_features``, ``char_ngrams``, ``min_count`` and ``verbose``, as for :class:`hogwild.HogwildRegressor`.

    Examples
    --------
    >>> model = SparkHogwildRegressor(featuresCols=["area"], labelCol="price").fit(sales)  # doctest: +SKIP
    >>> model.to_sklearn().get_weights()  # doctest: +SKIP
    """

    _model_class = SparkHogwildRegressorModel
