"""Tests run.sh as the README describes it."""

import collections
import json
import re
import shutil
import subprocess

import pytest

from support import HOGWILD, LIMIT_SECONDS, REPOSITORY, TEST, TRAIN, clean_environment
from support.terminal import Terminal
from support.wordnet import INSTALLED_WORDNET, needs_wordnet

UNREACHABLE = "127.0.0.1:9"  # used as a proxy, so that no upload leaves this machine


def environment(swarm, **overrides):
    settings = {
        "OUT": str(swarm.directory / "out"),
        "TMPDIR": str(swarm.directory),
        "UPLOAD": "none",
        "TRAIN": TRAIN,
        "TEST": TEST,
        "BINARY": str(HOGWILD),
    }
    return clean_environment(**{**settings, **overrides})


def run_script(swarm, *arguments, script=REPOSITORY / "run.sh", **overrides):
    return subprocess.run(
        ["sh", script, *arguments],
        env=environment(swarm, **overrides),
        capture_output=True,
        text=True,
        timeout=LIMIT_SECONDS,
        stdin=subprocess.DEVNULL,
        check=False,
    )


def copy_example(swarm):
    """Returns a copy of run.sh, because the example writes its rows into the checkout."""
    checkout, _ = copy_scripts(swarm)
    (checkout / "build").mkdir()
    (checkout / "build/wordnet").symlink_to(REPOSITORY / "build/wordnet")
    return checkout / "run.sh"


def run_example(swarm, *arguments, **overrides):
    return run_script(swarm, *arguments, script=copy_example(swarm), TRAIN="", TEST="", **overrides)


def test_a_run_takes_its_settings_from_the_environment(swarm):
    completed = run_script(swarm, "sync", "2", "", HOGWILD_EPOCHS="2", HOGWILD_SOLVER="sgd")
    assert completed.returncode == 0, completed.stdout + completed.stderr
    assert re.search(r"for 2\.\d\d epochs", completed.stdout)
    assert re.search(r"model +\S+, identical on both nodes", completed.stdout)
    assert (swarm.directory / "out" / "node-2" / "model.bin").is_file()


@needs_wordnet
def test_its_defaults_do_not_override_user_settings(swarm):
    config = swarm.write("run.toml", 'upload = "none"\nloss = "logistic"\n')
    settings = {"HOGWILD_MODE": "sync", "HOGWILD_UPDATES": "500000", "HOGWILD_CONFIG": str(config)}
    completed = run_example(swarm, UPLOAD="", https_proxy=UNREACHABLE, **settings)
    assert "Starting 4 nodes, sync" in completed.stdout
    # The example's limit of 5 epochs would have stopped the run earlier.
    assert "stopped   updates" in completed.stdout
    assert "transfer.sh" not in completed.stdout + completed.stderr
    report = json.loads((swarm.directory / "out/node-1/report.json").read_text())
    assert report["settings"]["loss"] == "logistic"


@needs_wordnet
def test_the_example_takes_the_options_that_its_output_suggests(swarm):
    options = ["--epochs", "1", "--upload=none"]
    completed = run_example(swarm, "sync", "1", *options, UPLOAD=f"http://{UNREACHABLE}")
    assert completed.returncode == 0, completed.stdout + completed.stderr
    assert re.search(r"for 1\.\d\d epochs", completed.stdout)
    assert UNREACHABLE not in completed.stdout


@pytest.mark.parametrize(
    ("arguments", "word"),
    [
        (["asinc"], "asinc"),
        (["async", "0"], "REPLICAS"),
        (["async", "x"], "REPLICAS"),
        (["async", "1", "4"], "LOGLEVEL"),
        (["async", "1", "1", "1"], "usage"),
        (["down", "now"], "usage"),
    ],
)
def test_invalid_arguments_exit_with_2_and_a_message(swarm, arguments, word):
    completed = run_script(swarm, *arguments)
    assert completed.returncode == 2
    assert word in completed.stderr


def test_an_unknown_target_exits_with_2(swarm):
    assert run_script(swarm, TARGET="nowhere").returncode == 2


def test_only_the_example_is_uploaded_by_default(swarm):
    own = run_script(swarm, "async", "1", UPLOAD="", https_proxy=UNREACHABLE)
    assert own.returncode == 0, own.stdout + own.stderr
    assert "transfer.sh" not in own.stdout + own.stderr
    assert json.loads((swarm.directory / "out/node-1/report.json").read_text())["upload"] is None


