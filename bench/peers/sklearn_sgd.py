"""Train one epoch of an SVM on synth:rcv1 with scikit-learn, and print the accuracy if there is a test file.

usage: sklearn_sgd.py LAMBDA TRAIN MODEL [TEST]
"""

import pickle
import sys
from pathlib import Path

from sklearn.datasets import load_svmlight_file
from sklearn.linear_model import SGDClassifier


def load(path, **options):
    """Return the rows and the labels of an svmlight file, with the 32-bit indices that SGDClassifier requires."""
    X, y = load_svmlight_file(path, **options)
    X.indices, X.indptr = X.indices.astype("int32"), X.indptr.astype("int32")
    return X, y


def main(l2: str, train: str, model: str, test: str | None = None) -> None:
    layout = {"n_features": 47236, "zero_based": False}
    classifier = SGDClassifier(loss="hinge", alpha=float(l2), max_iter=1, tol=None, random_state=1)
    Path(model).write_bytes(pickle.dumps(classifier.fit(*load(train, **layout))))
    if test:
        print("accuracy", 100 * classifier.score(*load(test, **layout)), file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:])
