"""The entry point of bench/, and small runs of benchmarks that parse the output of other programs."""

import json
import random
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree

import pytest

from support import (
    HOGWILD,
    REPOSITORY,
    clean_environment,
    cpu_limit,
    needs_root,
    own_network,
    synthetic_rows,
)

EXPERIMENTS = "docs/internals/experiments.md"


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
    documents = [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("docs/**/*.md"), REPOSITORY / "bench/README.md"]
    documented = {name for path in documents for name in re.findall(r"python3 -m bench (\w+)", path.read_text())}
    assert "build" in documented
    assert list_benchmarks(bench) == documented


def test_a_benchmark_prints_its_help(bench):
    assert bench("faults", "--help", has_packages=False).stdout.startswith("usage: python3 -m bench faults ")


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
        (["svmlight", "--runs", "none"], "'none': expected a positive number"),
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
@pytest.mark.parametrize(("job", "classes"), [("wordnet", 2), ("topics", 12)])
def test_the_overview_trains_each_program_and_divides_by_the_fastest_peer(bench, tmp_path, job, classes):
    for package in "glum", "pandas", "polars", "snapml", "vowpalwabbit":
        pytest.importorskip(package)
    if not shutil.which("fasttext"):
        pytest.skip("fasttext is not installed")
    # The files in the cache replace the real data. Only a program that splits at `|` and `:` finds the telling word.
    (tmp_path / "hogwild-bench").mkdir()
    noise = random.Random(1)
    for part, count in ("train", 6000), ("test", 120):
        labels = sorted(row % classes for row in range(count))
        rows = [f"w{noise.randrange(10**6)}|Word{label}:x,c{label}\n" for label in labels]
        (tmp_path / f"hogwild-bench/{job}.{part}.csv").write_text("text,label\n" + "".join(rows))

    peers = "scikit-learn", "Vowpal Wabbit", "fastText"
    programs = "--hogwild", HOGWILD, "--baseline", HOGWILD, *(f"--peer={peer}" for peer in peers)
    details, summary, _ = bench("overview", job, *programs, "--runs", "2").stdout.split("\n\n")

    header, _, *lines = (line[2:-2].split(" | ") for line in details.splitlines())
    results = {cells[1]: dict(zip(header, cells)) for cells in lines}
    assert list(results) == ["hogwild", "baseline", *peers]
    for result in results.values():
        assert float(result["test log loss"]) < 0.3  # guessing gives at least 0.69
    for peer in peers:
        assert float(results[peer]["of which conversion"]) <= float(results[peer]["s"])
    assert min(float(results[peer]["ratio"]) for peer in peers) == 1
    assert summary.endswith(f" | {results['hogwild']['ratio']} |")


@pytest.fixture
def machines(bench):
    """Returns a function that runs `machines` on 2,000 articles. Skips the test if the host cannot imitate machines."""
    pytest.importorskip("polars")
    pytest.importorskip("matplotlib", minversion="3.7")
    with cpu_limit(1), own_network():
        pass
    small = "--data", "articles", "--scale", "0.005", "--cores", "0.125", "--results", "results.jsonl"
    return lambda *arguments, **options: bench("machines", *arguments, *small, **options)


@pytest.mark.slow
@needs_root
def test_imitated_machines_are_measured_once(machines, tmp_path):
    machines("speed", "--hogwild", HOGWILD)
    stored = (tmp_path / "results.jsonl").read_text()
    results = list(map(json.loads, stored.splitlines()))
    assert [(each["run"]["route"], len(each["peak_mib"])) for each in results] == [
        ("train", 1),
        ("split", 8),
    ]
    for result in results:
        assert result["passes"] > 0
        assert result["test_loss"] < 0.5  # guessing gives 0.69
    assert min(results[-1]["link_bytes"]) > results[-1]["weights"]

    machines("speed", "--hogwild", HOGWILD)
    assert (tmp_path / "results.jsonl").read_text() == stored

    machines("speed", "--hogwild", HOGWILD, "--runs", "2")
    repeated = (tmp_path / "results.jsonl").read_text()
    assert repeated.startswith(stored)
    assert len(repeated.splitlines()) == 4


@pytest.mark.slow
@needs_root
def test_a_failed_node_fails_the_experiment(machines, tmp_path):
    broken = tmp_path / "broken"
    broken.write_text(f'#!/bin/sh\n[ "$1" = node ] && exit 7\nexec "{HOGWILD}" "$@"\n')
    broken.chmod(0o755)
    assert "ended with exit code 7" in machines("speed", "--hogwild", broken, code=1).stderr
    assert json.loads((tmp_path / "results.jsonl").read_text())["run"]["route"] == "train"


@pytest.fixture
def plots(bench, tmp_path):
    """Returns a function that runs `plots` on a copy of the document in `tmp_path`."""
    pytest.importorskip("matplotlib", minversion="3.7")
    (tmp_path / "docs/images").mkdir(parents=True)
    (tmp_path / EXPERIMENTS).parent.mkdir()
    shutil.copyfile(REPOSITORY / EXPERIMENTS, tmp_path / EXPERIMENTS)
    return lambda *arguments, **options: bench("plots", "--checkout", tmp_path, *arguments, **options)


@pytest.mark.slow
def test_the_documents_show_the_stored_results(plots, tmp_path):
    plots()
    assert (tmp_path / EXPERIMENTS).read_text() == (REPOSITORY / EXPERIMENTS).read_text()
    images = re.findall(r"images/\w+\.svg", (tmp_path / EXPERIMENTS).read_text())
    assert images
    for image in images:
        assert "quota" in "".join(xml.etree.ElementTree.parse(tmp_path / "docs" / image).getroot().itertext())


@pytest.mark.slow
def test_a_table_shows_only_the_latest_build_that_has_its_results(plots, tmp_path):
    def make_line(commit, seconds, **run):
        setup = {"commit": commit, "processor": "Z80", "host_cores": 2, "cores": 0.2, "scale": 1}
        return json.dumps({"run": {"data": "clicks", **run}, "seconds": seconds, "setup": setup}) + "\n"

    lines = [make_line("old", 10), make_line("old", 30, fault="slow"), make_line("old", 40, megabits=100)]
    lines += [make_line("new", 4), *(make_line("new", seconds, fault="slow") for seconds in (9, 5, 6))]
    lines += [make_line("without-baseline", 1, fault="slow")]
    (tmp_path / "results.jsonl").write_text("".join(lines))

    assert "the table speed needs: paths, train on 1" in plots("--results", "results.jsonl").stdout
    document = (tmp_path / EXPERIMENTS).read_text()
    assert "| 6.0 (5.0–9.0) | **1.50** |\n\n*Commit new; medians of 1 to 3 runs;" in document
    assert "<!-- table speed -->\n\n*Not measured yet.*" in document
