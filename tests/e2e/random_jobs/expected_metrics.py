"""Computes from the predictions for a table the metrics that the program must report, under their names in reports."""

import numpy as np
from scipy import special
from sklearn import metrics


def get_column_or_ones(table, name):
    return table[name].to_numpy() if name in table.column_names else np.ones(len(table))


def to_class_names(labels):
    """Returns `labels` as strings in lower case, because the formats spell booleans differently."""
    return np.array([str(label).lower() for label in labels])


def measure_amounts(table, predicted):
    labels, weights = table["label"].to_numpy(), get_column_or_ones(table, "weight")
    return {
        "rmse": metrics.root_mean_squared_error(labels, predicted, sample_weight=weights),
        "mae": metrics.mean_absolute_error(labels, predicted, sample_weight=weights),
        "r2": metrics.r2_score(labels, predicted, sample_weight=weights),
    }


def measure_counts(table, predicted):
    """Returns the deviances per unit of exposure, of `predicted` and of the best constant rate."""
    counts = table["label"].to_numpy()
    weights, exposures = get_column_or_ones(table, "weight"), get_column_or_ones(table, "exposure")

    def compute_deviance(means):
        return 2 * weights @ special.kl_div(counts, means) / (weights @ exposures)

    rate = (weights @ counts) / (weights @ exposures)
    return {"deviance": compute_deviance(predicted), "null_deviance": compute_deviance(rate * exposures)}


def measure_classes(table, predicted, scores, info):
    """Returns the metrics of the `predicted` class names and their `scores`. `info` is from `hogwild info --json`."""
    labels, weights = to_class_names(table["label"].to_pylist()), get_column_or_ones(table, "weight")
    expected = {
        "accuracy": metrics.accuracy_score(labels, predicted, sample_weight=weights),
        "balanced_accuracy": metrics.balanced_accuracy_score(labels, predicted, sample_weight=weights),
        "macro_f1": metrics.f1_score(labels, predicted, average="macro", sample_weight=weights),
    }

    if len(info["classes"]) == 2:
        is_positive, scores = labels == to_class_names([info["positive_class"]]), scores.ravel()
        expected["recall"] = np.average(predicted == labels, weights=weights * is_positive)
        expected["roc_auc"] = metrics.roc_auc_score(is_positive, scores, sample_weight=weights)
        expected["average_precision"] = metrics.average_precision_score(is_positive, scores, sample_weight=weights)
        log_likelihoods = special.log_expit(np.where(is_positive, scores, -scores))
    else:
        is_true_class = labels[:, None] == to_class_names(info["classes"])
        log_likelihoods = special.log_softmax(scores, axis=1)[is_true_class]

    if info["loss"] == "logistic":
        expected["log_loss"] = -np.average(log_likelihoods, weights=weights)
    return expected
