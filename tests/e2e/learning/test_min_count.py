"""--min-count gives the model of a file from which the rare features were removed, in each format and on each route."""

import numpy as np
import pytest

from support import hogwild, trained
from support.model_file import read_model

# The refinement solves this job precisely, so the weights of different routes can be compared.
JOB = "--loss", "squared", "--lambda", 0.01
DROP = "--min-count", 2


def draw_rows(rows=400, columns=300):
    """Returns targets, and a matrix of indicators of which most occur in very few rows."""
    rng = np.random.default_rng(1)
    x = rng.random((rows, columns)) < 0.7 / np.arange(1, columns + 1)
    return (x @ rng.normal(size=columns) + rng.normal(size=rows)).round(3), x.astype(np.float32)


Y, X = draw_rows()


def format_rows(x):
    return [f"{y} {' '.join(f'{j + 1}:1' for j in np.flatnonzero(row))}\n" for y, row in zip(Y, x)]


def read_weights(path):
    """Returns the weights of a model file by one-based feature."""
    fields = read_model(path)
    return {feature + 1: weight for feature, weight in zip(fields["features"], fields["weights"])}


def train(swarm, *arguments):
    """Trains the file `model`, and returns its weights."""
    hogwild("train", *arguments, *JOB, "--model", swarm.directory / "model")
    return read_weights(swarm.directory / "model")


def await_weights(swarm, nodes):
    swarm.assert_same_result(nodes, accuracy=None)
    return read_weights(nodes[0].out / "model.bin")


@pytest.fixture
def rows(swarm):
    return swarm.write("rows.svm", format_rows(X))


@pytest.fixture
def reduced(swarm):
    return swarm.write("reduced.svm", format_rows(X * (X.sum(axis=0) >= 2)))


@pytest.fixture
def expected(swarm, reduced):
    return pytest.approx(train(swarm, reduced), abs=1e-4)


def test_all_formats_give_the_model_of_the_reduced_file(swarm, rows, expected):
    x, y, table, row_file = (swarm.directory / name for name in ("x.npy", "y.npy", "rows.csv", "rows.hwd"))
    np.save(x, X)
    np.save(y, Y)
    np.savetxt(table, np.column_stack([X, Y]), "%g", delimiter=",")
    hogwild("data", "convert", rows, row_file)

    assert train(swarm, rows) != expected
    for source in rows, row_file, f"{x},{y}":
        assert train(swarm, source, *DROP) == expected

    # The weights of a table are in the units of its recipe.
    assert train(swarm, table, "--header=false", "--label", "last", *DROP).keys() == expected.expected.keys()


def test_a_dropped_word_is_predicted_like_an_unknown_word(swarm):
    texts = swarm.write("texts.csv", "text,label\ngood film,3\ngood superb,5\nbad film,1\nbad plot,0\n")
    assert len(train(swarm, texts, "--columns", "text=text", *DROP)) == 3

    queries = swarm.write("queries.csv", "text\ngood superb\ngood unheard\n")
    *_, dropped, unknown = hogwild("predict", swarm.directory / "model", queries).stdout.splitlines()
    assert dropped == unknown


def test_the_defaults_and_the_test_loss_are_those_of_the_reduced_file(rows, reduced):
    options = "--test", rows, "--loss", "squared"
    actual, wanted = trained(rows, *options, *DROP), trained(reduced, *options)
    assert actual["train"]["nonzeros"] == wanted["train"]["nonzeros"]
    assert actual["result"]["test_loss"] == pytest.approx(wanted["result"]["test_loss"], rel=1e-3)


@pytest.mark.parametrize("empty_rows", [0, 50], ids=["dense", "sparse"])
def test_zeros_and_rows_without_weight_do_not_count_and_a_heavy_row_counts_once(swarm, empty_rows):
    rows = swarm.write("rows.svm", "1 1:1 2:1 3:1 4:0\n5 1:2 2:0 3:0 4:1\n2 1:1 2:0 3:1 4:0\n" + "0\n" * empty_rows)
    swarm.write("rows.svm.weight", "1\n9\n0\n" + "1\n" * empty_rows)
    assert list(train(swarm, rows, *DROP)) == [1]


