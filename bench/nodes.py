"""Nodes of this machine, for the measurements beside this file. Needs nothing but Python's standard library."""

import datetime
import json
import os
import re
import subprocess
import time
import urllib.request

OPTIMUM = 0.25986  # objective of synth:rcv1, lambda 1e-4, no intercept: LIBLINEAR's dual solver at -e 1e-6


class RunError(Exception):
    """A run that gave no result; the text says why."""


class Node:
    """A daemon; `where` is what others join. `host`: a command that runs it elsewhere."""

    def __init__(self, hogwild, directory, name, *flags, gossip="127.0.0.1:0", host=()):
        self.name, self.log, self.out = name, directory / f"{name}.log", directory / name
        self.start_time = time.monotonic()
        environment = {key: value for key, value in os.environ.items() if not key.startswith("HOGWILD_")}
        command = [
            *host,
            hogwild,
            "node",
            "--name",
            name,
            "--gossip",
            gossip,
            "--http",
            "127.0.0.1:0",
            "--out",
            self.out,
            *flags,
        ]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                [str(argument) for argument in command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=environment,
            )
        try:
            self.gossip, self.http = self.wait_for_log(r' event=started .*?gossip=(\S+) http="?(http[^\s"]+)').groups()
        except RunError:
            self.kill()
            raise RunError(f"{name} did not start: {self.last_error()}") from None

    def last_error(self):
        lines = self.log.read_text(errors="replace").strip().splitlines() or ["it said nothing"]
        return next((line for line in reversed(lines) if "reason=" in line or line.startswith("hogwild")), lines[-1])

    def wait_for_log(self, pattern, seconds=60):
        """What the log says, once it does."""
        deadline = time.monotonic() + seconds
        while not (match := re.search(pattern, self.log.read_text(errors="replace"))):
            if time.monotonic() > deadline or self.process.poll() is not None:
                raise RunError(f"{self.name} did not say {pattern}: {self.last_error()}")
            time.sleep(0.005)
        return match

    def event_time(self, event):
        """Unix time of the first such line."""
        text = re.search(rf"(?m)^(\S+)Z event={event}\b", self.log.read_text()).group(1)
        return datetime.datetime.fromisoformat(text + "+00:00").timestamp()

    def get(self, path):
        with urllib.request.urlopen(self.http + path, timeout=10) as response:
            return response.read().decode()

    def status(self):
        return json.loads(self.get("/v1/status"))

    def result(self):
        return json.loads((self.out / "report.json").read_text())["result"]

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


class Swarm(list):
    """So many nodes, which begin together; they are gone when it is left."""

    def __init__(self, hogwild, directory, count, *flags, node_options=lambda number: {}):
        super().__init__()
        self.hogwild = hogwild
        directory.mkdir(parents=True, exist_ok=True)
        try:
            for number in range(1, count + 1):
                join = ["--join", self[0].gossip] if self else []
                self.append(
                    Node(hogwild, directory, f"node-{number}", "--expect", count, *flags, *join, **node_options(number))
                )
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self:
            node.kill()


def wait_for_results(nodes, seconds=300):
    """What the reports of nodes say that end by themselves, all with the same model."""
    deadline = time.monotonic() + seconds
    for node in nodes:
        try:
            code = node.process.wait(max(0.1, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            raise RunError(f"{node.name} still runs after {seconds:g} s") from None
        if code != 0:
            raise RunError(f"{node.name} ended with exit code {code}: {node.last_error()}")
    results = [node.result() for node in nodes]
    if len({result["state_digest"] for result in results}) != 1:
        raise RunError("the nodes ended with different models")
    return results


def make_cache(hogwild, source, path):
    """Data that are made up are made once, as a cache that all nodes map."""
    subprocess.run([hogwild, "data", "convert", source, path], check=True, stdout=subprocess.DEVNULL)
    return path
