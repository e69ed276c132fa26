"""Tests the web page and report.html in a real browser."""

import http.server
import importlib.resources
import json
import math
import random
import re
import threading
import urllib.request

import pytest

from support import DATA, ENDLESS, LIMIT_SECONDS, REPOSITORY, SIGKILL, TRAIN, Swarm, hogwild, wait_until
from support.browser import (
    HOSTILE,
    assert_no_errors_or_external_requests,
    new_context,
    open_tab,
    open_through_proxy,
    save_screenshots,
)
from support.upload_server import Target

PREFIX = "/clusters/rain/"  # the path prefix under which the proxy serves the page


@pytest.fixture(scope="module")
def finished_url():
    """Yields the URL of a node that serves the result of a finished run."""
    with Swarm() as swarm:
        yield f"http://{swarm.start_finished().http}/"


def write_pets(swarm):
    """Writes a table with hostile names, in which a pet is a cat if it is light or purrs."""
    rows = [
        f"{3 + i % 5},it purrs all day number {i},cat" if i % 2 else f"{20 + i % 9},it barks at {i},{HOSTILE}"
        for i in range(300)
    ]
    path = swarm.write("pets.csv", "\n".join(["<b>mass,note,kind", *rows, ""]))
    return ["--train", path, "--label", "kind", "--test", "20%"]


def test_a_waiting_node_shows_what_it_waits_for_and_how_to_proceed(swarm, browser):
    node = swarm.start("node-1", *DATA, "--expect", "3")
    page = open_tab(browser, f"http://{node.http}/")
    page.wait("document.querySelector('#headline').innerText.startsWith('Waiting for 2 more nodes (1 of 3')")
    assert f"--join {node.gossip}" in page.text("#command")
    assert not page.evaluate("document.querySelector('#tiles').checkVisibility()"), "empty statistics are shown"
    save_screenshots(page, "waiting")
    assert_no_errors_or_external_requests(page, f"http://{node.http}/")


def test_the_page_names_a_member_that_is_only_partly_reachable(swarm, browser):
    node = swarm.start("node-1", *DATA, *ENDLESS)
    swarm.start("node-2", "--join", node.gossip, "--advertise", "127.0.0.1:9")
    page = open_tab(browser, f"http://{node.http}/")
    page.wait_for_text("#problems", "node-2 over UDP at its address 127.0.0.1:9. To fix it, use --advertise")
    save_screenshots(page, "unreachable")


@pytest.mark.timing  # the node waits only three seconds for the next poll
def test_the_page_keeps_the_result_after_its_node_has_exited(swarm, browser):
    node = swarm.start("node-1", *DATA, *ENDLESS)
    page = open_tab(browser, f"http://{node.http}/")
    page.wait_for_text("#headline", "Training: epoch")
    assert not page.page.is_visible("#exit-note")
    node.stop_run()
    node.assert_ends()
    page.page.wait_for_selector("#exit-note")
    assert str(node.out) in page.text("#exit-note")
    assert re.fullmatch(r"Finished: [\d.]+\s% accuracy", page.text("#headline"))
    assert page.page.locator("#downloads a:visible").all_inner_texts() == ["Download the report"]
    save_screenshots(page, "exited")


@pytest.mark.smoke
def test_the_page_shows_a_death_and_a_join_also_after_moving_to_the_new_node(swarm, browser):
    nodes = swarm.start_swarm(3, *ENDLESS)
    url = f"http://{nodes[0].http}/"
    page = open_tab(browser, url)
    page.wait_for_text("#headline", "Training: epoch")
    page.wait_for_text("#nodes-tile", "all alive")
    page.wait_for_text("#metric-tile", "largest class: 5")
    for node in nodes:
        page.wait_for_text("#throughput .legend", node.name)
    points = len(page.curves("#loss")["test"])
    wait_until(lambda: len(page.curves("#loss")["test"]) > points, "the loss curve grows")
    assert page.text("#problems") == ""
    save_screenshots(page, "training")

    nodes[1].signal(SIGKILL)
    page.wait_for_text("#problems", "node-2 stopped responding at")
    page.wait_for_text("#members tbody tr", "dead since")
    page.wait_for_text("#nodes-tile", "2 of 3")
    page.wait_for_text("#events", "node-2 died")
    assert "node-2 died ·" not in page.text("#events")
    wait_until(lambda: page.curves("#throughput")["node-2"][-1] == 0, "the band of node-2 ends")
    late = swarm.start("node-4", "--join", nodes[0].gossip, "--rate", 1000)
    page.wait_for_text("#throughput .legend", "node-4")
    save_screenshots(page, "lost")
    assert_no_errors_or_external_requests(page, url)

    nodes[0].signal(SIGKILL)
    nodes[2].signal(SIGKILL)
    page.wait_for_text("#origin", "node-4")
    page.wait_for_text("#move-note", "so this page has moved to node-4")
    # The two deaths share one entry if they are detected within two seconds.
    deaths = page.page.locator("#events li", has_text="died")
    for name in ["node-1", "node-3"]:
        deaths.filter(has_text=name).first.wait_for()
    late.signal(SIGKILL)
    page.wait_for_text("#problems", "This node has not responded since")
    save_screenshots(page, "gone")


