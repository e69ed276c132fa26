"""A member that moves stays in the run, and a member that is only partly reachable is named or excluded."""

import time
from signal import SIGCONT, SIGKILL, SIGSTOP

import pytest

from support import DATA, ENDLESS, SGD, hogwild, synthetic_file, wait_until
from support.upload_server import SENT_FILES, Target

HOSTS = [1, 2, 3]
WARNING_SECONDS = 15


def start_run(lab, *job, address=None):
    lab.run(f"up {len(HOSTS)}")
    nodes = [lab.start(host, *job, *ENDLESS, "--expect", len(HOSTS), address=address) for host in HOSTS]
    await_progress(lab)
    return nodes


def read_status(lab, host):
    with lab.on(host) as node:
        return node.status()


def await_progress(lab):
    """Waits until each node trains, and has more updates from the others than can have been on their way."""

    def count_updates():
        states = [read_status(lab, host)["training"] for host in HOSTS]
        own = [state["node_updates_total"] for state in states]
        return own + [(state["updates_total"] or 0) - count for state, count in zip(states, own)]

    before = count_updates()
    wait_until(lambda: all(now > then + 3000 for now, then in zip(count_updates(), before)), "all train", interval=0.1)


def await_faults(lab, host, faults, limit=WARNING_SECONDS):
    def list_faults():
        return {fault["member"]: fault["symptom"] for fault in read_status(lab, host)["cluster"]["unreachable"]}

    wait_until(lambda: list_faults() == faults, f"h{host} shows {faults}", limit=limit, interval=0.1)


def finish(swarm, lab, nodes):
    with lab.on(2) as node:
        node.stop_run()
    return swarm.assert_same_result(nodes, accuracy=None)


def move(lab, host, old, new):
    lab.run(f"exec {host} ip address delete {old}/24 dev eth0")
    lab.run(f"exec {host} ip address add {new}/24 dev eth0")


@pytest.mark.timing
@pytest.mark.parametrize("host", [1, 3], ids=["coordinator", "member"])
@pytest.mark.parametrize("options", [["--mode=async"], ["--mode=sync"], ["--split"]], ids=lambda options: options[0])
def test_a_new_address_costs_at_most_ten_seconds(swarm, lab, options, host):
    nodes = start_run(lab, "--train", synthetic_file(20_000), *options, address="0.0.0.0")
    moved_at = time.monotonic()
    move(lab, host, f"10.77.0.{host}", "10.77.0.100")
    nodes[host - 1].await_log("address_changed gossip=10.77.0.100:7420")
    await_progress(lab)
    finish(swarm, lab, nodes)
    assert time.monotonic() - moved_at < 10


@pytest.mark.parametrize("seconds", [pytest.param(2, marks=pytest.mark.smoke), 15])
def test_nodes_return_to_a_vpn_that_has_dropped(swarm, lab, seconds):
    nodes = start_run(lab, *DATA, "--mode=sync", address="0.0.0.0")
    # Two hosts share an office network, which has their default route.
    for host in 2, 3:
        lab.run(f"exec {host} ip address add 192.168.0.{host}/24 dev eth0")
        lab.run(f"exec {host} ip route replace default via 192.168.0.1")
        lab.run(f"exec {host} ip address delete 10.77.0.{host}/24 dev eth0")
    time.sleep(seconds)  # This is the outage.
    assert not any("address_changed" in node.log for node in nodes)

    for host in 2, 3:
        lab.run(f"exec {host} ip address add 10.77.0.{host}/24 dev eth0")
    await_progress(lab)
    finish(swarm, lab, nodes)


