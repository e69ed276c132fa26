"""`data convert`, `data info`, `train` and `predict` on data that does not fit in memory."""

import contextlib
import json
import os
import pathlib
import random
import re
import tempfile

import pytest

from support import SGD, clean_environment, hogwild, memory_limit, run, shell, synthetic_file

MEBIBYTE = 1 << 20


@pytest.fixture(scope="module")
def data():
    """Yields a directory with 60,000 rows in all.svm, and the same rows in three files part-*.svm.gz."""
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory, "all.svm").symlink_to(synthetic_file(60000))
        shell(f"cd {directory} && split -d -a 1 -l 20000 --filter 'gzip -1 >$FILE.svm.gz' all.svm part-")
        yield pathlib.Path(directory)


def run_with_memory_limit(swarm, *arguments, code=0, text=True, **environment):
    """Runs the program in a cgroup that leaves too little memory for the 37 MiB of rows."""
    with memory_limit(60 * MEBIBYTE) as enter:
        return hogwild(
            *arguments,
            code=code,
            text=text,
            preexec_fn=enter,
            env={**clean_environment(), "TMPDIR": str(swarm.directory), **environment},
        )


@pytest.mark.parametrize("source", ["all.svm", "part-*.svm.gz"])
def test_conversion_gives_the_same_row_file_as_with_enough_memory(swarm, data, source):
    expected = swarm.directory / "expected.hwd"
    hogwild("data", "convert", data / "all.svm", expected)
    row_file = swarm.directory / "small.hwd"
    run_with_memory_limit(swarm, "data", "convert", data / source, row_file)
    assert row_file.read_bytes() == expected.read_bytes()
    assert sorted(os.listdir(swarm.directory)) == ["expected.hwd", "small.hwd"]


def test_too_many_features_cause_an_error_instead_of_an_oom_kill(swarm):
    wide = swarm.directory / "wide.svm"
    wide.write_text(
        "".join(
            f"{row % 2} {' '.join(f'{id}:1' for id in range(row + 1, 2_500_000, 25_000))}\n" for row in range(25_000)
        )
    )
    completed = run_with_memory_limit(swarm, "train", wide, code=1)
    assert re.search(r"(needs? .*\d+ MiB|\d+ MiB and needs more).*, but only \d+ MiB are available", completed.stderr)
    run_with_memory_limit(swarm, "data", "convert", wide, swarm.directory / "wide.hwd")  # needs no index of features


def test_too_many_weights_are_refused_early_with_the_needed_and_available_memory(swarm):
    # A multi-label model has a weight for each of the 3,000 features and 1,501 labels.
    rows = swarm.write("wide.svm", [f"{i % 1500},1500 {i % 1500 + 1}:1 {i % 1500 + 1501}:1\n" for i in range(3000)])
    assert re.search(
        r"needs \d+ MiB of memory, but only \d\d MiB are available",
        run_with_memory_limit(swarm, "train", rows, "--threads", 1, code=1).stderr,
    )


@pytest.mark.parametrize("test", ["10%", "synth:rcv1?n=1000", "{data}/part-1.svm.gz"])
def test_training_gives_the_same_model_as_with_enough_memory(swarm, data, test):
    arguments = ["train", "--train", data / "part-*.svm.gz", "--test", test.format(data=data)]
    arguments += ["--threads", 1, "--seed", 1, *SGD, "--epochs", 1, "--model", "-"]
    expected = run(*arguments, text=False)
    completed = run_with_memory_limit(swarm, *arguments, text=False)
    assert completed.stdout == expected.stdout
    assert os.listdir(swarm.directory) == []


def test_a_csv_file_gives_the_same_model_and_predictions_as_with_enough_memory(swarm):
    rng = random.Random(1)
    records = []
    for _ in range(1000):
        numbers = [rng.gauss(0, 1) for _ in range(30)]
        fields = [*(f"{x:.6f}" for x in numbers), *(f"shop{rng.randrange(20)}" for _ in range(10))]
        records.append(",".join(fields) + (",yes\n" if numbers[0] > numbers[1] else ",no\n"))
    header = "".join(f"c{column}," for column in range(40)) + "label\n"
    table = swarm.write("table.csv", [header, *records * 200])  # 67 MiB of text, and 63 MiB of rows
    train = ["train", table, "--threads", 1, "--seed", 1, *SGD, "--epochs", 1, "--model", "-"]
    expected = hogwild(*train, text=False).stdout
    assert run_with_memory_limit(swarm, *train, text=False).stdout == expected
    predict = ["predict", table, "--model", swarm.write("model", expected)]
    assert run_with_memory_limit(swarm, *predict).stdout == hogwild(*predict).stdout
    assert sorted(os.listdir(swarm.directory)) == ["model", "table.csv"]


def test_info_streams_both_text_and_row_files(swarm, data):
    row_file = swarm.directory / "t.hwd"
    hogwild("data", "convert", data / "all.svm", row_file)
    expected = json.loads(run("data", "info", "--json", data / "all.svm").stdout)
    for source in [data / "all.svm", row_file]:
        completed = run_with_memory_limit(swarm, "data", "info", "--json", source)
        assert {**json.loads(completed.stdout), "name": ""} == {**expected, "name": ""}


def test_predictions_on_a_row_file_keep_the_row_order_of_the_text(swarm, data):
    row_file, model = swarm.directory / "t.hwd", swarm.directory / "m"
    hogwild("data", "convert", data / "all.svm", row_file)
    hogwild("train", row_file, *SGD, "--epochs", "1", "--model", model)
    expected = hogwild("predict", "--model", model, "--data", data / "all.svm", "--scores")
    assert (
        run_with_memory_limit(swarm, "predict", "--model", model, "--data", row_file, "--scores").stdout
        == expected.stdout
    )


@pytest.mark.parametrize("source", ["all.svm", "part-*.svm.gz"])
def test_insufficient_memory_and_disk_space_are_reported(swarm, data, source):
    completed = run_with_memory_limit(swarm, "train", data / source, TMPDIR="/proc", code=1)  # /proc has no free space
    assert re.search(r"/proc.*TMPDIR", completed.stderr)


def test_rows_of_four_times_the_memory_train_from_a_pipe(swarm, data):
    arguments = ["train", "-", "--threads", 1, "--seed", 1, *SGD, "--epochs", 1, "--model", "-"]
    options = {"input": (data / "all.svm").read_bytes() * 7, "text": False}
    with memory_limit(60 * MEBIBYTE) as enter:
        assert hogwild(*arguments, preexec_fn=enter, **options).stdout == hogwild(*arguments, **options).stdout


def test_a_killed_conversion_leaves_nothing_behind(swarm, data):
    with memory_limit(60 * MEBIBYTE) as enter:
        process = swarm.spawn("data", "convert", "-", swarm.directory / "t.hwd", text=False, preexec_fn=enter)
        with open(data / "all.svm", "rb") as text, contextlib.suppress(BrokenPipeError), process.stdin as pipe:
            pipe.write(text.read(60 * MEBIBYTE))  # returns once nearly all of it has been read
            process.kill()
        assert process.wait() == -9
    assert os.listdir(swarm.directory) == []
