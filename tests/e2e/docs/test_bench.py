"""The entry point of bench/, and small runs of benchmarks that parse the output of other programs."""

import csv
import re
import subprocess
import sys
import xml.etree.ElementTree

import pytest

from support import HOGWILD, REPOSITORY, clean_environment, synthetic_rows


@pytest.fixture
def bench(tmp_path):
    """Returns a function that runs `python3 -m bench` in `tmp_path`, and checks its exit code."""

    def run_bench(*arguments, code=0, has_packages=True):
        python = [sys.executable] if has_packages else [sys.executable, "-S"]
        completed = subprocess.run(
            [*python, "-m", "bench", *arguments],
            cwd=tmp_path,
            env=clean_environment(PYTHONPATH=str(REPOSITORY), XDG_CACHE_HOME=str(tmp_path)),
            capture_output=True,
            text=True,
            check=False,
        )
        assert completed.returncode == code, completed.stdout + completed.stderr
        return completed

    return run_bench


def list_benchmarks(bench):
    return set(re.findall(r"(?m)^  (\w+) +\S", bench(has_packages=False).stdout))


def test_the_list_needs_no_packages_and_matches_the_documents(bench):
    documents = [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("docs/*.md"), REPOSITORY / "bench/README.md"]
    documented = {name for path in documents for name in re.findall(r"python3 -m bench (\w+)", path.read_text())}
    assert "build" in documented
    assert list_benchmarks(bench) == documented


def test_a_benchmark_prints_its_help(bench):
    assert bench("sweep", "--help", has_packages=False).stdout.startswith("usage: python3 -m bench sweep ")


def test_a_missing_package_is_named_with_the_command_that_installs_it(bench):
    message = bench("arrays", code=1, has_packages=False).stderr
    assert "the Python package numpy is not installed" in message
    assert "pip install numpy" in message


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["none"], "unknown benchmark 'none'"),
        (["faults", "none"], "unknown job 'none'"),
        (["faults", "--hogwild", "none"], "none is not an executable file"),
        (["sweep", "--replicas", "none"], "'none': expected a positive number"),
    ],
)
def test_a_wrong_argument_is_named(bench, arguments, message):
    assert message in bench(*arguments, code=2).stderr


@pytest.mark.slow
def test_compare_shows_that_the_new_program_does_more_work(bench, tmp_path):
    slower = tmp_path / "slower"
    slower.write_text(f'#!/bin/sh\nfor _ in $(seq 10); do "{HOGWILD}" "$@"; done\n')
    slower.chmod(0o755)
    table = bench("compare", HOGWILD, slower, "svmlight", "--scale", "0.01", "--runs", "3").stdout
    _, cpu_ratio = re.findall(r"\*\*([\d.]+)\*\*", table)
    assert float(cpu_ratio) > 2


@pytest.mark.slow
def test_objectives_are_compared_with_other_libraries(bench, tmp_path):
    (tmp_path / "rows.svm").write_text("".join(synthetic_rows(1000)))
    completed = bench("objectives", "--hogwild", HOGWILD, "--only", "logistic, L2", "--updates", "100000", "rows.svm")
    assert completed.stdout.count("| ok |") == 2


@pytest.mark.slow
def test_a_sweep_writes_a_table_and_charts(bench, tmp_path):
    training = "--train", "synth:rcv1?n=20000", "--epochs", "1.5", "--rate", "30000"
    bench("sweep", "--hogwild", HOGWILD, "--replicas", "2,1", *training, "--target", "0.4", "--", "--lambda", "1e-3")
    with (tmp_path / "sweep/sweep.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert [(row["mode"], row["replicas"]) for row in rows] == [("async", "1"), ("async", "2")]
    for row in rows:
        assert float(row["test_accuracy"]) > 0.8
        assert float(row["time_to_target"]) > 0
        assert float(row["epochs"]) == pytest.approx(1.5, abs=0.5)
    page = (tmp_path / "sweep/sweep.html").read_text()
    charts = re.findall(r"(?s)<svg .*?</svg>", page)
    assert len(charts) == 4
    for chart in charts:
        xml.etree.ElementTree.fromstring(chart)
    assert not re.search(r"(src|href)=", page)
    assert "nan" not in page


@pytest.mark.slow
def test_a_failed_run_is_reported_and_fails_the_sweep(bench):
    arguments = "--hogwild", HOGWILD, "--replicas", "1", "--train", "synth:rcv1?n=2000", "--", "--no-such-flag"
    assert "async, 1 node, run 1: node-1 did not start: hogwild: " in bench("sweep", *arguments, code=1).stderr
