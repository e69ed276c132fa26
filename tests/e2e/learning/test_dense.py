"""Dense rows: NumPy files, the default run on large arrays, and dense rows in a cluster."""

import io
import platform
import shutil
import subprocess
from pathlib import Path

import pytest

from support import COMPARED_BYTES, ENDLESS, HOGWILD, SGD, hogwild, trained
from support.model_file import read_model

np = pytest.importorskip("numpy")
linear_model = pytest.importorskip("sklearn.linear_model")


def make_embeddings(rows, columns, classes, separation=0.5):
    """Returns correlated float32 rows with a common mean, and their classes. Each size gives one distribution."""
    random = np.random.default_rng(columns)
    centres = separation * random.normal(size=(classes, columns))
    spectrum = np.arange(1, columns + 1) ** -0.5
    mixing = 4 * spectrum[:, None] * np.linalg.qr(random.normal(size=(columns, columns)))[0]
    mean = random.normal(size=columns) / 3
    random = np.random.default_rng(rows)
    y = random.integers(classes, size=rows)
    return ((centres[y] * spectrum**0.5 + random.normal(size=(rows, columns))) @ mixing + mean).astype("f4"), y


def save(swarm, name, *arrays):
    """Writes X, and y and the weights if they are given. Returns the DATA argument that names them."""
    paths = [swarm.directory / f"{name}.{part}.npy" for part in "Xyw"[: len(arrays)]]
    for path, array in zip(paths, arrays):
        np.save(path, array)
    return ",".join(map(str, paths))


# ---- NumPy files ----------------------------------------------------------------------------------------------------


SMALL_X = np.array([[1, 0, 2], [0, 3, 1], [4, 1, 0]])
SMALL_Y = np.array([1, 0, 1])
SMALL_TEXT = "1 1:1 3:2\n0 2:3 3:1\n1 1:4 2:1\n"


def convert(swarm, data, **options):
    hogwild("data", "convert", data, swarm.directory / "rows.svm", **options)
    return (swarm.directory / "rows.svm").read_text()


def test_all_number_types_and_orders_give_the_same_rows(swarm):
    for dtype in "f2 f4 f8 i1 i2 i4 i8 u1 u2 u4 u8 >f2 >f4 >f8 >i2 >i8".split():
        for order in "CF":
            data = save(swarm, "a", SMALL_X.astype(dtype, order), SMALL_Y.astype(dtype)[:, None])
            assert convert(swarm, data) == SMALL_TEXT
    assert convert(swarm, save(swarm, "b", SMALL_X > 1, SMALL_Y > 0)) == "1 3:1\n0 2:1\n1 1:1\n"


def test_every_finite_half_precision_number_is_read_exactly(swarm):
    values = np.arange(2**16, dtype="u2").view("f2")
    values = values[np.isfinite(values) & (values != 0)]
    entries = convert(swarm, save(swarm, "a", values[None, :])).split()
    np.testing.assert_array_equal(np.array([entry.split(":")[1] for entry in entries], "f4"), values)


def test_a_wide_array_in_fortran_order_has_the_rows_of_its_copy(swarm):
    X, y = np.random.default_rng(1).random((601, 3000), np.float32), np.arange(601) % 2
    assert convert(swarm, save(swarm, "f", np.asfortranarray(X), y)) == convert(swarm, save(swarm, "c", X, y))


def test_a_large_array_in_fortran_order_has_the_rows_of_its_copy(swarm):
    X, y = make_embeddings(3000, 100, 3)
    assert convert(swarm, save(swarm, "f", np.asfortranarray(X), y)) == convert(swarm, save(swarm, "c", X, y))


