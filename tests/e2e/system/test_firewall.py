"""A cluster on simulated hosts whose firewalls drop everything that the guides do not ask for."""

import pytest

from support import DATA, ENDLESS

HOSTS = [1, 2, 3]
# The rules track no connections, so a datagram cannot open a way for its response.
ALLOWED = ["-d 127.0.0.1", "-p udp --sport 7420 --dport 7420", "-p tcp --dport 7420", "-p tcp --sport 7420 ! --syn"]


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_run_needs_only_the_gossip_port(swarm, lab, mode):
    lab.run(f"up {len(HOSTS)}")
    for host in HOSTS:
        for chain in ["INPUT", "OUTPUT"]:
            lab.run(f"exec {host} iptables --wait --policy {chain} DROP")
            for rule in ALLOWED:
                lab.run(f"exec {host} iptables --wait --append {chain} {rule} --jump ACCEPT")

    nodes = [lab.start(1, *DATA, *ENDLESS, "--mode", mode), *map(lab.start, HOSTS[1:])]
    for host in HOSTS:
        with lab.on(host) as node:
            node.await_own_updates()
    for host in HOSTS:
        assert "policy DROP 0 packets" in lab.run(f"exec {host} iptables --wait --list OUTPUT --verbose --numeric")
    with lab.on(1) as node:
        node.stop_run()
    swarm.assert_same_result(nodes, accuracy=None)
