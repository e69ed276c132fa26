"""The entry point of bench/, and small runs of benchmarks that parse the output of other programs."""

import json
import os
import random
import re
import socket
import subprocess
import sys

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

CAP_NET_ADMIN = 12  # from linux/capability.h
SLOW_CLOCK = "bench/hogwild-slow-clock"
BUILD = HOGWILD.parents[1]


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
    assert bench("large", "--help", has_packages=False).stdout.startswith("usage: python3 -m bench large ")


def test_a_missing_package_is_named_with_the_command_that_installs_it(bench):
    message = bench("compare", code=1, has_packages=False).stderr
    assert "the Python package numpy is not installed" in message
    assert "pip install numpy" in message


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["none"], "unknown benchmark 'none'"),
        (["large", "none"], "invalid choice: 'none'"),
        (["large", "--hogwild", "none"], "none is not an executable file"),
        (["interfaces", "--runs", "none"], "'none': expected a positive number"),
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
def test_combinations_tell_the_automatic_lambda_from_a_poor_one(bench, tmp_path):
    pytest.importorskip("pandas")
    # A package in the working directory replaces the real table.
    (tmp_path / "plotnine/data").mkdir(parents=True)
    (tmp_path / "plotnine/__init__.py").touch()
    noise = random.Random(1)
    rows = [f"c{noise.randrange(50)},{row % 7},{noise.gauss(row % 7, 1):.3f}\n" for row in range(4000)]
    (tmp_path / "plotnine/data/txhousing.csv").write_text("city,sales,median\n" + "".join(rows))
    poor = tmp_path / "poor"
    poor.write_text(f'#!/bin/sh\nHOGWILD_LAMBDA=100 exec "{HOGWILD}" "$@"\n')
    poor.chmod(0o755)

    programs = "--hogwild", poor, "--baseline", HOGWILD
    tables = bench("combinations", *programs, "--table", "texas-housing", "--jobs", "6", code=1).stdout
    assert re.findall(r"\| all \| 6 \| ([\d.]+) %", tables) == ["0.0", "100.0"]


def wrap_nodes(directory, command):
    """Makes a build directory whose nodes first run a shell command, and returns its program."""
    for name, prefix in ("daemon/hogwild", ""), (SLOW_CLOCK, command):
        script = directory / name
        script.parent.mkdir(parents=True)
        script.write_text(f'#!/bin/sh\n{prefix}\nexec "{BUILD / name}" "$@"\n')
        script.chmod(0o755)
    return directory / "daemon/hogwild"


@pytest.fixture
def machines(bench):
    """Returns a function that runs `machines` on 5,000 clicks. Skips the test if the host cannot imitate machines."""
    pytest.importorskip("polars")
    with cpu_limit(1), own_network():
        pass
    small = "--data", "clicks", "--scale", "0.005", "--cores", "0.125", "--results", "results.jsonl"
    return lambda *arguments, **options: bench("machines", "speed", *small, *arguments, **options)


@pytest.mark.slow
@needs_root
def test_emulated_machines_are_measured_once_and_in_one_setup(machines, tmp_path):
    machines("--hogwild", HOGWILD, "--runs", "1")
    stored = (tmp_path / "results.jsonl").read_text()
    results = list(map(json.loads, stored.splitlines()))
    assert [(each["run"]["route"], len(each["peak_mib"])) for each in results] == [
        ("train", 1),
        ("split", 8),
    ]
    for result in results:
        assert result["passes"] > 0
        assert result["test_loss"] < 0.65  # guessing gives 0.69
    assert min(results[-1]["link_bytes"]) > results[-1]["weights"]

    machines("--hogwild", HOGWILD, "--runs", "1")
    assert "differ in: cores" in machines("--hogwild", HOGWILD, "--cores", "0.1", "--again", code=2).stderr
    assert (tmp_path / "results.jsonl").read_text() == stored

    machines("--hogwild", HOGWILD, "--runs", "2")
    repeated = (tmp_path / "results.jsonl").read_text()
    assert repeated.startswith(stored)
    assert len(repeated.splitlines()) == 3  # `train` is not repeated


@pytest.mark.slow
@needs_root
def test_programs_take_turns_on_machines_with_a_key_and_without_large_buffers(machines, tmp_path):
    old = wrap_nodes(tmp_path / "old", 'grep CapEff /proc/$$/status >>capabilities && echo "$@" >>arguments')

    table = machines("--hogwild", HOGWILD, "--baseline", old, "--runs", "2").stdout

    first_round = [("hogwild", "train"), ("baseline", "train"), ("hogwild", "split"), ("baseline", "split")]
    assert re.findall(r"(\w+) \| clicks, (\w+)", table) == first_round + first_round[:1:-1]
    assert len((tmp_path / "results.baseline.jsonl").read_text().splitlines()) == 3
    masks = (tmp_path / "capabilities").read_text().split()[1::2]
    assert [int(mask, 16) >> CAP_NET_ADMIN & 1 for mask in masks] == [0] * 16
    arguments = (tmp_path / "arguments").read_text()
    assert (arguments.count("--key-file"), arguments.count("--hash")) == (16, 0)


@pytest.mark.slow
@needs_root
def test_a_failed_node_fails_the_experiment(machines, tmp_path):
    broken = wrap_nodes(tmp_path / "broken", "exit 7")
    assert "ended with exit code 7" in machines("--hogwild", broken, "--runs", "1", code=1).stderr
    assert json.loads((tmp_path / "results.jsonl").read_text())["run"]["route"] == "train"


@pytest.mark.slow
@needs_root
def test_an_outdated_program_for_the_nodes_is_refused(machines, tmp_path):
    program = wrap_nodes(tmp_path / "stale", "true")
    os.utime(tmp_path / "stale" / SLOW_CLOCK, (0, 0))
    assert "out of date" in machines("--hogwild", program, code=1).stderr
    assert not (tmp_path / "results.jsonl").exists()


@pytest.mark.slow
def test_a_slow_clock_stretches_the_waits_of_a_node_without_spinning(tmp_path):
    with socket.socket(type=socket.SOCK_DGRAM) as silent_peer:
        silent_peer.bind(("127.0.0.1", 0))
        peer = "{}:{}".format(*silent_peer.getsockname())
        addresses = "--join", peer, "--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0"
        before = os.times()
        completed = subprocess.run(
            [BUILD / SLOW_CLOCK, "node", *addresses, "--join-timeout", "0.2s"],
            cwd=tmp_path,
            env=clean_environment() | {"BENCH_CLOCK_SPEED": "0.05"},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        after = os.times()

    assert completed.returncode == 4, completed.stderr
    assert after.elapsed - before.elapsed >= 3.5  # 0.2 s take 4 s.
    assert after.children_user + after.children_system - before.children_user - before.children_system < 2


def test_no_document_cites_an_unnamed_build():
    documents = [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("docs/**/*.md"), REPOSITORY / "bench/README.md"]
    phrase = re.compile(r"(?i)\b(?:later|newer|earlier|older|previous)\s+builds?\b|\bmeasured\s+before\b")
    assert [path.name for path in documents if phrase.search(path.read_text())] == []
