"""Relations that hold for every table and every combination of options.

Each seed gives one job (drawn_jobs.py). The fixture `model` trains it, on one machine or on nodes and perhaps with
updates, and predicts the test rows from a CSV file. Each test then compares another route or figure with these
predictions. The relations are exact up to rounding, so any seed must pass. Claims about quality belong in bench/.

E2E_JOBS=17 runs one seed instead of the usual ones, and E2E_JOBS=100-199 runs a range.
"""

# ruff: noqa: E402 (The imports must follow the check for missing packages.)

import functools
import os

import pytest

for package in ["pandas", "polars", "pyarrow", "sklearn"]:
    pytest.importorskip(package)

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
from drawn_jobs import ALL_TRAITS, CORPUS_COLUMNS, TEST_ROWS, draw_job
from expected_metrics import measure_amounts, measure_classes, measure_counts, to_class_names
from job_runner import JobRunner, nest, to_json, to_pandas

from hogwild import HogwildClassifier, HogwildRegressor

# Random tables deserve warnings, such as those about unseen categories.
pytestmark = pytest.mark.filterwarnings(
    "ignore::hogwild.HogwildWarning", "ignore::sklearn.exceptions.ConvergenceWarning"
)

# Together, these few seeds have every trait, and many pairs of options.
DEFAULT_SEEDS = [22, 32, 99, 118, 147, 174, 188, 192, 194]
SLOW_SEEDS = range(100)
PYTHON_LOSSES = {"logistic": "log_loss", "squared-hinge": "squared_hinge", "squared": "squared_error"}
TRAINING_ONLY_COLUMNS = ["label", "weight", "group"]
LEARNING_OPTIONS = ("--loss", "--l1", "--min-count", "--class-weight", "--positive", "--threshold")
SOLVER_TOLERANCE = 1e-3  # The exact passes may end this share above the minimum of the objective.
ROUTE_SETTINGS = ["mode", "broadcast-interval", "expect", "split"]


def list_seeds():
    if chosen := os.environ.get("E2E_JOBS"):
        first, _, last = chosen.partition("-")
        return list(range(int(first), int(last or first) + 1))
    slow_seeds = [pytest.param(seed, marks=pytest.mark.slow) for seed in SLOW_SEEDS if seed not in DEFAULT_SEEDS]
    return DEFAULT_SEEDS + slow_seeds


@pytest.fixture(scope="module", params=list_seeds(), ids="seed-{}".format)
def job(request):
    return draw_job(request.param)


@pytest.fixture(scope="module")
def shared_runner(job, tmp_path_factory):
    return JobRunner(job, tmp_path_factory.mktemp(f"seed-{job.seed}-"))


@pytest.fixture
def runner(job, shared_runner):
    """Returns the job's runner, and prints instructions that pytest shows if the test fails."""
    print(f"To repeat this job: E2E_JOBS={job.seed} sh tests/run.sh -- tests/e2e/random_jobs")
    print(f"Its traits are: {', '.join(sorted(job.traits))}")
    print(f"Its files and commands.sh are in {shared_runner.directory}")
    return shared_runner


@pytest.fixture
def model(runner):
    return runner.model


def assert_same_scores(actual, expected, route=""):
    """Checks that two sets of scores differ only as much as features in single precision explain."""
    tolerance = 1e-5 * np.std(expected)
    np.testing.assert_allclose(np.ravel(actual), np.ravel(expected), rtol=1e-6, atol=tolerance, err_msg=route)


def up_to_rounding(metrics):
    return pytest.approx(metrics, rel=1e-4, abs=1e-6)


def select_features(table):
    return table.select([name for name in table.column_names if name not in TRAINING_ONLY_COLUMNS])


def get_estimator_class(job):
    return HogwildRegressor if job.is_regression else HogwildClassifier


def test_the_default_seeds_cover_every_option_and_kind_of_column():
    covered = {trait for seed in DEFAULT_SEEDS for trait in draw_job(seed).traits}
    assert covered == ALL_TRAITS, "add seeds with the missing traits to DEFAULT_SEEDS"


# ── All routes predict the same ──


