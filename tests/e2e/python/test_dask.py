"""The estimators on a Dask cluster with three worker processes."""

import gc
import glob
import importlib
import os
import pickle
import warnings

import pytest
from customers import make_documents, np, pd
from engines import (
    NEW_SCORE,
    NEW_X,
    NEW_Y,
    SCORE,
    SETTINGS,
    Nodes,
    X,
    Y,
    assert_as_good_as_one_machine,
    follow_guide,
    get_parent,
    interrupt,
    kill,
)
from scipy import sparse

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning
from support import LIMIT_SECONDS, hogwild, wait_until

pytestmark = pytest.mark.filterwarnings(
    "error::hogwild.HogwildWarning", "ignore:the labels are predicted almost", "ignore:.* they are clamped"
)
engines = pytest.mark.engines

WORKERS = 3


# All tiers collect this file, so Dask is imported only when a test runs.
@pytest.fixture(scope="module")
def dd():
    return pytest.importorskip("dask.dataframe")


@pytest.fixture(scope="module")
def da():
    return pytest.importorskip("dask.array")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    dask, distributed = pytest.importorskip("dask"), pytest.importorskip("distributed")
    nodes = Nodes(tmp_path_factory.mktemp("dask"))
    options = {"local_directory": nodes.directory, "env": {"PATH": f"{nodes.directory}:{os.environ['PATH']}"}}
    # A local cluster gives up a worker that is down at this time after its death, even if it was back in between and
    # another test has just killed it again. The default is 15 seconds.
    with (
        dask.config.set({"distributed.deploy.lost-worker-timeout": "1 day"}),
        distributed.Client(n_workers=WORKERS, threads_per_worker=1, dashboard_address=None, **options) as client,
    ):
        yield client, nodes


@pytest.fixture
def client(cluster):
    return cluster[0]


@pytest.fixture
def nodes(cluster):
    """Yields the nodes of a test, and checks that it leaves no process, file or task behind."""
    client, nodes = cluster
    client.wait_for_workers(WORKERS, timeout=LIMIT_SECONDS)
    # On a new worker, these imports could take longer than a test's timeout.
    client.run(lambda: importlib.import_module("hogwild._cluster.dask_engine").__name__)
    nodes.reset()
    yield nodes
    wait_until(lambda: not nodes.list_running(), "the nodes have ended")  # that of a killed worker ends by itself
    files = client.run(lambda dask_worker: glob.glob(f"{dask_worker.local_directory}/hogwild-*"))
    assert not any(files.values())
    wait_until(lambda: not any(client.processing().values()), "the tasks have ended")


@pytest.fixture
def distribute(client, dd):
    """Returns a function that makes a DataFrame of pandas frames, and puts them on the workers in turn."""

    def distribute(*frames):
        workers = sorted(client.nthreads())
        placements = [{"workers": [workers[i % WORKERS]], "allow_other_workers": True} for i in range(len(frames))]
        futures = [
            client.submit(pd.DataFrame.copy, frame, pure=False, **placement)
            for frame, placement in zip(frames, placements)
        ]
        return dd.from_delayed(futures, meta=frames[0][:0], verify_meta=False)

    return distribute


def cut(frame, *ends):
    return [frame[start:end] for start, end in zip([0, *ends], [*ends, len(frame)])]


@pytest.fixture
def table(distribute):
    return distribute(*cut(X.assign(status=Y), 2000, 4000, 6000, 8000, 10_000))


def fit(table, **parameters):
    return HogwildClassifier(**SETTINGS | parameters).fit(table.drop(columns="status"), table["status"])


@engines
def test_a_mixed_table_trains_on_all_workers_and_predicts_on_them(nodes, table, dd):
    model = fit(table)
    assert len(nodes.list_started()) == WORKERS
    assert_as_good_as_one_machine(model)
    assert model.feature_names_in_.tolist() == list(X.columns)
    assert pickle.loads(pickle.dumps(model)).get_weights()["review:great"] > 0

    new = dd.from_map(pd.DataFrame.copy, cut(NEW_X.assign(status=NEW_Y), 1000, 1000))
    predictions = model.predict(new).compute()
    assert (predictions.tolist(), predictions.index.tolist()) == (model.predict(NEW_X).tolist(), list(NEW_X.index))
    np.testing.assert_array_equal(model.predict_proba(new).compute(), model.predict_proba(NEW_X))
    assert model.score(new, new["status"]) == pytest.approx(model.score(NEW_X, NEW_Y))


