"""Several hosts: network namespaces with loss, cuts and partitions, under a key and with every core busy training."""

import json
import os
import pathlib
import subprocess
import time
import unittest

import pytest

from support import HOGWILD, REPOSITORY, TRAIN, SwarmTest, clean_environment, hogwild, wait_until

NETLAB = REPOSITORY.parent / "shared" / "netlab" / "netlab"
HOSTS = 5
ALL = range(1, HOSTS + 1)
# Longer cuts by command.
PARTITION_SECONDS = float(os.environ.get("E2E_PARTITION_SECONDS", "10"))


def why_not():
    if not NETLAB.exists():
        return "netlab is not there"
    checked = subprocess.run([NETLAB, "check"], capture_output=True, text=True, check=False, timeout=30)
    return checked.stderr.strip() or "netlab cannot work here" if checked.returncode == 77 else ""


WHY_NOT = why_not()


@unittest.skipIf(WHY_NOT, WHY_NOT)
class SeveralHosts(SwarmTest):
    def setUp(self):
        super().setUp()
        self.environment = clean_environment(NETLAB_NAME=f"hogwild{os.getpid()}")
        self.netlab("up", HOSTS)
        self.addCleanup(self.netlab, "down")
        self.key = self.write("key", hogwild("keygen").stdout)

    def netlab(self, *arguments):
        return subprocess.run(
            [NETLAB, *map(str, arguments)], capture_output=True, text=True, check=True, timeout=60, env=self.environment
        ).stdout

    def log(self, host):
        return pathlib.Path(self.directory, f"h{host}.log").read_text(errors="replace")

    def start_hosts(self, *arguments):
        for host in ALL:
            join = [] if host == 1 else ["--join", "10.77.0.1:7420"]
            self.netlab(
                "spawn",
                host,
                self.directory / f"h{host}.log",
                HOGWILD,
                "node",
                "--name",
                f"h{host}",
                "--gossip",
                f"10.77.0.{host}:7420",
                "--key-file",
                self.key,
                "--log-level",
                2,
                "--out",
                self.directory / f"out-{host}",
                *arguments,
                *join,
            )
        self.await_counts(ALL, alive=HOSTS, limit=30)

    def counts(self, host):
        answer = subprocess.run(
            [NETLAB, "exec", str(host), HOGWILD, "status", "--json"],
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
            env=self.environment,
        )
        return json.loads(answer.stdout)["cluster"]["members"] if answer.returncode == 0 else {}

    def await_counts(self, hosts, limit, **wanted):
        start = time.monotonic()
        for host in hosts:
            wait_until(lambda at=host: wanted.items() <= self.counts(at).items(), f"h{host} sees {wanted}", limit)
        return time.monotonic() - start

    def await_one_result(self, limit):
        """The results of all hosts, which have one state."""
        reports = [self.directory / f"out-{host}" / "report.json" for host in ALL]
        wait_until(lambda: all(report.exists() for report in reports), "all have ended", limit)
        results = [json.loads(report.read_text())["result"] for report in reports]
        self.assertEqual(len({result["state_digest"] for result in results}), 1)
        return results

    def assert_nobody_was_buried(self):
        for host in ALL:
            self.assertNotIn("member_failed", self.log(host), f"h{host}")

    @pytest.mark.timing
    def test_loss_with_every_core_busy_buries_nobody(self):
        # 20 threads on the machine's cores; 25 % of what leaves each host is lost.
        self.start_hosts(
            "--train", TRAIN, "--threads", "4", "--max-time", "60s", "--expect", HOSTS, "--on-finish", "serve"
        )
        self.netlab("loss", "all", "25%")
        time.sleep(12)
        self.netlab("loss", "all", "off")
        self.assert_nobody_was_buried()
        self.assertLessEqual(sum(self.log(host).count("event=member_suspect") for host in ALL), 50)
        self.await_counts(ALL, alive=HOSTS, limit=10)

    def test_a_broken_link_buries_nobody_keeps_nobody_out_of_rounds_and_delays_no_end(self):
        # The first host coordinates and ends the run. From then on nothing passes between it and the second one.
        self.start_hosts("--mode", "sync", "--train", TRAIN, "--expect", HOSTS, "--rate", 2000, "--max-time", "12s")
        self.netlab("cut", 1, 2)
        results = self.await_one_result(limit=12 + 8)
        self.assertEqual([result["unreached"] for result in results], [[]] * HOSTS)
        self.assertGreater(results[0]["updates"], 0.8 * HOSTS * 2000 * 12)
        self.assert_nobody_was_buried()

    def test_paths_that_take_no_large_packets_are_as_good_as_others(self):
        # Nothing says that the packets are gone, as behind a tunnel whose routers are silent.
        for host in ALL:
            self.netlab(
                "exec",
                host,
                "iptables",
                "-A",
                "INPUT",
                "-i",
                "eth0",
                "-m",
                "length",
                "--length",
                "1281:65535",
                "-j",
                "DROP",
            )
        self.start_hosts(
            "--train", TRAIN, "--expect", HOSTS - 1, "--rate", 4000, "--max-time", "3s", "--on-finish", "serve"
        )
        results = self.await_one_result(limit=10)
        self.assertGreater(results[0]["updates"], 0.8 * (HOSTS - 1) * 4000 * 3)

    def test_slow_links_lose_no_work(self):
        # Full of news at their own speed the nodes would send a hundred times what passes.
        self.netlab("rate", "all", "5mbit")
        self.start_hosts(
            "--train", TRAIN, "--threads", 1, "--expect", HOSTS, "--max-time", "5s", "--on-finish", "serve"
        )
        self.await_one_result(limit=90)
        for host in ALL:
            self.assertNotIn("work_lost", self.log(host), f"h{host}")
            self.assertIn("network_is_full", self.log(host), f"h{host}")

    def test_an_interface_gets_another_address(self):
        self.start_hosts("--mode", "idle")
        device = self.netlab("exec", 5, "ip", "-o", "-4", "address", "show", "to", "10.77.0.5").split()[1]
        self.netlab("exec", 5, "ip", "address", "del", "10.77.0.5/24", "dev", device)
        self.netlab("exec", 5, "ip", "address", "add", "10.77.0.105/24", "dev", device)
        # The process cannot be reached where it said it was; it, too, sees that it is alone.
        self.await_counts([1, 2, 3, 4], alive=4, dead=1, limit=30)
        self.netlab(
            "spawn",
            5,
            self.directory / "h5-again.log",
            HOGWILD,
            "node",
            "--name",
            "h5",
            "--gossip",
            "10.77.0.105:7420",
            "--http",
            "127.0.0.1:7521",
            "--key-file",
            self.key,
            "--mode",
            "idle",
            "--out",
            self.directory / "out-5-again",
            "--join",
            "10.77.0.1:7420",
        )
        self.await_counts([1, 2, 3, 4], alive=5, limit=15)

    def test_a_partition_is_noticed_and_merged(self):
        self.start_hosts("--mode", "idle")
        start = time.monotonic()
        self.netlab("partition", "1,2|3,4,5")
        self.await_counts([1, 2], alive=2, dead=3, limit=20)
        self.await_counts([3, 4, 5], alive=3, dead=2, limit=20)
        self.assertLess(time.monotonic() - start, 15)
        time.sleep(max(0.0, PARTITION_SECONDS - (time.monotonic() - start)))
        self.netlab("heal")
        seconds = self.await_counts(ALL, alive=HOSTS, limit=15)
        self.assertLess(seconds, 12)  # the dead are asked each 2 to 10 s