@pytest.mark.timing
@pytest.mark.parametrize("verdict", ["DROP", "REJECT"])
def test_a_closed_tcp_port_is_named_while_it_is_closed(swarm, lab, verdict):
    lab.run(f"up {len(HOSTS)}")
    lab.run(f"exec 3 iptables --wait --append INPUT -p tcp --dport 7420 --jump {verdict}")
    job = ["--train", synthetic_file(20_000), "--split", *ENDLESS, "--expect", len(HOSTS)]
    nodes = [lab.start(host, *job) for host in HOSTS]
    await_faults(lab, 1, {"h3": "tcp_closed"})
    with lab.on(1) as node:
        assert "open TCP port 7420 in the firewall of h3" in node.text("/")

    lab.run("exec 3 iptables --wait --flush")
    await_faults(lab, 1, {})
    await_progress(lab)
    assert nodes[0].log.count("event=address_unreachable") == 1

    lab.run(f"exec 2 iptables --wait --append INPUT -p tcp --dport 7420 --jump {verdict}")
    await_faults(lab, 1, {"h2": "tcp_closed"})
    finish(swarm, lab, nodes)


@pytest.mark.timing
@pytest.mark.parametrize("chain", ["INPUT", "OUTPUT"])
def test_udp_that_stops_in_mid_run_is_named_while_it_lasts(swarm, lab, chain):
    nodes = start_run(lab, *DATA)
    lab.run(f"exec 3 iptables --wait --append {chain} -p udp --jump DROP")
    await_faults(lab, 1, {"h3": "udp_blocked"})
    nodes[0].await_log("address_unreachable .*UDP.*h3.*check the firewalls")
    with lab.on(1) as node:
        node.await_members(alive=2, dead=1)

    lab.run("exec 3 iptables --wait --flush")
    await_faults(lab, 1, {})
    await_progress(lab)
    finish(swarm, lab, nodes)


@pytest.mark.parametrize(
    ("option", "chain"),
    [
        pytest.param("--mode=sync", "INPUT", marks=pytest.mark.smoke),
        ("--mode=sync", "OUTPUT"),
        ("--split", "INPUT"),
        ("--split", "OUTPUT"),
    ],
)
def test_a_run_ends_without_a_node_whose_udp_passes_only_one_way(swarm, lab, option, chain):
    # tests/sim/reachability_sim_test.cpp checks how long that takes.
    lab.run(f"up {len(HOSTS)}")
    job = ["--train", synthetic_file(2000), option, *SGD, "--epochs", 10, "--rate", 1000, "--expect", len(HOSTS)]
    victim, *others = nodes = [lab.start(host, *job) for host in HOSTS]
    for node in nodes:
        node.await_log("training_started")
    lab.run(f"exec 1 iptables --wait --append {chain} -p udp --jump DROP")

    assert swarm.assert_same_result(others, accuracy=None)["result"]["lost"] == ["h1"]
    assert not any("may differ" in node.log for node in others)
    victim.assert_ends(0, "nodes_lost .*its model may differ")


@pytest.mark.parametrize(("mode", "victim"), [("sync", 1), ("async", 3)])
def test_local_delivers_the_result_of_the_larger_side(swarm, lab, mode, victim):
    lab.run("up 1")
    model, out = swarm.directory / "my.model", swarm.directory / "out"
    job = ["--train", synthetic_file(2000), "--mode", mode, *SGD, "--epochs", 10, "--rate", 400]
    with lab.network(1):
        target = swarm.enter(Target())
        local = swarm.spawn("local", 4, *job, "--model", model, "--out", out, "--upload", target.url)
    assert any("train_loss" in line for line in local.stdout)
    lab.run(f"exec 1 iptables --wait --append INPUT -p udp --dport {7420 + 2 * (victim - 1)} --jump DROP")

    screen = local.stdout.read()
    assert local.wait() == 0, screen
    assert f"node-{victim} was lost (unreachable over UDP); 3 nodes continue" in screen
    assert screen.count("was lost") == 1
    assert "died" not in screen
    assert model.read_bytes() == (out / "node-2/model.bin").read_bytes()
    assert len(target.requests) == len(SENT_FILES)
    assert not (out / f"node-{victim}/model.bin").exists(), "local has waited for the lost node"


