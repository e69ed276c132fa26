"""`predict` writes the scores of many classes in pieces, so its memory does not grow with rows × classes."""

import csv
import json
import subprocess
import sys

import pytest

from support import HOGWILD, hogwild

CLASSES = 100


def write_table(path, rows):
    path.write_text("id,x,y\n" + "".join(f"{i},{i % CLASSES + i % 7 / 7},k{i % CLASSES}\n" for i in rows))
    return path


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    directory = tmp_path_factory.mktemp("many_outputs")
    rows, path = write_table(directory / "train.csv", range(1000)), directory / "my.model"
    hogwild("train", rows, "--label=y", "--columns=id=ignored", "--solver=sgd", "--model", path)
    return path


def measure_peak_mib(*arguments):
    # A child inherits its parent's peak RSS, so start it from a small process.
    measure = (
        "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:], stdout=subprocess.DEVNULL);"
        "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
    )
    return int(subprocess.check_output([sys.executable, "-S", "-c", measure, HOGWILD, *arguments])) / 1024


@pytest.mark.extended(except_for=["--binary-scores"])
@pytest.mark.parametrize("option", ["--binary-scores", "--probabilities", "--contributions"])
def test_a_large_output_needs_little_more_memory_than_the_labels(model, tmp_path, option):
    command = ["predict", model, write_table(tmp_path / "new.csv", range(35_000)), "--threads=2"]
    assert measure_peak_mib(*command, option) < measure_peak_mib(*command) + 15


@pytest.mark.parametrize("name", ["out.txt", "out.csv"])
def test_a_large_output_equals_that_of_its_parts(model, tmp_path, name):
    def predict(rows):
        table, output = write_table(tmp_path / "new.csv", rows), tmp_path / name
        options = ["--probabilities", "--contributions", "--json", "--threads=3", "--output", output]
        report = json.loads(hogwild("predict", model, table, *options).stdout)
        return output.read_text().splitlines(), report["accuracy"] * report["rows"]

    # Each row has 300 numbers, so only the whole table exceeds 2^19 numbers.
    (whole, correct), (first, correct_first), (second, correct_second) = map(
        predict, [range(2000), range(1000), range(1000, 2000)]
    )
    assert whole == first + second[-1000:]
    assert correct == pytest.approx(correct_first + correct_second)


def test_top_limits_the_contributions_to_the_listed_classes(model, tmp_path):
    def predict(*options):
        table, output = write_table(tmp_path / "new.csv", [3, 98]), tmp_path / "out.csv"
        hogwild("predict", model, table, "--contributions", "--output", output, *options)
        return list(csv.DictReader(output.read_text().splitlines()))

    for listed, full in zip(predict("--top=2"), predict(), strict=True):
        expected = {
            f"contribution_{term}{rank}": full[f"contribution_{listed[f'predicted_y{rank}']}_{term}"]
            for rank in ["", "_2"]
            for term in ["x", "intercept"]
        }
        assert list(listed.items())[7:] == list(expected.items())