@pytest.mark.parametrize("route", ["replicated", "download", "split", "shard"])
def test_nodes_get_the_model_of_the_reduced_file(swarm, rows, expected, route):
    halves = [swarm.write(f"part-{i}.svm", format_rows(X)[i::2]) for i in range(2)]
    first, joiner = {
        "replicated": [["--train", rows]] * 2,
        "download": [["--train", rows], []],
        "split": [["--split", "--train", swarm.directory / "part-*.svm"]] * 2,
        "shard": [["--shard", "--train", half] for half in halves],
    }[route]
    assert await_weights(swarm, swarm.start_together([*first, *JOB, *DROP], joiner)) == expected


def test_held_out_rows_do_not_count_even_if_the_nodes_divide_the_files(swarm):
    lines = format_rows(X)
    for first in range(0, len(lines), 37):
        swarm.write(f"part-{first:03}.svm", lines[first : first + 37])
    data = "--train", swarm.directory / "part-*.svm"
    alone = train(swarm, *data, "--test", "30%", *DROP)
    assert set(alone) < set(train(swarm, *data, *DROP))

    nodes = swarm.start_together([*data, "--split", "--test", "30%", *JOB, *DROP], data, data)
    assert await_weights(swarm, nodes) == pytest.approx(alone, abs=1e-4)


def test_a_feature_that_occurs_once_in_each_of_two_shards_stays(swarm):
    shards = swarm.write("a.svm", "5 1:1\n1 2:1\n"), swarm.write("b.svm", "4 1:1\n0 3:1\n")
    nodes = swarm.start_together(*(["--shard", "--train", shard, *JOB, *DROP] for shard in shards))
    assert list(await_weights(swarm, nodes)) == [1]


def test_a_joiner_with_another_count_is_refused(swarm, rows):
    first = swarm.start("first", "--train", rows, "--expect", 2, *DROP)
    swarm.launch("joiner", "--join", first.gossip, "--min-count", 3).assert_ends(4, "--min-count is 3 here and 2")


@pytest.mark.parametrize("solver", ["auto", "sgd"], ids=["with state", "without state"])
@pytest.mark.parametrize(
    ("new_rows", "features"),
    [("4 1:1 3:1\n6 3:1 4:1\n0 5:1\n", [1, 2, 3]), ("4 3:1\n1 4:1\n", [1, 2])],
    ids=["some rare", "all rare"],
)
def test_an_update_keeps_the_features_of_its_model(swarm, solver, new_rows, features):
    train(swarm, swarm.write("old.svm", "5 1:1\n1 2:1\n"), "--solver", solver)
    initial = (swarm.directory / "model").rename(swarm.directory / "old.model")
    assert list(train(swarm, swarm.write("new.svm", new_rows), "--init", initial, *DROP)) == features


def test_a_joiner_may_repeat_the_count_of_an_update_whose_new_features_are_all_rare(swarm):
    train(swarm, swarm.write("old.svm", "5 1:1\n1 2:1\n"))
    data = "--train", swarm.write("new.svm", "4 3:1\n1 4:1\n"), *DROP
    nodes = swarm.start_together([*data, *JOB, "--init", swarm.directory / "model"], data)
    assert list(await_weights(swarm, nodes)) == [1, 2]


def test_dropping_all_features_is_an_error_also_in_a_fold(swarm):
    rows = swarm.write("rows.svm", "1 1:1\n2 1:2\n3 1:4\n4 1:3\n")
    message = "drops all features, because the most frequent one occurs in {} training rows"
    for options, count in (["--min-count", 5], 4), (["--min-count", 3, "--cv", 2], 2):
        assert message.format(count) in hogwild("train", rows, *JOB, *options, code=3).stderr
