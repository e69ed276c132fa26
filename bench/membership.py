#!/usr/bin/env python3
"""How fast membership is, what it costs, and whom it wrongly buries; serf beside it where it is installed.

usage: membership.py [--hogwild build/daemon/hogwild] [--nodes 32] [--runs 5] [--serf serf] [PART...]

PARTs (default: all):
  times    all started, late join, kill -9, SIGSTOP, restart under the name, goodbye: seconds until every other knows
  idle     CPU seconds a minute, memory, gossip bytes and packets a second of a node, with nobody asking it
  busy     kill -9 until every survivor knows, while each node trains and every core is busy (hogwild alone)
  loss     false deaths and suspicions in a minute at 10 and 25 % loss
  split    two halves cut off: until all notice, and until all are merged after --cut seconds

Each figure is the median and the worst of --runs. All nodes are on loopback in a network namespace of their own (root,
iproute2, nftables). A time ends when the answer of the last node has arrived; who has given it is not asked again.
Asking costs 20 ms and more a round, with serf 20 ms a node, since each of its answers is a process: its times are too
long by at most that.
"""

import argparse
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
import sys
import tempfile
import time

GOSSIP, STATUS = 20000, 30000  # ports: base + number of the node
CLONE_NEWNET = 0x40000000


def wait_until(predicate):
    """Seconds until holds(); None if that does not happen within a minute."""
    start = time.monotonic()
    while time.monotonic() - start < 60:
        if predicate():
            return time.monotonic() - start
        time.sleep(0.02)
    return None


class Hogwild:
    """How to start a node and how to ask it. A member is (name, state, id); the state is alive, suspect, dead or left."""

    leave_signal, suspicion_pattern, death_pattern = (
        signal.SIGTERM,
        rb"event=member_suspect .*no ack",
        rb"event=member_failed ",
    )

    def __init__(self, options):
        self.program, self.flags = os.path.abspath(options.hogwild), ["--mode", "idle"]
        self.key = ["--key-file", os.path.abspath(options.key_file)] if options.key_file else []
        self.connections = {}

    def command(self, number):
        return [
            self.program,
            "node",
            "--name",
            f"n{number}",
            "--gossip",
            f"127.0.0.1:{GOSSIP + number}",
            "--log-level",
            "2",
            "--http",
            f"127.0.0.1:{STATUS + number}",
            *self.flags,
            *self.key,
            *(["--join", f"127.0.0.1:{GOSSIP}"] if number else []),
        ]

    def members(self, number):
        connection = self.connections.setdefault(
            number, http.client.HTTPConnection("127.0.0.1", STATUS + number, timeout=5)
        )
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            connection.request("GET", "/v1/members")
            return [(row["name"], row["state"], row["id"]) for row in json.load(connection.getresponse())["members"]]
        connection.close()
        return []


class Serf:
    """The same for serf, in its profile for local networks."""

    leave_signal, suspicion_pattern, death_pattern = signal.SIGINT, rb"Suspect \S+ has failed", rb"EventMemberFailed: "

    def __init__(self, options):
        self.program, self.connections = shutil.which(options.serf), {}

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
    def __init__(self, system, directory):
        self.system, self.directory = system, pathlib.Path(directory)
        self.directory.chmod(0o777)
        self.nodes = {}  # processes by number

    def start(self, number, user=0):
        with (self.directory / f"{number}.log").open("ab") as log:  # the kernel ends the node with this script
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
        """Starts so many back to back; seconds from the last start until all know all."""
        self.start(0, user_of(0))
        if self.wait_for_member_count(1) is None:
            sys.exit(f"{self.system.program} does not start:\n{(self.directory / '0.log').read_text()}")
        for number in range(1, count):
            self.start(number, user_of(number))
        return self.wait_for_member_count(count)

    def wait_for_all(self, predicate):
        """Seconds until holds(members) was true at each node. A node that has answered so is not asked again."""
        waiting = list(self.nodes)

        def is_done():
            waiting[:] = [number for number in waiting if not predicate(self.system.members(number))]
            return not waiting

        return wait_until(is_done)

    def wait_for_member_count(self, count):
        return self.wait_for_all(lambda rows: sum(state in ("alive", "suspect") for _, state, _ in rows) == count)

    def stop_node(self, number, signum, expected_state):
        """Sends a signal; seconds until all others see this very process in that state. Then it is gone."""
        key = next(key for name, state, key in self.system.members(0) if (name, state) == (f"n{number}", "alive"))
        process = self.nodes.pop(number)
        process.send_signal(signum)
        seconds = self.wait_for_all(lambda rows: any(row[1:] == (expected_state, key) for row in rows))
        process.kill()
        process.wait()
        return seconds

    def count_log_matches(self, pattern):
        return sum(len(re.findall(pattern, (self.directory / f"{number}.log").read_bytes())) for number in self.nodes)


