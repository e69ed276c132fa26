"""Schemathesis generates requests from the OpenAPI document, and checks the responses against it."""

import importlib.util
import subprocess
import sys
import unittest

import pytest

from support import REPOSITORY, SwarmTest, hogwild, scaled

TABLE = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species"]


@pytest.mark.long
@unittest.skipUnless(importlib.util.find_spec("schemathesis"), "schemathesis is not installed")
class Schemathesis(SwarmTest):
    def check(self, process, *options):
        command = [sys.executable, "-m", "schemathesis.cli", "run", f"http://{process.http}/v1/openapi.json"]
        # Whether rows are valid depends on the model, which no schema describes.
        checks = ["--checks", "all", "--exclude-checks", "positive_data_acceptance"]
        completed = subprocess.run(
            [*command, *checks, "--max-examples", "50", *options],
            cwd=self.directory,
            capture_output=True,
            text=True,
            timeout=scaled(600),
            check=False,
        )
        self.assertEqual(completed.returncode, 0, completed.stdout + completed.stderr)
        self.assertIsNone(process.process.poll())

    def test_a_server(self):
        hogwild("train", *TABLE, "--model", self.directory / "model")
        self.check(self.serve(self.directory / "model"))

    def test_a_node(self):
        node = self.start_finished(data=TABLE)
        header = "Authorization: " + node.authorization()["Authorization"]
        # The event stream never ends, leaving ends the node, and joining would contact other machines.
        self.check(node, "--header", header, "--exclude-path-regex", "^/v1/(events|leave|join)$")
