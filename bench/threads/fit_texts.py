"""Fits a classifier to a DataFrame of texts, and marks the start of `fit` for both functions of `methods`.

Usage: fit_texts.py PATHS.csv HOGWILD THREADS MARK
"""

import os
import sys
import time
from pathlib import Path

import pandas as pd

from hogwild import HogwildClassifier, _program


def main() -> None:
    table, _program.PROGRAM, threads, mark = sys.argv[1:]
    rows = pd.read_csv(table, usecols=["path", "label"])
    model, X, y = HogwildClassifier(n_jobs=int(threads)), rows[["path"]], rows["label"]

    Path("/proc/self/comm").write_text(mark)
    start = time.perf_counter()
    model.fit(X, y)
    print(f"{time.perf_counter() - start} s since {mark}", flush=True)
    os._exit(0)  # An estimate lasts until the exit, and should not include Python's shutdown.


if __name__ == "__main__":
    main()
