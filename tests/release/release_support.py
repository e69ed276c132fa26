"""Helpers of the release tests."""

import re
import subprocess
import sys

from support import clean_environment

TIMEOUT_SECONDS = 1800  # some commands compile the program


def run(*command, **variables):
    """Runs a command with additional environment variables. The result's `stdout` includes its standard error."""
    environment = clean_environment(PIP_DISABLE_PIP_VERSION_CHECK="1", **variables)
    environment.pop("PYTHONPATH", None)  # only what a test has installed may be imported
    return subprocess.run(
        command,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )


def check_output(*command, **variables):
    """Runs a command that must succeed, and returns its output."""
    result = run(*command, **variables)
    assert result.returncode == 0, f"{command} ended with {result.returncode}:\n{result.stdout}"
    return result.stdout


def assert_trains_and_predicts(*hogwild, directory, **variables):
    """Checks that the command `hogwild` trains a good model, and that the saved model predicts equally well.

    The model is written to `directory`, which is a path as the command sees it.
    """
    model = f"{directory}/trained.model"
    training_rows, test_rows = "synth:rcv1?n=20000", "synth:rcv1?n=2000&part=test"

    trained = check_output(*hogwild, "train", training_rows, "--test", test_rows, "--model", model, **variables)
    accuracy = re.search(r"(?m)^accuracy +9\d\.\d+ % on 2000 test rows", trained)
    assert accuracy, trained

    predicted = check_output(*hogwild, "predict", model, test_rows, **variables)
    classes = re.findall(r"(?m)^-?1$", predicted)
    assert len(classes) == 2000
    assert 900 < classes.count("1") < 1100  # 973 rows have this label.
    assert accuracy[0] in predicted


def assert_trains_a_cluster(*hogwild, directory, **variables):
    """Checks that three nodes of the command `hogwild` end with one good model, which they write to `directory`."""
    data = "--train", "synth:rcv1?n=20000", "--test", "synth:rcv1?n=2000&part=test"
    output = check_output(*hogwild, "local", "3", *data, "--out", f"{directory}/cluster", UPLOAD="none", **variables)
    assert re.search(r"(?m)^accuracy +9\d\.\d+ % on 2000 test rows", output), output
    assert "identical on all 3 nodes" in output


def create_venv(directory):
    """Creates a virtual environment with nothing but pip, and returns its bin directory."""
    check_output(sys.executable, "-m", "venv", directory)
    return directory / "bin"
