"""A job means the same in every format, and to `train`, to nodes, to `local`, to Python, to Dask and to Spark."""

import functools
import gzip
import itertools
import json
import math
import random
import re
from dataclasses import dataclass
from typing import NamedTuple

import pytest

from support import REPOSITORY, Swarm, clean_environment, hogwild, trained
from support.spark import start_spark

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
scipy_sparse = pytest.importorskip("scipy.sparse")
datasets = pytest.importorskip("sklearn.datasets")
package = pytest.importorskip("hogwild")

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
OVERFITS = "--solver sgd --loss squared-hinge --lambda 1e-6"


def make_noisy_rows(seed):
    """Yields 2,500 svmlight rows with 16 of 2,400 features. 15 % of the labels are wrong."""
    rng = random.Random(seed)
    for _ in range(2500):
        features = [150 * group + rng.randint(1, 150) for group in range(16)]
        is_positive = (sum(math.sin(j * j) for j in features) > 0) != (rng.random() < 0.15)
        yield f"{1 if is_positive else -1} " + " ".join(f"{j}:0.25" for j in features) + "\n"


def sparse(swarm):
    return ["--train", swarm.write("a.svm", make_noisy_rows(1)), "--test", swarm.write("t.svm", make_noisy_rows(2))]


def table(_):
    return ["--train", PENGUINS, "--test", "20%"]


def run_by_every_route(swarm, arguments, *node_arguments):
    """Returns the reports of `train`, of one node, and of `local` with one node."""
    arguments = [*arguments, "--seed", 3, "--threads", 1]
    node = swarm.launch("alone", *arguments, *node_arguments)
    out = swarm.directory / "local"
    environment = clean_environment(TMPDIR=str(swarm.directory), HOGWILD_CLUSTER="")
    hogwild("local", "async", 1, *arguments, *node_arguments, "--out", out, env=environment)
    node.assert_ends()
    return trained(*arguments), node.report(), json.loads((out / "node-1/report.json").read_text())


@pytest.mark.parametrize(
    ("data", "options", "tolerance", "advice"),
    [
        (table, "--label species --loss squared-hinge", 0.01, ""),
        (table, "--label body_mass_g", 1e-3, ""),
        (sparse, "--loss logistic --l1 1e-4 --updates 100000", 0.01, ""),
        (sparse, f"{OVERFITS} --epochs 50", 0.01, "was lowest after epoch"),
        (sparse, "--solver sgd --min-loss 1e-9", 0.01, "was not reached"),
    ],
)
def test_every_route_gives_the_same_settings_and_result(swarm, data, options, tolerance, advice):
    expected, *others = run_by_every_route(swarm, [*data(swarm), *options.split()])
    for report in [expected, *others]:
        assert report.keys() == expected.keys()
        assert report["result"].keys() == expected["result"].keys()
        lambda_ = pytest.approx(expected["settings"]["lambda"], rel=tolerance)
        assert report["settings"] == expected["settings"] | {"lambda": lambda_}
        assert report["result"]["stop_reason"] == expected["result"]["stop_reason"]
        for key in ["objective", "test_loss"]:
            assert report["result"][key] == pytest.approx(expected["result"][key], rel=tolerance), key
    # A node evaluates while it trains, so on a busy machine its advice may rest on fewer points.
    assert advice in (expected["result"]["advice"] or "")


def test_the_test_loss_can_stop_every_route(swarm):
    reports = run_by_every_route(swarm, [*sparse(swarm), *OVERFITS.split(), "--min-loss=10"], "--rate", 50_000)
    assert [report["result"]["stop_reason"] for report in reports] == ["min_loss"] * 3


def test_a_time_limit_that_is_reached_gives_the_model_so_far_and_says_so(swarm):
    for report in run_by_every_route(swarm, [*sparse(swarm), "--epochs", 10**6, "--max-time", "20ms"]):
        result = report["result"]
        assert (result["outcome"], result["stop_reason"], result["exact_passes"]) == ("complete", "max_time", 0)
        assert "--max-time cut training short" in result["advice"]


