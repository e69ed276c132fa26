"""Starts and queries hogwild nodes."""

import json
import re
import time
import urllib.request

from .processes import RunError, start

DIRECT_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch(request, seconds=60):
    """Sends a request, or a GET request for a URL, without a proxy. Returns the response body."""
    with DIRECT_OPENER.open(request, timeout=seconds) as response:
        return response.read().decode()


class Node:
    """A `hogwild node` process. The constructor returns when the node has started.

    The attribute `gossip` is the address for other nodes' --join, and `http` is the base URL of the API.
    """

    def __init__(self, hogwild, directory, name, *flags):
        self.name, self.log, self.out = name, directory / f"{name}.log", directory / name
        self.start_time = time.monotonic()
        addresses = ["--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0"]
        command = [hogwild, "node", "--name", name, *addresses, "--out", self.out, *flags]
        with self.log.open("wb") as log:
            self.process = start(command, stdout=log, stderr=log)
        try:
            self.gossip, self.http = self.wait_for_log(r' event=started .*?gossip=(\S+) http="?(http[^\s"]+)').groups()
        except RunError:
            self.kill()
            raise RunError(f"{name} did not start: {self.last_error()}") from None

    def last_error(self):
        """Returns the last log line that looks like an error, or else the last line."""
        lines = self.log.read_text(errors="replace").strip().splitlines() or ["its log is empty"]
        return next((line for line in reversed(lines) if "reason=" in line or line.startswith("hogwild")), lines[-1])

    def wait_for_log(self, pattern, seconds=60):
        """Waits for `pattern` in the log and returns the match. Raises RunError on a timeout or if the node exits."""
        deadline = time.monotonic() + seconds
        while not (match := re.search(pattern, self.log.read_text(errors="replace"))):
            if time.monotonic() > deadline or self.process.poll() is not None:
                raise RunError(f"{self.name} did not log {pattern}: {self.last_error()}")
            time.sleep(0.005)
        return match

    def get(self, path):
        """Sends a GET request to the node, and returns the response body."""
        return fetch(self.http + path)

    def timeline(self):
        return json.loads(self.get("/v1/training/timeline"))

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


class Swarm(list):
    """A list of `count` nodes that start one run together. As a context manager, it kills the nodes on exit."""

    def __init__(self, hogwild, directory, count, *flags):
        super().__init__()
        self.hogwild = hogwild
        directory.mkdir(parents=True, exist_ok=True)
        try:
            for number in range(1, count + 1):
                join = ["--join", self[0].gossip] if self else []
                arguments = "--expect", count, *flags, *join
                self.append(Node(hogwild, directory, f"node-{number}", *arguments))
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self:
            node.kill()
