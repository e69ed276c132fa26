"""Train and predict on the clicks with polars, Snap ML and SciPy. The benchmark `tables` times this program.

    python3 bench/peers/clicks.py train TRAIN.csv MODEL.npz
    python3 bench/peers/clicks.py predict DATA.csv MODEL.npz OUTPUT

It uses standardised numbers and categories hashed to 2^18 features, with lambda 1e-4 and five epochs.
Each command imports only the packages that it needs, because the imports are part of the measured time.
"""

import sys

import numpy as np
import polars as pl
from scipy import sparse

NUMBERS = [f"I{column}" for column in range(1, 14)]
CATEGORIES = [f"C{column}" for column in range(1, 27)]
HASHED_FEATURES = 2**18
LAMBDA = 1e-4
EPOCHS = 5
THREADS = 2


def read_clicks(path: str) -> pl.DataFrame:
    """Read the clicks, with each category replaced by its feature id."""
    schema = {"label": pl.Float32} | dict.fromkeys(NUMBERS, pl.Float32) | dict.fromkeys(CATEGORIES, pl.String)
    ids = [
        (pl.col(name).hash(seed) % HASHED_FEATURES + len(NUMBERS)).cast(pl.Int32)
        for seed, name in enumerate(CATEGORIES)
    ]
    return pl.scan_csv(path, schema=schema).with_columns(ids).collect(engine="streaming")


def build_matrix(table: pl.DataFrame, means: np.ndarray, deviations: np.ndarray) -> sparse.csr_matrix:
    """Return the features of `table`, with 39 entries per row. A missing number counts as the mean."""
    numbers, width = len(NUMBERS), len(NUMBERS) + len(CATEGORIES)
    values = np.ones((table.height, width), np.float32)
    values[:, :numbers] = table.select(
        ((pl.col(name) - mean) / deviation).fill_null(0) for name, mean, deviation in zip(NUMBERS, means, deviations)
    ).to_numpy()
    ids = np.empty((table.height, width), np.int32)
    ids[:, :numbers] = np.arange(numbers)
    ids[:, numbers:] = table.select(CATEGORIES).to_numpy()
    starts = np.arange(0, ids.size + 1, width)
    return sparse.csr_matrix((values.ravel(), ids.ravel(), starts), shape=(table.height, numbers + HASHED_FEATURES))


def train(data: str, model: str) -> None:
    """Fit a logistic regression to the file `data`, and write it to the file `model`."""
    from snapml import LogisticRegression

    table = read_clicks(data)
    means, deviations = table.select(NUMBERS).mean().to_numpy()[0], table.select(NUMBERS).std().to_numpy()[0]
    fitted = LogisticRegression(regularizer=LAMBDA * table.height, max_iter=EPOCHS, fit_intercept=True, n_jobs=THREADS)
    fitted.fit(build_matrix(table, means, deviations), table["label"].to_numpy())
    weights = np.ravel(fitted.coef_).astype(np.float32)
    np.savez(model, weights=weights, bias=np.ravel(fitted.intercept_), means=means, deviations=deviations)


def predict(data: str, model: str, output: str) -> None:
    """Write the label and the score of each row of `data`, as `hogwild predict --scores` does."""
    saved = np.load(model)
    scores = build_matrix(read_clicks(data), saved["means"], saved["deviations"]) @ saved["weights"] + saved["bias"]
    predictions = pl.DataFrame({"label": (scores > 0).astype(np.int8), "score": scores})
    predictions.write_csv(output, separator=" ", include_header=False)


if __name__ == "__main__":
    {"train": train, "predict": predict}[sys.argv[1]](*sys.argv[2:])