@engines
def test_categories_outside_the_sample_are_listed_and_curves_are_learnt(nodes, distribute):
    rows = np.arange(60_000)
    codes = np.where(rows % 100 == 0, rows, 1)
    frame = pd.DataFrame({"code": codes, "shop": [f"s{code}" for code in codes], "x": rows % 7})
    table = distribute(*cut(frame.assign(y=(frame["x"] - 3.0) ** 2 + np.sin(rows)), 20_000, 40_000))
    model = HogwildRegressor(splines=True, column_kinds={"code": "categorical"})
    model.fit(table.drop(columns="y"), table["y"])
    assert model.categories_ == {name: sorted(set(map(str, frame[name]))) for name in ("code", "shop")}
    np.testing.assert_allclose(model.predict(frame[1:8]), [4, 1, 0, 1, 4, 9, 9], atol=0.1)


@engines
def test_automatic_features_find_a_pair_that_no_partition_shows(nodes, distribute):
    rows = np.arange(6000)
    frame = pd.DataFrame({"hour": rows % 24, "shop": np.where(rows < 1000, "north", "south")})
    signal = 9 * (frame["hour"] == np.where(rows < 1000, 8, 15))
    table = distribute(*cut(frame.assign(y=signal + np.sin(rows)), 1000, 3000))
    model = HogwildRegressor(auto_features=True).fit(table.drop(columns="y"), table["y"])
    assert model.crosses_ == [("hour@24", "shop")]
    np.testing.assert_allclose(model.predict(frame), signal, atol=0.2)


@engines
@pytest.mark.parametrize("as_matrix", [False, True], ids=["table", "matrix"])
def test_lists_are_tags_even_if_only_one_partition_has_several(nodes, distribute, as_matrix):
    dask = pytest.importorskip("dask")
    marks = np.array([[0, 0], [1, 0], [0, 1]] * 200 + [[1, 1]] * 100)
    frame = pd.DataFrame(marks * 1.0, columns=["a", "b"]).assign(y=[np.compress(row, ["art", "law"]) for row in marks])
    with dask.config.set({"dataframe.convert-string": False}):
        table = distribute(*cut(frame, 300, 600))
        features = table[["a", "b"]].to_dask_array() if as_matrix else table[["a", "b"]]
        model = HogwildClassifier(random_state=0).fit(features, table["y"])
        assert model.classes_.tolist() == ["art", "law"]
        assert np.array_equal(model.predict(features).compute(), marks)
        assert model.score(features, table["y"]) == 1


@engines
def test_a_threshold_applies_to_the_positive_class_and_a_guess_is_saved_as_one(nodes, table, tmp_path):
    features, y = table.drop(columns="status"), table["status"]
    with pytest.raises(ValueError, match="add pos_label='leaves' or pos_label='stays'"):
        HogwildClassifier(**SETTINGS, threshold=0.2).fit(features, y)

    model = HogwildClassifier(**SETTINGS, threshold=0.2, pos_label="leaves").fit(features, y)
    assert np.array_equal(model.predict(X) == "leaves", model.predict_proba(X)[:, 0] > 0.2)
    HogwildClassifier(**SETTINGS).fit(features, y).save(tmp_path / "guessed.model")
    assert "(guessed)" in hogwild("info", tmp_path / "guessed.model").stdout


@engines
def test_sorted_skewed_and_empty_partitions_and_a_class_in_one_of_them(nodes, distribute):
    def classify(score):
        return pd.cut(score, [-np.inf, 0, 4, np.inf], labels=["low", "middle", "top"]).astype(str)

    frame = X.assign(status=classify(SCORE)).sort_values("status")
    parts = cut(frame, 0, 500, 9000, 9000, 9000)
    assert [set(part["status"]) for part in parts] == [
        set(),
        {"low"},
        {"low", "middle"},
        set(),
        set(),
        {"middle", "top"},
    ]
    model = fit(distribute(*parts[:4], parts[5]))
    assert len(nodes.list_started()) == WORKERS - 1
    assert_as_good_as_one_machine(model, y=classify(SCORE), new_y=classify(NEW_SCORE))


