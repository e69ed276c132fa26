"""The Spark estimators on a cluster with two executor processes."""

import warnings

import pytest
from customers import make_documents, np, pd
from engines import (
    NEW_SCORE,
    NEW_X,
    SCORE,
    SETTINGS,
    Nodes,
    X,
    Y,
    assert_as_good_as_one_machine,
    follow_guide,
    interrupt,
    kill_executor,
)

from hogwild import HogwildRegressor
from support import wait_until
from support.spark import start_spark

pytestmark = [
    pytest.mark.engines,
    pytest.mark.filterwarnings(
        "error::hogwild.HogwildWarning", "ignore:the labels are predicted almost", "ignore:.* they are clamped"
    ),
    pytest.mark.filterwarnings("ignore:PySpark does not yet fully support pandas"),
]

EXECUTORS = 2


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """All tiers collect this file, so PySpark is imported only when a test runs."""
    nodes = Nodes(tmp_path_factory.mktemp("spark"))
    settings = {"spark.master": f"local-cluster[{EXECUTORS},1,1024]", "spark.cores.max": EXECUTORS}
    with start_spark(nodes.directory, settings) as session:
        yield session, nodes


@pytest.fixture
def spark(cluster):
    return cluster[0]


@pytest.fixture
def api(cluster):
    return pytest.importorskip("hogwild.spark")


@pytest.fixture
def nodes(cluster):
    """Yields the nodes of a test, and checks that it leaves no process or job behind."""
    session, nodes = cluster
    nodes.reset()
    yield nodes
    wait_until(lambda: not nodes.list_running(), "the nodes have ended")  # that of a killed executor ends by itself
    wait_until(lambda: not session.sparkContext.statusTracker().getActiveJobsIds(), "the job has ended")


@pytest.fixture(scope="module")
def distribute(cluster, tmp_path_factory):
    """Returns a function that makes a DataFrame with one partition for each pandas frame."""

    def distribute(*frames):
        directory = tmp_path_factory.mktemp("table")
        for index, frame in enumerate(frames):
            frame.to_parquet(directory / f"{index}.parquet", index=False, coerce_timestamps="us")
        return cluster[0].read.parquet(str(directory))

    return distribute


@pytest.fixture(scope="module")
def table(distribute):
    frame = X.assign(status=Y)
    return distribute(frame[:6000], frame[6000:])


def fit(api, table, **parameters):
    return api.SparkHogwildClassifier(featuresCols=list(X), labelCol="status", **SETTINGS | parameters).fit(table)


def test_a_mixed_table_sorted_by_label_trains_and_predicts_on_the_executors(api, nodes, distribute):
    frame = X.assign(status=Y).sort_values("status")
    model = fit(api, distribute(frame[:3000], frame[3000:]), threshold=0.49, pos_label="leaves")
    assert len(nodes.list_started()) == EXECUTORS
    local = model.to_sklearn()
    assert np.array_equal(local.predict(X) == "leaves", local.predict_proba(X)[:, 0] > 0.49)
    assert_as_good_as_one_machine(local)

    new = NEW_X[:300].assign(**{"row.id": range(300)})
    rows = sorted(model.transform(distribute(new[:100], new[100:])).collect(), key=lambda row: row["row.id"])
    assert [row.prediction for row in rows] == local.predict(new).tolist()
    np.testing.assert_allclose([row.probability.toArray() for row in rows], local.predict_proba(new))
    np.testing.assert_allclose([row.rawPrediction[1] for row in rows], local.decision_function(new))


@pytest.mark.parametrize("tags", [["art", "law", "tax"], [3, 7, 11]], ids=["names", "numbers"])
def test_arrays_of_labels_are_tags(api, nodes, distribute, tmp_path, tags):
    marks = np.random.default_rng(0).integers(0, 2, (400, 3))
    frame = pd.DataFrame(marks * 1.0, columns=["a", "b", "c"]).assign(label=[np.compress(row, tags) for row in marks])
    table = distribute(frame[:200], frame[200:])
    api.SparkHogwildClassifier(featuresCols=["a", "b", "c"]).fit(table).save(str(tmp_path / "model"))

    for row in api.SparkHogwildClassifierModel.load(str(tmp_path / "model")).transform(table).collect():
        assert row.prediction == row.label
        assert row.probability.toArray().round().tolist() == [row.a, row.b, row.c]