def test_a_finished_page_counts_a_lost_node_apart_and_calls_no_node_alive(swarm, browser):
    nodes = swarm.start_swarm(3, *ENDLESS, "--on-finish", "serve")
    nodes[2].await_own_updates()
    nodes[2].signal(SIGKILL)
    nodes[0].await_members(dead=1)
    nodes[0].stop_run()
    nodes[0].await_finished()

    page = open_tab(browser, f"http://{nodes[0].http}/")
    page.wait_for_text("#nodes-tile", "finished with the same model; 1 lost")
    assert "alive" not in page.text("#members")
    assert "may differ" not in page.text("#problems")


def test_a_finished_page_warns_if_half_of_the_nodes_were_lost(swarm, browser):
    survivor, victim = swarm.start_swarm(2, *ENDLESS, "--on-finish", "serve")
    victim.await_own_updates()
    victim.signal(SIGKILL)
    survivor.await_members(dead=1)
    survivor.stop_run()
    survivor.await_finished()

    page = open_tab(browser, f"http://{survivor.http}/")
    page.wait_for_text("#problems", "If a lost node kept running, its model may differ")
    save_screenshots(page, "may-differ")


def test_the_members_have_one_row_per_name_and_only_reachable_links(browser, finished_url):
    with urllib.request.urlopen(f"{finished_url}v1/members") as response:
        listing = json.load(response)
    (own,) = listing["members"]
    others = [
        {"name": "local", "state": "dead", "replaced": True},
        {"name": "local", "http": "127.0.0.1:7423"},
        {"name": "private", "gossip": "192.0.2.1:7420", "http": "127.0.0.1:7421"},
        {"name": "public", "gossip": "192.0.2.2:7420", "http": "0.0.0.0:7421"},
    ]
    listing["members"] += [own | {"id": str(i), "self": False} | other for i, other in enumerate(others)]

    context = new_context(browser)
    context.route("**/v1/members", lambda route: route.fulfill(json=listing))
    page = open_tab(browser, finished_url, context)
    assert page.page.locator("#members tbody tr").count() == 4
    assert page.page.locator("#members a").all_inner_texts() == ["local", "public"]


def test_a_member_on_standby_is_shown_as_too_slow(swarm, browser):
    (node,) = swarm.start_swarm(1, *ENDLESS)
    node.await_own_updates()
    listing = node.json("/v1/members")
    standby = {"id": "1", "name": "weak", "self": False, "roles": ["standby"], "updates_per_second": 0}
    listing["members"].append(listing["members"][0] | standby)

    context = new_context(browser)
    context.route("**/v1/members", lambda route: route.fulfill(json=listing))
    page = open_tab(browser, f"http://{node.http}/", context)
    page.wait_for_text("#members", "too slow, standby")
    save_screenshots(page, "standby")


def test_a_large_cluster_is_shown_in_groups(browser, finished_url):
    timeline = {
        "interval_seconds": 1,
        "end_seconds": 2,
        "nodes": [{"name": f"n{i}", "updates_per_second": [10, 0 if i < 30 else 10]} for i in range(100)],
        "events": [{"t_seconds": 1, "change": "failed", "name": f"n{i}", "detail": ""} for i in range(30)],
    }
    context = new_context(browser)
    context.route("**/v1/training/timeline", lambda route: route.fulfill(json=timeline))
    page = open_tab(browser, finished_url, context)
    assert page.curves("#throughput") == {"70 nodes": [700] * 3, "30 nodes that died": [300, 0, 0]}
    assert "30 nodes died · n0, n1, n2 and 27 others" in page.text("#events")