def test_arrays_can_come_from_a_pipe_from_patterns_and_from_names_with_commas(swarm):
    X, y = save(swarm, "a", SMALL_X, SMALL_Y).split(",")
    assert convert(swarm, f"/dev/stdin,{y}", input=Path(X).read_bytes(), text=False) == SMALL_TEXT
    save(swarm, "part1", SMALL_X[:2], SMALL_Y[:2])
    save(swarm, "part2", SMALL_X[2:], SMALL_Y[2:])
    assert convert(swarm, "part*.X.npy,part*.y.npy", cwd=swarm.directory) == SMALL_TEXT
    assert convert(swarm, save(swarm, "a,b", SMALL_X, SMALL_Y)) == SMALL_TEXT
    version_2 = io.BytesIO()
    np.lib.format.write_array(version_2, SMALL_X, version=(2, 0))
    assert convert(swarm, f"{swarm.write('no-extension', version_2.getvalue())},{y}") == SMALL_TEXT


def test_bad_arrays_are_explained(swarm):
    X, y = SMALL_X.astype(float), SMALL_Y
    X_path, y_path = save(swarm, "good", X, y).split(",")
    content = Path(X_path).read_bytes()
    np.savez(swarm.directory / "both.npz", X=X, y=y)
    for data, message in [
        (X_path, f"no labels; add the label file after a comma: {X_path},y.npy"),
        (f"{y_path},{X_path}", "has shape (3,); expected (rows, columns)"),
        (f"{X_path},missing.npy", "missing.npy: cannot be opened"),
        (f"missing.npy,{y_path}", "missing.npy: cannot be opened"),
        (save(swarm, "short", X, y[:2]), "has shape (2,); expected (3,), one number for each row"),
        (save(swarm, "hot", X, np.eye(3)), "has shape (3, 3); expected (3,)"),
        (save(swarm, "images", np.ones((3, 2, 2)), y), "X.reshape(len(X), -1)"),
        (save(swarm, "names", X, np.array(["a", "b", "a"])), "numpy.unique(y, return_inverse=True)"),
        (save(swarm, "complex", X + 1j, y), "the elements are not plain numbers"),
        (save(swarm, "objects", X.astype(object), y), "the elements are not plain numbers"),
        (save(swarm, "nan", np.where(X == 3, np.nan, X), y), "the value at [1, 1] is NaN"),
        (save(swarm, "huge", np.where(X == 4, 1e300, X), y), "the value at [2, 0] is infinite or too large"),
        (save(swarm, "unlabelled", X, [1, np.nan, 0]), ":2:1: the row has no label"),
        (save(swarm, "negative", X, y, [1, -1, 1]), "the row has weight -1"),
        (save(swarm, "empty", X[:0], y[:0]), "no rows"),
        (f"{swarm.write('cut.npy', content[:-1])},{y_path}", "does not match the shape (3, 3)"),
        (f"{swarm.write('text.npy', SMALL_TEXT)},{y_path}", "is not a NumPy array"),
        (swarm.directory / "both.npz", "an archive of NumPy arrays"),
    ]:
        assert message in hogwild("train", data, code=3).stderr
    for piped, message in (content[:-1], b"expected a complete array"), (content * 2, b"expected only one array"):
        assert message in hogwild("train", "--train", f"-,{y_path}", input=piped, text=False, code=3).stderr
    assert f"after a comma: {X_path},y.npy" in hogwild("train", X_path, "--label", y_path, code=2).stderr
    assert "same file" in hogwild("train", f"{X_path},{y_path}", "--report", y_path, code=2).stderr


def test_arrays_give_the_model_and_the_predictions_of_the_same_rows_as_text(swarm):
    X, y = make_embeddings(600, 40, 3)
    arrays, text = save(swarm, "a", np.maximum(X, 0), y, 1 + y), swarm.directory / "rows.svm"
    hogwild("data", "convert", save(swarm, "unweighted", np.maximum(X, 0), y), text)
    np.savetxt(f"{text}.weight", 1 + y)
    models = [swarm.directory / name for name in ("arrays.model", "text.model")]
    for data, model in zip((arrays, text), models):
        hogwild("train", data, "--loss", "logistic", "--seed", 1, "--threads", 1, "--model", model)
    assert read_model(models[0]) == read_model(models[1]) | {"array_columns": 40}
    dense, sparse = (
        hogwild("predict", "--model", models[0], "--data", data, "--scores").stdout.replace(":", " ")
        for data in (arrays.split(",")[0], text)
    )
    np.testing.assert_allclose(np.loadtxt(io.StringIO(dense)), np.loadtxt(io.StringIO(sparse)), rtol=1e-5)


