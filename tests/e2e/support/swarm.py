"""Daemons as real processes, for tests: started, watched, and ended by this module alone.

Ports are chosen by the kernel and read from each daemon's `started` line. Everything has a time limit. A process is
only ever signalled through the handle that started it.
"""

import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
HOGWILD = pathlib.Path(os.environ.get("E2E_HOGWILD", REPOSITORY / "build" / "daemon" / "hogwild"))
SHARED_DATA = REPOSITORY.parent / "shared" / "data"
NOBODY = 65534
SIGKILL, SIGTERM, SIGINT, SIGHUP = signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP
AT_ONCE = 2  # seconds for what waits for nothing
LIMIT_SECONDS = 60  # of any single wait; a loaded machine is slow

# Of nodes that a test kills, too, the tokens are gone at the end.
RUNTIME = tempfile.TemporaryDirectory(prefix="hogwild-e2e-runtime-")
os.environ["XDG_RUNTIME_DIR"] = RUNTIME.name
# Shell commands find the program under test as `hogwild`. Some tools are in directories that only root has on the PATH.
pathlib.Path(RUNTIME.name, "bin").mkdir()
pathlib.Path(RUNTIME.name, "bin", "hogwild").symlink_to(HOGWILD.resolve())
os.environ["PATH"] = f"{RUNTIME.name}/bin:{os.environ['PATH']}:/usr/sbin:/sbin"

ANY_PORTS = ("--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0")
IDLE = ("--mode", "idle", "--log-level", 2)
ENDLESS = ("--rate", 4000, "--max-time", "10m")  # needs little CPU, and lasts until the test ends it
FILES = ["all_logs.txt", "filtered_logs.txt", "model.bin", "model.liblinear", "report.html", "report.json", "train_stats.csv",
         "val_stats.csv", "weights.csv"]


def clean_environment(**more):
    """The environment without HOGWILD_* of whoever runs the tests.

    The nodes of tests that run at the same time are of different clusters: a swarm looks for its dead members where they were, and
    their ports may be those of another test by then.
    """
    kept = {key: value for key, value in os.environ.items() if not key.startswith("HOGWILD_")}
    return {**kept, "HOGWILD_CLUSTER": f"tests-{os.getpid()}", **more}


def wait_until(condition, what, limit=LIMIT_SECONDS):
    """The first true value of condition(), asked again and again."""
    end = time.monotonic() + limit
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {limit} s: {what}")
        time.sleep(0.02)


def run(*arguments, limit=LIMIT_SECONDS, **options):
    """Runs `hogwild ARGUMENTS...` to its end."""
    usual = {"env": clean_environment(), "text": True, **({} if "input" in options else {"stdin": subprocess.DEVNULL})}
    return subprocess.run([HOGWILD, *map(str, arguments)], capture_output=True, timeout=limit, check=False, **usual | options)


def hogwild(*arguments, code=0, **options):
    """Like run(), and checks the exit code."""
    ended = run(*arguments, **options)
    assert ended.returncode == code, f"{arguments} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}"
    return ended


def trained(*arguments):
    """The report of `hogwild train ARGUMENTS...`."""
    return json.loads(hogwild("train", *arguments, "--report", "-").stdout)


def shell(command):
    """What a shell command prints. It must succeed."""
    ended = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=LIMIT_SECONDS, env=clean_environment(), check=False)
    assert ended.returncode == 0, f"{command}\n{ended.stdout}{ended.stderr}"
    return ended.stdout


def synthetic_rows(count, part="train"):
    """Lines of svmlight text."""
    return hogwild("data", "synth", f"synth:rcv1?n={count}&part={part}").stdout.splitlines(keepends=True)


@contextlib.contextmanager
def control_group(controller, **limits):
    """A control group with these limits (v1 names); a test that cannot have one is skipped."""
    group = pathlib.Path(f"/sys/fs/cgroup/{controller}/hogwild-test-{os.getpid()}")
    try:
        group.mkdir()
    except OSError as error:
        raise unittest.SkipTest(f"no control group of the first version can be made here: {error}") from None
    try:
        for name, value in limits.items():
            (group / name.replace("__", ".")).write_text(str(value))
        yield lambda: (group / "cgroup.procs").write_text(str(os.getpid()))
    finally:
        group.rmdir()


def cache(source, name):
    """A cache of the rows of `source`, which is mapped: making them would take each daemon a second."""
    path = pathlib.Path(CACHES.name) / name
    hogwild("data", "convert", source, path)
    return str(path)


CACHES = tempfile.TemporaryDirectory(prefix="hogwild-e2e-caches-")
# Small enough to be quick, large enough to train on.
TRAIN = cache("synth:rcv1?n=20000&part=train", "train.hwd")
TEST = cache("synth:rcv1?n=2000&part=test", "test.hwd")
DATA = ("--train", TRAIN, "--test", TEST)