def test_the_form_of_a_server_predicts_a_row(swarm, browser):
    model = swarm.directory / "my.model"
    hogwild("train", *write_pets(swarm), "--model", model)
    url = f"http://{swarm.serve(model).http}/"
    page = open_tab(browser, url)
    assert page.text("#headline") == "Serving my.model"
    page.predict({"<b>mass": "4", "note": "it purrs"})
    page.wait_for_text("#prediction .figure", "cat")
    page.predict({"<b>mass": "25", "note": ""})
    page.wait_for_text("#prediction .figure", HOSTILE)
    save_screenshots(page, "serving")
    assert_no_errors_or_external_requests(page, url)


def start_with_token(swarm, token):
    """Starts a node that serves a model of the penguins, and returns its URL."""
    penguins = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--test", "20%"]
    return f"http://{swarm.start_finished('--http-token-file', swarm.write('token', token), data=penguins).http}/"


@pytest.mark.parametrize(("fragment", "note"), [("", "add #token=TOKEN"), ("#token=other", "is wrong")])
def test_without_the_token_the_page_works_but_shows_no_values(swarm, browser, fragment, note):
    url = start_with_token(swarm, "secret")
    page = open_through_proxy(browser, url + fragment)
    assert page.text("#headline").startswith("Finished")
    assert note in page.text("#token-note")
    assert not page.page.is_visible("#downloads")
    assert page.text("#token-note").startswith("The report, the model and values")
    page.open_details()
    assert "Torgersen" not in page.page.content()

    page.predict({"island": "Biscoe", "flipper_length_mm": "225", "bill_depth_mm": "14", "body_mass_g": "5500"})
    page.wait_for_text("#prediction .figure", "Gentoo")
    assert_no_errors_or_external_requests(page, url)


@pytest.mark.parametrize("fragment", ["", "#token=guess"])
def test_the_page_of_a_server_without_a_token_says_how_to_give_it_one(swarm, browser, fragment):
    model = swarm.directory / "my.model"
    hogwild("train", *write_pets(swarm), "--model", model)
    note = open_through_proxy(browser, f"http://{swarm.serve(model).http}/{fragment}").text("#token-note")
    assert "Restart it with --http-token-file" in note
    assert "wrong" not in note


def test_the_page_takes_the_token_from_the_link(swarm, browser):
    token = "a+b/c="  # as in Base64
    url = start_with_token(swarm, token)
    page = open_through_proxy(browser, url)
    page.page.goto(f"{url}#token={token}")
    page.wait_for_text("#predict-fields", "Torgersen")
    assert page.page.url == url

    page.page.reload()
    page.wait_for_text("#terms", "island")
    assert not page.page.is_visible("#token-note")
    with page.page.expect_download() as download:
        page.page.get_by_text("Download the model").click()
    assert download.value.suggested_filename == "model.bin"
    assert download.value.path().read_bytes().startswith(b"hogwild model")
    assert page.errors == []
    assert [each for each in page.requests if token in each.partition("#")[0]] == []


def test_a_model_file_alone_gives_a_report_with_curves_and_a_form_with_categories(swarm, browser):
    penguins = REPOSITORY / "docs/examples/penguins.csv"
    model, file = swarm.directory / "mass.bin", swarm.directory / "mass.html"
    hogwild("train", penguins, "--label", "body_mass_g", "--splines", "--model", model)
    hogwild("predict", model, penguins, "--report", file)
    report = open_tab(browser, file.as_uri(), new_context(browser, 360, 740))
    assert "always predicting the mean: 80" in report.text("#rmse-tile")
    assert len(report.curves("#predictions")["predicted body_mass_g"]) == 342
    assert "flipper_length_mm" in report.page.locator("#terms figure h2").all_inner_texts()
    report.open_details()
    assert report.evaluate("document.documentElement.scrollWidth") == 360, "the report scrolls horizontally"
    save_screenshots(report, "predict-report")
    assert_no_errors_or_external_requests(report, file.as_uri())

    server = swarm.serve(model)
    page = open_tab(browser, f"http://{server.http}/")
    row = {"species": "Gentoo", "island": "Dream", "sex": "male"}
    for column, category in row.items():
        page.page.get_by_label(column).select_option(category)
    page.predict({})
    mass = server.predict([row])["predictions"][0]["label"]
    page.wait_for_text("#prediction .figure", f"{mass:,.6g}")


