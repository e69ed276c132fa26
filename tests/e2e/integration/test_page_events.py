"""The events, counts and warnings of a node's page agree with its log and its report."""

import json
import re
import shlex

import pytest

from support import ANY_PORTS, DATA, ENDLESS, REPOSITORY, SGD, SIGKILL, hogwild, synthetic_rows, wait_until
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
    status["node"] |= {"state": "finishing", "progress": {"stage": "exact pass", "pass": 3, "done_ratio": 0.4}}
    refinement = {"pass": 3, "working_nodes": ["node-1"], "seconds": 12}
    status["training"] |= {
        "updates_per_second": 0,
        "eta_seconds": None,
        "stop_reason": "epochs",
        "refinement": refinement,
    }

    context = new_context(browser)
    context.route("**/v1/status", lambda route: route.fulfill(json=status))
    page = open_tab(browser, f"http://{node.http}/", context)
    assert page.text("#speed-tile .figure") == "Exact pass 3"
    assert page.text("#headline") == "Exact pass 3 on node-1"
    assert "in the exact passes" in page.text("#members")
    assert "stop" not in page.text("#about")
    save_screenshots(page, "exact-passes")

    status["node"]["progress"] = {"stage": "evaluating"}
    page.wait_for_text("#headline", "Finishing: evaluating")


def test_a_run_without_a_live_test_loss_shows_its_training_loss(swarm, browser):
    (node,) = swarm.start_swarm(1, *ENDLESS)
    wait_until(lambda: len(node.json("/v1/training/history")["points"]) > 2, "three evaluations")
    status, history = node.status(), node.json("/v1/training/history")
    for metrics in [status["training"], *history["points"]]:
        metrics |= {name: None for name in metrics if "test_" in name}

    context = new_context(browser)
    context.route("**/v1/status", lambda route: route.fulfill(json=status))
    context.route("**/v1/training/history", lambda route: route.fulfill(json=history))
    context.route("**/v1/training/history?*", lambda route: route.fulfill(json={"points": []}))
    page = open_tab(browser, f"http://{node.http}/", context)
    page.open_details()
    assert "not measured yet" in page.text("#loss-tile")
    assert page.page.locator("#loss .legend li").all_inner_texts() == ["training, smoothed"]
    assert page.errors == []


def test_an_outage_is_not_taken_for_an_exit(swarm, browser):
    page = open_page(browser, swarm.start_finished())
    page.page.context.set_offline(True)
    page.wait_for_text("#headline", "No response")
    assert not page.page.is_visible("#exit-note")
    assert page.page.is_visible("#predict-form")

    page.page.context.set_offline(False)
    page.wait_for_text("#headline", "Finished")


def test_a_node_that_has_exited_with_the_result_is_listed_as_finished(swarm, browser):
    job = [*DATA, *SGD, "--epochs", 1]
    serving = swarm.start("node-1", *job, "--expect", 2, "--on-finish", "serve")
    swarm.start("node-2", *job, "--expect", 2, "--join", serving.gossip).assert_ends()
    serving.await_members(left=1)
    serving.await_finished()

    for url in f"http://{serving.http}/", (serving.out / "report.html").as_uri():
        members = open_tab(browser, url).text("#members")
        assert (members.count("finished"), members.count("left")) == (2, 0)


def test_the_page_and_all_reports_name_a_far_value_in_the_test_rows(swarm, browser):
    header, *rows = (REPOSITORY / "docs/examples/bikes.csv").read_text().splitlines(keepends=True)
    train = swarm.write("train.csv", [header, *rows[::4]])
    test = swarm.write("test.csv", [header, *rows[1::40], "2011-06-01,12,yes,no,9999,50,200\n"])
    job, model = ["--train", train, "--label", "rentals", "--test", test], swarm.directory / "my.model"
    files = [swarm.directory / name for name in ["train.html", "predict.html", "local/node-2/report.html"]]
    hogwild("train", *job, "--model", model, "--report", files[0])
    hogwild("predict", model, test, "--report", files[1])
    hogwild("local", "async", 2, 0, *job, "--out", swarm.directory / "local", "--first-port", 0)
    node = swarm.start_finished(data=job)

    warning = 'such as "9999" in line 219'
    assert open_page(browser, node).text("#problems").count(warning) == 1
    for file in [*files, node.out / "report.html"]:
        report = open_tab(browser, file.as_uri())
        assert report.text("#problems").count(warning) == 1, file
        assert max(report.curves("#predictions")["predicted rentals"]) < 1000
        assert "Not shown: 1 row far from the others" in report.text("#predictions")
    save_screenshots(report, "far-value")

    stranger = open_through_proxy(browser, f"http://{node.http}/")
    assert "1 warning, which only the owner" in stranger.text("#problems")
    assert '"9999"' not in stranger.page.content() + json.dumps(stranger.evaluate("latest"))


def test_a_run_without_a_shard_is_not_said_to_continue_and_its_model_is_not_offered(swarm, browser):
    rows, common = synthetic_rows(6000), ["--shard", *ENDLESS, "--on-finish", "serve"]
    first, second = swarm.start_together(
        [*common, "--train", swarm.write("a.svm", rows[:1500])], [*common, "--train", swarm.write("b.svm", rows[1500:])]
    )
    second.await_own_updates()
    second.signal(SIGKILL)
    first.await_status(lambda status: status["run"]["rows_missing"], "the shard is missing")
    page = open_page(browser, first)
    page.wait_for_text("#headline", "Waiting for a node with the shard of node-2")
    page.wait_for_text("#problems", "node-2 stopped responding")
    assert "continue" not in page.text("#problems")
    finish(first)

    page.wait_for_text("#headline", "Incomplete")
    assert page.page.locator("#downloads a:visible").all_inner_texts() == ["Open the report", "Download the report"]
    assert page.text("#problems") == open_tab(browser, (first.out / "report.html").as_uri()).text("#problems")