def test_a_pipeline_with_vectors_is_saved_loaded_and_evaluated(api, nodes, distribute, tmp_path):
    from pyspark.ml import Pipeline, PipelineModel
    from pyspark.ml.evaluation import MulticlassClassificationEvaluator
    from pyspark.ml.feature import VectorAssembler
    from sklearn.metrics import log_loss

    warnings.filterwarnings("ignore", "class_weight inflates")
    # The assembler makes a sparse or a dense vector of each row, whichever is smaller.
    random = np.random.default_rng(0)
    matrix = random.normal(size=(9000, 8)) * (random.random((9000, 8)) < 0.5)
    y = (matrix[:, :3] + random.gumbel(size=(9000, 3))).argmax(axis=1)
    frame = X[:9000][[]].assign(**{f"x{column}": matrix[:, column] for column in range(8)})
    table = distribute(frame.assign(label=y)[:4000], frame.assign(label=y)[4000:])
    classifier = api.SparkHogwildClassifier(**SETTINGS, class_weight={0: 1, 1: 1, 2: 2})
    Pipeline(stages=[VectorAssembler(inputCols=list(frame), outputCol="features"), classifier]).fit(table).save(
        str(tmp_path / "model")
    )
    model = PipelineModel.load(str(tmp_path / "model"))
    local = model.stages[-1].to_sklearn()
    assert local.class_weight == {0: 1, 1: 1, 2: 2}
    assert_as_good_as_one_machine(local, matrix, y, matrix, y)
    loss = MulticlassClassificationEvaluator(metricName="logLoss").evaluate(model.transform(table))
    assert loss == pytest.approx(log_loss(y, local.predict_proba(matrix)), rel=1e-5)


def test_the_regressor_takes_weights_and_an_empty_partition(api, nodes, distribute):
    weights = np.where(SCORE > 0, 5.0, 1.0)
    frame = X.assign(score=SCORE, weight=weights, is_used=True)
    table = distribute(frame, frame.assign(is_used=False)).filter("is_used")
    regressor = api.SparkHogwildRegressor(featuresCols=list(X), labelCol="score", weightCol="weight", **SETTINGS)
    model = regressor.fit(table)
    assert len(nodes.list_started()) == 1
    local = HogwildRegressor(**SETTINGS).fit(X, SCORE, weights)
    assert model.to_sklearn().score(NEW_X, NEW_SCORE) == pytest.approx(local.score(NEW_X, NEW_SCORE), abs=0.002)
    row = model.transform(distribute(NEW_X[:1])).first()
    assert row.prediction == pytest.approx(model.to_sklearn().predict(NEW_X[:1])[0])


@pytest.fixture(scope="module")
def calls(cluster):
    """Returns a DataFrame whose label tells office hours, and its model."""
    frame = cluster[0].range(6000).selectExpr("id as call", "timestamp_seconds(1.6e9 + 4020 * id) as called")
    frame = frame.selectExpr("*", "hour(called) between 9 and 16 as label")
    return frame, pytest.importorskip("hogwild.spark").SparkHogwildClassifier(featuresCols=["called"]).fit(frame)


def test_timestamps_have_the_hours_of_the_session(calls):
    frame, model = calls
    rows = model.transform(frame).selectExpr("unix_seconds(called) as called", "label", "prediction").toPandas()
    rows["called"] = pd.to_datetime(rows["called"], unit="s", utc=True)
    assert rows["prediction"].tolist() == rows["label"].tolist() == model.to_sklearn().predict(rows).tolist()
    with pytest.raises(ValueError, match="without a time zone; expected .*America/Denver"):
        model.to_sklearn().predict(frame.toPandas())


def test_transform_keeps_the_values_of_each_type_beside_nulls(api, spark):
    pairs = {
        "long": ("9007199254740992", "9007199254740993"),
        "int": ("1", "2"),
        "decimal": ("1.25", "2.50"),
        "boolean": ("false", "true"),
        "string": ("'a'", "'b'"),
        "date": ("date'2024-01-01'", "date'2500-01-01'"),
        "instant": ("timestamp'2024-11-03 01:30:00-07:00'", "timestamp'2500-01-01'"),
        "local_time": ("timestamp_ntz'2024-03-10 02:30:00.5'", "timestamp_ntz'2500-01-01'"),
        "duration": ("interval 1 hour", "interval 2 hours"),
    }
    columns = [f"case id % 3 when 0 then {a} when 1 then {b} end as {name}" for name, (a, b) in pairs.items()]
    frame = spark.range(300).selectExpr(*columns, "id % 3 as label")
    regressor = api.SparkHogwildRegressor(featuresCols=list(pairs), column_kinds={"long": "categorical"}, alpha=1e-4)
    rows = regressor.fit(frame).transform(frame).select("label", "prediction").toPandas()
    np.testing.assert_allclose(rows["prediction"], rows["label"], atol=1e-3)