# ---- What is measured: each part yields (title, value) ----


def measure_times(cluster, options):
    yield "all started", cluster.boot(options.nodes)
    time.sleep(3)
    for run in range(options.runs):
        cluster.start(100 + run)
        yield "late join", cluster.wait_for_member_count(options.nodes + 1)
        time.sleep(1)
        yield "goodbye", cluster.stop_node(100 + run, cluster.system.leave_signal, "left")
        for turn, (title, signum) in enumerate([("kill -9", signal.SIGKILL), ("SIGSTOP", signal.SIGSTOP)]):
            victim = 1 + (2 * run + turn) % (
                options.nodes - 1
            )  # another one each time, at another moment between probes
            time.sleep(1 + 0.13 * run)
            yield title, cluster.stop_node(victim, signum, "dead")
            cluster.start(victim)
            yield f"restart after {title}", cluster.wait_for_member_count(options.nodes)
            time.sleep(2)


def measure_idle(cluster, options):
    def read_totals():
        counter = json.loads(nft("list counter inet bench gossip", "-j"))["nftables"][-1]["counter"]
        cpu = sum(
            time.clock_gettime((~pid << 3) | 2) for pid in pids
        )  # each process's own clock, threads that ended included
        return {"CPU s/min": 60 * cpu, "gossip B/s": counter["bytes"], "gossip packets/s": counter["packets"]}

    nft("add counter inet bench gossip")
    cluster.boot(options.nodes)
    cluster.system.connections.clear()
    time.sleep(10)
    pids = [process.pid for process in cluster.nodes.values()]
    seconds, before = 20, read_totals()
    nft(f"add rule inet bench input udp dport {GOSSIP}-{GOSSIP + 999} counter name gossip")
    time.sleep(seconds)
    for title, total in read_totals().items():
        yield title, (total - before[title]) / seconds / len(pids)
    memory = "".join(pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids)
    for field in ["Rss", "Pss"]:
        yield f"{field.upper()} MiB", statistics.mean(map(int, re.findall(rf"(?m)^{field}: +(\d+)", memory))) / 1024


def measure_busy(cluster, options):
    cluster.system.flags = (
        f"--train synth:rcv1?n=20000 --threads 1 --max-time 10m --expect {options.nodes} --on-finish serve".split()
    )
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
    cluster.boot(options.nodes, user_of=lambda number: 61001 + number % 2)  # a packet's user shows which half sent it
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


# ---- The command ----


def nft(command, *flags):
    return subprocess.run(["nft", *flags, command], capture_output=True, text=True, check=True).stdout


def format_values(values):
    known = [value for value in values if value is not None]
    if not known:
        return "never"
    text = f"{statistics.median(known):.3g}"
    if len(values) > 1:
        text += f"  (worst {max(known):.3g} of {len(values)})"
    return text + ("" if len(known) == len(values) else f", {len(values) - len(known)} never")


def measure(experiment, system, options):
    """Runs one part in a new network namespace, and prints its figures."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("a network namespace of its own needs root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    nft("add table inet bench; add chain inet bench input { type filter hook input priority 0; }")
    results = {}
    with (
        tempfile.TemporaryDirectory(prefix="hogwild-bench-") as directory,
        contextlib.closing(Cluster(system, directory)) as cluster,
    ):
        for title, value in experiment(cluster, options):
            results.setdefault(title, []).append(value)
    for title, values in results.items():
        print(
            f"{type(system).__name__.lower():8} {options.nodes:4} nodes  {title:30} {format_values(values)}", flush=True
        )


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hogwild", default="build/daemon/hogwild")
    parser.add_argument("--serf", default="serf")
    parser.add_argument("--nodes", type=int, default=32)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--cut", type=float, default=30)
    parser.add_argument("--key-file", help="measure sealed traffic (hogwild alone)")
    parser.add_argument("experiments", nargs="*", metavar="PART", default=["times", "idle", "busy", "loss", "split"])
    options = parser.parse_args()
    experiments = {
        function.__name__.removeprefix("measure_"): function
        for function in (measure_times, measure_idle, measure_busy, measure_loss, measure_split)
    }
    for experiment in options.experiments:
        if experiment not in experiments:
            parser.error(f"no part {experiment}: {', '.join(experiments)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for experiment in options.experiments:
        measure(experiments[experiment], Hogwild(options), options)
        if shutil.which(options.serf) and not options.key_file and experiment != "busy":
            measure(experiments[experiment], Serf(options), options)


if __name__ == "__main__":
    main()
