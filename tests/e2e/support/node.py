"""Runs nodes as real processes.

The kernel chooses all ports, and each node reports them in its `started` log line. Every wait has a timeout: `limit`
parameters are in seconds.
"""

import contextlib
import http.client
import json
import pathlib
import re
import shutil
import subprocess
import tempfile

from .process import DATA, HOGWILD, IDLE, LIMIT_SECONDS, NOBODY, clean_environment, hogwild, shell, wait_until


class Node:
    """A `hogwild node` process that writes its results to the directory `out`.

    By default it has one thread and listens on free loopback ports. `program` is the command that replaces `hogwild`,
    `env` adds environment variables, and `options` are passed to subprocess.Popen.
    """

    def __init__(self, name, out, arguments, program=(HOGWILD,), env=None, **options):
        self.name, self.out = name, out
        defaults = {"--gossip": "127.0.0.1:0", "--http": "127.0.0.1:0", "--threads": 1}
        default_flags = [
            argument for flag, value in defaults.items() if flag not in arguments for argument in (flag, value)
        ]
        command = [*program, "node", "--name", name, *default_flags, "--out", out, *arguments]
        environment = clean_environment(**env or {})
        if "--join" in arguments or "--state" in arguments:
            del environment["HOGWILD_SEED"]  # the node must learn it from its peers or its checkpoint
        self._run(command, environment, options)

    def _run(self, command, environment, options):
        self._log, self._stdout = pathlib.Path(f"{self.out}.log"), pathlib.Path(f"{self.out}.out")
        with self._log.open("wb") as log, self._stdout.open("wb") as stdout:
            self.process = subprocess.Popen(
                map(str, command), stdin=subprocess.DEVNULL, stdout=stdout, stderr=log, env=environment, **options
            )

    @property
    def log(self):
        """The node's standard error so far."""
        return self._log.read_text(errors="replace")

    @property
    def stdout(self):
        """The node's standard output so far."""
        return self._stdout.read_text(errors="replace")

    def await_started(self):
        """Waits until the node listens, stores its addresses in `gossip` and `http`, and returns the node."""
        self.gossip, self.http = self.await_log(r" event=started .*?gossip=(\S+) http=\"?https?://([^\s\"]+)").groups()
        return self

    def authorization(self):
        """Returns the Authorization header with the node's token."""
        file = self.json("/v1/config")["settings"]["http_token_file"]
        return {"Authorization": "Bearer " + pathlib.Path(file).read_text().strip()}

    def request(self, path, method="GET", headers=None, body=None):
        """Sends a request and returns (status, headers, text). Adds the token if it is needed and `headers` is None."""
        if headers is None and method not in ["GET", "HEAD"] and not path.startswith("/v1/predict"):
            headers = self.authorization()
        with contextlib.closing(http.client.HTTPConnection(self.http, timeout=LIMIT_SECONDS)) as connection:
            connection.request(method, path, body=body, headers=headers or {})
            response = connection.getresponse()
            return response.status, response.headers, response.read().decode(errors="replace")

    def text(self, path, method="GET", body=None, status=200):
        """Sends a request, checks the HTTP status of the response, and returns its body."""
        actual, _, text = self.request(path, method, body=body)
        assert actual == status, f"{method} {path}: {actual} {text[:500]}"
        return text

    def predict(self, rows, status=200):
        """Posts `rows` to /v1/predict as JSON (a string is sent as it is), and returns the parsed response."""
        body = (rows if isinstance(rows, str) else json.dumps(rows)).encode()
        actual, _, text = self.request("/v1/predict", "POST", {"Content-Type": "application/json"}, body)
        assert actual == status, f"{actual} {text[:500]}"
        return json.loads(text)

    def json(self, path):
        """Returns the parsed JSON response to `GET path`."""
        return json.loads(self.text(path))

    def status(self):
        """Returns the parsed response of /v1/status."""
        return self.json("/v1/status")

    def await_status(self, condition, description, limit=LIMIT_SECONDS):
        """Polls /v1/status until `condition(status)` is true, and returns that status. Fails if the node exits."""

        def poll():
            if self.process.poll() is not None:
                raise AssertionError(
                    f"{self.name} exited with {self.process.returncode} while waiting for: {description}\n{self.log}"
                )
            with contextlib.suppress(OSError, http.client.HTTPException):
                status = self.status()
                return condition(status) and status
            return None

        return wait_until(poll, f"{self.name}: {description}", limit)

    def await_training(self):
        """Waits until this node has seen an update from any node, and returns the status."""
        return self.await_updates(0)

    def await_updates(self, count):
        """Waits until this node has seen more than `count` updates of all nodes together, and returns the status."""
        return self.await_status(lambda s: (s["training"]["updates_total"] or 0) > count, f"{count} updates are done")

    def await_own_updates(self):
        """Waits until this node has made an update itself, and returns the status."""
        return self.await_status(lambda s: s["training"]["node_updates_total"], "the node is training")

    def await_finished(self, limit=LIMIT_SECONDS):
        """Waits until the node is in the state `finished`, and returns the status."""
        return self.await_status(lambda s: s["node"]["state"] == "finished", "the run has finished", limit)

    def await_members(self, limit=LIMIT_SECONDS, **counts):
        """Waits until the member counts match `counts`, such as `alive=2, dead=1`, and returns the status."""
        return self.await_status(
            lambda s: counts.items() <= s["cluster"]["members"].items(), f"the member counts are {counts}", limit
        )

    def await_alive(self, count, limit=LIMIT_SECONDS):
        """Waits until the node sees exactly `count` live members, including itself."""
        return self.await_members(limit, alive=count)

    def stop_run(self):
        """Requests the end of the run on all nodes. Does not wait for it."""
        self.text("/v1/stop", "POST", status=202)

    def signal(self, number):
        """Sends a signal to the process."""
        self.process.send_signal(number)

    def end(self, limit=LIMIT_SECONDS):
        """Waits for the process to exit, and returns its exit code."""
        try:
            return self.process.wait(limit)
        except subprocess.TimeoutExpired:
            try:
                status = self.request("/v1/status?format=text")[2] + self.request("/v1/members?format=text")[2]
            except (AttributeError, OSError, http.client.HTTPException) as error:  # launch() does not set `http`
                status = f"no status: {error!r}"
            raise AssertionError(
                f"{self.name} is still running after {limit} s:\n{status}\n{self.log[-4000:]}"
            ) from None

    def assert_ends(self, code=0, logged="", limit=LIMIT_SECONDS):
        """Checks that the node exits with `code`, and that its log matches the regular expression `logged`."""
        assert self.end(limit) == code, f"{self.name} exited with {self.process.returncode}:\n{self.log[-4000:]}"
        self.await_log(logged)

    def await_log(self, pattern, limit=LIMIT_SECONDS):
        """Waits for a match in the log and returns it. The log may lag behind the status."""

        def poll():
            has_ended = self.process.poll() is not None
            match = re.search(pattern, self.log)
            if has_ended and not match:
                raise AssertionError(f"{self.name} exited without logging {pattern}:\n{self.log}")
            return match

        return wait_until(poll, f"{self.name} logs {pattern}", limit)

    def report(self):
        """Returns the parsed report.json that the node wrote."""
        return json.loads((self.out / "report.json").read_text())

    def digest(self):
        """Returns the digest of the model, from report.json."""
        return self.report()["result"]["digest"]

    def export(self, name):
        """Converts model.bin to the format that the file name `name` selects. Returns a path outside `out`."""
        path = self.out.with_name(f"{self.out.name}-{name}")
        hogwild("export", self.out / "model.bin", path)
        return path


