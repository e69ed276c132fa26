"""A node whose CPU quota drops during a run with --split. tests/sim/straggler_sim_test.cpp has more cases."""

import pytest

from support import SIGKILL, TEST, cpu_limit, memory_limit, synthetic_file

pytestmark = pytest.mark.timing

MEBIBYTE = 1 << 20


def start_and_slow_down(swarm, **options_of_healthy_node):
    """Starts an endless run on two nodes, and slows down its coordinator. Returns once that node is on standby."""
    throttle = swarm.enter(cpu_limit(0.03))
    job = [synthetic_file(60000), "--test", TEST, "--split", "--epochs", 1e6, "--threads", 1, "--expect", 2]
    slow = swarm.start("slow", *job)
    healthy = swarm.start("healthy", *job, "--join", slow.gossip, **options_of_healthy_node)
    slow.await_updates(120_000)
    throttle(slow.process.pid)
    slow.await_log("event=slow_node node=slow .*times as long per row")
    return slow, healthy


def test_a_slow_node_hands_its_rows_to_a_node_with_little_memory_and_gets_the_model(swarm):
    # The limit leaves too little memory for all 37 MiB of rows.
    slow, healthy = start_and_slow_down(swarm, preexec_fn=swarm.enter(memory_limit(70 * MEBIBYTE)))
    healthy.await_updates(healthy.status()["training"]["updates_total"] + 180_000)
    assert slow.status()["node"]["state"] == "following"
    roles = {member["name"]: member["roles"] for member in healthy.json("/v1/members")["members"]}
    assert roles == {"slow": ["standby"], "healthy": ["coordinator"]}

    healthy.stop_run()
    swarm.assert_same_result([healthy, slow])
    assert healthy.report()["result"]["lost"] == slow.report()["result"]["lost"] == []


def test_a_node_on_standby_trains_again_if_the_other_node_dies(swarm):
    slow, healthy = start_and_slow_down(swarm)
    healthy.signal(SIGKILL)
    slow.await_log("event=standby_ended")
    slow.await_updates(slow.await_training()["training"]["updates_total"] + 60_000)