def test_a_score_depends_neither_on_other_rows_nor_on_the_layout_of_the_file(job, runner, model):
    rng = np.random.RandomState(job.seed)
    features = select_features(job.test)
    for count, delimiter in [(1, ","), (3, ";"), (50, "\t")]:
        rows, columns = rng.permutation(TEST_ROWS)[:count], rng.permutation(features.column_names)
        file = runner.write(features.take(rows).select(columns), f"rows-{count}.csv", delimiter)
        assert_same_scores(runner.predict_scores(model.file, file), model.scores[rows], file)


def test_parquet_gives_the_scores_of_csv(job, runner, model):
    pl.from_arrow(nest(job.test)).write_parquet(runner.directory / "test.parquet")
    assert_same_scores(runner.predict_scores(model.file, "test.parquet"), model.scores)


def test_json_lines_give_the_scores_of_csv(job, runner, model):
    assert_same_scores(runner.predict_scores(model.file, runner.write(job.test, "test.jsonl.zst")), model.scores)


def test_frames_give_the_predictions_of_csv(job, runner, model):
    nested = nest(job.test)
    chunks = pa.concat_tables([nested[:0], nested[:123], nested[123:]])
    frames = {
        "Arrow": chunks,
        "pandas": to_pandas(nested),
        "pandas with nullable types": to_pandas(job.test).convert_dtypes(),
        "pandas with Arrow types": chunks.to_pandas(types_mapper=pd.ArrowDtype),
        "Polars": pl.from_arrow(chunks, rechunk=False),
        "Polars with categories": pl.from_arrow(chunks).cast({pl.String: pl.Categorical}),
    }
    estimator = get_estimator_class(job).load(runner.directory / model.file)
    predict_scores = estimator.predict if job.is_regression else estimator.decision_function

    # In scikit-learn, a positive score always stands for the second of two classes.
    sign = 1
    if "two classes" in job.traits:
        second, positive = to_class_names([estimator.classes_[1], model.info["positive_class"]])
        sign = 1 if second == positive else -1

    for name, frame in frames.items():
        assert_same_scores(sign * predict_scores(frame), model.scores, name)
    if not job.is_regression:
        np.testing.assert_array_equal(to_class_names(estimator.predict(job.test)), model.labels)


def test_a_server_gives_the_predictions_of_csv(job, runner, model, swarm):
    rows = to_json(nest(job.test).to_pylist())
    predictions = swarm.serve(runner.directory / model.file).predict(rows)["predictions"]

    assert_same_scores([row["score"] for row in predictions], model.scores.max(axis=1))
    if not job.is_regression:
        np.testing.assert_array_equal(to_class_names(row["label"] for row in predictions), model.labels)


def test_an_exported_model_gives_identical_predictions(runner, model):
    runner.run("export", model.file, "exported.model")
    original, exported = (
        runner.run("predict", file, "test.csv", "--scores") for file in [model.file, "exported.model"]
    )
    assert exported.splitlines() == original.splitlines()


# ── All routes train the same ──


def test_nodes_have_the_settings_and_reach_the_minimum_of_one_machine(job, runner):
    # The search for λ has a tolerance of its own, so only a given λ defines one minimum. Nodes have no --cv.
    options = [option for option in job.options if not option.startswith(("--lambda", "--cv"))] + ["--lambda=0.01"]
    alone = runner.train("alone", job.batches[0], "text file", options)
    together = runner.train("together", job.batches[0], "nodes" if job.route == "nodes" else "split", options)

    first, second = (path.read_bytes() for path in runner.directory.glob("together/node-*/model.bin"))
    assert first == second
    assert together.settings | {name: alone.settings[name] for name in ROUTE_SETTINGS} == alone.settings
    assert together.result["objective"] == pytest.approx(alone.result["objective"], rel=SOLVER_TOLERANCE)


