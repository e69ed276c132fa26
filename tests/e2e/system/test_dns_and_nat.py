"""Addressing: host names with several or late addresses, NAT, IPv6, and the default ports."""

import re
import socket
import struct
import threading
import time

import pytest

from support import (
    DATA,
    ENDLESS,
    HOGWILD,
    IDLE,
    LIMIT_SECONDS,
    REPOSITORY,
    SIGINT,
    SIGKILL,
    TRAIN,
    SwarmTest,
    enter_own_network,
    hogwild,
    needs_tool,
    run,
    scaled,
    shell,
    wait_until,
)
from support.terminal import Terminal

CACHED_SECONDS = 30  # as CoreDNS does with `cache 30`
A, AAAA = 1, 28


class CachingDnsServer(threading.Thread):
    """A DNS server with negative caching. `records` maps the first label of each name to its addresses."""

    def __init__(self, test, address, records):
        super().__init__(daemon=True)
        self.records = records
        self.missing = {}  # maps (*labels, type) to the expiry time of its negative cache entry
        is_v6 = ":" in address
        self._kind, self._family = (AAAA, socket.AF_INET6) if is_v6 else (A, socket.AF_INET)
        self._socket = socket.socket(self._family, socket.SOCK_DGRAM)
        self._socket.bind((address, 53))
        resolver = test.write(
            "resolv.conf", f"nameserver {address}\nsearch lab.svc.cluster.local\noptions timeout:1 ndots:5\n"
        )
        shell(f"mount --bind {resolver} /etc/resolv.conf")
        self.start()

    def run(self):
        while True:
            question, peer = self._socket.recvfrom(4096)
            self._socket.sendto(self._answer(question), peer)

    def _answer(self, question):
        labels, offset = [], 12
        while question[offset]:
            labels.append(question[offset + 1 : offset + 1 + question[offset]].decode())
            offset += 1 + question[offset]
        (kind,) = struct.unpack(">H", question[offset + 1 : offset + 3])
        addresses = self.records.get(labels[0]) if "svc" in labels else None
        if time.monotonic() < self.missing.get((*labels, kind), 0):
            addresses = None
        elif addresses is None:
            self.missing[(*labels, kind)] = time.monotonic() + CACHED_SECONDS
        found = [socket.inet_pton(self._family, each) for each in addresses or [] if kind == self._kind]
        header = question[:2] + struct.pack(">HHHHH", 0x8180 | (3 if addresses is None else 0), 1, len(found), 0, 0)
        return (
            header
            + question[12 : offset + 5]
            + b"".join(b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 5, len(each)) + each for each in found)
        )


class PrivateNetworkTestBase(SwarmTest):
    def setUp(self):
        super().setUp()
        enter_own_network(self)


class Hosts(PrivateNetworkTestBase):
    def setUp(self):
        super().setUp()
        shell(f"mount --bind {self.write_hosts_file()} /etc/hosts")

    def write_hosts_file(self, *addresses):
        return self.write("hosts", ["127.0.0.1 localhost\n", *(f"{address} swarm.test\n" for address in addresses)])

    def test_a_name_that_resolves_later_is_retried_on_all_addresses_by_single_nodes_and_groups(self):
        far = self.start("far", *IDLE, "--gossip", "127.0.0.1:7420")
        alone, near = (self.start(name, *IDLE, "--join", "swarm.test:7420") for name in ["alone", "near"])
        other = self.start("other", *IDLE, "--join", near.gossip)
        other.await_alive(2)
        time.sleep(1)
        alone.await_alive(1, limit=0)
        self.write_hosts_file("127.0.0.9", "127.0.0.1")  # nothing listens on the first address
        for node in [far, alone, near, other]:
            node.await_alive(4)

    def test_a_node_that_listens_on_ipv4_advertises_the_ipv4_address_of_its_name(self):
        self.write_hosts_file("::1", "127.0.0.9")
        node = self.start("node", *IDLE, "--advertise", "swarm.test")
        self.assertRegex(node.status()["node"]["gossip"], r"^127\.0\.0\.9:\d+$")


