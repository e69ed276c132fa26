"""What a joiner needs: the printed command, the name of the cluster, and the key."""

import json
import shlex
import time

import pytest

from support import DATA, ENDLESS, IDLE, SGD, SIGTERM, hogwild

UNNAMED = {"HOGWILD_CLUSTER": ""}


def join_arguments(node):
    """Returns the options of the join command that `node` has logged."""
    command = json.loads(node.await_log(r'event=started .* join_command=(".*")')[1])
    program, subcommand, *arguments = shlex.split(command)
    assert (program, subcommand) == ("hogwild", "node")
    return arguments


@pytest.mark.parametrize("has_key", [True, False], ids=["key", "insecure"])
def test_the_logged_command_has_the_advertised_address_and_joins_a_named_cluster(swarm, has_key):
    key = swarm.write("the cluster's key", hogwild("keygen").stdout)
    access = ["--key-file", str(key)] if has_key else ["--insecure"]
    seed = swarm.start("seed", *IDLE, "--gossip", "0.0.0.0:0", *access)
    arguments = join_arguments(seed)
    assert arguments == ["--join", seed.gossip, *access]
    assert "0.0.0.0" not in seed.gossip
    joiner = swarm.start("joiner", *IDLE, "--gossip", "0.0.0.0:0", *arguments, env=UNNAMED)
    name = seed.await_alive(2)["cluster"]["name"]
    assert joiner.await_alive(2)["cluster"]["name"] == name
    joiner.await_log(f"event=cluster_adopted cluster={name} seed={seed.gossip}")
    assert joiner.json("/v1/config")["sources"]["cluster"] == "cluster"
    assert "refused" not in seed.log + joiner.log


def test_a_plain_join_through_the_url_of_a_node_inherits_its_rate_limit(swarm):
    rate = 2000
    began = time.monotonic()
    seed = swarm.start("seed", "--train", "synth:rcv1?n=500", "--rate", rate, *SGD, "--max-time", "10m")
    seed.await_training()
    joiner = swarm.start("joiner", "--join", f"http://{seed.http}/", env=UNNAMED)
    joiner.await_log(f" event=rate_inherited rate={rate} ")
    joiner.await_own_updates()
    joiner.stop_run()
    joiner.assert_ends()
    # A slow machine only lowers the left side and raises the right side.
    assert joiner.report()["result"]["updates"] <= 2 * rate * (time.monotonic() - began)


def test_a_checkpoint_keeps_the_adopted_name_and_never_takes_its_run_to_another_cluster(swarm):
    seed = swarm.start("seed", *DATA, *ENDLESS)
    state = ["--state", swarm.directory / "state"]
    joiner = swarm.start("joiner", *state, "--join", seed.gossip, env=UNNAMED)
    name = joiner.await_training()["cluster"]["name"]
    joiner.signal(SIGTERM)
    joiner.end()
    (swarm.directory / "state/peers").unlink()

    other = swarm.start("other", *IDLE, "--cluster", f"{name}-other")
    again = swarm.start("joiner", *state, "--join", other.gossip, env=UNNAMED)
    again.await_log("event=refused_by_peer .*reason=other_cluster")
    assert again.status()["cluster"]["name"] == name
    other.await_members(alive=1, suspect=0, dead=0, left=0, limit=0)


def test_a_joiner_without_a_key_is_told_so(swarm):
    key = swarm.write("key", hogwild("keygen").stdout)
    seed = swarm.start("seed", *IDLE, "--key-file", key)
    near = swarm.start("near", *IDLE, "--join", seed.gossip, env=UNNAMED)
    far = swarm.start("far", *IDLE, "--join", "203.0.113.1")  # reserved for documentation, and never contacted
    near.await_log("event=join_failed .*belongs to another user, or has a --key-file")
    far.await_log("event=join_failed .*on another machine, and this node has no shared key\\. .*--key-file")