def test_unequal_shards_reach_the_minimum_of_one_machine(job, runner, model, swarm):
    # Shards cannot search for features, so both sides take the features from a recipe.
    options = [option for option in job.options if option.startswith(LEARNING_OPTIONS)]
    options += [f"--recipe={model.trainings[0].model}", "--lambda=0.01"]
    table = job.batches[0]
    alone = runner.train("unsharded", table, "text file", options)

    cut = len(table) // 4
    shards = runner.write(table[:cut], "small-shard.csv"), runner.write(table[cut:], f"large-shard{job.ending}")
    options += ["--shard", "--expect=2", "--seed=1", f"--mode={job.mode}"]
    first = swarm.start("first", "--train", shards[0], *options, cwd=runner.directory)
    second = swarm.start("second", "--train", shards[1], *options, "--join", first.gossip, cwd=runner.directory)

    together = swarm.assert_same_result([first, second], accuracy=None)
    assert together["result"]["objective"] == pytest.approx(alone.result["objective"], rel=SOLVER_TOLERANCE)


@pytest.mark.usefixtures("runner")
def test_pandas_and_polars_give_identical_models(job):
    def fit_batches(convert):
        estimator = get_estimator_class(job)(PYTHON_LOSSES.get(job.loss, job.loss), alpha=0.01, random_state=1)
        estimator.column_kinds = {name: kind for name, (_, kind) in CORPUS_COLUMNS.items() if name in job.traits}
        for number, batch in enumerate(job.batches):
            columns = batch.to_pydict()
            fit = functools.partial(estimator.partial_fit, force=True) if number > 0 else estimator.fit
            X = convert(nest(select_features(batch)))
            fit(X, columns["label"], sample_weight=columns.get("weight"), groups=columns.get("group"))
        return estimator

    from_pandas = fit_batches(lambda table: table.to_pandas(types_mapper=pd.ArrowDtype))
    from_polars = fit_batches(pl.from_arrow)
    np.testing.assert_array_equal(from_polars.coef_, from_pandas.coef_)


# ── All figures follow from the predictions ──


def test_train_and_predict_report_the_metrics_of_the_predictions(job, runner, model):
    if job.loss == "poisson":
        expected = measure_counts(job.test, model.scores.ravel())
    elif job.is_regression:
        expected = measure_amounts(job.test, model.scores.ravel())
    else:
        expected = measure_classes(job.test, model.labels, model.scores, model.info)

    trained, predicted = model.trainings[-1].result, runner.report("predict", model.file, "test.csv")
    reports = {
        "predict": predicted["metrics"] | {"accuracy": predicted.get("accuracy")},
        "train": trained["metrics"] | {"accuracy": trained["test_accuracy"]},
    }
    for command, reported in reports.items():
        assert {name: reported[name] for name in expected} == up_to_rounding(expected), command


def test_the_contributions_add_up_to_the_scores(job, runner, model):
    # A row has its scores, and then the contributions to each score.
    numbers = runner.predict_scores(model.file, "test.csv", "--contributions").reshape(TEST_ROWS, -1)
    scores, contributions = np.hsplit(numbers, [model.scores.shape[1]])
    sums = contributions.reshape(*scores.shape, -1).sum(axis=2)

    assert_same_scores(scores, model.scores)
    assert_same_scores(np.exp(sums) if job.loss == "poisson" else sums, model.scores)


def test_an_update_reports_what_predict_says_of_the_old_model(job, runner, model):
    # A last update with the test rows makes this claim apply to jobs with a single batch too.
    trainings = [*model.trainings, runner.update("last-update", job.test, model.file)]

    for old, new in zip(trainings, trainings[1:]):
        predicted = runner.report("predict", old.model, new.data)
        metrics = predicted["metrics"]
        if job.loss == "poisson":
            expected = {"init_loss": metrics["deviance"] / 2, "init_baseline_loss": metrics["null_deviance"] / 2}
        elif job.is_regression:
            expected = {"init_rmse": metrics["rmse"], "init_baseline_rmse": metrics["null_rmse"]}
        else:
            expected = {"init_accuracy": predicted["accuracy"], "init_baseline_accuracy": metrics["majority_accuracy"]}
        if job.loss == "logistic":
            expected["init_loss"] = metrics["log_loss"]

        assert {name: new.result[name] for name in expected} == up_to_rounding(expected), new.data