@pytest.mark.parametrize("loss", ["logistic", "squared"])
@pytest.mark.parametrize(
    ("kinds", "leaks"),
    [("reason=ignored", {"status"}), ("status=ignored", {"reason"}), ("reason=text", {"status", "reason"})],
)
def test_train_and_nodes_warn_of_columns_that_leak_the_label(swarm, kinds, leaks, loss):
    outcomes = ["lost,it was too dear {},0", "won,they signed at once {},1"]
    rows = (f"{i % 7},{outcomes[i % 3 > 0].format(100 + i)}\n" for i in range(300))
    job = [swarm.write("deals.csv", ["x,status,reason,label\n", *rows]), "--columns", kinds, "--loss", loss]
    if len(leaks) > 1:
        job.append("--lambda=0.001")  # Automatic penalties may drop one of two columns that say the same.
    node = swarm.launch("alone", "--train", *job)
    node.assert_ends()
    for warnings in node.log, " ".join(trained(*job)["train"]["data_warnings"]):
        assert set(re.findall("x|status|reason", re.search(r"perfectly, mainly from (.*?)\. ", warnings)[1])) == leaks
        assert re.search("--test.*Check whether an input leaks", warnings)


def write_days(swarm, name, days, padding):
    """Writes a gzip file per day, in the order of time. The flag is set only in the evening."""
    rng = random.Random(1)
    for day in days:
        with gzip.open(swarm.directory / f"{name}-{day:02}.csv.gz", "wt", compresslevel=1) as file:
            file.write("time,flag,padding,label\n")
            for hour, minute in itertools.product(range(24), range(60)):
                flag = int(hour > 20 and rng.random() < 0.5)
                label = min(day, 4) + 3 * (hour % 2) + 9 * flag + rng.gauss(0, 1)
                file.write(f"2026-03-{day:02} {hour:02}:{minute:02}:00,{flag},{'x' * padding},{label:.3f}\n")
    return swarm.directory / f"{name}-*.csv.gz"


@pytest.mark.extended
@pytest.mark.parametrize("division", ["--split", "--shard"])
def test_divided_tables_keep_the_columns_hours_and_dates_that_one_node_does_not_see(swarm, division):
    # The padding makes the files too large to be their own sample. The test rows come after all training rows.
    files, test = write_days(swarm, "train", range(1, 5), 4000), write_days(swarm, "test", [25], 1)
    shards = [swarm.directory / f"train-0[{days}].csv.gz" for days in ("12", "34")]
    options = ["--columns", "padding=ignored"]
    if division == "--shard":
        recipe = swarm.directory / "recipe"
        hogwild("data", "convert", "--model", recipe, *options, shards[0], swarm.directory / "first.svm")
        options = ["--recipe", recipe]
    options += ["--test", test]
    sources = shards if division == "--shard" else [files] * 2
    nodes = swarm.start_together(*(["--train", source, division, *options] for source in sources))
    for node in nodes:
        node.assert_ends()
    expected = trained(files, *options)["result"]["test_loss"]
    assert expected < 1
    assert nodes[0].report()["result"]["test_loss"] == pytest.approx(expected, rel=1e-3)


# ── The data decide the model ──

TEST_ROWS = 100
GENEROUS_LIMIT = ("--max-time", "1h")


@dataclass(frozen=True)
class Problem:
    """Generated rows. `classes` is 0 for a regression, and `tolerance` is the relative error that routes may have."""

    rows: int
    columns: int
    classes: int
    tolerance: float
    density: float = 1
    has_unit_rows: bool = False

    def generate(self):
        """Returns (X, y) for training and for testing. The columns have very different units."""
        rng = np.random.default_rng(1)
        shape = self.rows + TEST_ROWS, self.columns
        factors = rng.normal(size=(shape[0], 3))
        X = factors @ rng.normal(size=(3, self.columns)) + rng.normal(2, 1, shape)
        X = np.round(16 * X) / 16 * 4.0 ** rng.integers(-2, 5, self.columns)  # exact in single precision
        X[rng.random(shape) > self.density] = 0
        if self.has_unit_rows:
            X /= np.linalg.norm(X, axis=1, keepdims=True)
        scores = factors + rng.normal(0, 0.5, factors.shape)
        y = scores[:, : self.classes].argmax(axis=1) + 1 if self.classes else np.round(50 + 10 * scores[:, 0])
        return (X[TEST_ROWS:], y[TEST_ROWS:]), (X[:TEST_ROWS], y[:TEST_ROWS])


