"""The events, counts and warnings of a node's page agree with its log and its report."""

import re
import shlex

import pytest

from support import ANY_PORTS, DATA, ENDLESS, SIGKILL, synthetic_rows
from support.browser import new_context, open_tab, open_through_proxy, save_screenshots


def open_page(browser, node):
    return open_tab(browser, f"http://{node.http}/")


def list_shown_coordinators(page):
    return re.findall(r"(\S+) became the coordinator", page.text("#events"))[::-1]


def finish(node):
    node.stop_run()
    node.await_finished()


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_the_events_have_each_change_of_the_coordinator_and_no_other(swarm, browser, mode):
    first, second = swarm.start_swarm(2, *ENDLESS, "--mode", mode, "--on-finish", "serve")
    second.await_own_updates()
    late = swarm.start("late", "--join", second.gossip, "--rate", 1000, "--on-finish", "serve")
    late.await_own_updates()
    pages = [open_page(browser, node) for node in [second, late]]
    for page in pages:
        page.wait_for_text("#members", "coordinator")
        assert list_shown_coordinators(page) == []

    first.signal(SIGKILL)
    second.await_members(dead=1)
    for page in pages:
        page.wait_for_text("#events", "became the coordinator")
    finish(second)

    for node, page in zip([second, late], pages, strict=True):
        page.wait_for_text("#headline", "Finished")
        logged = re.findall(r"event=coordinator name=(\S+)", node.log)
        changes = [name for name, previous in zip(logged, ["node-1", *logged], strict=False) if name != previous]
        assert list_shown_coordinators(page) == changes != []


def test_a_node_that_dies_twice_counts_once(swarm, browser):
    first, _, third = swarm.start_swarm(3, *ENDLESS, "--on-finish", "serve")
    third.await_own_updates()
    third.signal(SIGKILL)
    first.await_members(dead=1)
    again = swarm.start("node-3", "--join", first.gossip, "--rate", 1000)
    again.await_own_updates()
    again.signal(SIGKILL)
    first.await_log(r"(?s)event=member_failed name=node-3.*event=member_failed name=node-3")

    page = open_page(browser, first)
    page.wait_for_text("#nodes-tile", "2 of 3")
    assert "1 lost" in page.text("#nodes-tile")
    assert page.text("#events").count("node-3 died") == 2
    assert page.page.locator("#members tbody th").all_inner_texts() == ["node-3", "node-1", "node-2"]

    first.text("/v1/leave", "POST", status=202)
    first.end()
    report = open_tab(browser, (first.out / "report.html").as_uri())
    assert report.text("#nodes-tile .figure") == "3"
    assert report.page.locator("#members tbody th").all_inner_texts() == ["node-3", "node-1", "node-2"]


def test_the_join_command_of_a_waiting_page_works_when_pasted(swarm, browser):
    node = swarm.start("node-1", *DATA, *ENDLESS, "--expect", 2)
    page = open_page(browser, node)
    page.wait_for_text("#command", "--join")
    program, *arguments = shlex.split(page.text("#command"))
    assert program == "hogwild"
    swarm.spawn(*arguments, *ANY_PORTS, "--name", "pasted", "--out", swarm.directory / "pasted")
    page.wait_for_text("#headline", "Training")
    assert not page.page.is_visible("#join")


def test_the_page_shows_the_warnings_of_the_report_and_no_values_to_a_stranger(swarm, browser):
    rows = [f"{i % 7},{['Secretville', 'Hiddenton'][i % 2]},{['no', 'yes'][i % 2]}\n" for i in range(400)]
    table = swarm.write("leak.csv", ["size,city,label\n", *rows])
    node = swarm.start_finished(data=["--train", table, "--test", "20%"])
    warnings = open_tab(browser, (node.out / "report.html").as_uri()).text("#problems")
    assert "leaks the label" in warnings

    assert open_page(browser, node).text("#problems") == warnings
    stranger = open_through_proxy(browser, f"http://{node.http}/")
    assert stranger.text("#problems") == warnings
    assert "Secretville" not in stranger.page.content()


def test_the_exact_passes_do_not_look_like_a_stall(swarm, browser):
    (node,) = swarm.start_swarm(1, *ENDLESS)
    node.await_own_updates()
    status = node.status()
    status["node"]["state"] = "finishing"
    status["training"] |= {"updates_per_second": 0, "refinement": {"pass": 3, "working_nodes": ["node-1"]}}

    context = new_context(browser)
    context.route("**/v1/status", lambda route: route.fulfill(json=status))
    page = open_tab(browser, f"http://{node.http}/", context)
    assert page.text("#speed-tile .figure") == "Exact pass 3"
    save_screenshots(page, "exact-passes")


def test_an_incomplete_model_is_not_offered(swarm, browser):
    rows, common = synthetic_rows(6000), ["--shard", *ENDLESS, "--on-finish", "serve"]
    first, second = swarm.start_together(
        [*common, "--train", swarm.write("a.svm", rows[:1500])], [*common, "--train", swarm.write("b.svm", rows[1500:])]
    )
    second.await_own_updates()
    second.signal(SIGKILL)
    first.await_status(lambda status: status["run"]["rows_missing"], "the shard is missing")
    finish(first)

    page = open_page(browser, first)
    assert page.text("#headline").startswith("Incomplete")
    assert page.page.locator("#downloads a:visible").all_inner_texts() == ["Open the report", "Download the report"]
    assert page.text("#problems") == open_tab(browser, (first.out / "report.html").as_uri()).text("#problems")