class Pods(PrivateNetworkTestBase):
    """Nodes that discover each other through the DNS names in manifests/."""

    seeds = re.search(r"HOGWILD_JOIN: (\S+)", (REPOSITORY / "manifests/base/settings.yaml").read_text()).group(1)

    @needs_tool("iptables")
    @pytest.mark.timing
    def test_pods_find_each_other_quickly_despite_negative_dns_caching(self):
        addresses = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]
        # Imitate kube-proxy: the Service has a virtual address that belongs to no pod.
        shell("ip route add 10.96.0.0/16 dev lo src 127.0.0.1")
        shell(
            f"iptables -t nat -A OUTPUT -d 10.96.0.1 -p tcp --dport 7420 -j DNAT --to-destination {addresses[0]}:7420"
        )
        dns = CachingDnsServer(self, "127.0.0.2", {"hogwild-0": ["10.96.0.1"]})
        start = time.monotonic()
        pods = [
            self.start(
                f"hogwild-{number}",
                *IDLE,
                "--gossip",
                f"{address}:7420",
                "--http",
                f"{address}:7421",
                "--join",
                self.seeds,
            )
            for number, address in enumerate(addresses)
        ]
        wait_until(
            lambda: any("hogwild-gossip" in question for question in list(dns.missing)), "a failed lookup is cached"
        )
        dns.records["hogwild-gossip"] = addresses
        for pod in pods:
            pod.await_alive(3, limit=5)
        self.assertLess(time.monotonic() - start, scaled(5))

    @pytest.mark.timing
    def test_a_single_pod_starts_training_immediately(self):
        CachingDnsServer(self, "127.0.0.2", {})
        seeds = self.seeds.replace("hogwild-0", socket.gethostname())
        pod = self.start(
            "hogwild-0", "--gossip", "127.0.0.1:7420", "--join", seeds, "--train", TRAIN, "--on-finish", "serve"
        )
        pod.await_finished(limit=5)
        self.assertNotIn("join_fails", pod.log)

    def test_nodes_find_each_other_by_name_on_an_ipv6_only_network(self):
        """Follows docs/kubernetes.md, except that the nodes share a network namespace and so need different ports."""
        addresses = ["fd00::1", "fd00::2", "fd00::3"]
        for address in addresses:
            shell(f"ip address add {address}/128 dev lo")
        shell("ip address delete 127.0.0.1/8 dev lo")
        CachingDnsServer(
            self, "::1", {"hogwild-gossip": addresses, "hogwild-0": addresses[:1], "hogwild-http": addresses[:1]}
        )
        for number, address in enumerate(addresses):
            node = self.start(
                f"hogwild-{number}",
                "--gossip",
                f"[::]:{7420 + 2 * number}",
                "--http",
                f"[::]:{7421 + 2 * number}",
                *DATA,
                "--advertise",
                address,
                "--http-host",
                "hogwild-http",
                "--insecure",
                "--join",
                self.seeds,
                "--expect",
                3,
            )
            self.assertEqual(node.gossip, f"[{address}]:{7420 + 2 * number}")
            if number == 0:  # the first node is still waiting for the others
                hogwild("status", "hogwild-http")
        self.assert_same_result(self.nodes)


