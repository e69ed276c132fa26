"""Every command reports one result, with one clock, on one screen."""

import csv
import datetime
import json
import os
import re
import select
import time

import pytest

from support import DATA, HOGWILD, LIMIT_SECONDS, REPOSITORY, SGD, hogwild
from support.terminal import Terminal

PENGUINS = [REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--test", "20%"]
# One update cannot give a good model, so the exact passes do all the work.
MOSTLY_EXACT = ["--train", "synth:rcv1?n=3000", "--test", "20%", "--updates", 1, "--threads", 1]


def parse_summary(output):
    """Returns the rows of the summary that ends `output`, by label."""
    label_width = 10
    lines = output.rpartition("\n\n")[2].splitlines()
    return {line[:label_width].strip(): line[label_width:] for line in lines}


def check_clock(report, wall_seconds):
    result, (*_, sgd, finished) = report["result"], report["history"]
    assert (sgd["exact_passes"], finished["exact_passes"]) == (0, result["exact_passes"])
    assert sgd["updates"] == finished["updates"] == result["updates"]
    assert sgd["test_accuracy"] < 0.8 < finished["test_accuracy"] == result["test_accuracy"]
    assert 0 < sgd["t_seconds"] == result["sgd_seconds"] < finished["t_seconds"] == result["elapsed_seconds"]
    assert result["elapsed_seconds"] == pytest.approx(result["sgd_seconds"] + result["exact_seconds"])
    assert 0 < result["reading_seconds"] < wall_seconds - result["elapsed_seconds"]
    assert 0 < result["finishing_seconds"] < wall_seconds - result["elapsed_seconds"] - result["reading_seconds"]


def test_train_times_each_phase():
    start = time.monotonic()
    check_clock(json.loads(hogwild("train", *MOSTLY_EXACT, "--report", "-").stdout), time.monotonic() - start)


def test_the_total_time_covers_the_folds_and_the_writing_of_the_model(swarm):
    """The table of weights is larger than a pipe holds, so its writing lasts until this test reads the rest."""
    pipe, out = swarm.directory / "weights.csv", swarm.directory / "out"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDWR)
    swarm.defer(os.close, reader)
    process = swarm.spawn("train", *DATA, *SGD, "--cv", 2, "--epochs", 1, "--weights-csv", pipe, "--out", out)
    assert select.select([reader], [], [], LIMIT_SECONDS)[0]
    delay_seconds = 0.3
    time.sleep(delay_seconds)
    while process.poll() is None:
        if select.select([reader], [], [], 0.01)[0]:
            os.read(reader, 1 << 20)

    result = json.loads((out / "report.json").read_text())["result"]
    assert result["finishing_seconds"] > delay_seconds
    total, *parts = map(float, re.findall(r"([\d.]+) s\b", parse_summary(hogwild("report", out).stdout)["time"]))
    expected = sum(result[f"{part}_seconds"] for part in ["reading", "folds", "sgd", "exact", "finishing"])
    assert [total, sum(parts)] == pytest.approx([expected] * 2, rel=0.03)


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_cluster_does_not_credit_sgd_with_the_exact_passes(swarm, mode):
    start = time.monotonic()
    nodes = swarm.start_together(*[[*MOSTLY_EXACT, "--mode", mode, "--log-level", 2]] * 2)
    for node in nodes:
        node.assert_ends()
    stamps = re.findall(
        r"(\S+)Z level=debug event=exact_pass ", max((node.log for node in nodes), key=lambda log: log.count("pass="))
    )
    first, *_, last = map(datetime.datetime.fromisoformat, stamps)
    for node in nodes:
        report = node.report()
        check_clock(report, time.monotonic() - start)
        assert report["result"]["exact_seconds"] >= (last - first).total_seconds()
        rows = csv.DictReader((node.out / "val_stats.csv").read_text().splitlines())
        assert [(float(row["t_seconds"]), float(row["loss"]), int(row["exact_passes"])) for row in rows] == [
            (row["t_seconds"], row["test_loss"], row["exact_passes"]) for row in report["history"]
        ]


@pytest.mark.parametrize("level", [0, 1, 2])
def test_all_commands_end_with_the_same_summary(swarm, level):
    model, out = swarm.directory / "m.bin", swarm.directory / "out"
    train = hogwild("train", *PENGUINS, "--model", model, "--log-level", level).stdout
    local = hogwild("local", "async", 2, level, *PENGUINS, "--out", out, "--first-port", 0).stdout
    for output in train, local:
        summary = parse_summary(output)
        assert re.match(r'9\d\.\d\d % on 69 test rows \(always "Adelie": ', summary["accuracy"])
        assert summary["relies on"].startswith("bill_length_mm, ")
        assert re.fullmatch(
            r"\S+ s: reading \S+ s, Hogwild! \S+ s, \d+ exact passes \S+ s, finishing \S+ s", summary["time"]
        )
        assert ("true/pred" in output) == (level == 2)
    assert parse_summary(train)["model"] == str(model)
    assert parse_summary(train)["accuracy"] == parse_summary(local)["accuracy"]
    assert parse_summary(hogwild("report", out / "node-1").stdout) == parse_summary(local)
    assert json.loads((out / "node-2/report.json").read_text())["data"]["train"] == str(PENGUINS[0])