@pytest.mark.parametrize("far_land", [400000, -400000])
def test_a_long_tail_does_not_hide_a_curve(swarm, browser, far_land):
    rng = random.Random(1)
    lands = [round(rng.lognormvariate(6, 0.5)) for _ in range(5000)]
    rows = [f"{land},{200 + 0.5 * min(land, 900) + rng.gauss(0, 40):.0f}\n" for land in lands]
    table = swarm.write("houses.csv", ["land,label\n", *rows, f"{far_land},450\n"])
    file = swarm.directory / "houses.html"
    hogwild("train", table, "--splines", "--report", file)

    report = open_tab(browser, file.as_uri())
    axis = "Chart.getChart(document.querySelector('#terms canvas')).scales.x"
    low, high = report.evaluate(f"[{axis}.min, {axis}.max]")
    assert high - low < 5000
    assert sum(low <= land <= high for land in lands) > 0.98 * len(lands)
    assert re.search(rf"Not shown: a straight line to \S+ at {far_land}", report.text("#terms"))
    assert_no_errors_or_external_requests(report, file.as_uri())


def test_the_charts_of_a_poisson_model_show_factors(swarm, browser):
    rows = [f"{i % 31},s{i % 3},{round(100 * 2 ** (i % 31 / 30) * 3 ** (i % 3))}\n" for i in range(930)]
    table, file = swarm.write("visits.csv", ["celsius,shop,visits\n", *rows]), swarm.directory / "visits.html"
    hogwild("train", table, "--label", "visits", "--loss", "poisson", "--report", file)
    report = open_tab(browser, file.as_uri())
    assert "multiplies the predicted visits" in report.text("#terms h2")
    shops = dict(re.findall(r"(s\d)\s+×(\S+)", report.text("#terms figure")))
    assert float(shops["s2"]) / float(shops["s0"]) == pytest.approx(9, rel=0.01)
    cold, warm = report.curves("#terms")["celsius"]
    assert math.exp(warm - cold) == pytest.approx(2, rel=0.01)
    ticks = report.evaluate(
        "Chart.getChart(document.querySelector('#terms canvas')).scales.y.ticks.map((tick) => [tick.label, tick.value])"
    )
    assert [float(label.removeprefix("×")) for label, _ in ticks] == pytest.approx([math.exp(y) for _, y in ticks])
    assert_no_errors_or_external_requests(report, file.as_uri())


@pytest.mark.parametrize("test", [[], ["--test", "20%"]], ids=["folds", "both"])
def test_the_report_shows_folds_and_the_log_loss_beside_a_constant(swarm, browser, test):
    file = swarm.directory / "rain.html"
    hogwild("train", REPOSITORY / "docs/examples/bikes.csv", "--label", "rain", "--cv", 2, *test, "--report", file)
    report = open_tab(browser, file.as_uri())
    assert "always predicting “no”: 90." in report.text("#accuracy-tile")
    assert "best constant: 0.3" in report.text("#log-loss-tile")
    assert report.text("#recall-tile h2") == "Recall of “yes”"
    assert report.page.is_visible("#thresholds canvas")
    assert report.page.is_visible("#calibration canvas")
    if test:
        assert "best constant: 90." in report.text("#folds-accuracy-tile")
    else:
        assert report.text("#sources").endswith("and cross-validated on them.")
    assert_no_errors_or_external_requests(report, file.as_uri())


