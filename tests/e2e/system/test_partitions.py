"""Encrypted clusters on simulated hosts (network namespaces), with packet loss, broken links and partitions."""

import time

import pytest

from support import SGD, TRAIN, wait_until

HOSTS = 5
ALL = range(1, HOSTS + 1)


@pytest.fixture(autouse=True)
def _hosts(lab):
    lab.run(f"up {HOSTS}")


def start_hosts(lab, *arguments):
    for host in ALL:
        lab.start(host, *arguments)
    await_members(lab, ALL, alive=HOSTS)


def await_members(lab, hosts, **counts):
    for host in hosts:
        with lab.on(host) as node:
            node.await_members(**counts)


def stop_run(lab):
    with lab.on(1) as node:
        node.stop_run()


def await_same_result(lab):
    """Waits for the reports of all hosts, checks that their digests match, and returns the results."""
    nodes = lab.nodes.values()
    wait_until(lambda: all((node.out / "report.json").exists() for node in nodes), "all reports are written")
    assert len({node.digest() for node in nodes}) == 1
    return [node.report()["result"] for node in nodes]


def assert_no_member_declared_dead(lab):
    for node in lab.nodes.values():
        assert "member_failed" not in node.log, node.name


@pytest.mark.timing
def test_packet_loss_under_full_cpu_load_causes_no_false_failures(lab):
    # 20 threads compete for the machine's cores, and each host loses 25 % of its outgoing packets.
    start_hosts(
        lab, "--train", TRAIN, "--threads", "4", *SGD, "--max-time", "10m", "--expect", HOSTS, "--on-finish", "serve"
    )
    lab.run("loss all 25%")
    time.sleep(12)
    lab.run("loss all off")
    assert_no_member_declared_dead(lab)
    assert sum(lab.nodes[host].log.count("event=member_suspect") for host in ALL) <= 50
    await_members(lab, ALL, alive=HOSTS)


@pytest.mark.timing
def test_a_broken_link_causes_no_false_failures_and_delays_neither_rounds_nor_termination(lab):
    # Host 1 is the coordinator and ends the run. Its link to host 2 is cut once the run has begun, which needs it.
    start_hosts(lab, "--mode", "sync", "--train", TRAIN, "--expect", HOSTS, "--rate", 2000, *SGD, "--max-time", "12s")
    lab.nodes[2].await_log("training_started")
    lab.run("partition 1 2")
    results = await_same_result(lab)
    assert [result["lost"] for result in results] == [[]] * HOSTS
    assert results[0]["updates"] > 0.8 * HOSTS * 2000 * 12
    assert_no_member_declared_dead(lab)


@pytest.mark.timing
def test_an_mtu_black_hole_does_not_slow_training(lab):
    # Large packets are dropped without an ICMP error, as in a misconfigured tunnel.
    for host in ALL:
        lab.run(f"exec {host} iptables -A INPUT -i eth0 -m length --length 1281:65535 -j DROP")
    start_hosts(
        lab, "--train", TRAIN, "--expect", HOSTS - 1, "--rate", 4000, *SGD, "--max-time", "3s", "--on-finish", "serve"
    )
    results = await_same_result(lab)
    assert results[0]["updates"] > 0.8 * (HOSTS - 1) * 4000 * 3


def test_slow_links_lose_no_work(lab):
    # Without congestion control, the nodes would send a hundred times the link's capacity.
    lab.run("rate all 5mbit")
    start_hosts(
        lab, "--train", TRAIN, "--threads", 1, "--expect", HOSTS, *SGD, "--max-time", "10m", "--on-finish", "serve"
    )
    # The hosts need several seconds for their first snapshots, so the run must not end by the clock.
    for host in ALL:
        lab.nodes[host].await_log("network_saturated")
    stop_run(lab)
    await_same_result(lab)
    for host in ALL:
        assert "work_lost" not in lab.nodes[host].log, f"h{host}"


def test_a_host_can_rejoin_after_its_address_changes(lab):
    start_hosts(lab, "--mode", "idle")
    lab.run("exec 5 ip address delete 10.77.0.5/24 dev eth0")
    lab.run("exec 5 ip address add 10.77.0.105/24 dev eth0")
    # The node is no longer reachable at its advertised address.
    await_members(lab, [1, 2, 3, 4], alive=4, dead=1)
    lab.start(5, "--mode", "idle", address="10.77.0.105")
    await_members(lab, [1, 2, 3, 4], alive=5)


@pytest.mark.smoke
def test_a_partition_is_detected_and_the_sides_merge_after_it_heals(lab):
    # tests/membership/swim_sim_test.cpp checks how long both take.
    start_hosts(lab, "--mode", "idle")
    lab.run("partition 1,2 3,4,5")
    await_members(lab, [1, 2], alive=2, dead=3)
    await_members(lab, [3, 4, 5], alive=3, dead=2)
    lab.run("heal")
    await_members(lab, ALL, alive=HOSTS)