def test_counts_are_predicted_for_their_exposure(spark, api):
    frame = spark.range(600).selectExpr("id % 2 as risk", "id % 5 as years", "(1 + id % 2) * (id % 5) as label")
    regressor = api.SparkHogwildRegressor(
        featuresCols=["risk", "years"], loss="poisson", column_kinds={"years": "exposure"}
    )
    rows = regressor.fit(frame).transform(frame).select("label", "prediction").toPandas()
    np.testing.assert_allclose(rows["prediction"], rows["label"], atol=1e-2)


def test_transform_leaves_the_other_columns_alone(spark, calls, capsys):
    (frame, model), keys = calls, spark.range(5)
    assert len(model.transform(frame).join(keys, frame.call == keys.id).collect()) == 5
    unknown_to_arrow = frame.selectExpr("*", "make_ym_interval(1, 2)", "named_struct('a', 1, 'a', 2)")
    model.transform(unknown_to_arrow).write.format("noop").mode("append").save()
    unread = frame.selectExpr("*", "string(raise_error('it was computed'))")
    assert len(model.transform(unread).select("prediction").collect()) == 6000
    model.transform(frame).explain()
    assert capsys.readouterr().out.count("predict(") == 1


def test_transform_takes_a_stream(spark, calls, tmp_path):
    frame, model = calls
    frame.write.parquet(str(tmp_path / "calls"))
    stream = model.transform(spark.readStream.schema(frame.schema).parquet(str(tmp_path / "calls")))
    stream.writeStream.format("memory").queryName("scored").trigger(availableNow=True).start().awaitTermination()
    assert spark.table("scored").where("prediction = label").count() == 6000


def test_automatic_features_find_a_pair_that_no_partition_shows(api, nodes, distribute):
    frame = X.dropna(subset=["age", "member"])
    frame = frame.assign(status=(frame["age"] > frame["age"].median()) ^ frame["member"] ^ (frame.index % 10 == 0))
    model = fit(api, distribute(frame[frame["member"]], frame[~frame["member"]]), auto_features=True).to_sklearn()
    assert [factor.partition("@")[0] for factor in model.crosses_[0]] == ["age", "member"]
    assert model.score(frame[list(X)], frame["status"]) > 0.87


def test_a_table_may_have_arrays_and_structs(api, nodes, distribute):
    warnings.filterwarnings("ignore", "nested fields are left out")
    documents, quality = make_documents()
    # pandas would round these ids, because some are missing.
    documents["meta"] = [meta | {"site": 2**60 + (meta["lang"] == "de")} for meta in documents["meta"]]
    documents.loc[::50, ["meta", "vector"]] = None
    settings = {"column_kinds": {"meta.site": "categorical"}, "alpha": 1e-3}
    expected = HogwildRegressor(**settings).fit(documents, quality).predict(documents)

    frame = documents.assign(label=quality, row=documents.index)
    table = distribute(frame[:200], frame[200:])
    model = api.SparkHogwildRegressor(featuresCols=list(documents), **settings).fit(table)
    rows = sorted(model.transform(table).select("row", "prediction").collect())
    np.testing.assert_allclose([row.prediction for row in rows], expected, atol=0.05)


def test_invalid_input_raises_plain_errors(api, nodes, table):
    with pytest.raises(ValueError, match="y has missing values.*on the worker "):
        fit(api, table.replace("stays", None, "status"))
    with pytest.raises(ValueError, match="has no column 'label'"):
        api.SparkHogwildClassifier().fit(table)
    with pytest.raises(ValueError, match=r"featuresCols=\['age', .* 'member'\]$"):
        api.SparkHogwildClassifier(labelCol="status").fit(table)
    with pytest.raises(TypeError, match="no parameter 'regParam'"):
        api.SparkHogwildClassifier(regParam=1)
    with pytest.raises(TypeError, match="use the estimators in hogwild.spark"):
        HogwildRegressor().fit(table, [])


def test_the_example_of_the_guide(nodes):
    follow_guide("Spark", nodes.directory)


def test_too_few_slots_raise_an_error(api, nodes, table):
    with pytest.raises(TimeoutError, match="only [12] of 3 training tasks .* too few free slots"):
        fit(api, table.repartition(3), num_workers=3, timeout=6)


def test_an_interrupt_stops_all_nodes(api, nodes, table):
    with nodes.while_training(EXECUTORS, interrupt, rate=2000), pytest.raises(KeyboardInterrupt):
        fit(api, table, max_iter=1000)
    assert nodes.list_running() == []


def test_a_killed_executor_does_not_harm_the_model(api, nodes, table, caplog):
    with nodes.while_training(EXECUTORS, lambda pids: kill_executor(pids[0]), rate=10_000):
        model = fit(api, table)
    assert "was lost, and its task has started again" in caplog.text
    assert_as_good_as_one_machine(model.to_sklearn())