# ---- Large arrays ---------------------------------------------------------------------------------------------------
# These arrays are just large enough for the approximate refinement.


@pytest.mark.parametrize(("classes", "rows", "columns"), [(2, 9000, 600), (10, 4000, 150)])
@pytest.mark.slow
def test_the_default_run_is_as_accurate_as_the_best_of_several_strengths(swarm, classes, rows, columns):
    (X, y), test = make_embeddings(rows, columns, classes, 0.3), make_embeddings(20_000, columns, classes, 0.3)
    mean, deviation = X.mean(axis=0), X.std(axis=0)
    peers = [linear_model.LogisticRegression(alpha=1 / C).fit((X - mean) / deviation, y) for C in (1, 0.03, 0.003)]
    best = max(peer.score((test[0] - mean) / deviation, test[1]) for peer in peers)
    data = [save(swarm, "train", X, y), "--test", save(swarm, "test", *test), "--seed", 1, "--threads", 1]
    report = trained(*data)
    assert report["settings"]["loss"] == "logistic"
    # The search takes more passes if they are cheap, so limit the multiplications: those of 20 costly passes.
    pass_cost = 2 * X.size * (classes if classes > 2 else 1)
    assert report["result"]["exact_passes"] * pass_cost < 20 * 3e7  # see measure_relative_cost()
    assert report["result"]["test_accuracy"] > best - 0.003
    for loss in "hinge", "squared-hinge":
        assert trained(*data, "--loss", loss)["result"]["test_accuracy"] > best - 0.015


@pytest.mark.slow
def test_more_weights_than_rows_are_not_regularized_too_strongly(swarm):
    (X, y), test = make_embeddings(4000, 200, 50, 0.45), make_embeddings(30_000, 200, 50, 0.45)
    data = [save(swarm, "train", X, y), "--test", save(swarm, "test", *test), "--seed", 1, "--threads", 1]
    report = trained(*data)
    others = [trained(*data, "--lambda", factor * report["settings"]["lambda"]) for factor in (0.4, 2.5)]
    assert report["result"]["test_accuracy"] > max(other["result"]["test_accuracy"] for other in others) - 0.004


@pytest.mark.slow
def test_a_weighted_regression_has_the_objective_of_the_normal_equations(swarm):
    X, _ = make_embeddings(9000, 600, 2)
    random = np.random.default_rng(1)
    y = 1000 + X @ random.normal(size=600) + 5 * random.normal(size=9000)
    data = save(swarm, "train", X, y, weights := random.uniform(0.5, 1.5, 9000))
    residuals = y - linear_model.LinearRegression().fit(X.astype(float), y, weights).predict(X)
    report = trained(data, "--lambda", 1e-9)
    assert report["settings"]["loss"] == "squared"
    assert report["result"]["objective"] / np.average(residuals**2 / 2, weights=weights) == pytest.approx(1, abs=1e-3)


# ---- Dense clusters -------------------------------------------------------------------------------------------------


SETTINGS = ("--loss", "logistic", "--lambda", 1e-2)


@pytest.fixture(scope="module")
def embeddings():
    X, y = make_embeddings(4000, 150, 10)
    X[:, ::3] = np.maximum(X[:, ::3], 0)  # so that the order by frequency is not that of the columns
    return X, y


@pytest.fixture
def train(swarm, embeddings):
    return save(swarm, "train", *embeddings)