def test_the_page_draws_pairs_for_the_chosen_class(swarm, browser):
    options = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--lambda", 0.01]
    node = swarm.start("node-1", *options, "--cross", "island:sex,body_mass_g@8:island", "--on-finish", "serve")
    url = f"http://{node.http}/"
    page = open_tab(browser, url, new_context(browser, 360, 740))
    page.wait_for_text("#terms", "the odds of “Adelie”")
    before = page.curves("#terms")
    page.page.locator("#terms select").select_option("Gentoo")
    page.evaluate("refresh()")
    assert "the odds of “Gentoo”" in page.text("#terms h2")
    assert page.curves("#terms") != before
    assert "island: Dream" in page.text("#terms")
    assert "Dream" in page.text("#terms .heat-map")
    assert page.evaluate("document.documentElement.scrollWidth") == 360, "the page scrolls horizontally"
    save_screenshots(page, "terms")
    assert_no_errors_or_external_requests(page, url)


def test_the_form_of_a_node_takes_an_svmlight_row(swarm, browser):
    node = swarm.start_finished()
    page = open_tab(browser, f"http://{node.http}/")
    page.predict({"A row": "5:1 x"})
    page.wait_for_text("#prediction", "“x” is not a pair")
    page.predict({"A row": "1 5:1 9:0.5"})
    label = node.text("/v1/predict", "POST", "1 5:1 9:0.5\n").split()[0]
    page.wait(f"document.querySelector('#prediction .figure').innerText === '{label}'")


def test_the_report_of_train_shows_names_as_text_and_needs_no_other_file(swarm, browser):
    file = swarm.directory / "report.html"
    hogwild("train", *write_pets(swarm), "--report", file)
    report = open_tab(browser, file.as_uri())
    assert report.text("h1") == "Predicting “kind”"
    assert re.fullmatch(r"Trained on 240 rows of .*pets.csv, and tested on 60 held-out rows\.", report.text("#sources"))
    assert re.search(r"100.00 %\s+always predicting “.*”: \d\d", report.text("#accuracy-tile"))
    assert re.search(rf"(?m)^1\. {re.escape(HOSTILE)}\s+[1-9]\d\s+0$", report.text(".matrix tbody"))
    assert "note:purrs" in report.text("#effects")
    assert "higher <b>mass" not in report.text("#effects")
    assert report.text("#terms figure h2") == "<b>mass"
    assert "multiplies the odds of" in report.text("#terms")
    assert report.curves("#thresholds")["recall"][0] == 1
    assert report.page.is_visible("#calibration canvas")
    assert "rows/s" not in report.text("main")
    assert not report.page.is_visible("#throughput")
    report.open_details()
    save_screenshots(report, "train-report")
    assert_no_errors_or_external_requests(report, file.as_uri())


def test_an_uploaded_report_numbers_the_classes_and_links_only_to_web_addresses(swarm, browser):
    node = swarm.start("node-1", *write_pets(swarm))
    node.assert_ends()
    content = node.report() | {"links": {"model.bin": "javascript:alert(1)"}}
    (node.out / "report.json").write_text(json.dumps(content))
    with Target() as target:
        hogwild("report", node.out, "--upload", target.url)
        report = open_tab(browser, swarm.write("uploaded.html", target.stored["report.html"]).as_uri())
    assert report.page.locator(".matrix tbody th").all_inner_texts() == ["1", "2"]
    assert report.text("#effects") == report.text("#terms") == ""
    assert f"{target.url}/link/val_stats.csv" in report.page.inner_html("#files")
    assert all(link.get_attribute("href").startswith(target.url) for link in report.page.locator("#files a").all())
    assert report.errors == []


def test_the_report_of_an_interrupted_run_without_test_data_says_so(swarm, browser):
    node = swarm.start("node-1", "--train", TRAIN, *ENDLESS)
    node.await_training()
    node.text("/v1/leave", "POST", status=202)
    node.end()
    report = open_tab(browser, (node.out / "report.html").as_uri())
    assert report.text("h1") == "Not finished"
    assert "unknown without test data" in report.text("#metric-tile")
    assert report.errors == []


