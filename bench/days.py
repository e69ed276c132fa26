"""Compares training day by day with --init against training on all rows at once.

Splits each file into --days random batches, and prints how much higher the objective is after training on them in turn.
--solver repeats the comparison with an exact solver of the hinge loss, which summarises the rows of earlier days either
by their gradient sums, or by these sums and their full Hessian. Unknown options, such as --keep-state, are passed to
`hogwild train`. Needs scikit-learn.
"""

import argparse
import pathlib
import subprocess
import sys
import tempfile

import numpy as np
from scipy import optimize, sparse
from sklearn.datasets import load_svmlight_file

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "python"))
from hogwild._data import Rows, write_csr
from hogwild._model import parse_model

LOSSES = {
    "hinge": lambda s, y: np.maximum(0, 1 - s * y),
    "logistic": lambda s, y: np.logaddexp(0, -s * y),
    "squared": lambda s, y: (s - y) ** 2 / 2,
}


def train_hogwild(X, y, days, l2, program, flags):
    """Trains on each day's row indices in turn, with --init. Returns the weights, followed by the intercept."""
    with tempfile.TemporaryDirectory() as directory:
        start = []
        for number, day in enumerate(days):
            rows, model = pathlib.Path(directory, "rows.csr"), pathlib.Path(directory, f"{number}.bin")
            with rows.open("wb") as file:
                write_csr(file, Rows(X[day], y[day]))
            subprocess.run(
                [
                    program,
                    "train",
                    rows,
                    f"--lambda={l2}",
                    "--model",
                    model,
                    "--seed=1",
                    "--threads=1",
                    "--log-level=0",
                    *flags,
                    *start,
                ],
                check=True,
            )
            start = ["--init", model]
        return np.append(*parse_model(model.read_bytes()).to_coefficients(X.shape[1]))


def train_exactly(X, y, days, l2, keeps_matrix):
    """Trains on each day in turn with L-BFGS on a smoothed hinge loss. Returns the weights, followed by the intercept.

    A quadratic term around the previous solution stands in for the earlier days. With `keeps_matrix`, it includes their
    Hessian, for which the second derivative of the loss is taken as 1 near the hinge and as 0 elsewhere.
    """
    X = sparse.hstack([X, np.ones((len(y), 1))]).tocsr()
    penalty = np.append(np.full(X.shape[1] - 1, l2), 0)
    w, margin_rows, old_count = np.zeros(X.shape[1]), X[:0], 0
    for day in days:
        rows = sparse.diags(y[day]) @ X[day]
        scale = (
            (old_count + len(day)) * penalty + 0.05 * sparse.vstack([rows, margin_rows]).power(2).sum(axis=0).A1
        ) ** -0.5

        def objective(z):
            step, margin = z * scale, rows @ (w + z * scale)
            slope = np.clip((1.05 - margin) / 0.1, 0, 1)
            old_gradient, penalty_gradient = (
                old_count * penalty * step + margin_rows.T @ (margin_rows @ step),
                len(day) * penalty * (w + step),
            )
            loss = np.where(margin < 0.95, 1 - margin, 0.05 * slope**2).sum()
            return loss + (step @ old_gradient + (w + step) @ penalty_gradient) / 2, scale * (
                old_gradient + penalty_gradient - rows.T @ slope
            )

        w = w + scale * optimize.minimize(objective, 0 * w, jac=True, method="L-BFGS-B", tol=1e-6).x
        old_count += len(day)
        if keeps_matrix:
            margin_rows = sparse.vstack([margin_rows, rows[np.abs(rows @ w - 1) < 0.5]])
    return w


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("hogwild")
    parser.add_argument("loss", choices=LOSSES)
    parser.add_argument("files", nargs="+", help="svmlight text")
    parser.add_argument("--days", type=int, default=10)
    parser.add_argument("--lambda", dest="l2", type=float, default=1e-4)
    parser.add_argument("--solver", action="store_true")
    parser.add_argument("--one-class", action="store_true", help="keep only the positive rows of the last day")
    options, flags = parser.parse_known_args()
    trainers = {"hogwild": (train_hogwild, options.hogwild, ["--loss", options.loss, *flags])}
    if options.solver:
        trainers |= {"solver with sums": (train_exactly, False), "solver with matrix": (train_exactly, True)}
    for path in options.files:
        X, y = load_svmlight_file(path)
        days = np.array_split(np.random.default_rng(0).permutation(len(y)), options.days)
        if options.one_class:
            days[-1] = days[-1][y[days[-1]] > 0]
        all_rows = np.concatenate(days)
        for name, (train, *extra) in trainers.items():
            models = (train(X, y, batches, options.l2, *extra) for batches in ([all_rows], days))
            once, daily = (
                options.l2 / 2 * w[:-1] @ w[:-1] + LOSSES[options.loss](X @ w[:-1] + w[-1], y)[all_rows].mean()
                for w in models
            )
            print(f"{path}, {name}: {100 * (daily / once - 1):+.2f} %", flush=True)


if __name__ == "__main__":
    main()
