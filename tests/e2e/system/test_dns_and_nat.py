"""Addressing: host names with several or late addresses, NAT, IPv6, and the default ports."""

import re
import socket
import struct
import threading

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
    hogwild,
    needs_tool,
    own_network,
    run,
    shell,
    wait_until,
)
from support.terminal import Terminal

# The names through which the pods of manifests/ discover each other.
POD_SEEDS = re.search(r"HOGWILD_JOIN: (\S+)", (REPOSITORY / "manifests/base/settings.yaml").read_text()).group(1)
A, AAAA = 1, 28


class CachingDnsServer(threading.Thread):
    """A DNS server that caches failed lookups forever. `records` maps the first label of each name to its addresses."""

    def __init__(self, swarm, address, records):
        super().__init__(daemon=True)
        self.records = records
        self.missing = set()  # the (*labels, type) of each failed lookup
        is_v6 = ":" in address
        self._kind, self._family = (AAAA, socket.AF_INET6) if is_v6 else (A, socket.AF_INET)
        self._socket = socket.socket(self._family, socket.SOCK_DGRAM)
        self._socket.bind((address, 53))
        resolver = swarm.write(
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
        if (*labels, kind) in self.missing:
            addresses = None
        elif addresses is None:
            self.missing.add((*labels, kind))
        found = [socket.inet_pton(self._family, each) for each in addresses or [] if kind == self._kind]
        header = question[:2] + struct.pack(">HHHHH", 0x8180 | (3 if addresses is None else 0), 1, len(found), 0, 0)
        return (
            header
            + question[12 : offset + 5]
            + b"".join(b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 5, len(each)) + each for each in found)
        )


@pytest.fixture(autouse=True)
def _private_network(swarm):
    swarm.enter(own_network())


@pytest.fixture
def _private_hosts_file(swarm):
    shell(f"mount --bind {write_hosts_file(swarm)} /etc/hosts")


def write_hosts_file(swarm, *addresses):
    return swarm.write("hosts", ["127.0.0.1 localhost\n", *(f"{address} swarm.test\n" for address in addresses)])


@pytest.mark.usefixtures("_private_hosts_file")
def test_a_name_that_resolves_later_is_retried_on_all_addresses_by_single_nodes_and_groups(swarm):
    far = swarm.start("far", *IDLE, "--gossip", "127.0.0.1:7420")
    alone, near = (swarm.start(name, *IDLE, "--join", "swarm.test:7420") for name in ["alone", "near"])
    other = swarm.start("other", *IDLE, "--join", near.gossip)
    other.await_alive(2)
    alone.await_log("event=join_failed")
    alone.await_alive(1, limit=0)
    write_hosts_file(swarm, "127.0.0.9", "127.0.0.1")  # nothing listens on the first address
    for node in [far, alone, near, other]:
        node.await_alive(4)


@pytest.mark.usefixtures("_private_hosts_file")
def test_a_node_that_listens_on_ipv4_advertises_the_ipv4_address_of_its_name(swarm):
    write_hosts_file(swarm, "::1", "127.0.0.9")
    node = swarm.start("node", *IDLE, "--advertise", "swarm.test")
    assert re.search(r"^127\.0\.0\.9:\d+$", node.status()["node"]["gossip"])


@needs_tool("iptables")
def test_pods_find_each_other_despite_negative_dns_caching(swarm):
    addresses = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]
    # Imitate kube-proxy: the Service has a virtual address that belongs to no pod.
    shell("ip route add 10.96.0.0/16 dev lo src 127.0.0.1")
    shell(f"iptables -t nat -A OUTPUT -d 10.96.0.1 -p tcp --dport 7420 -j DNAT --to-destination {addresses[0]}:7420")
    dns = CachingDnsServer(swarm, "127.0.0.2", {"hogwild-0": ["10.96.0.1"]})
    pods = [
        swarm.start(
            f"hogwild-{number}",
            *IDLE,
            "--gossip",
            f"{address}:7420",
            "--http",
            f"{address}:7421",
            "--join",
            POD_SEEDS,
        )
        for number, address in enumerate(addresses)
    ]
    wait_until(lambda: any("hogwild-gossip" in question for question in list(dns.missing)), "a failed lookup is cached")
    dns.records["hogwild-gossip"] = addresses
    for pod in pods:
        pod.await_alive(3)


