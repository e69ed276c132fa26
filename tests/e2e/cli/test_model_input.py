"""A model records its input, and every command checks its data against it."""

import array
import random

import pytest

from support import hogwild

DESCRIPTIONS = {
    "3.npy,y.npy": "an array of 3 columns",
    "4.npy,y.npy": "an array of 4 columns",
    "5.npy,y.npy": "an array of 5 columns",
    "5.svm": "sparse rows with ids up to 5",
    "3.csv": "a table with named columns",
}


@pytest.fixture(autouse=True)
def files(swarm, monkeypatch):
    """Writes the first N columns of one matrix to files named N.*. The fourth column is always 0."""
    monkeypatch.chdir(swarm.directory)
    rng = random.Random(1)
    rows = [[rng.random(), rng.random(), rng.random(), 0, rng.random()] for _ in range(100)]

    def write_array(name, shape, values):
        header = str({"descr": "<f4", "fortran_order": False, "shape": shape}).ljust(117) + "\n"
        swarm.write(name, b"\x93NUMPY\1\0\x76\0" + header.encode() + array.array("f", values).tobytes())

    write_array("y.npy", (100,), [round(row[0]) for row in rows])
    for width in 3, 4, 5:
        write_array(f"{width}.npy", (100, width), [value for row in rows for value in row[:width]])
    swarm.write("3.svm", [f"{round(a)} 1:{a} 2:{b} 3:{c}\n" for a, b, c, _, _ in rows])
    swarm.write("5.svm", [f"{round(a)} 1:{a} 2:{b} 3:{c} 5:{e}\n" for a, b, c, _, e in rows])
    swarm.write("3.csv", ["label,a,b,c\n", *(f"{round(a)},{a},{b},{c}\n" for a, b, c, _, _ in rows)])


def use_in_every_command(trained, given, exit_code):
    """Trains on `trained`, and yields the output of each command that brings `given` to that model."""
    hogwild("train", trained, "--model", "model")
    for command in ("predict", "model", given), ("train", trained, "--test", given), ("train", given, "--init=model"):
        completed = hogwild(*command, code=exit_code)
        yield completed.stdout + completed.stderr


@pytest.mark.parametrize(
    ("trained", "given"),
    [
        *(("4.npy,y.npy", given) for given in ("3.npy,y.npy", "5.npy,y.npy", "5.svm", "3.csv")),
        ("3.csv", "3.npy,y.npy"),
        ("5.svm", "4.npy,y.npy"),
        ("5.svm", "3.csv"),
    ],
)
def test_a_mismatch_is_an_error_that_names_both_sides(trained, given):
    for output in use_in_every_command(trained, given, exit_code=3):
        assert f"found {DESCRIPTIONS[given]}, but the model expects {DESCRIPTIONS[trained]}" in output


@pytest.mark.parametrize(
    ("trained", "given", "has_note"),
    [
        ("4.npy,y.npy", "4.npy,y.npy", False),
        ("4.npy,y.npy", "3.svm", True),
        ("3.svm", "3.npy,y.npy", False),
        ("3.svm", "4.npy,y.npy", True),
        ("3.svm", "3.svm", False),
        ("3.svm", "5.svm", True),
    ],
)
def test_input_that_fits_has_a_note_only_if_it_cannot_be_checked(trained, given, has_note):
    for output in use_in_every_command(trained, given, exit_code=0):
        assert ("but the model expects" in output) == has_note


def test_the_model_of_a_table_reads_sparse_rows_only_with_its_recipe():
    for output in use_in_every_command("3.csv", "3.svm", exit_code=3):
        assert "pass its recipe with --recipe" in output
    hogwild("data", "convert", "--model=recipe", "3.csv", "converted.svm")
    hogwild("train", "3.csv", "--recipe=recipe", "--test=converted.svm", "--model=model")
    hogwild("predict", "model", "converted.svm", "--recipe=recipe")
    hogwild("train", "converted.svm", "--init=model", "--recipe=recipe")
    hogwild("data", "convert", "--model=other", "--hash=10", "3.csv", "other.svm")
    hogwild("predict", "model", "other.svm", "--recipe=other", code=3)


def test_the_width_reaches_a_server_through_a_row_file_and_a_binary_model(swarm):
    hogwild("data", "convert", "4.npy,y.npy", "4.hwd")
    hogwild("train", "4.hwd", "--model", "model.bin")
    node = swarm.serve(swarm.directory / "model.bin")
    node.text("/v1/predict?from=json", "POST", "[[1, 2, 3, 4]]")
    for body in "[[1, 2, 3]]", "[[1, 2, 3, 4, 5]]", '{"5": 1}':
        assert "expects an array of 4 columns" in node.text("/v1/predict?from=json", "POST", body, status=400)
    assert "expects an array of 4 columns" in node.text("/v1/predict", "POST", "1 5:1\n", status=400)


def test_the_server_of_a_table_refuses_sparse_rows(swarm):
    hogwild("train", "3.csv", "--model", "model.bin")
    node = swarm.serve(swarm.directory / "model.bin")
    error = node.text("/v1/predict?from=svmlight", "POST", "1 1:1\n", status=400)
    assert "found sparse rows, but the model expects a table" in error
    assert "column" in node.text("/v1/predict", "POST", "1 1:1\n", status=400)
