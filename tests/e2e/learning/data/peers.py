#!/usr/bin/env python3
"""Writes peers.json, the scores of scikit-learn's linear models on the data sets in sets.py. Needs scikit-learn.

    python3 tests/e2e/learning/data/peers.py

Classification uses LinearSVC (hinge loss) and LogisticRegression, both with C = 1/(lambda*rows) for a lambda of
1e-4. Each is trained with and without a StandardScaler. A score is the test accuracy of one split.

Regression uses LinearRegression after a StandardScaler, without which it drops tiny columns. A score is the test RMSE.
"""

import json
import warnings

import sets
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from sklearn.svm import LinearSVC

LAMBDA = 1e-4


def make_classifier(loss, rows, classes):
    strength = 1 / (LAMBDA * rows)
    if loss == "hinge":
        multi_class = "crammer_singer" if classes > 2 else "ovr"  # the loss that hogwild minimizes
        return LinearSVC(loss="hinge", multi_class=multi_class, C=strength, max_iter=5000, random_state=1)
    return LogisticRegression(alpha=1 / strength, max_iter=2000)


def compute_accuracies(x, y, loss, is_scaled):
    """Returns the test accuracy for each split."""
    scores = []
    for seed in range(sets.SPLITS):
        train, test = sets.split(len(x), seed)
        model = make_classifier(loss, len(train), len(set(y)))
        if is_scaled:
            model = make_pipeline(StandardScaler(), model)
        model.fit([x[i] for i in train], [y[i] for i in train])
        scores.append(round(model.score([x[i] for i in test], [y[i] for i in test]), 4))
    return scores


def compute_rmses(x, y):
    """Returns the test RMSE of ordinary least squares for each split."""
    scores = []
    for seed in range(sets.SPLITS):
        train, test = sets.split(len(x), seed)
        model = make_pipeline(StandardScaler(), LinearRegression()).fit([x[i] for i in train], [y[i] for i in train])
        residuals = model.predict([x[i] for i in test]) - [y[i] for i in test]
        scores.append(float(f"{(residuals**2).mean() ** 0.5:.5g}"))
    return scores


def main():
    warnings.simplefilter("ignore")  # some models do not converge on unscaled data
    results = {}
    for name, make in sets.CLASSIFICATION_SETS.items():
        x, y = make()
        results[name] = {"fingerprint": sets.fingerprint(x, y)}
        for loss in ("hinge", "logistic"):
            results[name][loss] = {
                "as they are": compute_accuracies(x, y, loss, False),
                "scaled": compute_accuracies(x, y, loss, True),
            }
            print(
                name,
                loss,
                *(f"{kind} {100 * sum(each) / len(each):.1f} %" for kind, each in results[name][loss].items()),
                flush=True,
            )
    for name, make in sets.REGRESSION_SETS.items():
        x, y = make()
        results[name + ", numbers"] = {"fingerprint": sets.fingerprint(x, y), "rmse": compute_rmses(x, y)}
    lines = [f"{json.dumps(name)}: {json.dumps(each)}" for name, each in results.items()]
    (sets.HERE / "peers.json").write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="ascii")


if __name__ == "__main__":
    main()