class Server(Node):
    """A `hogwild serve` process on a free loopback port. Only the methods for HTTP, signals and the log apply to it."""

    def __init__(self, name, out, arguments, program=(HOGWILD,), **options):
        self.name, self.out = name, out
        self._run([*program, "serve", *arguments, "--http", "127.0.0.1:0"], clean_environment(), options)

    def await_started(self):
        """Waits until the server listens, stores its address in `http`, and returns the server."""
        self.http = self.await_log(r" event=started .*?http=\"?https?://([^\s\"]+)")[1]
        return self


class Swarm:
    """Owns the processes of a test and a temporary `directory`. Leaving the context kills and removes them.

    Tests get one from the fixture `swarm`. Fixtures with a wider scope use `with Swarm() as swarm`.
    """

    def __init__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="hogwild-e2e-"))
        self.nodes = []
        self._cleanups = contextlib.ExitStack()
        self.defer(shutil.rmtree, self.directory, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self._cleanups:
            self.kill_nodes()

    def enter(self, context_manager):
        """Enters a context and returns its value. The context ends with the swarm, after the nodes were killed."""
        return self._cleanups.enter_context(context_manager)

    def defer(self, function, *arguments, **options):
        """Calls a function when the swarm ends, after the nodes were killed. The last one added runs first."""
        self._cleanups.callback(function, *arguments, **options)

    def kill_nodes(self):
        """Kills all nodes that the test has started, and waits for them to exit."""
        for node in self.nodes:
            node.process.kill()
            node.process.wait()

    def write(self, name, content):
        """Writes a file that only its owner can read, and returns its path. `content` is bytes, text or lines."""
        path = self.directory / name
        path.touch(mode=0o600)
        path.write_bytes(content if isinstance(content, bytes) else "".join(content).encode())
        return path

    def certificate(self, address="127.0.0.1"):
        """Creates a self-signed certificate for an IP address. Returns the paths of the certificate and its key."""
        certificate, key = self.directory / "certificate.pem", self.directory / "key.pem"
        shell(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=t "
            f"-addext subjectAltName=IP:{address} -keyout {key} -out {certificate}"
        )
        return certificate, key

    def as_nobody(self):
        """Returns a command that runs a copy of the program as the user `nobody`."""
        self.directory.chmod(0o755)
        return [
            "setpriv",
            f"--reuid={NOBODY}",
            f"--regid={NOBODY}",
            "--clear-groups",
            shutil.copy(HOGWILD, self.directory),
        ]

    def spawn(self, *arguments, **options):
        """Starts `hogwild ARGUMENTS...` in the background, with pipes for all three streams."""
        defaults = {
            "env": clean_environment(),
            "text": True,
            **dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE),
        }
        process = self.enter(subprocess.Popen([HOGWILD, *map(str, arguments)], **defaults | options))
        self.defer(process.kill)
        return process

    def launch(self, name, *arguments, **options):
        """Starts a node without waiting for it. If a name is reused, the new node gets a new output directory."""
        is_taken = any(node.name == name for node in self.nodes)
        self.nodes.append(
            Node(name, self.directory / (f"{name}.{len(self.nodes)}" if is_taken else name), arguments, **options)
        )
        return self.nodes[-1]

    def start(self, name, *arguments, **options):
        """Starts a node, and waits until it listens."""
        return self.launch(name, *arguments, **options).await_started()

    def serve(self, model, *arguments, **options):
        """Starts `hogwild serve MODEL`, and waits until it listens."""
        name = f"server-{len(self.nodes) + 1}"
        self.nodes.append(Server(name, self.directory / name, [model, *arguments], **options))
        return self.nodes[-1].await_started()

    def start_finished(self, *arguments, data=DATA):
        """Starts a node, waits until it has finished a short run, and leaves it serving the result."""
        node = self.start("node-1", *data, "--epochs", 2, "--on-finish", "serve", *arguments)
        node.await_finished()
        return node

    def start_together(self, *arguments_per_node):
        """Starts one node per argument list: node-1, node-2, ... They join through node-1 and wait for each other."""
        nodes = []
        for number, arguments in enumerate(arguments_per_node, 1):
            join = ["--join", nodes[0].gossip] if nodes else []
            # A node with --expect defines the job, so it needs all the settings.
            has_all_flags = all(flag in arguments for flag in arguments_per_node[0] if str(flag).startswith("--"))
            expect = ["--expect", len(arguments_per_node)] if has_all_flags else []
            nodes.append(self.start(f"node-{number}", *arguments, *expect, *join))
        return nodes

    def start_swarm(self, count, *arguments, data=DATA):
        """Starts a cluster of `count` nodes with identical arguments, and returns the nodes."""
        return self.start_together(*[[*data, *arguments]] * count)

    def start_idle(self, count, *arguments):
        """Starts a cluster of `count` idle nodes, waits until they all see each other, and returns them."""
        nodes = self.start_swarm(count, *IDLE, *arguments, data=())
        for node in nodes:
            node.await_alive(count)
        return nodes

    def assert_same_result(self, nodes, accuracy=0.85, code=0):
        """Checks that all nodes exit with `code` and have identical models. Returns the first node's report.

        The test accuracy must be at least `accuracy`, unless that is None.
        """
        for node in nodes:
            node.assert_ends(code)
        report = nodes[0].report()
        result = report["result"]
        assert re.fullmatch(r"[0-9a-f]{16}", result["digest"])
        assert [node.digest() for node in nodes] == [result["digest"]] * len(nodes)
        for name in ["model.bin", "val_stats.csv"]:
            versions = len({(node.out / name).read_bytes() for node in nodes})
            assert versions == 1, f"{name} differs"
        if accuracy is not None:
            assert result["test_accuracy"] >= accuracy
        assert not set(result["lost"]) & {node.name for node in nodes}
        return report