def test_a_single_pod_trains_without_a_failed_join(swarm):
    CachingDnsServer(swarm, "127.0.0.2", {})
    seeds = POD_SEEDS.replace("hogwild-0", socket.gethostname())
    pod = swarm.start(
        "hogwild-0",
        "--gossip",
        "127.0.0.1:7420",
        "--join",
        seeds,
        "--expect=1",
        "--train",
        TRAIN,
        "--on-finish",
        "serve",
    )
    pod.await_finished()
    assert "join_failed" not in pod.log


def test_nodes_find_each_other_by_name_on_an_ipv6_only_network(swarm):
    """Follows docs/reference/deployment.md, except that the nodes share a network and so need different ports."""
    addresses = ["fd00::1", "fd00::2", "fd00::3"]
    for address in addresses:
        shell(f"ip address add {address}/128 dev lo")
    shell("ip address delete 127.0.0.1/8 dev lo")
    CachingDnsServer(
        swarm, "::1", {"hogwild-gossip": addresses, "hogwild-0": addresses[:1], "hogwild-http": addresses[:1]}
    )
    for number, address in enumerate(addresses):
        node = swarm.start(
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
            POD_SEEDS,
            "--expect",
            3,
        )
        assert node.gossip == f"[{address}]:{7420 + 2 * number}"
        if number == 0:  # the first node is still waiting for the others
            hogwild("status", "hogwild-http")
    swarm.assert_same_result(swarm.nodes)


@needs_tool("iptables")
def test_a_node_behind_nat_needs_only_one_forwarded_port(swarm):
    for protocol in ["tcp", "udp"]:
        shell(
            f"iptables -t nat -A OUTPUT -d 127.0.0.9 -p {protocol} --dport 9000 -j DNAT --to-destination 127.0.0.1:7420"
        )
    shell("iptables -t mangle -A OUTPUT -d 127.0.0.9 -p udp --dport 9000")  # this rule only counts packets
    common = [*DATA, "--epochs", 3, "--log-level", 2]
    nodes = swarm.start_together([*common, "--gossip", "127.0.0.1:7420", "--advertise", "127.0.0.9:9000"], common)
    swarm.assert_same_result(nodes)
    assert int(shell("iptables -t mangle -vnxL OUTPUT 1").split()[0]) > 10
    assert "member_suspect" not in nodes[0].log + nodes[1].log


def test_a_run_on_ipv6_loopback_needs_no_key(swarm):
    swarm.assert_same_result(swarm.start_swarm(2, "--epochs", 3, "--gossip", "[::1]:0", "--http", "[::1]:0"))