@engines
def test_equal_partitions_all_count(nodes, distribute):
    part = X[:3000].assign(status=Y)
    model = fit(distribute(part, part, part))
    assert_as_good_as_one_machine(model, pd.concat([X[:3000]] * 3), pd.concat([Y[:3000]] * 3))


@engines
def test_a_column_counts_although_the_sample_misses_its_values(nodes, distribute):
    count = 600_000
    frame = pd.DataFrame({"flag": np.zeros(count), "note": pd.Series([None] * count, dtype=object), "y": 0.0})
    frame.loc[count - 1, ["flag", "y"]] = 1, 100
    frame.loc[count - 2, ["note", "y"]] = "rare", -100
    table = distribute(*cut(frame, 200_000, 400_000))
    with pytest.warns(HogwildWarning, match='"y" has an extreme value'):
        weights = HogwildRegressor(max_iter=2).fit(table[["flag", "note"]], table["y"]).get_weights()
    assert weights["flag"] > 0 > weights["note=rare"]


@engines
def test_weights_of_rows_and_of_classes_apply_across_workers(nodes, distribute):
    warnings.filterwarnings("ignore", "class_weight inflates")
    weights = pd.Series(np.where(X.index < 4000, 0, np.where(Y == "leaves", 3, 0.5)))
    table = distribute(*cut(X.assign(status=Y, weight=weights), 4000, 8000))
    for class_weight, new_weights in [(None, np.where(NEW_Y == "leaves", 3, 0.5)), ("balanced", None)]:
        model = HogwildClassifier(**SETTINGS, class_weight=class_weight)
        model.fit(table[list(X.columns)], table["status"], sample_weight=table["weight"])
        assert_as_good_as_one_machine(model, weights=weights, new_weights=new_weights)


@engines
def test_counts_with_an_exposure_give_the_model_of_one_machine(nodes, distribute):
    frame = pd.DataFrame({"risk": SCORE / SCORE.std(), "years": np.arange(len(SCORE)) % 4})
    claims = np.random.default_rng(0).poisson(frame["years"] * np.exp(frame["risk"] / 2))
    table = distribute(*cut(frame.assign(claims=claims).sort_values("claims"), 4000, 8000))
    model = HogwildRegressor("poisson", column_kinds={"years": "exposure"})
    expected = model.fit(frame, claims).predict(frame)
    np.testing.assert_allclose(model.fit(table[list(frame)], table["claims"]).predict(frame), expected, rtol=1e-3)


@engines
def test_the_regressor_trains_on_rows_sorted_by_a_large_target(nodes, distribute):
    table = distribute(*cut(X.assign(score=SCORE + 1e9).sort_values("score"), 4000, 8000))
    features = table.drop(columns="score")
    model, local = HogwildRegressor(**SETTINGS).fit(features, table["score"]), HogwildRegressor(**SETTINGS)
    local.fit(X, SCORE + 1e9)
    assert model.score(NEW_X, NEW_SCORE + 1e9) == pytest.approx(local.score(NEW_X, NEW_SCORE + 1e9), abs=0.002)
    assert model.score(features, table["score"]) == pytest.approx(model.score(X, SCORE + 1e9))


@engines
@pytest.mark.parametrize("convert", [np.asarray, sparse.csr_matrix])
def test_arrays_train_and_predict(nodes, da, convert):
    random = np.random.default_rng(0)
    matrix = random.normal(size=(15_000, 6)) * [1, 1, 100, 0.01, 1, 1]
    y = (matrix[:, :3] / [1, 1, 100] + random.gumbel(size=(15_000, 3))).argmax(axis=1)
    array = da.from_array(matrix, chunks=(2000, 4)).rechunk({1: -1}).map_blocks(convert).persist()
    model = HogwildClassifier(**SETTINGS).fit(array, da.from_array(y, chunks=700))
    assert_as_good_as_one_machine(model, matrix, y, matrix, y)
    np.testing.assert_array_equal(model.predict(array).compute(), model.predict(matrix))
    assert model.predict_proba(array).shape == (15_000, 3)
    assert model.score(array, y) == pytest.approx(model.score(matrix, y))