def free_port():
    """A TCP port that was free a moment ago; whoever takes it must be ready to fail and ask again."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def connect(address):
    return socket.create_connection(address.rsplit(":", 1), timeout=LIMIT_SECONDS)


class Node:
    """One `hogwild node`."""

    def __init__(self, name, out, arguments, program=(HOGWILD,), env=None, **options):
        self.name, self.out = name, out
        self._log, self._stdout = pathlib.Path(f"{out}.log"), pathlib.Path(f"{out}.out")
        usual = {"--gossip": "127.0.0.1:0", "--http": "127.0.0.1:0", "--threads": 1}
        given = [part for flag, value in usual.items() if flag not in arguments for part in (flag, value)]
        command = [*program, "node", "--name", name, *given, "--out", out, *arguments]
        with self._log.open("wb") as log, self._stdout.open("wb") as stdout:
            self.process = subprocess.Popen(map(str, command), stdin=subprocess.DEVNULL, stdout=stdout, stderr=log,
                                            env=clean_environment(**env or {}), **options)

    @property
    def log(self):
        return self._log.read_text(errors="replace")

    @property
    def stdout(self):
        return self._stdout.read_text(errors="replace")

    def await_started(self):
        self.gossip, self.http = self.await_log(r" event=started .*?gossip=(\S+) http=\"?https?://([^\s\"]+)").groups()
        return self

    def authorization(self):
        """The field with the token that the node has made for its user."""
        file = self.json("/v1/config")["settings"]["http-token-file"]
        return {"Authorization": "Bearer " + pathlib.Path(file).read_text().strip()}

    def request(self, path, method="GET", headers=None, body=None):
        """(status, headers, text) of one request; a change shows the token unless it has headers of its own."""
        if headers is None and method not in ["GET", "HEAD"] and not path.startswith("/v1/predict"):
            headers = self.authorization()
        with contextlib.closing(http.client.HTTPConnection(self.http, timeout=10)) as connection:
            connection.request(method, path, body=body, headers=headers or {})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read().decode(errors="replace")

    def text(self, path, method="GET", body=None, status=200):
        """The body of an answer, which must have this status."""
        found, _, text = self.request(path, method, body=body)
        assert found == status, f"{method} {path}: {found} {text[:500]}"
        return text

    def json(self, path):
        return json.loads(self.text(path))

    def status(self):
        return self.json("/v1/status")

    def await_status(self, condition, what, limit=LIMIT_SECONDS):
        def ask():
            if self.process.poll() is not None:
                raise AssertionError(f"{self.name} ended with {self.process.returncode} before: {what}\n{self.log}")
            with contextlib.suppress(OSError, http.client.HTTPException):
                status = self.status()
                return condition(status) and status
            return None
        return wait_until(ask, f"{self.name}: {what}", limit)

    def await_training(self):
        return self.await_status(lambda s: (s["training"]["updates_total"] or 0) > 0, "training")

    def await_own_updates(self):
        return self.await_status(lambda s: s["training"]["node_updates_total"], "it trains")

    def await_finished(self, limit=LIMIT_SECONDS):
        return self.await_status(lambda s: s["node"]["state"] == "finished", "finished", limit)

    def await_members(self, limit=LIMIT_SECONDS, **counts):
        return self.await_status(lambda s: counts.items() <= s["cluster"]["members"].items(), f"members are {counts}", limit)

    def await_alive(self, count, limit=LIMIT_SECONDS):
        return self.await_members(limit, alive=count)

    def stop_run(self):
        self.text("/v1/stop", "POST", status=202)

    def signal(self, number):
        self.process.send_signal(number)

    def end(self, limit=LIMIT_SECONDS):
        """The exit code."""
        try:
            return self.process.wait(limit)
        except subprocess.TimeoutExpired:
            try:
                status = self.request("/v1/status?format=text")[2] + self.request("/v1/members?format=text")[2]
            except (OSError, http.client.HTTPException) as error:
                status = f"no status: {error!r}"
            raise AssertionError(f"{self.name} still runs after {limit} s:\n{status}\n{self.log[-4000:]}") from None

    def assert_ends(self, code=0, logged="", limit=LIMIT_SECONDS):
        """It ends with this exit code, and its log matches `logged`."""
        assert self.end(limit) == code, f"{self.name} ended with {self.process.returncode}:\n{self.log[-4000:]}"
        self.await_log(logged)

    def await_log(self, pattern, limit=LIMIT_SECONDS):
        """The first match. A line may come a moment after what it tells of can be seen elsewhere."""
        def look():
            has_ended = self.process.poll() is not None
            found = re.search(pattern, self.log)
            if has_ended and not found:
                raise AssertionError(f"{self.name} never said {pattern}:\n{self.log}")
            return found
        return wait_until(look, f"{self.name} says {pattern}", limit)

    def report(self):
        return json.loads((self.out / "report.json").read_text())

    def digest(self):
        return self.report()["result"]["state_digest"]


class SwarmTest(unittest.TestCase):
    """A test with a directory of its own, whose daemons are gone when it ends."""

    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="hogwild-e2e-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.nodes = []
        self.addCleanup(self.kill_nodes)

    def kill_nodes(self):
        for node in self.nodes:
            node.process.kill()
            node.process.wait()

    def write(self, name, content):
        """A file that only its owner can read. `content` is bytes, text or lines."""
        path = self.directory / name
        path.touch(mode=0o600)
        path.write_bytes(content if isinstance(content, bytes) else "".join(content).encode())
        return path

    def certificate(self):
        """The files of a new, self-signed certificate for 127.0.0.1 and of its key."""
        certificate, key = self.directory / "certificate.pem", self.directory / "key.pem"
        shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=t "
              f"-addext subjectAltName=IP:127.0.0.1 -keyout {key} -out {certificate}")
        return certificate, key

    def as_nobody(self):
        """The command that runs the program as another user."""
        self.directory.chmod(0o755)
        return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", shutil.copy(HOGWILD, self.directory)]

    def spawn(self, *arguments, **options):
        """`hogwild ARGUMENTS...` in the background, with pipes for all three streams."""
        usual = {"env": clean_environment(), "text": True, **dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)}
        process = self.enterContext(subprocess.Popen([HOGWILD, *map(str, arguments)], **usual | options))
        self.addCleanup(process.kill)
        return process

    def launch(self, name, *arguments, **options):
        """A node that may not get far. It has its own files, also if an earlier node had its name."""
        is_taken = any(node.name == name for node in self.nodes)
        self.nodes.append(Node(name, self.directory / (f"{name}.{len(self.nodes)}" if is_taken else name), arguments, **options))
        return self.nodes[-1]

    def start(self, name, *arguments, **options):
        return self.launch(name, *arguments, **options).await_started()

    def start_finished(self, *arguments, data=DATA):
        """A node that serves the result of a short run."""
        node = self.start("node-1", *data, "--epochs", 2, "--on-finish", "serve", *arguments)
        node.await_finished()
        return node

    def start_together(self, *arguments_of_each):
        """node-1, node-2, ..., which join through the first one and wait for each other."""
        nodes = []
        for number, arguments in enumerate(arguments_of_each, 1):
            join = ["--join", nodes[0].gossip] if nodes else []
            nodes.append(self.start(f"node-{number}", *arguments, "--expect", len(arguments_of_each), *join))
        return nodes

    def start_swarm(self, count, *arguments, data=DATA):
        return self.start_together(*[[*data, *arguments]] * count)

    def start_idle(self, count, *arguments):
        """Members without a run that all know each other."""
        nodes = self.start_swarm(count, *IDLE, *arguments, data=())
        for node in nodes:
            node.await_alive(count)
        return nodes

    def assert_same_result(self, nodes, accuracy=0.85, silent=()):
        """All nodes ended well with one state and one model. Only the `silent` nodes may be reported as not reached."""
        for node in nodes:
            node.assert_ends()
        reports = [node.report() for node in nodes]
        self.assertRegex(reports[0]["result"]["state_digest"], r"^[0-9a-f]{16}$")
        self.assertEqual(len({report["result"]["state_digest"] for report in reports}), 1,
                         {node.name: node.digest() for node in nodes})
        for name in ["model.liblinear", "weights.csv", "val_stats.csv"]:
            self.assertEqual(len({(node.out / name).read_bytes() for node in nodes}), 1, f"{name} differs")
        if accuracy is not None:
            self.assertGreaterEqual(reports[0]["result"]["test_accuracy"], accuracy)
        result = reports[0]["result"]
        self.assertLessEqual(set(result["unreached"]), {node.name for node in silent})
        self.assertEqual(result["partial"], bool(result["unreached"]))
        return reports[0]


def needs_tool(name):
    """Skips a test where a program is missing; where everything must be there, tests/run.sh counts that as failed."""
    return unittest.skipIf(shutil.which(name) is None, f"{name} is not installed")


needs_root = unittest.skipIf(os.geteuid() != 0, "needs root")
needs_reuters = unittest.skipUnless(SHARED_DATA.is_dir(), "the Reuters files are not here")


def enter_own_network(test, *addresses):
    """Gives the thread of `test`, and all that it starts, a network and mounts that nobody else has, until the test ends."""
    if os.geteuid() != 0 or not shutil.which("ip"):
        test.skipTest("a network of its own needs root and iproute2")
    libc = ctypes.CDLL(None, use_errno=True)
    clone_fs, clone_newns, clone_newnet = 0x200, 0x20000, 0x40000000  # <sched.h>
    usual = [os.open(f"/proc/thread-self/ns/{kind}", os.O_RDONLY) for kind in ["net", "mnt"]]
    here = os.getcwd()

    def check(result):
        test.assertEqual(result, 0, os.strerror(ctypes.get_errno()))

    def leave():
        check(libc.unshare(clone_fs))  # a thread that shares its root with threads of the test cannot change its mounts
        for namespace in usual:
            check(libc.setns(namespace, 0))
            os.close(namespace)
        os.chdir(here)

    check(libc.unshare(clone_newnet | clone_newns))
    test.addCleanup(leave)
    for command in ["mount --make-rprivate /", "ip link set lo up", *(f"ip address add {address} dev lo" for address in addresses)]:
        shell(command)


def alone(test):
    """Marks a test that needs the machine for itself: it measures times, or keeps every core busy."""
    test.runs_alone = True
    return test