def test_port_0_picks_a_port_that_is_free_for_both_tcp_and_udp(swarm):
    shell("echo 40000 40029 >/proc/sys/net/ipv4/ip_local_port_range")
    for port in range(40000, 40030):
        if port % 5:
            swarm.enter(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
    for _ in range(10):
        swarm.start("node", *IDLE)
        swarm.kill_nodes()


def test_without_a_default_route_nodes_advertise_a_non_loopback_address(swarm):
    shell(
        "ip link add lan type veth peer name wall && ip address add 10.9.0.1/24 dev lan && ip link set lan up && ip link set wall up"
    )
    first = swarm.start("first", *IDLE, "--insecure", "--gossip", "0.0.0.0:7420")
    second = swarm.start("second", *IDLE, "--insecure", "--gossip", "0.0.0.0:7422", "--join", "127.0.0.1:7420")
    assert [first.gossip, second.gossip] == ["10.9.0.1:7420", "10.9.0.1:7422"]


def test_a_node_whose_seed_is_itself_starts_training(swarm):
    """This happens to the only pod of a StatefulSet, whose first --join name resolves to the pod itself."""
    node = swarm.start(
        "node",
        "--gossip",
        "127.0.0.1:7420",
        "--join",
        "127.0.0.1:7420,127.0.0.1:9",
        "--expect=1",
        *DATA,
        "--on-finish",
        "serve",
    )
    node.text("/readyz", status=503)
    node.await_finished()
    node.text("/readyz")


def start_on_port(swarm, name, http, *arguments):
    return swarm.start(name, "--gossip", f"127.0.0.1:{http - 1}", "--http", f"127.0.0.1:{http}", *DATA, *arguments)


def test_a_joiner_that_starts_first_leaves_the_default_ports_to_its_seed(swarm):
    joiner = swarm.spawn("node", "--name", "b", "--join", "localhost", cwd=swarm.directory)
    wait_until(lambda: run("status").returncode == 0, "the joiner is listening")
    hogwild("node", "--name", "a", "--train", TRAIN, "--expect", 2, "--epochs", 1, cwd=swarm.directory)
    assert joiner.wait(LIMIT_SECONDS) == 0


def test_clients_find_another_local_node_when_the_first_is_gone(swarm):
    first = start_on_port(swarm, "node-1", 7421, "--expect", 3, *ENDLESS)
    rest = [
        start_on_port(swarm, f"node-{i}", 7419 + 2 * i, "--expect", 3, "--join", first.gossip, *ENDLESS) for i in [2, 3]
    ]
    for node in rest:
        node.await_training()
    first.signal(SIGKILL)
    first.end()
    assert re.search(r"node\.name +node-2", run("status").stdout)
    assert "node-3" in run("members").stdout
    hogwild("leave", code=1)  # `leave` tries only port 7421
    hogwild("stop")
    swarm.assert_same_result(rest, accuracy=None)


def test_clients_prefer_an_active_run_to_a_finished_run(swarm):
    start_on_port(swarm, "a", 7421, "--epochs", 1, "--on-finish", "serve").await_finished()
    message = r"This run ended \S+ s ago; its nodes will keep serving the result"
    wait_until(lambda: re.match(message, run("watch").stdout), message)
    assert "the run is over; to stop a node" in hogwild("stop", code=1).stderr
    new = start_on_port(swarm, "b", 7423, *ENDLESS)
    new.await_training()
    assert re.search(r"node\.name +b\n", run("status").stdout)
    hogwild("stop")
    new.assert_ends()


@pytest.mark.parametrize("options", [["--train", TRAIN], ["--gossip", "localhost:0"]], ids=["rows", "own-port"])
def test_a_joiner_leaves_the_default_ports_to_its_seed(swarm, options):
    with Terminal([HOGWILD, "node", *options, "--join", "localhost", "--out", swarm.directory]) as terminal:
        terminal.await_text(r"http://\S+:7423")


def test_a_seed_node_reports_that_the_default_ports_are_in_use(swarm):
    start_on_port(swarm, "a", 7421, "--expect", 2)
    with Terminal(
        [HOGWILD, "node", "--name", "b", "--train", TRAIN, "--expect", 2, "--out", swarm.directory / "b"]
    ) as terminal:
        terminal.await_text(r"(?s)(?=.*Port 7420 is in use).*--join 127\.0\.0\.1:7422\n")
        terminal.process.send_signal(SIGINT)
        assert terminal.end() == 130


def test_a_listener_on_the_ipv6_loopback_does_not_get_the_token_for_localhost(swarm):
    with own_network():
        hosts = swarm.write("hosts", "::1 localhost\n127.0.0.1 localhost\n")
        shell(f"mount --bind {hosts} /etc/hosts")
        node = swarm.start("node", *DATA, *ENDLESS)
        node.await_training()
        port = int(node.http.rpartition(":")[2])
        thief = swarm.enter(socket.create_server(("::1", port), family=socket.AF_INET6))

        hogwild("stop", f"localhost:{port}")
        node.assert_ends()
        thief.setblocking(False)
        with pytest.raises(BlockingIOError):
            thief.accept()
