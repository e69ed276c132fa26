"""Detection times, overhead and false deaths, compared with serf.

times    seconds until all other nodes see a start, a late join, a leave, kill -9, SIGSTOP and a restart
idle     CPU time, memory and gossip traffic of a node that gets no HTTP requests
busy     seconds until all survivors see kill -9, while training keeps all cores busy (hogwild only)
loss     false deaths and suspicions per minute at 10 and 25 % packet loss
split    seconds until all nodes notice a partition, and until they merge when it heals after --cut seconds

Repeated measurements show the median and the worst value. All nodes use loopback in a new network namespace, which needs
root, iproute2 and nftables. The script polls each node until it reports the change, so times can be too long by one
polling round. A round takes at least 20 ms. With serf it takes 20 ms per node, because each query starts a process.
serf is skipped unless it is installed.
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
import statistics
import subprocess
import time

from bench.harness import RunError, add_jobs, make_parser, print_header, print_row, read_cpu_seconds, scratch_directory

GOSSIP, STATUS = 20000, 30000  # base ports; node N uses the base plus N
CLONE_NEWNET = 0x40000000


def wait_until(predicate):
    """Returns the seconds until `predicate()` is true, or None after a timeout of one minute."""
    start = time.monotonic()
    while time.monotonic() - start < 60:
        if predicate():
            return time.monotonic() - start
        time.sleep(0.02)
    return None


class Hogwild:
    """Builds the command line of a hogwild node, and queries its members."""

    leave_signal, suspicion_pattern, death_pattern = (
        signal.SIGTERM,
        rb"event=member_suspect .*no ack",
        rb"event=member_failed ",
    )

    def __init__(self, options):
        self.program, self.flags = options.hogwild, ["--mode", "idle"]
        self.connections = {}

    def command(self, number):
        addresses = ["--gossip", f"127.0.0.1:{GOSSIP + number}", "--http", f"127.0.0.1:{STATUS + number}"]
        join = ["--join", f"127.0.0.1:{GOSSIP}"] if number else []
        return [self.program, "node", "--name", f"n{number}", *addresses, "--log-level", "2", *self.flags, *join]

    def members(self, number):
        """Returns (name, state, id) for each member that the node knows, or [] if the node does not respond.

        The state is alive, suspect, dead or left.
        """
        connection = self.connections.setdefault(
            number, http.client.HTTPConnection("127.0.0.1", STATUS + number, timeout=5)
        )
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            connection.request("GET", "/v1/members")
            return [(row["name"], row["state"], row["id"]) for row in json.load(connection.getresponse())["members"]]
        connection.close()
        return []


class Serf:
    """Provides the interface of `Hogwild` for serf, with its LAN profile."""

    leave_signal, suspicion_pattern, death_pattern = signal.SIGINT, rb"Suspect \S+ has failed", rb"EventMemberFailed: "

    def __init__(self, options):
        self.program, self.connections = os.path.abspath(shutil.which(options.serf)), {}

    def command(self, number):
        return [
            self.program,
            "agent",
            f"-node=n{number}",
            f"-bind=127.0.0.1:{GOSSIP + number}",
            "-profile=lan",
            "-log-level=info",
            f"-rpc-addr=127.0.0.1:{STATUS + number}",
            *([f"-join=127.0.0.1:{GOSSIP}"] if number else []),
        ]

    def members(self, number):
        result = subprocess.run(
            [self.program, "members", f"-rpc-addr=127.0.0.1:{STATUS + number}", "-format=json"],
            capture_output=True,
            check=False,
        )
        rows = json.loads(result.stdout)["members"] if result.returncode == 0 else []
        return [
            (row["name"], {"failed": "dead", "leaving": "left"}.get(row["status"], row["status"]), row["name"])
            for row in rows
        ]


class Cluster:
    """The node processes of one experiment. `system` is a `Hogwild` or a `Serf`."""

    def __init__(self, system, directory):
        self.system, self.directory = system, directory
        self.directory.chmod(0o777)
        self.nodes = {}  # processes by number

    def start(self, number, user=0):
        with (self.directory / f"{number}.log").open("ab") as log:  # --pdeathsig kills the node if this script dies
            self.nodes[number] = subprocess.Popen(
                ["setpriv", f"--reuid={user}", "--pdeathsig=KILL", *self.system.command(number)],
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def close(self):
        for process in self.nodes.values():
            process.kill()
            process.wait()

    def boot(self, count, user_of=lambda number: 0):
        """Starts `count` nodes. Returns the seconds from the last start until every node knows all members."""
        self.start(0, user_of(0))
        if self.wait_for_member_count(1) is None:
            raise RunError(f"{self.system.program} does not start:\n{(self.directory / '0.log').read_text()}")
        for number in range(1, count):
            self.start(number, user_of(number))
        return self.wait_for_member_count(count)

    def wait_for_all(self, predicate):
        """Returns the seconds until `predicate(members)` has been true once on every node, or None after a timeout."""
        waiting = list(self.nodes)

        def is_done():
            waiting[:] = [number for number in waiting if not predicate(self.system.members(number))]
            return not waiting

        return wait_until(is_done)

    def wait_for_member_count(self, count):
        """Returns the seconds until every node counts `count` alive or suspect members, or None after a timeout."""
        return self.wait_for_all(lambda rows: sum(state in ("alive", "suspect") for _, state, _ in rows) == count)

    def stop_node(self, number, signum, expected_state):
        """Signals a node, and returns the seconds until all others see it in `expected_state`. Then kills the node."""
        key = next(key for name, state, key in self.system.members(0) if (name, state) == (f"n{number}", "alive"))
        process = self.nodes.pop(number)
        process.send_signal(signum)
        seconds = self.wait_for_all(lambda rows: any(row[1:] == (expected_state, key) for row in rows))
        process.kill()
        process.wait()
        return seconds

    def count_log_matches(self, pattern):
        """Returns the number of matches of `pattern` in the logs of the running nodes."""
        return sum(len(re.findall(pattern, (self.directory / f"{number}.log").read_bytes())) for number in self.nodes)


# ---- Experiments: each yields (title, value) pairs ----


def measure_times(cluster, options):
    yield "all started", cluster.boot(options.nodes)
    time.sleep(3)
    for run in range(options.runs):
        cluster.start(100 + run)
        yield "late join", cluster.wait_for_member_count(options.nodes + 1)
        time.sleep(1)
        yield "leave", cluster.stop_node(100 + run, cluster.system.leave_signal, "left")
        for turn, (title, signum) in enumerate([("kill -9", signal.SIGKILL), ("SIGSTOP", signal.SIGSTOP)]):
            # Vary the victim, and the time of the signal relative to the probes.
            victim = 1 + (2 * run + turn) % (options.nodes - 1)
            time.sleep(1 + 0.13 * run)
            yield title, cluster.stop_node(victim, signum, "dead")
            cluster.start(victim)
            yield f"restart after {title}", cluster.wait_for_member_count(options.nodes)
            time.sleep(2)


def measure_idle(cluster, options):
    def read_totals():
        counter = json.loads(nft("list counter inet bench gossip", "-j"))["nftables"][-1]["counter"]
        cpu = sum(map(read_cpu_seconds, pids))
        return {"CPU s/min": 60 * cpu, "gossip B/s": counter["bytes"], "gossip packets/s": counter["packets"]}

    nft("add counter inet bench gossip")
    cluster.boot(options.nodes)
    cluster.system.connections.clear()
    time.sleep(10)
    pids = [process.pid for process in cluster.nodes.values()]
    seconds, before = 20, read_totals()
    is_gossip = "@th,64,32 & 0xffff007f != 0x68770002"  # The heartbeats of a run begin with "hw", a version and 2.
    nft(f"add rule inet bench input udp dport {GOSSIP}-{GOSSIP + 999} {is_gossip} counter name gossip")
    time.sleep(seconds)
    for title, total in read_totals().items():
        yield title, (total - before[title]) / seconds / len(pids)
    memory = "".join(pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids)
    for field in ["Rss", "Pss"]:
        yield f"{field.upper()} MiB", statistics.mean(map(int, re.findall(rf"(?m)^{field}: +(\d+)", memory))) / 1024


def measure_busy(cluster, options):
    cluster.system.flags = f"--train synth:rcv1?n=20000 --threads 1 --solver sgd --max-time 10m --expect {options.nodes} --on-finish serve".split()
    cluster.boot(options.nodes)
    time.sleep(8)
    victims = range(1, 1 + min(options.runs, options.nodes - 2))
    for victim in victims:
        time.sleep(0.7)
        yield "kill -9, all cores training", cluster.stop_node(victim, signal.SIGKILL, "dead")
    yield "false deaths", cluster.count_log_matches(cluster.system.death_pattern) - len(victims) * len(cluster.nodes)


def measure_loss(cluster, options):
    cluster.boot(options.nodes)
    time.sleep(3)
    for percent in (10, 25):
        deaths, suspicions = (
            cluster.count_log_matches(cluster.system.death_pattern),
            cluster.count_log_matches(cluster.system.suspicion_pattern),
        )
        nft(
            f"add rule inet bench input meta l4proto {{ tcp, udp }} th dport {GOSSIP}-{GOSSIP + 999} numgen random mod 100 < {percent} drop"
        )
        time.sleep(60)
        nft("flush chain inet bench input")
        yield f"false deaths, {percent} %", cluster.count_log_matches(cluster.system.death_pattern) - deaths
        yield f"suspicions begun, {percent} %", cluster.count_log_matches(cluster.system.suspicion_pattern) - suspicions


def measure_split(cluster, options):
    # Each half runs as its own user, so that nftables can identify the sender of a packet.
    cluster.boot(options.nodes, user_of=lambda number: 61001 + number % 2)
    time.sleep(3)
    nft("add chain inet bench output { type filter hook output priority 0; }")
    for half in (0, 1):
        ports = ", ".join(str(GOSSIP + number) for number in cluster.nodes if number % 2 != half)
        nft(f"add rule inet bench output meta skuid {61001 + half} meta mark set {half + 1}")
        nft(f"add rule inet bench input meta mark {half + 1} meta l4proto {{ tcp, udp }} th dport {{ {ports} }} drop")
    healed_at = time.monotonic() + options.cut
    yield "split noticed", cluster.wait_for_member_count(options.nodes // 2)
    time.sleep(max(0.0, healed_at - time.monotonic()))
    nft("flush table inet bench")
    yield f"merged after {options.cut:.0f} s", cluster.wait_for_member_count(options.nodes)


# ---- Command line ----


def nft(command, *flags):
    return subprocess.run(["nft", *flags, command], capture_output=True, text=True, check=True).stdout


def format_values(values):
    """Formats the median and the worst of `values`, in which None is a timeout."""
    known = [value for value in values if value is not None]
    if not known:
        return "never"
    text = f"{statistics.median(known):.3g}"
    if len(values) > 1:
        text += f"  (worst {max(known):.3g} of {len(values)})"
    return text + ("" if len(known) == len(values) else f", {len(values) - len(known)} never")


def measure(experiment, system, options):
    """Runs one experiment in a new network namespace, and prints its results."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise RunError("creating a network namespace needs root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    nft("add table inet bench; add chain inet bench input { type filter hook input priority 0; }")
    results = {}
    with scratch_directory() as directory, contextlib.closing(Cluster(system, directory)) as cluster:
        for title, value in experiment(cluster, options):
            results.setdefault(title, []).append(value)
    for title, values in results.items():
        print_row(type(system).__name__.lower(), options.nodes, title, format_values(values))


JOBS = {
    "times": measure_times,
    "idle": measure_idle,
    "busy": measure_busy,
    "loss": measure_loss,
    "split": measure_split,
}


def main():
    parser = make_parser(__doc__, runs=5)
    add_jobs(parser, JOBS)
    parser.add_argument("--serf", default="serf")
    parser.add_argument("--nodes", type=int, default=32)
    parser.add_argument("--cut", type=float, default=30)
    options = parser.parse_args()
    print_header("program", "nodes", "measurement", "result")
    for name in options.jobs:
        measure(JOBS[name], Hogwild(options), options)
        if shutil.which(options.serf) and name != "busy":
            measure(JOBS[name], Serf(options), options)