@engines
@pytest.mark.parametrize("kind", ["frame", "persisted frame", "array"])
def test_collections_of_futures_give_the_predictions_of_local_data(nodes, distribute, kind):
    frame = pd.DataFrame(np.random.default_rng(0).normal(size=(300, 2)), columns=["a", "b"])
    frame["y"] = (frame > 0).sum(axis=1)
    table = distribute(*cut(frame, 0, 100, 100))
    if kind == "persisted frame":
        table = table.persist()
    features, y, local = table[["a", "b"]], table["y"], frame[["a", "b"]]
    if kind == "array":  # its chunks have unknown sizes
        features, y, local = features.to_dask_array(), y.to_dask_array(), local.to_numpy()

    model = HogwildClassifier(alpha=0.01).fit(local, frame["y"])
    for method in [model.predict, model.predict_proba, model.predict_log_proba, model.decision_function]:
        np.testing.assert_allclose(method(features).compute(), method(local))
    assert model.score(features, y) == pytest.approx(model.score(local, frame["y"]))


@engines
def test_lazy_probabilities_outlive_a_frame_of_futures(client, nodes, distribute):
    model = HogwildClassifier(**SETTINGS).fit(X, Y)
    probabilities = model.predict_proba(distribute(*cut(NEW_X, 1000)))[:, 1]
    gc.collect()
    client.submit(int, pure=False).result()  # by now the scheduler knows of all released futures
    np.testing.assert_array_equal(probabilities.compute(), model.predict_proba(NEW_X)[:, 1])


@engines
@pytest.mark.parametrize("ignore_index", [False, True])
def test_the_rows_of_x_and_y_stay_together_after_a_shuffle(nodes, table, ignore_index):
    assert_as_good_as_one_machine(fit(table.shuffle("zip", ignore_index=ignore_index)))