@needs_wordnet
def test_in_a_pipe_the_example_runs_at_full_speed_and_reports_a_failed_upload_in_one_line(swarm):
    completed = run_example(swarm, "async", "4", "1", UPLOAD="", https_proxy=UNREACHABLE, HOGWILD_FIRST_PORT="0")
    assert (completed.returncode, completed.stderr) == (0, ""), completed.stdout
    assert "slowed down" not in completed.stdout
    accuracy = float(re.search(r"(?m)^accuracy +([\d.]+) %", completed.stdout).group(1))
    assert accuracy == pytest.approx(95.1, abs=0.5)
    assert completed.stdout.count("test_loss") == 1  # the table of evaluations is not repeated
    assert re.search(r"^upload +failed: .*refused", completed.stdout.splitlines()[-1])
    nouns = swarm.directory / "checkout/build/wordnet-nouns.txt"
    labels = collections.Counter(line.split("\t")[0] for line in nouns.read_text().splitlines())
    assert labels == {"living": 26626, "other": 55489}


@needs_wordnet
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_the_example_fits_one_screen_with_the_statistics_of_a_failed_upload(swarm, monkeypatch, mode):
    monkeypatch.chdir(copy_example(swarm).parent)
    command = ["sh", "run.sh", mode, 4, 1, "--rate", 100000, "--first-port", 0]
    terminal = swarm.enter(Terminal(command, BINARY=str(HOGWILD), https_proxy=UNREACHABLE))
    assert terminal.end() == 0, terminal.read()
    screen = "\n".join(terminal.screen()[-24:])
    assert re.search(r"(?s)Look at it: .*kill -9 .* test_loss .*\naccuracy  9.*all 4 nodes.*\nupload +failed", screen)
    assert all(len(line) <= 80 or "Add a node" in line for line in screen.splitlines())


@needs_wordnet
@pytest.mark.smoke
@pytest.mark.timing
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_hundred_replicas_end_with_one_good_model(swarm, mode):
    completed = run_example(swarm, mode, "100", "0")
    assert completed.returncode == 0, completed.stdout + completed.stderr
    folders = [swarm.directory / f"out/node-{number}" for number in range(1, 101)]
    assert len({(folder / "model.bin").read_bytes() for folder in folders}) == 1
    result = json.loads((folders[0] / "report.json").read_text())["result"]
    assert result["test_accuracy"] == pytest.approx(0.951, abs=0.01)


def copy_scripts(swarm, *tools):
    """Returns a checkout with only the scripts, and a PATH with only the basic tools and `tools`."""
    checkout, programs = swarm.directory / "checkout", swarm.directory / "programs"
    (checkout / "daemon/packaging").mkdir(parents=True)
    for name in ["run.sh", "environment.yml", "daemon/packaging/toolchain.sh"]:
        shutil.copy(REPOSITORY / name, checkout / name)
    programs.mkdir()
    for tool in "sh awk cat cmp dirname flock grep id mkdir printenv rm tr xargs echo".split() + list(tools):
        (programs / tool).symlink_to(shutil.which(tool))
    return checkout, programs


@pytest.mark.slow
def test_without_wordnet_the_example_prints_a_note_and_uses_synthetic_data(swarm):
    if INSTALLED_WORDNET.exists():
        pytest.skip("wordnet-base is installed, so it cannot be missing")
    checkout, programs = copy_scripts(swarm)
    completed = run_script(swarm, "async", "1", script=checkout / "run.sh", PATH=str(programs), TRAIN="", TEST="")
    assert completed.returncode == 0, completed.stdout + completed.stderr
    assert re.search(r"(?s)wordnet-base is not available.*on synth:rcv1.*\naccuracy +9", completed.stdout)


def test_without_apt_and_conda_it_lists_the_missing_packages_and_how_to_install_them(swarm):
    checkout, programs = copy_scripts(swarm)
    completed = run_script(swarm, "build", script=checkout / "run.sh", PATH=str(programs), CXX="")
    assert completed.returncode == 1, completed.stdout + completed.stderr
    assert re.search(r"(?s)g\+\+ meson ninja-build .* libboost\S*-dev .*apt-get install.*micromamba", completed.stderr)
