#!/usr/bin/env python3
"""Cross-validates four alphas with HogwildClassifierCV, and with GridSearchCV(SGDClassifier).

Prints the median CPU seconds, the chosen alphas and the mean accuracy on a fifth of the rows, which is held out.
Both searches use five folds and one thread. The program hogwild must be on PATH.
"""

import argparse
import io
import os
import pathlib
import subprocess
import sys

import numpy as np
from sklearn.datasets import load_svmlight_file
from sklearn.linear_model import SGDClassifier
from sklearn.model_selection import GridSearchCV, train_test_split

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "python"))
from hogwild import HogwildClassifierCV

ALPHAS = [1e-6, 1e-5, 1e-4, 1e-3]


def load(data):
    """Loads a file or a synthetic data set, and returns X_train, X_test, y_train and y_test."""
    if data.startswith("synth:"):
        data = io.BytesIO(subprocess.run(["hogwild", "data", "synth", data], stdout=subprocess.PIPE, check=True).stdout)
    X, y = load_svmlight_file(data)
    X.indices, X.indptr = X.indices.astype(np.int32), X.indptr.astype(np.int32)  # required by SGDClassifier
    return train_test_split(X, y, test_size=0.2, random_state=0)


def cpu_seconds():
    """Returns the CPU time of this process and its finished children."""
    return sum(os.times()[:4])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", nargs="+", help="svmlight text, or synth:rcv1?n=ROWS")
    parser.add_argument("--loss", default="hinge")
    parser.add_argument("--max-iter", type=int, help="epochs of HogwildClassifierCV, instead of its default")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    for data in options.data:
        X, test_X, y, test_y = load(data)
        runs = {"hogwild": [], "scikit-learn": []}
        for seed in range(options.runs):
            ours = HogwildClassifierCV(options.loss, alphas=ALPHAS, max_iter=options.max_iter, random_state=seed)
            theirs = GridSearchCV(SGDClassifier(options.loss, random_state=seed), {"alpha": ALPHAS})
            for name, search in zip(runs, [ours, theirs]):
                start_seconds = cpu_seconds()
                search.fit(X, y)
                seconds = cpu_seconds() - start_seconds
                alpha = search.alpha_ if search is ours else search.best_params_["alpha"]
                runs[name].append((seconds, alpha, search.score(test_X, test_y)))
        print(f"{data}: {len(y)} rows")
        for name, results in runs.items():
            seconds, alphas, accuracies = zip(*results)
            print(
                f"  {name:12} {np.median(seconds):6.2f} CPU s, accuracy {np.mean(accuracies):.2%}, alpha {sorted(set(alphas))}"
            )


if __name__ == "__main__":
    main()