class Fit(NamedTuple):
    """The settings that a route reports, and its probabilities or numbers for the test rows."""

    settings: dict
    predictions: np.ndarray


def write_csv(path, X, y):
    header = ",".join([*(f"x{j}" for j in range(X.shape[1])), "label"])
    np.savetxt(f"{path}.csv", np.column_stack([X, y]), "%.17g", ",", header=header, comments="")
    return f"{path}.csv"


def write_json_lines(path, X, y):
    with open(f"{path}.jsonl", "w") as file:
        for row, label in zip(X.tolist(), y.tolist()):
            print(json.dumps({f"x{j}": value for j, value in enumerate(row)} | {"label": label}), file=file)
    return f"{path}.jsonl"


def write_embeddings(path, X, y):
    with gzip.open(f"{path}.jsonl.gz", "wt", compresslevel=1) as file:
        for row, label in zip(X.tolist(), y.tolist()):
            print(json.dumps({"x": row, "meta": {"leak": label}, "label": label}), file=file)
    return f"{path}.jsonl.gz"


def write_svmlight(path, X, y):
    datasets.dump_svmlight_file(X, y, f"{path}.svm", zero_based=False)
    return f"{path}.svm"


def write_arrays(path, X, y):
    np.save(f"{path}.X.npy", X)
    np.save(f"{path}.y.npy", y)
    return f"{path}.X.npy,{path}.y.npy"


def write_row_file(path, X, y):
    hogwild("data", "convert", write_svmlight(path, X, y), f"{path}.hwd")
    return f"{path}.hwd"


def run_train(swarm, write, rows, options):
    model = swarm.directory / "model.bin"
    return trained(write(swarm.directory / "train", *rows), "--model", model, *options), model


def run_local(swarm, write, rows, options):
    out = swarm.directory / "local"
    environment = clean_environment(TMPDIR=str(swarm.directory), HOGWILD_CLUSTER="")
    hogwild("local", 2, "--train", write(swarm.directory / "train", *rows), "--out", out, *options, env=environment)
    return json.loads((out / "node-1/report.json").read_text()), out / "node-1/model.bin"


