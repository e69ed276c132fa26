"""Cross-validation in Python, beside GridSearchCV(SGDClassifier).

Both searches try four alphas with SGD alone, the hinge loss, five folds and one thread. The table has the median CPU
time, and the mean accuracy on a fifth of the rows, which is held out.

Needs: pip install scikit-learn
"""

import io
import statistics
from pathlib import Path

from sklearn.linear_model import SGDClassifier
from sklearn.model_selection import GridSearchCV, train_test_split

from bench.harness import make_parser, print_header, print_row, run, take_turns, time_call, use_python_package
from bench.peers.sklearn_sgd import load

ALPHAS = [1e-6, 1e-5, 1e-4, 1e-3]


def compare(hogwild: Path, data: str, runs: int) -> None:
    """Print the row of one data set."""
    from hogwild import HogwildClassifierCV  # use_python_package() has set the path

    text = io.BytesIO(run([hogwild, "data", "synth", data]).stdout.encode()) if data.startswith("synth:") else data
    X, test_X, y, test_y = train_test_split(*load(text), test_size=0.2, random_state=0)

    def measure_next(searches) -> tuple[float, float]:
        timing, search = time_call(next(searches).fit, X, y)
        return timing.cpu_seconds, search.score(test_X, test_y)

    ours = (HogwildClassifierCV("hinge", alphas=ALPHAS, solver="sgd", random_state=seed) for seed in range(runs))
    theirs = (GridSearchCV(SGDClassifier("hinge", random_state=seed), {"alpha": ALPHAS}) for seed in range(runs))
    medians, cells = [], []
    for results in take_turns(measure_next, [ours, theirs], runs):
        cpu_seconds, accuracies = zip(*results)
        medians.append(statistics.median(cpu_seconds))
        cells += [f"{medians[-1]:.2f}", f"{100 * statistics.mean(accuracies):.1f}"]
    print_row(data, f"{len(y):,}", *cells, f"{medians[0] / medians[1]:.2f}")


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    parser.add_argument("data", nargs="+", help="svmlight text, or synth:rcv1?n=ROWS")
    options = parser.parse_args()
    print_header("", "training rows", "hogwild: CPU s", "accuracy %", "scikit-learn: CPU s", "accuracy %", "ratio")
    with use_python_package(options.hogwild):
        for data in options.data:
            compare(options.hogwild, data, options.runs)
