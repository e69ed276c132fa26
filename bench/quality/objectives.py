"""Distance from the optimum, compared with LIBLINEAR and scikit-learn.

All trainers get the same rows and minimise l2/2*|w|^2 + l1*|w|_1 + mean(class weight * loss), without an intercept.
This script computes each objective itself, in double precision, from the trained weights.

LIBLINEAR uses C = 1/(l2*rows), or 1/(l1*rows) for its L1 solvers, and a tolerance of 1e-4 (primal) or 0.01 (dual).
SGDClassifier uses alpha = l1 + l2 and l1_ratio = l1/(l1 + l2). Like hogwild, it runs the fewest epochs that reach
--updates. For the logistic loss with an elastic net, LogisticRegression's saga solver takes its place.

Each cell shows the objective, its distance from the lowest objective in the table row, and the training time. The times
of hogwild and LIBLINEAR include loading the file. "nnz" is the percentage of occurring features with a nonzero weight.
"ok" means that hogwild is within --tolerance percent of the lowest objective.

Needs NumPy, SciPy and scikit-learn. LIBLINEAR is skipped unless liblinear-train or train is on PATH.
"""

import gzip
import json
import math
import shutil
import warnings
from pathlib import Path

import numpy as np
from sklearn.datasets import load_svmlight_file
from sklearn.linear_model import LogisticRegression, SGDClassifier

from bench.harness import (
    RunError,
    make_parser,
    print_header,
    print_row,
    run,
    scratch_directory,
    time_call,
    time_command,
)

# Each case is (name, loss, l2, l1, class weight, LIBLINEAR solver or None).
CASES = [
    ("hinge, L2", "hinge", 1e-4, 0, None, 3),
    ("squared hinge, L2", "squared-hinge", 1e-4, 0, None, 1),
    ("squared hinge, L2, primal", "squared-hinge", 1e-4, 0, None, 2),
    ("logistic, L2", "logistic", 1e-4, 0, None, 0),
    ("logistic, L2, dual", "logistic", 1e-4, 0, None, 7),
    ("hinge, balanced", "hinge", 1e-4, 0, "balanced", 3),
    ("logistic, +1 five times", "logistic", 1e-4, 0, "1=5", 0),
    ("squared hinge, L1", "squared-hinge", 0, 1e-4, None, 5),
    ("logistic, L1", "logistic", 0, 1e-4, None, 6),
    ("hinge, L1", "hinge", 0, 1e-4, None, None),
    ("logistic, elastic net", "logistic", 5e-5, 5e-5, None, None),
]
LIBLINEAR = shutil.which("liblinear-train") or shutil.which("train")
SKLEARN_LOSS = {"hinge": "hinge", "squared-hinge": "squared_hinge", "logistic": "log_loss"}


class Rows:
    """A binary classification data set from an svmlight file, with the labels mapped to -1 and 1."""

    def __init__(self, path):
        self.path = path
        self.x, y = load_svmlight_file(str(path), zero_based=False)
        # SGDClassifier requires 32-bit indices.
        self.x.indices, self.x.indptr = self.x.indices.astype("int32"), self.x.indptr.astype("int32")
        labels = np.unique(y)
        if len(labels) != 2:
            raise RunError(f"{path} has {len(labels)} labels; expected two classes")
        self.labels = labels
        self.y = np.where(y == labels[1], 1.0, -1.0)
        self.features_in_use = len(np.unique(self.x.indices))

    def class_weights(self, case):
        """Returns {label: weight} for a value of --class-weight: None, "balanced" or "1=WEIGHT"."""
        if case == "balanced":
            positive = np.mean(self.y > 0)
            return {1: 0.5 / positive, -1: 0.5 / (1 - positive)}
        return {1: float(case.split("=")[1]), -1: 1.0} if case else {1: 1.0, -1: 1.0}

    def objective(self, w, loss, l2, l1, weights):
        """Returns the regularised objective of the model `w`. `weights` are the class weights."""
        margin = self.y * (self.x @ w)
        gap = np.maximum(0, 1 - margin)
        losses = {"hinge": gap, "squared-hinge": gap**2, "logistic": np.logaddexp(0, -margin)}[loss]
        losses = losses * np.where(self.y > 0, weights[1], weights[-1])
        return l2 / 2 * w @ w + l1 * np.abs(w).sum() + losses.mean()


