"""Starts prediction servers on this machine, and sends them requests with wrk. Files go to the current directory."""

import contextlib
import json
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .nodes import fetch
from .options import require_tool
from .processes import Command, RunError, Timing, read_cpu_seconds, run, start

ADDRESS = "127.0.0.1"
CLIENTS = 16
START_SECONDS = 60
WRK_SCRIPT = """
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = io.open("body.json"):read("*a")
function done(summary)
  local e = summary.errors
  print(summary.requests, summary.duration / 1e6, e.connect + e.read + e.write + e.status + e.timeout)
end
"""


class Server(NamedTuple):
    """A running server, and the rows that each request to `url` contains."""

    process: subprocess.Popen
    url: str
    rows: list[dict]

    def await_prediction(self) -> None:
        """Wait for an answer, and raise RunError unless it has one prediction with probabilities per row."""
        body = json.dumps(self.rows).encode()
        request = urllib.request.Request(self.url, body, {"Content-Type": "application/json"})
        deadline = time.monotonic() + START_SECONDS
        while self.process.poll() is None and time.monotonic() < deadline:
            try:
                predictions = json.loads(fetch(request, START_SECONDS))["predictions"]
            except OSError:
                time.sleep(0.1)
                continue
            if len(predictions) == len(self.rows) and all(each["probabilities"] for each in predictions):
                return
            break
        raise RunError(f"no valid prediction from {self.process.args!r}")

    def measure(self, seconds: int) -> Timing:
        """Load the server for `seconds`, and return its time per request. Raise RunError if a request fails."""
        Path("body.json").write_text(json.dumps(self.rows))
        Path("post.lua").write_text(WRK_SCRIPT)

        cpu_before = read_cpu_seconds(self.process.pid)
        output = run(["wrk", "-t1", f"-c{CLIENTS}", f"-d{seconds}s", "-spost.lua", self.url]).stdout
        cpu_seconds = read_cpu_seconds(self.process.pid) - cpu_before
        self.await_prediction()  # so that no queued request slows down the next measurement

        requests, elapsed_seconds, errors = map(float, output.splitlines()[-1].split())
        if errors or not requests:
            raise RunError(f"{self.process.args!r} answered {requests:.0f} requests, with {errors:.0f} errors")
        return Timing(elapsed_seconds / requests, cpu_seconds / requests)


@contextlib.contextmanager
def run_server(command: Command, rows: list[dict], query: str = "", **variables: str) -> Iterator[Server]:
    """Start `command` with a free port as its last argument, and yield the server once it has predicted `rows`."""
    require_tool("wrk")
    with socket.create_server((ADDRESS, 0)) as probe:
        port = probe.getsockname()[1]

    with start([*command, port], variables, stdout=subprocess.DEVNULL) as process:
        try:
            server = Server(process, f"http://{ADDRESS}:{port}/v1/predict{query}", rows)
            server.await_prediction()
            yield server
        finally:
            process.terminate()


def serve_model(
    hogwild: Path, model: Path, rows: list[dict], query: str = ""
) -> contextlib.AbstractContextManager[Server]:
    return run_server([hogwild, "serve", model, "--log-file", "serve.log", "--http"], rows, query)