class Addresses(PrivateNetworkTestBase):
    @needs_tool("iptables")
    @pytest.mark.timing
    def test_a_node_behind_nat_needs_only_one_forwarded_port(self):
        for protocol in ["tcp", "udp"]:
            shell(
                f"iptables -t nat -A OUTPUT -d 127.0.0.9 -p {protocol} --dport 9000 -j DNAT --to-destination 127.0.0.1:7420"
            )
        shell("iptables -t mangle -A OUTPUT -d 127.0.0.9 -p udp --dport 9000")  # this rule only counts packets
        common = [*DATA, "--epochs", 3, "--log-level", 2]
        nodes = self.start_together([*common, "--gossip", "127.0.0.1:7420", "--advertise", "127.0.0.9:9000"], common)
        self.assert_same_result(nodes)
        self.assertGreater(int(shell("iptables -t mangle -vnxL OUTPUT 1").split()[0]), 10)
        self.assertNotIn("member_suspect", nodes[0].log + nodes[1].log)

    def test_a_run_on_ipv6_loopback_needs_no_key(self):
        self.assert_same_result(self.start_swarm(2, "--epochs", 3, "--gossip", "[::1]:0", "--http", "[::1]:0"))

    def test_port_0_picks_a_port_that_is_free_for_both_tcp_and_udp(self):
        shell("echo 40000 40029 >/proc/sys/net/ipv4/ip_local_port_range")
        for port in range(40000, 40030):
            if port % 5:
                self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
        for _ in range(10):
            self.start("node", *IDLE)
            self.kill_nodes()

    def test_without_a_default_route_nodes_advertise_a_non_loopback_address(self):
        shell(
            "ip link add lan type veth peer name wall && ip address add 10.9.0.1/24 dev lan && ip link set lan up && ip link set wall up"
        )
        first = self.start("first", *IDLE, "--insecure", "--gossip", "0.0.0.0:7420")
        second = self.start("second", *IDLE, "--insecure", "--gossip", "0.0.0.0:7422", "--join", "127.0.0.1:7420")
        self.assertEqual([first.gossip, second.gossip], ["10.9.0.1:7420", "10.9.0.1:7422"])

    def test_a_node_whose_seed_is_itself_starts_training(self):
        """This happens to the only pod of a StatefulSet, whose first --join name resolves to the pod itself."""
        node = self.start(
            "node", "--gossip", "127.0.0.1:7420", "--join", "127.0.0.1:7420,127.0.0.1:9", *DATA, "--on-finish", "serve"
        )
        node.text("/readyz", status=503)
        node.await_finished(limit=30)
        node.text("/readyz")


class DefaultPorts(PrivateNetworkTestBase):
    """Client commands without an address, and several runs that compete for the default ports."""

    def start_on_port(self, name, http, *arguments):
        return self.start(name, "--gossip", f"127.0.0.1:{http - 1}", "--http", f"127.0.0.1:{http}", *DATA, *arguments)

    def test_a_joiner_that_starts_first_leaves_the_default_ports_to_its_seed(self):
        joiner = self.spawn("node", "--name", "b", "--join", "localhost", cwd=self.directory)
        wait_until(lambda: run("status").returncode == 0, "the joiner is listening")
        hogwild("node", "--name", "a", "--train", TRAIN, "--expect", 2, "--epochs", 1, cwd=self.directory)
        self.assertEqual(joiner.wait(LIMIT_SECONDS), 0)

    def test_clients_find_another_local_node_when_the_first_is_gone(self):
        first = self.start_on_port("node-1", 7421, "--expect", 3, *ENDLESS)
        rest = [
            self.start_on_port(f"node-{i}", 7419 + 2 * i, "--expect", 3, "--join", first.gossip, *ENDLESS)
            for i in [2, 3]
        ]
        rest[0].await_training()
        first.signal(SIGKILL)
        first.end()
        self.assertRegex(run("status").stdout, r"node\.name +node-2")
        self.assertIn("node-3", run("members").stdout)
        hogwild("leave", code=1)  # `leave` tries only port 7421
        hogwild("stop")
        self.assert_same_result(rest, accuracy=None)

    @pytest.mark.timing
    def test_clients_prefer_an_active_run_to_a_finished_run(self):
        self.start_on_port("a", 7421, "--epochs", 1, "--on-finish", "serve").await_finished()
        message = r"This run ended \S+ s ago; its nodes serve the result"
        wait_until(lambda: re.match(message, run("watch").stdout), message, limit=5)
        self.assertIn("the run is over; hogwild leave", hogwild("stop", code=1).stderr)
        new = self.start_on_port("b", 7423, *ENDLESS)
        new.await_training()
        self.assertRegex(run("status").stdout, r"node\.name +b\n")
        hogwild("stop")
        new.assert_ends()

    def test_a_seed_node_reports_that_the_default_ports_are_in_use(self):
        self.start_on_port("a", 7421, "--expect", 2)
        with Terminal(
            [HOGWILD, "node", "--name", "b", "--train", TRAIN, "--expect", 2, "--out", self.directory / "b"]
        ) as terminal:
            terminal.await_text(r"(?s)(?=.*Port 7420 is in use).*--join 127\.0\.0\.1:7422\n")
            terminal.process.send_signal(SIGINT)
            self.assertEqual(terminal.end(), 130)