def count_epochs(args, rows):
    """Returns the fewest epochs that reach --updates."""
    return math.ceil(args.updates / rows.x.shape[0])


def read_model(path, features, positive):
    """Returns the weights of a LIBLINEAR model file, signed so that a positive score predicts the label `positive`."""
    lines = Path(path).read_text().split("\n")
    weights_line = lines.index("w")
    header = dict(line.split(" ", 1) for line in lines[:weights_line])
    w = np.array(
        [float(line.split()[0]) for line in lines[weights_line + 1 : weights_line + 1 + int(header["nr_feature"])]]
    )
    w = np.concatenate([w, np.zeros(max(0, features - len(w)))])[:features]
    return w if float(header["label"].split()[0]) == positive else -w


def train_hogwild(args, rows, loss, l2, l1, class_weight):
    """Trains with hogwild and checks its reported objective. Returns the weights and the elapsed seconds."""
    model, report = Path("hogwild.model"), Path("report.json")
    command = [args.hogwild, "train", "--train", rows.path, "--model", model, "--report", report, "--log-level", 0]
    command += ["--loss", loss, "--lambda", l2, "--l1", l1, "--bias=false"]
    command += ["--solver", "sgd", "--epochs", count_epochs(args, rows), "--threads", args.threads, "--seed", 1]
    if class_weight:
        command += ["--class-weight", class_weight]
    seconds = time_command(command).seconds
    run([args.hogwild, "export", model, "hogwild.liblinear"])
    w = read_model("hogwild.liblinear", rows.x.shape[1], rows.labels[1])
    reported = json.loads(report.read_text())["result"]["objective"]
    computed = rows.objective(w, loss, l2, l1, rows.class_weights(class_weight))
    if not math.isclose(reported, computed, rel_tol=1e-4):
        raise RunError(f"hogwild reports the objective {reported}, but its model has {computed}")
    return w, seconds


def train_liblinear(rows, solver, l2, l1, weights):
    """Trains with LIBLINEAR. Returns the weights and the elapsed seconds."""
    model = Path("liblinear.model")
    tolerance = 0.01 if solver in (1, 3, 7) else 1e-4
    command = [LIBLINEAR, "-q", "-s", solver, "-c", 1 / ((l1 or l2) * rows.x.shape[0]), "-e", tolerance]
    command += [f"-w{rows.labels[0]:g}", weights[-1], f"-w{rows.labels[1]:g}", weights[1]]
    seconds = time_command([*command, rows.path, model]).seconds
    return read_model(model, rows.x.shape[1], rows.labels[1]), seconds


def train_sklearn(rows, loss, l2, l1, weights, epochs):
    """Trains with scikit-learn. Returns the weights and the elapsed seconds."""
    if l1 and l2 and loss == "logistic":
        total = l1 + l2
        model = LogisticRegression(
            alpha=total * rows.x.shape[0],
            solver="saga",
            l1_ratio=l1 / total,
            tol=1e-4,
            fit_intercept=False,
            class_weight=weights,
            max_iter=500,
            random_state=1,
        )
        if "penalty" in model.get_params() and model.get_params()["penalty"] == "l2":
            model.set_params(penalty="elasticnet")
    else:
        model = SGDClassifier(
            loss=SKLEARN_LOSS[loss],
            alpha=l2 + l1,
            penalty="elasticnet",
            l1_ratio=l1 / (l1 + l2),
            fit_intercept=False,
            max_iter=epochs,
            tol=None,
            class_weight=weights,
            random_state=1,
        )
    timing, _ = time_call(model.fit, rows.x, rows.y)
    return model.coef_[0], timing.seconds


