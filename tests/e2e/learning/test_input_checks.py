"""Every command that scores unseen rows gives the same warnings, and none for healthy rows."""

import json
import re

import pytest

from support import Swarm, hogwild, run, trained
from support.loans import make_loans, write_loans

OPTIONS = ["--label", "status", "--columns", "purpose=text", "--threads", 1]


def change(column, convert):
    """Returns a function that converts the values of a column, except for the missing ones."""
    return lambda rows: [row | {column: row[column] and str(convert(row[column]))} for row in rows]


FAULTS = {
    "empty": (change("rate", lambda _: ""), '"rate": 300 of 300 values are missing'),
    "empty, with gaps before": (change("debt", lambda _: ""), '"debt": all 300 values are missing'),
    "empty texts": (change("purpose", lambda _: ""), '"purpose": all 300 values are missing'),
    "renamed": (change("region", lambda text: f"area {text}"), '"region": 300 of 300 values did not occur'),
    "translated": (change("purpose", lambda _: "neues Auto"), '"purpose": 300 of 300 texts have no known word'),
    "percent": (change("rate", lambda text: f"{text}%"), '"rate": 300 of 300 values are far outside .* the unit'),
    "monthly": (change("rate", lambda text: float(text) / 12), '"rate": 300 of 300 values are far outside .* the unit'),
    "fraction": (
        change("debt", lambda text: float(text) / 100),
        r'"debt": \d+ of 300 values are far below .* the unit',
    ),
}
HEALTHY = {
    "ordinary": lambda rows: rows,
    "next year": change("year", lambda _: 2016),
    "price rise": change("rate", lambda text: float(text) * 1.3),
    "price cut": change("rate", lambda text: float(text) * 0.7),
    "new customers": change("months", lambda _: 1),
    "low debts": change("debt", lambda text: float(text) / 10),
    "one tiny rate": lambda rows: [rows[0] | {"rate": "0.1"}, *rows[1:]],
    "some new words": lambda rows: change("purpose", lambda _: "zebra")(rows[:90]) + rows[90:],
    "one row": lambda rows: [rows[0] | {"debt": "0.05", "purpose": ""}],
    "few rows with gaps": lambda rows: change("debt", lambda _: "")(rows[:5]),
}


@pytest.fixture(scope="module")
def old():
    """Yields the paths of the history and of its model."""
    with Swarm() as swarm:
        history, model = write_loans(swarm, "history.csv", make_loans(2000)), swarm.directory / "old.model"
        hogwild("train", history, *OPTIONS, "--model", model)
        yield history, model


def find_warnings(output):
    """Returns the warnings about columns, without the words that name the input."""
    return re.findall(r'column ".*|.*--hash.*', output)


def collect_warnings(old, rows):
    """Returns the warnings of `predict`, `--test` and an update about the file `rows`."""
    history, model = old
    return [
        find_warnings(hogwild("predict", model, rows).stderr),
        find_warnings(hogwild("train", history, *OPTIONS, "--test", rows, "--log-level", 0).stdout),
        find_warnings(run("train", rows, "--init", model, "--log-level", 0).stdout),
    ]


@pytest.mark.parametrize("fault", FAULTS)
def test_predict_a_test_file_and_an_update_report_a_broken_column(swarm, old, fault):
    break_rows, warning = FAULTS[fault]
    predicted, tested, updated = collect_warnings(old, write_loans(swarm, "new.csv", break_rows(make_loans(300, 2))))
    assert len(predicted) == 1
    assert re.search(warning, predicted[0])
    assert predicted == tested == updated


@pytest.mark.parametrize("case", HEALTHY)
def test_healthy_rows_get_no_warning(swarm, old, case):
    assert collect_warnings(old, write_loans(swarm, "new.csv", HEALTHY[case](make_loans(300, 2)))) == [[]] * 3


def test_a_smaller_unit_is_reported_in_a_skewed_column(swarm):
    # The squares of uniform numbers have a mean of 1.12 standard deviations.
    loans = change("debt", lambda text: round(float(text) ** 2 / 40, 2))(make_loans(2000))
    model = swarm.directory / "skewed.model"
    hogwild("train", write_loans(swarm, "history.csv", loans), *OPTIONS, "--model", model)
    assert find_warnings(hogwild("predict", model, write_loans(swarm, "same.csv", loans[:300])).stderr) == []

    rows = write_loans(swarm, "new.csv", change("debt", lambda text: f"{text}%")(loans[:300]))
    assert "the unit has changed" in hogwild("predict", model, rows).stderr


def test_an_update_names_a_new_category_instead_of_advising_more_hash_bits(swarm, old):
    first, *others = make_loans(300, 2)
    rows = write_loans(swarm, "new.csv", [first | {"region": "r9"}, *others])
    expected = ['column "region": 1 of 300 values did not occur in training, such as "r9" in line 2']
    # A test file is spared this warning below 1 % of its rows.
    assert collect_warnings(old, rows) == [expected, [], expected]

    rows = write_loans(swarm, "new.csv", [*[first | {"region": "r9"}] * 3, *others[2:]])
    assert collect_warnings(old, rows) == [[expected[0].replace("1 of", "3 of")]] * 3


def test_the_test_file_of_an_update_may_have_what_only_the_old_rows_had(swarm, old):
    history, model = old
    rows = write_loans(swarm, "new.csv", [row for row in make_loans(300, 2) if row["region"] == "r1" and row["debt"]])
    assert trained(rows, "--init", model, "--test", history)["train"]["data_warnings"] == []


@pytest.mark.parametrize("division", [[], ["--split"], ["--shard"]], ids=["whole", "split", "shard"])
def test_a_node_checks_its_test_file_and_its_update(swarm, old, division):
    history, model = old
    rows = write_loans(swarm, "new.csv", FAULTS["renamed"][0](FAULTS["percent"][0](make_loans(300, 2))))
    for name, job in enumerate([["--train", history, *OPTIONS, "--test", rows], ["--train", rows, "--init", model]]):
        node = swarm.start(f"node-{name}", *job, *division, "--expect", 1)
        node.await_log("rate.*unit has changed")
        node.await_log("region.*did not occur in training")


def test_a_text_without_a_known_word_is_reported_even_if_it_is_empty(swarm):
    model = swarm.directory / "router.model"
    texts = swarm.write("texts.tsv", ["good\tgreat phone\n", "bad\tawful phone\n"] * 20)
    hogwild("train", texts, "--from", "text", "--model", model)
    server = swarm.serve(model)
    assert server.predict(["a great zebra"]).get("warnings", []) == []
    for text in "", "!!!", "zebra":
        assert server.predict([text])["warnings"] == [f'the text "{text}" has no known word']


def test_commands_say_that_they_load_an_incomplete_model(swarm, old):
    history, complete = old
    node = swarm.start("a", "--train", history, *OPTIONS, "--epochs", 10**6)
    node.await_training()
    node.signal(2)
    node.end()
    model = node.out / "model.bin"
    assert json.loads(hogwild("info", model, "--json").stdout)["shortfall"]

    warning = "the training of this model was incomplete"
    assert warning in hogwild("predict", model, history).stderr
    assert warning in hogwild("train", history, "--init", model, "--log-level", 0).stdout
    swarm.serve(model).await_log(f"event=model_incomplete.*{warning}")
    assert warning not in hogwild("predict", complete, history).stderr