def split_by_label(y):
    """Returns the indices of two parts of unequal size, which are sorted by label."""
    return np.split(y.argsort(kind="stable"), [2 * len(y) // 5])


def run_shards(swarm, write, rows, options):
    X, y = rows
    shards = split_by_label(y)
    paths = [write(swarm.directory / f"shard{i}", X[shard], y[shard]) for i, shard in enumerate(shards)]
    if write in (write_csv, write_json_lines, write_embeddings):
        recipe = swarm.directory / "recipe"
        hogwild(
            "data", "convert", "--model", recipe, write(swarm.directory / "all", *rows), swarm.directory / "all.hwd"
        )
        options = [*options, "--recipe", recipe]
    nodes = swarm.start_together(*(["--train", path, "--shard", *options] for path in paths))
    for node in nodes:
        node.assert_ends()
    return nodes[0].report(), swarm.directory / "node-1/model.bin"


@functools.cache
def fit_with_program(run, write, options, problem):
    """Returns the Fit of `run`, which writes the training rows with `write`, and returns its report and model file."""
    train, test = problem.generate()
    with Swarm() as swarm:
        report, model = run(swarm, write, train, options)
        command = "predict", write(swarm.directory / "test", *test), "--model", model
        if problem.classes:  # Each line is "LABEL LABEL:NUMBER ...", or "LABEL SCORE".
            output = "--probabilities" if report["settings"]["loss"] == "logistic" else "--scores"
            lines = hogwild(*command, output).stdout.splitlines()
            predictions = [[pair.split(":")[-1] for pair in sorted(line.split()[1:])] for line in lines]
        else:
            predictions = hogwild(*command).stdout.split()
    assert report["result"]["outcome"] == "complete"
    settings = {name: value for name, value in report["settings"].items() if name not in ROUTE_SETTINGS}
    return Fit(settings, np.array(predictions, float))


def fit_in_python(container, parameters, problem, fit=lambda estimator, X, y: estimator.fit(X, y)):
    (X, y), (test_X, _) = problem.generate()
    estimator = package.HogwildClassifier if problem.classes else package.HogwildRegressor
    model = fit(estimator(random_state=1, **parameters), container(X), y)
    predict = model.predict_proba if problem.classes else model.predict
    return Fit({"lambda": model.alpha_, "epochs": model.n_iter_}, predict(container(test_X)))


PROBLEMS = {
    "two_classes": Problem(400, 6, classes=2, tolerance=0.01),
    "three_classes": Problem(400, 6, classes=3, tolerance=0.01),
    "scores": Problem(400, 6, classes=0, tolerance=0.01),
    "more_columns_than_rows": Problem(99, 100, classes=2, tolerance=0.01),
    "wide": Problem(200, 600, classes=2, tolerance=0.05),
    "wide_and_sparse": Problem(600, 600, classes=0, tolerance=0.05, density=0.05),
    "like_text": Problem(400, 200, classes=2, tolerance=0.01, density=0.1, has_unit_rows=True),
}
# These settings describe the route itself. All others must be equal.
ROUTE_SETTINGS = {"expect", "max-time", "recipe", "shard", "split"}
FORMATS = {
    "csv": write_csv,
    "svmlight": write_svmlight,
    "arrays": write_arrays,
    "row_file": write_row_file,
    "json_lines": write_json_lines,
}
COMMANDS = {
    "train": (run_train, ()),
    "train_with_limit": (run_train, GENEROUS_LIMIT),
    "local": (run_local, ()),
    "local_with_limit": (run_local, GENEROUS_LIMIT),
    "split": (run_local, ("--split",)),
    "sorted_shards": (run_shards, ()),
}
CONTAINERS = {
    "array": np.asarray,
    "sparse": scipy_sparse.csr_array,
    "frame": lambda X: pd.DataFrame(X).add_prefix("x"),
}
PARAMETERS = {"python": {}, "python_with_limit": {"max_iter": 1000, "tol": 1e-3}}
ROUTES = {
    f"{command}-{name}": functools.partial(fit_with_program, run, write, options)
    for command, (run, options) in COMMANDS.items()
    for name, write in FORMATS.items()
} | {
    f"{command}-{name}": functools.partial(fit_in_python, container, parameters)
    for command, parameters in PARAMETERS.items()
    for name, container in CONTAINERS.items()
}


def assert_same_fit(actual, expected, problem):
    lambda_ = pytest.approx(expected.settings["lambda"], rel=problem.tolerance)
    assert expected.settings | actual.settings == expected.settings | {"lambda": lambda_}
    error = np.sqrt(np.mean((actual.predictions - expected.predictions) ** 2))
    assert error < problem.tolerance * expected.predictions.std(axis=0).mean()


# The default tier tries each route on one of the problems.
@pytest.mark.extended(except_for=[f"{name}-{route}" for name, route in zip(itertools.cycle(PROBLEMS), ROUTES)])
@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize("problem", PROBLEMS.values(), ids=PROBLEMS)
@pytest.mark.filterwarnings("ignore:.* far outside the training range")  # the rare columns of like_text
def test_the_same_rows_give_the_same_model_on_every_route(problem, route):
    expected = ROUTES["train-csv"](problem)
    assert expected.settings["loss"] == ("logistic" if problem.classes else "squared")
    assert expected.settings["refinement"] == "exact-with-lambda"
    assert_same_fit(ROUTES[route](problem), expected, problem)


@pytest.mark.parametrize("command", ["local", "split", "sorted_shards", "python"])
@pytest.mark.parametrize("name", ["three_classes", "wide"])
def test_embeddings_give_the_same_model_on_every_route(name, command):
    # An embedding is scaled as a whole, so it is not compared with separate columns. λ is given, because the test above
    # covers its choice.
    problem, penalty = PROBLEMS[name], ("--lambda", 0.01)
    if command == "python":
        actual = fit_in_python(lambda X: pd.DataFrame({"x": list(X)}), {"alpha": 0.01}, problem)
    else:
        run, options = COMMANDS[command]
        actual = fit_with_program(run, write_embeddings, options + penalty, problem)
    assert_same_fit(actual, fit_with_program(run_train, write_embeddings, penalty, problem), problem)


@pytest.mark.extended(
    except_for=["hinge-two_classes-local", "squared-hinge-three_classes-split", "huber-scores-sorted_shards"]
)
@pytest.mark.parametrize("command", ["local", "split", "sorted_shards"])
@pytest.mark.parametrize(
    ("loss", "name"),
    [
        *itertools.product(["hinge", "squared-hinge"], ["two_classes", "three_classes", "wide"]),
        ("hinge --lambda 0.5", "wide"),
        *itertools.product(["huber"], ["scores", "wide_and_sparse"]),
    ],
)
def test_the_other_losses_give_the_same_model_on_every_route(loss, name, command):
    problem, (run, options) = PROBLEMS[name], COMMANDS[command]
    settings = "--loss", *loss.split()
    expected = fit_with_program(run_train, write_csv, settings, problem)
    assert_same_fit(fit_with_program(run, write_svmlight, (*settings, *options), problem), expected, problem)


@pytest.fixture(scope="module")
def fit_on_dask():
    dd, distributed = pytest.importorskip("dask.dataframe"), pytest.importorskip("distributed")

    def fit(estimator, X, y):
        frame = pd.DataFrame(X).rename(columns=str).assign(label=y)
        placed = zip(split_by_label(y), client.nthreads(), strict=True)
        parts = [client.scatter(frame.iloc[rows], workers=[worker], hash=False) for rows, worker in placed]
        table = dd.from_delayed(parts, meta=frame[:0])
        features = table.drop(columns="label")
        return estimator.fit(features.to_dask_array() if isinstance(X, np.ndarray) else features, table["label"])

    options = {"processes": False, "protocol": "tcp", "host": "127.0.0.1", "dashboard_address": None}
    with distributed.Client(n_workers=2, threads_per_worker=1, **options) as client:
        yield fit


@pytest.fixture(scope="module")
def fit_on_spark(tmp_path_factory):
    def fit(estimator, X, y):
        is_array, directory = isinstance(X, np.ndarray), tmp_path_factory.mktemp("table")
        frame = (pd.DataFrame({"features": list(X)}) if is_array else X).assign(label=y)
        for index, rows in enumerate(split_by_label(y)):
            frame.iloc[rows].to_parquet(directory / f"{index}.parquet", index=False)
        table = spark.read.parquet(str(directory))
        assert table.rdd.getNumPartitions() == 2
        counterpart = getattr(pytest.importorskip("hogwild.spark"), f"Spark{type(estimator).__name__}")
        return counterpart(featuresCols=None if is_array else list(X), random_state=1).fit(table).to_sklearn()

    with start_spark(tmp_path_factory.mktemp("spark"), {"spark.master": "local[2]"}) as spark:
        yield fit


@pytest.mark.engines
@pytest.mark.parametrize("container", ["array", "frame"])
@pytest.mark.parametrize("problem", PROBLEMS.values(), ids=PROBLEMS)
@pytest.mark.parametrize("engine", ["dask", "spark"])
def test_sorted_and_unequal_partitions_give_the_same_model_on_every_engine(request, engine, problem, container):
    fit = request.getfixturevalue(f"fit_on_{engine}")
    assert_same_fit(fit_in_python(CONTAINERS[container], {}, problem, fit), ROUTES["train-csv"](problem), problem)


@pytest.mark.engines
@pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")
@pytest.mark.parametrize("engine", ["dask", "spark"])
def test_integer_ids_are_categories_on_every_engine(request, engine):
    rng = np.random.default_rng(1)
    X = pd.DataFrame({"shop_id": rng.integers(0, 40, 1000), "x": rng.normal(size=1000)})
    y = rng.normal(size=40)[X.shop_id] + X.x.to_numpy() + rng.normal(0, 0.3, 1000)
    model = request.getfixturevalue(f"fit_on_{engine}")(package.HogwildRegressor(random_state=1), X, y)
    assert "shop_id=7" in model.get_weights()
    assert model.score(X, y) > 0.9
