"""Runs on hosts whose networks differ from a developer's: small socket buffers, and tunnels with a small MTU."""

import random
import re

import pytest

from support import HOGWILD, REPOSITORY, SGD, needs_root, needs_tool, shell

TUNNEL_MTU = 1280


@pytest.fixture
def dense_job(swarm):
    """Returns the options of a short job with 120,000 dense weights. Each update is a burst of full datagrams."""
    classes, features = 200, 600
    draw = random.Random(1).random
    rows = (
        f"{row % classes} " + " ".join(f"{feature + 1}:{draw() - 0.5:.2f}" for feature in range(features)) + "\n"
        for row in range(1000)
    )
    return ["--train", swarm.write("dense.svm", "".join(rows)), "--loss", "logistic", *SGD, "--epochs", 3]


@pytest.fixture
def small_buffers(swarm):
    """Returns the arguments of Swarm.start() that limit a node's socket buffers to 208 KiB."""
    library = swarm.directory / "small_buffers.so"
    shell(f"cc -shared -fPIC -o {library} {REPOSITORY}/tests/e2e/support/small_buffers.c")
    # HOGWILD may be statically linked, in which case LD_PRELOAD has no effect.
    return {"program": [HOGWILD.with_name("hogwild-other-version")], "env": {"LD_PRELOAD": library}}


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_nodes_with_small_socket_buffers_finish_and_name_the_sysctl(swarm, dense_job, small_buffers, mode):
    # tests/sim/congestion_sim_test.cpp checks how long such a run takes.
    job = [*dense_job, "--mode", mode, "--expect", 6]
    first = swarm.start("first", *job, "--log-level", 2, **small_buffers)
    others = [swarm.start(f"n{i}", *job, "--log-level", 1, "--join", first.gossip, **small_buffers) for i in range(5)]
    swarm.assert_same_result([first, *others], accuracy=None)

    assert len(re.findall(r"receive_buffer_small bytes=212992 .*net\.core\.rmem_max=8388608", first.log)) == 1
    assert not any("receive_buffer_small" in node.log for node in others)


@needs_root
def test_a_node_with_full_socket_buffers_does_not_name_the_sysctl(swarm):
    node = swarm.start("node", "--mode", "idle", "--log-level", 2)
    node.await_alive(1)
    assert "receive_buffer_small" not in node.log


@needs_tool("nstat")
@pytest.mark.parametrize("address", ["10.77.0.{}", "[fd77::{}]"], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("tunnel", ["at_the_hosts", "in_the_path"])
def test_a_run_fits_through_a_tunnel_without_fragments(swarm, lab, dense_job, address, tunnel):
    hosts = [1, 2]
    lab.run(f"up {len(hosts)}")
    for host in hosts:
        lab.run(f"exec {host} ip address add fd77::{host}/64 dev eth0 nodad")
        # The switch drops larger packets silently, so a host cannot learn the MTU from the path.
        lab.run(f"exec switch ip link set port{host} mtu {TUNNEL_MTU}")
        if tunnel == "at_the_hosts":
            lab.run(f"exec {host} ip link set eth0 mtu {TUNNEL_MTU}")

    # The second node has no data, so it also downloads the rows over TCP.
    first = lab.start(1, *dense_job, "--expect", 2, address=address.format(1))
    second = lab.start(2, address=address.format(2), seed=address.format(1))
    swarm.assert_same_result([first, second], accuracy=None)

    for host in hosts:
        assert "fell_behind" not in lab.nodes[host].log
        # nstat lists only the counters that are not 0.
        assert "Frag" not in lab.run(f"exec {host} nstat --ignore --noupdate")