def test_train_fits_one_screen_whatever_the_number_of_classes_and_epochs(swarm):
    rows = [f"{i % 11 + i % 7 / 3},{i % 13},class {i % 11}\n" for i in range(2000)]
    table = swarm.write("t.csv", ["x,z,y\n", *rows])
    for arguments in PENGUINS, [table, "--label", "y", "--test", "20%", "--epochs", 500]:
        terminal = swarm.enter(Terminal([HOGWILD, "train", *arguments]))
        assert terminal.end() == 0
        assert len(terminal.screen()) < 24
        assert max(map(len, terminal.screen())) <= 80


def test_a_node_that_exits_after_the_run_is_not_announced_as_a_departure(swarm):
    job = [*DATA, "--epochs", 1, "--solver", "sgd"]
    serving, other = swarm.start_together([*job, "--on-finish", "serve"], job)
    other.assert_ends()
    serving.await_status(lambda status: status["cluster"]["members"]["left"], "the other node has left")
    members = json.loads(serving.request("/v1/members?state=left&format=json")[2])["members"]
    assert [member["change"] for member in members] == ["finished"]
    assert (
        " left; " not in hogwild("local", "async", 6, *job, "--out", swarm.directory / "out", "--first-port", 0).stdout
    )


@pytest.mark.parametrize(
    "command", [["train"], ["local", "async", 2, "--split", "--first-port", 0]], ids=["train", "split"]
)
def test_each_cross_has_its_own_share(tmp_path, command):
    crosses = ["--columns", "hour=categorical", "--cross", "hour:workday", "--cross", "hour:celsius"]
    bikes = ["--train", REPOSITORY / "docs/examples/bikes.csv", "--label", "rentals"]
    summary = parse_summary(hogwild(*command, *bikes, *crosses, "--out", tmp_path).stdout)
    assert "hour:workday" in summary["relies on"].split(", ")
    assert "hashed" not in summary["relies on"]


def test_the_history_has_the_progress_of_sgd_only_if_the_model_comes_from_it(tmp_path):
    def train(directory, *options):
        hogwild("train", *PENGUINS, *options, "--out", directory)
        return next(csv.DictReader((directory / "train_stats.csv").read_text().splitlines()))

    assert 0.8 < float(train(tmp_path / "first")["accuracy"]) <= 1
    update = train(tmp_path / "update", "--init", tmp_path / "first/model.bin")
    assert update["loss"] == update["accuracy"] == ""


def test_the_server_suggests_a_plausible_row(tmp_path):
    hogwild("train", *PENGUINS, "--model", tmp_path / "p.model")
    with Terminal([HOGWILD, "serve", tmp_path / "p.model", "--http", 0]) as terminal:
        terminal.await_text('"sex": "female", "year": 2008}')


@pytest.mark.parametrize(("option", "name"), [("--init", "earlier/model.bin"), ("--test", "val_stats.csv")])
def test_an_input_that_the_run_would_replace_is_refused(tmp_path, option, name):
    hogwild("train", *PENGUINS, "--out", tmp_path)
    hogwild("train", *PENGUINS, "--out", tmp_path)
    content = (tmp_path / name).read_bytes()
    refused = hogwild("train", *PENGUINS[:3], "--out", tmp_path, option, tmp_path / name, code=2)
    assert "each run overwrites this file" in refused.stderr
    assert (tmp_path / name).read_bytes() == content


@pytest.mark.parametrize(
    "command", [["train"], ["local", "async", 2, "--first-port", 0, "--train"]], ids=["train", "local"]
)
def test_the_log_file_has_the_result_and_no_names_from_the_data(command, tmp_path):
    log = tmp_path / "run.log"
    printed = hogwild(*command, *PENGUINS, "--out", tmp_path / "out", "--log-level", 2, "--log-file", log).stdout
    assert "model.bin" in printed
    assert {"evaluation", "result"} <= set(re.findall(r"event=(\w+)", log.read_text()))
    assert not re.search("species|Adelie|flipper", log.read_text())


def test_a_log_file_that_the_run_would_replace_is_refused(tmp_path):
    refused = hogwild("train", *PENGUINS, "--out", tmp_path, "--log-file", tmp_path / "all_logs.txt", code=2)
    assert "each run overwrites this file" in refused.stderr