def decompress(path, work):
    """Returns the path of an uncompressed version of the file. A gzip file is decompressed into `work`."""
    with open(path, "rb") as file:
        if file.read(2) != b"\x1f\x8b":
            return Path(path)
    out = work / Path(path).stem
    with gzip.open(path, "rb") as source, open(out, "wb") as target:
        shutil.copyfileobj(source, target)
    return out


def compare_objectives(args, rows, test):
    """Prints the table for one data set. Returns the number of cases in which hogwild exceeds the tolerance."""
    print(
        f"\n### {Path(rows.path).name}: {rows.x.shape[0]:,} rows, {rows.features_in_use:,} features, "
        f"{count_epochs(args, rows)} epochs\n"
    )
    trainers = "hogwild", "nnz %", "LIBLINEAR", "nnz %", "scikit-learn", "nnz %"
    print_header("objective", *trainers, "test error %, ours and theirs", "")
    failed = 0
    for name, loss, l2, l1, class_weight, solver in CASES:
        if args.only not in name:
            continue
        weights = rows.class_weights(class_weight)
        models = {"hogwild": train_hogwild(args, rows, loss, l2, l1, class_weight)}
        if LIBLINEAR and solver is not None:
            models["LIBLINEAR"] = train_liblinear(rows, solver, l2, l1, weights)
        models["scikit-learn"] = train_sklearn(rows, loss, l2, l1, weights, count_epochs(args, rows))
        objective = {trainer: rows.objective(w, loss, l2, l1, weights) for trainer, (w, _) in models.items()}
        lowest = min(objective.values())
        cells = []
        for trainer in ["hogwild", "LIBLINEAR", "scikit-learn"]:
            if trainer not in models:
                cells += ["–", "–"]
                continue
            w, seconds = models[trainer]
            above = 100 * (objective[trainer] / lowest - 1)
            cells += [
                f"{objective[trainer]:.5g}, "
                + (f"+{above:.2f} %" if above < 1000 else "diverges")
                + f", {seconds:.2f} s",
                f"{100 * np.count_nonzero(w) / rows.features_in_use:.0f}",
            ]
        errors = "–"
        if test is not None:
            errors = ", ".join(
                f"{100 * np.mean(test.y * (test.x[:, : len(w)] @ w[: test.x.shape[1]]) <= 0):.2f}"
                for w, _ in models.values()
            )
        is_within_tolerance = objective["hogwild"] <= lowest * (1 + args.tolerance / 100)
        failed += not is_within_tolerance
        print_row(name, *cells, errors, "ok" if is_within_tolerance else "FAR")
    return failed


def main():
    parser = make_parser(__doc__)
    parser.add_argument("--threads", type=int, default=2)
    parser.add_argument("--updates", type=int, default=2_000_000)
    parser.add_argument(
        "--tolerance", type=float, default=1.0, help="allowed excess over the lowest objective, in percent"
    )
    parser.add_argument("--only", default="", metavar="WORDS", help="run only the cases whose name contains this text")
    parser.add_argument("sets", nargs="+", metavar="TRAIN[,TEST]")
    args = parser.parse_args()
    if not LIBLINEAR:
        print("Skipping LIBLINEAR, which is not installed (Debian: liblinear-tools).")
    failed = 0
    warnings.simplefilter("ignore")  # the table shows whether scikit-learn converges
    for paths in args.sets:
        train, *test = (Path(path).resolve() for path in paths.split(","))
        with scratch_directory() as work:
            rows = Rows(decompress(train, work))
            failed += compare_objectives(args, rows, Rows(decompress(test[0], work)) if test else None)
    if failed:
        raise RunError(f"{failed} checks failed; the tolerance is {args.tolerance:g} % above the lowest objective")