def assert_matches_one_node(swarm, nodes, alone):
    result = swarm.assert_same_result(nodes, accuracy=alone["result"]["test_accuracy"] - 0.02)["result"]
    assert result["test_loss"] == pytest.approx(alone["result"]["test_loss"], rel=0.02)


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_both_modes_end_with_the_model_of_one_node(swarm, train, mode):
    data = ("--train", train, "--test", train)
    assert_matches_one_node(
        swarm, swarm.start_swarm(2, "--mode", mode, *SETTINGS, data=data), trained(*data, *SETTINGS)
    )


@pytest.mark.slow
def test_shards_and_split_text_end_with_the_model_of_one_node(swarm, embeddings, train):
    X, y = embeddings
    options = ["--test", train, *SETTINGS, *SGD, "--epochs", 100]
    alone = trained(train, *options)
    options += ["--mode", "sync", "--broadcast-interval", "500i", "--seed", 1]

    shards = [save(swarm, f"shard{i}", X[i::2], y[i::2]) for i in range(2)]
    assert_matches_one_node(swarm, swarm.start_together(*(["--shard", "--train", s, *options] for s in shards)), alone)

    text = swarm.directory / "rows.svm"
    hogwild("data", "convert", train, text)
    assert_matches_one_node(swarm, swarm.start_swarm(2, "--split", *options, data=("--train", text)), alone)


@pytest.mark.parametrize(("dtype", "order"), [("f4", "C"), (">f8", "C"), ("f4", "F")])
def test_split_divides_a_sorted_array_and_gives_the_model_of_train(swarm, dtype, order):
    X, y = make_embeddings(30_000, 40, 3)
    data = save(swarm, "sorted", X[y.argsort()].astype(dtype, order), np.sort(y))
    nodes = swarm.start_swarm(3, "--split", "--lambda", 1e-3, "--on-finish", "serve", data=("--train", data))
    for node in nodes:
        assert node.await_finished()["run"]["rows"] == len(X)
        read_bytes = int(Path(f"/proc/{node.process.pid}/io").read_text().split()[1])
        assert read_bytes - COMPARED_BYTES < 0.7 * X.astype(dtype).nbytes
    nodes[0].await_log("event=result ")
    expected = trained(data, "--lambda", 1e-3)["result"]["objective"]
    assert nodes[0].report()["result"]["objective"] == pytest.approx(expected, rel=1e-4)


def test_split_names_the_position_of_an_invalid_value_in_the_whole_array(swarm):
    X, y = make_embeddings(3000, 40, 2)
    X[2500, 7] = np.inf
    swarm.launch("node", "--split", "--train", save(swarm, "bad", X, y)).assert_ends(3, r"value at \[2500, 7\]")


def test_a_joiner_without_data_downloads_dense_rows_and_trains(swarm, train):
    donor = swarm.start("donor", "--train", train, "--test", "10%", *ENDLESS)
    joiner = swarm.start("joiner", "--join", donor.gossip)
    joiner.await_own_updates()
    donor.stop_run()
    swarm.assert_same_result([donor, joiner], accuracy=None)


@pytest.mark.skipif(platform.machine() != "x86_64" or not shutil.which("nm"), reason="needs x86-64 and nm")
def test_the_avx2_products_share_no_function_with_the_rest_of_the_program():
    """The linker could choose the AVX2 copy of a shared inline function, and the program would crash on older CPUs."""
    library = Path(HOGWILD).resolve().parents[1] / "sgd/learn/libhogwild_sgd_dense_avx2.a"
    if not library.exists():
        pytest.skip("the program is not in its build directory")
    listing = subprocess.run(
        ["nm", "--defined-only", "--extern-only", library], capture_output=True, text=True, check=True
    )
    functions = [line.split()[2] for line in listing.stdout.splitlines() if line.split()[1:2] in (["T"], ["W"])]
    assert functions
    assert [name for name in functions if "EigenFor_kAvx2DenseKernels" not in name] == []
