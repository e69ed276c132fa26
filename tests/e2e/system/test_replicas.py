"""Many nodes at full speed on one machine. This is a short version of the benchmark in docs/performance.md."""

import subprocess
import sys

import pytest

from support import HOGWILD, REPOSITORY, clean_environment
from support.wordnet import needs_wordnet


@needs_wordnet
@pytest.mark.timing
@pytest.mark.parametrize("arguments", [["--nodes", "2,64"], ["--nodes", "32", "--kill-half"]], ids=["all", "half"])
def test_overloaded_nodes_end_with_one_good_model(arguments):
    # The accuracy varies by 0.2 points between runs. A model damaged by overload loses 7 points or more.
    command = [sys.executable, "-m", "bench", "replicas", "--hogwild", HOGWILD, "--tolerance", "1", *arguments]
    environment = clean_environment(PYTHONPATH=str(REPOSITORY))
    completed = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600, check=False)
    assert completed.returncode == 0, completed.stdout + completed.stderr
