"""The last node out of an unfinished run writes the model so far, whatever ends it."""

import re
import signal

import pytest

from support import DATA, ENDLESS, FILES, IDLE, SIGINT, SIGTERM, TEST, hogwild


def await_some_training(*nodes):
    for node in nodes:
        node.await_updates(3000)


def assert_has_model_so_far(node):
    assert sorted(path.name for path in node.out.iterdir()) == FILES
    report = node.report()
    assert (report["node"]["state"], report["result"]["stop_reason"]) == ("left", "interrupted")
    assert (report["result"]["outcome"], report["result"]["outcome_reason"]) == ("incomplete", "interrupted")
    assert report["result"]["updates"] > 3000
    assert re.search(r"\b[789]\d\.\d+", hogwild("predict", "--model", node.out / "model.bin", "--data", TEST).stderr)


@pytest.mark.extended(except_for=["interrupt-async", "leave-sync"])
@pytest.mark.parametrize("mode", ["async", "sync"])
@pytest.mark.parametrize(
    ("end", "code"),
    [
        pytest.param(lambda node: node.signal(SIGINT), 130, id="interrupt"),
        pytest.param(lambda node: node.signal(SIGTERM), 143, id="terminate"),
        pytest.param(lambda node: hogwild("leave", node.http), 143, id="leave"),
    ],
)
def test_every_way_to_end_the_only_node_keeps_the_model(swarm, mode, end, code):
    model = swarm.directory / "model"
    node = swarm.start("node", *DATA, *ENDLESS, "--mode", mode, "--model", model, "--threads", 3)
    await_some_training(node)
    end(node)
    node.assert_ends(code)
    assert_has_model_so_far(node)
    assert node.report()["result"]["test_accuracy"] > 0.7
    assert not model.exists()


def test_only_the_last_of_several_nodes_writes_the_model(swarm):
    first, last = swarm.start_swarm(2, *ENDLESS)
    await_some_training(first, last)
    hogwild("leave", first.http)
    first.assert_ends(143)
    assert not (first.out / "model.bin").exists()
    last.signal(SIGTERM)
    last.assert_ends(143)
    assert_has_model_so_far(last)


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_nodes_that_are_interrupted_together_write_one_model(swarm, mode):
    nodes = swarm.start_swarm(3, *ENDLESS, "--mode", mode)
    await_some_training(*nodes)
    for node in nodes:
        node.signal(SIGINT)
    for node in nodes:
        node.assert_ends(130)
    # A node may have handed its work over before the signal reached the others.
    writers = [node for node in nodes if (node.out / "model.bin").exists()]
    assert len({node.digest() for node in writers}) == 1
    assert_has_model_so_far(writers[0])


def test_an_idle_member_that_holds_the_only_copy_writes_it(swarm):
    trainer = swarm.start("trainer", *DATA, *ENDLESS)
    idle = swarm.start("idle", *IDLE, "--join", trainer.gossip)
    await_some_training(idle)
    for node in [trainer, idle]:
        node.signal(SIGTERM)
        node.end()
    assert_has_model_so_far(idle)


@pytest.mark.slow
def test_an_idle_member_that_cannot_write_the_only_copy_fails_and_keeps_its_checkpoint(swarm):
    swarm.write("idle", "a file is where the output directory belongs")
    state = swarm.directory / "state"
    trainer = swarm.start("trainer", *DATA, *ENDLESS)
    idle = swarm.start("idle", *IDLE, "--join", trainer.gossip, "--state", state)
    await_some_training(idle)
    trainer.signal(SIGTERM)
    trainer.end()
    idle.stop_run()
    idle.assert_ends(1, "event=export_failed")
    assert list(state.glob("checkpoint*"))


@pytest.mark.timing
def test_a_leaving_node_refuses_to_stop_the_run(swarm):
    leaver, other = swarm.start_swarm(2, *ENDLESS, "--log-level", 2)
    await_some_training(leaver, other)
    other.signal(signal.SIGSTOP)  # The leaver now waits for seconds for this node's acknowledgement.
    leaver.text("/v1/leave", "POST", status=202)
    leaver.await_log("event=leave_started")
    assert "is leaving" in leaver.text("/v1/stop", "POST", status=409)


def test_leaving_a_finished_run_is_a_success(swarm):
    node = swarm.start_finished()
    hogwild("leave", node.http)
    node.assert_ends(0)
