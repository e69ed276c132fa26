"""Measures `fit()` on an array beside the best peer, by the method of the benchmark `arrays`."""

from argparse import Namespace

from bench.data.arrays import load_arrays, prepare_arrays
from bench.harness import use_python_package
from bench.speed.arrays import find_best_peer, list_programs, measure_programs

from .plan import Run
from .store import Series


def measure(run: Run, _series: Series, options: Namespace) -> dict:
    """Return hogwild's result, with that of the best peer under the key `peer`."""
    path = prepare_arrays(run.data, options.scale)
    X, y = load_arrays(path, "train")
    with use_python_package(options.hogwild):
        results = measure_programs(list_programs(X, y), path, runs=1)
    best = find_best_peer(results)
    peer = {"name": best, **results[best]._asdict()}
    return {"run": run, "shape": X.shape, **results["hogwild"]._asdict(), "peer": peer}