def test_regression_charts_use_the_scale_of_the_labels(swarm, browser):
    data = swarm.write(
        "prices.csv",
        "area,price\n" + "".join(f"{i % 97 + 20},{300000 + 3000 * (i % 97) + i}\n" for i in range(2000)),
    )
    node = swarm.start(
        "a-very-long-name-of-a-machine.example.internal",
        "--train",
        data,
        "--label",
        "price",
        "--loss",
        "squared",
        "--test",
        "10%",
        "--on-finish",
        "serve",
    )
    page = open_tab(browser, f"http://{node.http}/")
    page.wait("document.querySelector('#headline').innerText.startsWith('Finished: RMSE')")
    assert page.text("#loss h2") == "RMSE"
    assert page.evaluate("Chart.getChart(document.querySelector('#loss canvas')).scales.y.max") < 1e6
    page.resize(390, 800)
    assert (
        page.evaluate("document.querySelector('#members').scrollWidth - document.querySelector('#members').clientWidth")
        == 0
    ), "the table overflows"
    save_screenshots(page, "numbers")


def test_it_works_in_many_tabs_and_behind_a_proxy_with_a_path_prefix(swarm, browser, finished_url):
    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), make_proxy_handler(finished_url))
    swarm.defer(proxy.server_close)
    swarm.defer(proxy.shutdown)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{proxy.server_port}{PREFIX}"
    context = new_context(browser)  # its tabs share connections
    for page in [open_tab(browser, url, context) for _ in range(10)]:  # browsers open six connections to one host
        page.wait("document.querySelector('#headline').innerText.startsWith('Finished: 9')")
        assert_no_errors_or_external_requests(page, url)


def test_a_finished_run_is_usable_on_a_phone_in_dark_mode(browser, finished_url):
    page = open_tab(browser, finished_url, new_context(browser, 360, 740, dark=True))
    page.wait_for_text("#loss-tile", "exact passes")
    page.open_details()
    assert page.evaluate("document.documentElement.scrollWidth") == 360, "the page scrolls horizontally"
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(15, 18, 22)"
    unfocusable = page.evaluate(
        "[...document.querySelectorAll('.scroll, a, summary')]"
        ".filter((each) => each.offsetParent && each.tabIndex < 0).map((each) => each.outerHTML)"
    )
    assert unfocusable == [], "not reachable by keyboard"
    save_screenshots(page, "finished")
    assert_no_errors_or_external_requests(page, finished_url)
    report = open_tab(browser, f"{finished_url}v1/report/report.html", new_context(browser, 360, 740))
    assert report.text("#tiles") == page.text("#tiles")
    assert report.errors == []
    assert report.evaluate("document.documentElement.scrollWidth") == 360, "the report scrolls horizontally"
    save_screenshots(report, "report")


def test_a_table_replaces_the_charts_if_the_chart_library_fails_to_load(browser, finished_url):
    context = new_context(browser)
    context.route("**/chart.min.js*", lambda route: route.abort())
    page = open_tab(
        browser, finished_url, context, ready="document.querySelector('#evaluations').innerText.includes('test loss')"
    )
    assert page.evaluate("[...document.querySelectorAll('figure')].filter((each) => each.offsetParent).length") == 0


@pytest.mark.parametrize(("path", "dark"), [("", False), ("", True), ("v1/report/report.html", False)])
def test_axe_finds_no_accessibility_violations(browser, finished_url, path, dark):
    axe = (importlib.resources.files(pytest.importorskip("axe_playwright_python")) / "axe.min.js").read_text()
    page = open_tab(browser, finished_url + path, new_context(browser, dark=dark))
    if not path and not dark:  # once is enough, because axe is slow on large tables
        page.open_details()
    page.evaluate(axe)
    violations = page.evaluate(
        "axe.run().then((result) => result.violations.map("
        "(each) => `${each.impact}: ${each.help}: ${each.nodes.map((node) => node.html)}`))"
    )
    assert violations == []


def make_proxy_handler(url):
    """Returns a request handler class that serves the content of `url` under PREFIX."""

    class Proxy(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            if not self.path.startswith(PREFIX):
                return self.send_error(404)
            request = urllib.request.Request(
                url + self.path.removeprefix(PREFIX), headers={"Accept": self.headers["Accept"]}
            )
            with urllib.request.urlopen(request, timeout=LIMIT_SECONDS) as response:
                body = response.read()
                self.send_response(response.status)
                for name in ["Content-Type", "Content-Security-Policy"]:
                    if name in response.headers:
                        self.send_header(name, response.headers[name])
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            return self.wfile.write(body)

        def log_message(self, *_):
            pass

    return Proxy
