"""A table needs no --from, whatever its name, if --label or a model shows that it is a table."""

import gzip

import pytest

from support import hogwild, trained

ROWS = "x\tz\troom\n" + "".join(
    f"{i * 37 % 101}\t{i * 13 % 17}\t{'hall' if i * 37 % 101 > 50 else 'office'}\n" for i in range(1, 61)
)


@pytest.fixture(autouse=True)
def known_table(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)
    swarm.write("rows.tsv", ROWS)


def measure(*arguments):
    result = trained(*arguments, "--threads", 1)["result"]
    return result["digest"], result["test_loss"]


@pytest.mark.parametrize("name", ["rows.txt", "rows.data", "rows.txt.gz"])
def test_every_command_reads_a_table_with_an_unknown_ending(swarm, name):
    swarm.write(name, gzip.compress(ROWS.encode()) if name.endswith(".gz") else ROWS)
    first = measure("rows.tsv", "--label", "room", "--test", "rows.tsv", "--model", "model")
    updated = measure("rows.tsv", "--init", "model", "--test", "rows.tsv")

    for train, test in (name, name), (name, "rows.tsv"), ("rows.tsv", name):
        assert measure(train, "--label", "room", "--test", test) == first
        assert measure(train, "--init", "model", "--test", test) == updated
    assert hogwild("predict", "model", name).stdout == hogwild("predict", "model", "rows.tsv").stdout
    assert "numeric columns: x, z" in hogwild("data", "info", name, "--label", "room").stderr


def test_svmlight_text_with_an_unknown_ending_is_not_taken_for_a_table(swarm):
    swarm.write("sparse.txt", "1 1:1\n0 2:1\n")
    assert "applies only to CSV" in hogwild("train", "sparse.txt", "--label", "room", code=2).stderr
