"""Each node records the throughput of all nodes and the events of the run, for the page and the report."""

from support import ENDLESS, SIGKILL, wait_until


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


def test_each_node_records_the_rates_and_the_events_since_it_entered_the_run(swarm):
    first, second = swarm.start_swarm(2, *ENDLESS)
    await_timeline(first, lambda rates: len(rates) == 2, "both nodes train")
    second.signal(SIGKILL)
    first.await_members(dead=1)
    await_timeline(first, lambda rates: rates["node-2"][-2:] == [0, 0], "node-2 has no throughput")

    late = swarm.start("node-3", "--join", first.gossip, "--rate", 1000)
    timeline = await_timeline(late, lambda rates: set(rates) == {"node-1", "node-3"}, "it knows the live nodes")
    assert get_rates(timeline)["node-1"][0] is None
    await_timeline(first, lambda rates: len(rates) == 3, "it knows all three nodes")

    first.stop_run()
    first.assert_ends()
    reported = first.report()["timeline"]
    assert get_events(reported) == [("node-2", "failed"), ("node-3", "joined"), ("node-1", "stopped")]
    assert set(get_rates(reported)) == {"node-1", "node-2", "node-3"}
