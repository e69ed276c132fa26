"""Encrypted clusters on simulated hosts (network namespaces), with packet loss, broken links and partitions."""

import json
import os
import subprocess
import time
import unittest

import pytest

from support import HOGWILD, REPOSITORY, TRAIN, SwarmTest, hogwild, scaled, shell, wait_until

NETLAB = REPOSITORY / "tests/netlab/netlab"
LAB = f"test{os.getpid()}"
HOSTS = 5
ALL = range(1, HOSTS + 1)
PARTITION_SECONDS = float(os.environ.get("E2E_PARTITION_SECONDS", "10"))


class SeveralHosts(SwarmTest):
    @classmethod
    def setUpClass(cls):
        checked = subprocess.run([NETLAB, "check"], capture_output=True, text=True, check=False)
        if checked.returncode == 77:
            raise unittest.SkipTest(checked.stderr.strip())

    def setUp(self):
        super().setUp()
        self.netlab(f"up {HOSTS}")
        self.addCleanup(self.netlab, "down")
        self.key = self.write("key", hogwild("keygen").stdout)

    def netlab(self, command):
        return shell(f"NETLAB_NAME={LAB} {NETLAB} {command}")

    def log(self, host):
        return self.nodes[host - 1].log

    def start_on(self, host, *arguments, address=None, http="127.0.0.1:7421"):
        ports = ["--gossip", f"{address or f'10.77.0.{host}'}:7420", "--http", http]
        join = [] if host == 1 else ["--join", "10.77.0.1:7420"]
        arguments = [*ports, *join, "--key-file", self.key, "--log-level", 2, *arguments]
        self.start(f"h{host}", *arguments, program=[NETLAB, "exec", host, HOGWILD], env={"NETLAB_NAME": LAB})

    def start_hosts(self, *arguments):
        for host in ALL:
            self.start_on(host, *arguments)
        self.await_counts(ALL, alive=HOSTS, limit=30)

    def member_counts(self, host):
        status = self.netlab(f"exec {host} hogwild status --format json || :")
        return json.loads(status)["cluster"]["members"] if status else {}

    def await_counts(self, hosts, limit, **wanted):
        """Waits until each host reports the `wanted` member counts, and returns the elapsed seconds."""
        start = time.monotonic()
        for host in hosts:
            wait_until(
                lambda at=host: wanted.items() <= self.member_counts(at).items(), f"h{host} sees {wanted}", limit
            )
        return time.monotonic() - start

    def await_same_result(self, limit):
        """Waits for the reports of all hosts, checks that their digests match, and returns the results."""
        reports = [node.out / "report.json" for node in self.nodes]
        wait_until(lambda: all(report.exists() for report in reports), "all reports are written", limit)
        results = [json.loads(report.read_text())["result"] for report in reports]
        self.assertEqual(len({result["state_digest"] for result in results}), 1)
        return results

    def assert_no_member_declared_dead(self):
        for host in ALL:
            self.assertNotIn("member_failed", self.log(host), f"h{host}")

    @pytest.mark.timing
    def test_packet_loss_under_full_cpu_load_causes_no_false_failures(self):
        # 20 threads compete for the machine's cores, and each host loses 25 % of its outgoing packets.
        self.start_hosts(
            "--train", TRAIN, "--threads", "4", "--max-time", "60s", "--expect", HOSTS, "--on-finish", "serve"
        )
        self.netlab("loss all 25%")
        time.sleep(12)
        self.netlab("loss all off")
        self.assert_no_member_declared_dead()
        self.assertLessEqual(sum(self.log(host).count("event=member_suspect") for host in ALL), 50)
        self.await_counts(ALL, alive=HOSTS, limit=10)

    @pytest.mark.timing
    def test_a_broken_link_causes_no_false_failures_and_delays_neither_rounds_nor_termination(self):
        # Host 1 is the coordinator and ends the run. Its link to host 2 is cut once the cluster has formed.
        self.start_hosts("--mode", "sync", "--train", TRAIN, "--expect", HOSTS, "--rate", 2000, "--max-time", "12s")
        self.netlab("partition 1 2")
        results = self.await_same_result(limit=12 + 8)
        self.assertEqual([result["unreached"] for result in results], [[]] * HOSTS)
        self.assertGreater(results[0]["updates"], 0.8 * HOSTS * 2000 * 12)
        self.assert_no_member_declared_dead()

    @pytest.mark.timing
    def test_an_mtu_black_hole_does_not_slow_training(self):
        # Large packets are dropped without an ICMP error, as in a misconfigured tunnel.
        for host in ALL:
            self.netlab(f"exec {host} iptables -A INPUT -i eth0 -m length --length 1281:65535 -j DROP")
        self.start_hosts(
            "--train", TRAIN, "--expect", HOSTS - 1, "--rate", 4000, "--max-time", "3s", "--on-finish", "serve"
        )
        results = self.await_same_result(limit=10)
        self.assertGreater(results[0]["updates"], 0.8 * (HOSTS - 1) * 4000 * 3)

    @pytest.mark.timing
    def test_slow_links_lose_no_work(self):
        # Without congestion control, the nodes would send a hundred times the link's capacity.
        self.netlab("rate all 5mbit")
        self.start_hosts(
            "--train", TRAIN, "--threads", 1, "--expect", HOSTS, "--max-time", "10m", "--on-finish", "serve"
        )
        # The hosts need several seconds for their first snapshots, so the run must not end by the clock.
        for host in ALL:
            wait_until(lambda at=host: "network_is_full" in self.log(at), f"h{host} has filled its link", 60)
        self.netlab("exec 1 hogwild stop")
        self.await_same_result(limit=90)
        for host in ALL:
            self.assertNotIn("work_lost", self.log(host), f"h{host}")

    def test_a_host_can_rejoin_after_its_address_changes(self):
        self.start_hosts("--mode", "idle")
        self.netlab("exec 5 ip address delete 10.77.0.5/24 dev eth0")
        self.netlab("exec 5 ip address add 10.77.0.105/24 dev eth0")
        # The node is no longer reachable at its advertised address.
        self.await_counts([1, 2, 3, 4], alive=4, dead=1, limit=30)
        self.start_on(5, "--mode", "idle", address="10.77.0.105", http="127.0.0.1:7521")
        self.await_counts([1, 2, 3, 4], alive=5, limit=15)

    @pytest.mark.timing
    def test_a_partition_is_detected_and_the_sides_merge_after_it_heals(self):
        self.start_hosts("--mode", "idle")
        start = time.monotonic()
        self.netlab("partition 1,2 3,4,5")
        self.await_counts([1, 2], alive=2, dead=3, limit=20)
        self.await_counts([3, 4, 5], alive=3, dead=2, limit=20)
        self.assertLess(time.monotonic() - start, scaled(15))
        time.sleep(max(0.0, PARTITION_SECONDS - (time.monotonic() - start)))
        self.netlab("heal")
        seconds = self.await_counts(ALL, alive=HOSTS, limit=15)
        self.assertLess(seconds, scaled(12))  # dead members are probed every 2 to 10 s