def test_a_node_whose_interface_goes_down_moves_to_its_remaining_route(swarm, lab):
    nodes = start_run(lab, *DATA, "--mode=sync", address="0.0.0.0")
    lab.run(f"exec switch ip link add spare master bridge0 up type veth peer name eth1 netns {nodes[0].process.pid}")
    for command in "address add 10.78.0.1/24 dev eth1", "link set eth1 up", "route replace default dev eth1":
        lab.run(f"exec 1 ip {command}")
    lab.run("exec 1 iptables --wait --append INPUT -i eth1 -d 10.77.0.1 --jump DROP")
    for host in 2, 3:
        lab.run(f"exec {host} ip route add 10.78.0.0/24 dev eth0")

    lab.run("exec 1 ip link set eth0 down")
    nodes[0].await_log("address_changed gossip=10.78.0.1:7420")
    await_progress(lab)
    finish(swarm, lab, nodes)


def test_a_new_route_to_one_member_does_not_change_the_address(swarm, lab):
    nodes = start_run(lab, *DATA, address="0.0.0.0")
    lab.run("exec 1 ip address add 10.77.0.101/24 dev eth0")
    for host in 2, 3:
        lab.run(f"exec 1 ip route add 10.77.0.{host} dev eth0 src 10.77.0.101")
        time.sleep(3)  # The node checks its routes every second, and moves after two checks.
        lab.run(f"exec 1 ip route delete 10.77.0.{host}")
    assert "gossip=10.77.0.101" not in nodes[0].log
    finish(swarm, lab, nodes)


@pytest.mark.timing
@pytest.mark.parametrize(
    "fault",
    ["loss 3 30%", "exec switch tc qdisc add dev port3 root tbf rate 500kbit burst 8k latency 50ms"],
    ids=["lossy", "slow"],
)
def test_a_link_that_loses_far_more_than_the_others_is_named(lab, fault):
    nodes = start_run(lab, *DATA)
    lab.run(fault)
    await_faults(lab, 1, {"h3": "lossy_link"})
    assert not any("member_failed" in node.log for node in nodes)


@pytest.mark.parametrize("fault", ["crashed", "sleeping", "busy"])
def test_a_node_that_is_merely_silent_causes_no_warning(lab, fault):
    nodes = start_run(lab, *DATA)
    end = time.monotonic() + WARNING_SECONDS
    if fault == "crashed":
        nodes[2].signal(SIGKILL)
    elif fault == "sleeping":
        nodes[2].signal(SIGSTOP)
        lab.run("partition 1,2 3")
        time.sleep(WARNING_SECONDS)
        lab.run("heal")
        nodes[2].signal(SIGCONT)
        end += WARNING_SECONDS

    # The absence of a warning can only be observed by waiting.
    while time.monotonic() < end:
        for signal, seconds in (SIGSTOP, 1.5), (SIGCONT, 0.05):
            if fault == "busy":
                nodes[2].signal(signal)
            time.sleep(seconds)
    assert not [node.name for node in nodes if "address_unreachable" in node.log]


def test_the_status_shows_no_speed_while_nothing_is_trained(lab):
    start_run(lab, *DATA, "--mode=sync", "--broadcast-interval=200i")
    # These rounds wait for all deltas. Probes and heartbeats are smaller and still pass, so no node is excluded.
    for host in HOSTS:
        lab.run(f"exec {host} iptables --wait --append INPUT -p udp -m length --length 1000:65535 --jump DROP")

    with lab.on(2) as node:
        updates, changed_at = 0, time.monotonic()
        end = changed_at + 10
        while time.monotonic() < end:
            training = node.status()["training"]
            if training["updates_total"] != updates:
                updates, changed_at = training["updates_total"], time.monotonic()
            if time.monotonic() - changed_at > 5:
                assert training["updates_per_second"] == 0
                return
            time.sleep(0.1)
    pytest.fail("the rounds never stood still, so this test needs another fault")


def test_a_member_that_never_gets_the_run_does_not_count_as_having_the_model(swarm, lab):
    lab.run(f"up {len(HOSTS)}")
    job = ["--train", synthetic_file(500), *SGD, "--epochs", 1, "--seed", 1, "--expect", len(HOSTS)]
    nodes = [lab.start(1, *job), lab.start(2, *job)]
    hidden = lab.start(3, *job, "--advertise", "10.77.0.93")
    swarm.assert_same_result(nodes, accuracy=None)
    assert not (hidden.out / "model.bin").exists()
    assert "identical on all 3" not in hogwild("report", nodes[0].out).stdout
