"""Schemathesis generates requests from the OpenAPI document, and checks the responses against it."""

import importlib.util
import subprocess
import sys

import pytest

from support import REPOSITORY, hogwild

TABLE = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species"]

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not importlib.util.find_spec("schemathesis"), reason="schemathesis is not installed"),
]


def check(swarm, process, *options):
    command = [sys.executable, "-m", "schemathesis.cli", "run", f"http://{process.http}/v1/openapi.json"]
    # Whether rows are valid depends on the model, which no schema describes.
    checks = ["--checks", "all", "--exclude-checks", "positive_data_acceptance"]
    completed = subprocess.run(
        [*command, *checks, "--max-examples", "50", *options],
        cwd=swarm.directory,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr
    assert process.process.poll() is None


def test_a_server(swarm):
    hogwild("train", *TABLE, "--model", swarm.directory / "model")
    check(swarm, swarm.serve(swarm.directory / "model"))


def test_a_node(swarm):
    node = swarm.start_finished(data=TABLE)
    header = "Authorization: " + node.authorization()["Authorization"]
    # The event stream never ends, leaving ends the node, and joining would contact other machines.
    check(swarm, node, "--header", header, "--exclude-path-regex", "^/v1/(events|leave|join)$")