@engines
def test_y_and_the_weights_are_aligned_by_their_index_or_refused(nodes, dd):
    weights = pd.Series(np.where(Y == "leaves", 3, 0.5))
    features, y = dd.from_pandas(X, npartitions=4), dd.from_pandas(Y, npartitions=4).sample(frac=1, random_state=0)
    model = HogwildClassifier(**SETTINGS).fit(features, y, dd.from_pandas(weights, npartitions=3))
    assert_as_good_as_one_machine(model, weights=weights)
    assert model.score(features, y) == pytest.approx(model.score(X, Y))
    repeated = dd.from_pandas(X.assign(status=Y).set_index(X.index // 2), npartitions=4)
    assert model.score(repeated, repeated["status"]) == pytest.approx(model.score(X, Y))
    with pytest.raises(ValueError, match="and a different index"):
        model.score(repeated, repeated["status"].sample(frac=1, random_state=0))


@engines
def test_only_the_columns_in_use_are_read(nodes, dd):
    frame = X[["age", "plan", "member"]].assign(status=Y, photo=0)

    def read(part, columns=None):
        assert "photo" not in columns
        return frame[part::2][columns]

    table = dd.from_map(read, [0, 1], meta=frame[:0])
    model = fit(table, column_kinds={"photo": "ignored"})
    assert model.predict(table).compute().sort_index().tolist() == model.predict(frame).tolist()
    assert model.predict_proba(table).compute().shape == (len(X), 2)
    assert model.score(table, table["status"]) == pytest.approx(model.score(frame, Y))


@engines
def test_warnings_reach_the_client(nodes, table, recwarn):
    with pytest.warns(HogwildWarning, match=r'mainly from (column )?"outcome"\. '):
        model = fit(table.assign(outcome=table["status"]))
    model.predict(table.partitions[0].assign(outcome="new")).compute()
    expected = 'such as "new" (on the worker tcp:'
    wait_until(lambda: any(expected in str(each.message) for each in recwarn), "the warning has arrived")


@engines
def test_an_array_may_have_missing_values_in_one_block(nodes, da):
    matrix = X[["age", "member"]].to_numpy(float)
    rows = np.vstack([np.nan_to_num(matrix[:8000], nan=40), matrix[8000:]])
    model = HogwildClassifier(**SETTINGS).fit(da.from_array(rows, chunks=4000), (SCORE > 0).to_numpy())
    assert_as_good_as_one_machine(model, rows, SCORE > 0, matrix, SCORE > 0)


@engines
def test_invalid_input_raises_the_errors_of_a_local_fit(nodes, table, distribute):
    features, y = table.drop(columns="status"), table["status"]
    with pytest.raises(ValueError, match="'age' of X contains infinity"):
        fit(distribute(X.assign(status=Y), X.assign(status=Y, age=np.inf)))
    with pytest.raises(ValueError, match="only 1 class"):
        fit(table[y == "stays"])
    with pytest.raises(ValueError, match="X has no rows"):
        fit(table[y == "neither"])
    with pytest.raises(ValueError, match="a partition of X has 2000 rows, but the corresponding partition of y has"):
        HogwildClassifier().fit(features, y[y == "stays"])
    with pytest.raises(ValueError, match="column_kinds names 'height'"):
        fit(table, column_kinds={"height": "numeric"})
    with pytest.raises(TypeError, match=r"pass X.compute\(\)"):
        HogwildClassifier().partial_fit(features, y)


@engines
def test_partitions_may_have_embeddings_and_dicts_with_different_keys(nodes, distribute):
    warnings.filterwarnings("ignore", "nested fields are left out")
    documents, quality = make_documents()
    documents["meta"] = [None] * 100 + [{"other": 1}] * 100 + list(documents["meta"][200:])
    settings = {"column_kinds": {"meta.lang": "categorical"}, "alpha": 1e-3}
    expected = HogwildRegressor(**settings).fit(documents, quality).predict(documents)

    with pytest.importorskip("dask").config.set({"dataframe.convert-string": False}):
        table = distribute(*cut(documents.assign(quality=quality), 100, 200))
        model = HogwildRegressor(**settings).fit(table[list(documents)], table["quality"])
        np.testing.assert_allclose(model.predict(table).compute(), expected, atol=0.05)


@engines
def test_an_interrupt_stops_all_nodes(nodes, table):
    with nodes.while_training(WORKERS, interrupt, rate=2000), pytest.raises(KeyboardInterrupt):
        fit(table, max_iter=1000)
    assert nodes.list_running() == []


@engines
@pytest.mark.smoke
def test_a_killed_worker_does_not_harm_the_model(nodes, table, caplog):
    with nodes.while_training(WORKERS, lambda pids: kill(get_parent(pids[0])), rate=8000):
        model = fit(table)
    assert "was lost, and its task has started again" in caplog.text
    assert_as_good_as_one_machine(model)


@pytest.mark.long
def test_the_shard_of_a_killed_worker_joins_a_long_run_again(nodes, table, caplog):
    with nodes.while_training(WORKERS, lambda pids: kill(get_parent(pids[0])), rate=2000):
        model = fit(table, max_iter=80)
    assert (len(nodes.list_started()), "training starts again" in caplog.text) == (WORKERS + 1, False)
    assert_as_good_as_one_machine(model)


@engines
def test_a_shard_that_stays_missing_raises_an_error(nodes, distribute):
    from distributed import Event

    may_compute = Event()
    may_compute.set()

    def compute_if_allowed(frame):
        may_compute.wait()
        return frame

    def lose_worker(pids):
        may_compute.clear()
        kill(get_parent(pids[0]))

    frames = cut(X.assign(status=Y), 4000, 8000)
    table = distribute(*frames).map_partitions(compute_if_allowed, meta=frames[0][:0])
    try:
        with nodes.while_training(WORKERS, lose_worker), pytest.raises(TimeoutError, match="shard . of 3 is lost"):
            fit(table, timeout=8)
    finally:
        may_compute.set()


@engines
def test_the_example_of_the_guide(client, nodes, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("dask.distributed.Client", lambda: client)  # saves the start of another cluster
    follow_guide("Dask", tmp_path)
