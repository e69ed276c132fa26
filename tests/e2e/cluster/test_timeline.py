"""Each node records the throughput of all nodes and the events of the run, for the page and the report."""

from support import ENDLESS, SIGKILL, hogwild, wait_until


def await_timeline(node, condition, description):
    """Polls the node's timeline until `condition(rates by node name)` is true, and returns the timeline."""

    def poll():
        timeline = node.json("/v1/training/timeline")
        return condition(get_rates(timeline)) and timeline

    return wait_until(poll, f"{node.name}: {description}")


def get_rates(timeline):
    return {each["name"]: each["updates_per_second"] for each in timeline["nodes"]}


def get_events(timeline):
    return [(each["name"], each["change"]) for each in timeline["events"]]


def test_a_late_node_knows_the_rates_and_the_death_of_a_node_that_it_never_met(swarm):
    key = swarm.write("key", hogwild("keygen").stdout)
    first, second = swarm.start_swarm(2, *ENDLESS, "--key-file", key)
    await_timeline(first, lambda rates: len(rates) == 2, "both nodes train")
    second.signal(SIGKILL)
    first.await_members(dead=1)
    before = await_timeline(first, lambda rates: rates["node-2"][-2:] == [0, 0], "node-2 has no throughput")

    late = swarm.start("node-3", "--join", first.gossip, "--rate", 1000, "--key-file", key)
    after = await_timeline(late, lambda rates: len(rates) == 3, "it knows all three nodes")
    complete = len(get_rates(before)["node-1"]) - 1  # the last interval was still growing
    for name in ["node-1", "node-2"]:
        assert get_rates(after)[name][:complete] == get_rates(before)[name][:complete]
    assert not any(get_rates(after)["node-3"][:complete])
    assert get_events(after) == [("node-2", "failed"), ("node-3", "joined")]

    first.stop_run()
    late.assert_ends()
    reported = late.report()["timeline"]
    assert get_events(reported) == [*get_events(after), ("node-1", "stopped")]
    assert set(get_rates(reported)) == {"node-1", "node-2", "node-3"}
