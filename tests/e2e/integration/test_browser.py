"""Tests the web page and report.html in a real browser."""

import http.server
import importlib.resources
import json
import os
import pathlib
import re
import shutil
import threading
import urllib.request

import pytest

from support import DATA, ENDLESS, SIGKILL, TRAIN, SwarmTest, hogwild, scaled, wait_until
from support.upload_server import Target

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
PREFIX = "/clusters/rain/"  # the path prefix under which the proxy serves the page
SCREENSHOT_DIRECTORY = os.environ.get("E2E_PICTURES")  # optional
HOSTILE = "</script><img src=x onerror=alert(1)>"


class Tab:
    """A Playwright page that records its errors and requests."""

    def __init__(self, page):
        self.page = page
        self.errors = []  # console errors, uncaught exceptions, violations of the content security policy
        self.requests = []  # URLs
        page.set_default_timeout(1000 * scaled(30))
        page.on("pageerror", self.errors.append)
        page.on("console", lambda line: line.type in ("error", "warning", "assert") and self.errors.append(line.text))
        page.on("request", lambda request: self.requests.append(request.url))

    def evaluate(self, expression):
        return self.page.evaluate(expression)

    def wait(self, expression):
        """Polls a JavaScript expression and returns its first true value. The page's policy forbids wait_for_function."""

        def poll():
            try:
                return self.evaluate(f"() => {{ try {{ return {expression} }} catch {{ return null }} }}")
            except Exception as error:
                if "Execution context was destroyed" not in str(error):  # expected during a redirect to another node
                    raise

        return wait_until(poll, expression, limit=30)

    def text(self, selector):
        return self.page.inner_text(selector)

    def wait_for_text(self, selector, text):
        """Waits until the element's visible text contains `text`."""
        self.wait(f"document.querySelector({json.dumps(selector)}).innerText.includes({json.dumps(text)})")

    def curves(self, figure):
        """Returns the y values of a chart's series, by label."""
        return self.evaluate(
            f"Object.fromEntries(Chart.getChart(document.querySelector('{figure} canvas')).data.datasets"
            ".map((each) => [each.label, each.data.map((point) => point.y)]))"
        )

    def open_details(self):
        self.evaluate("document.querySelectorAll('details').forEach((each) => { each.open = true })")
        self.wait("[...document.querySelectorAll('details .scroll')].every((each) => each.innerText !== '')")

    def predict(self, fields):
        """Fills in the form, by the labels of its fields, and submits it."""
        for label, text in fields.items():
            self.page.get_by_label(label).fill(text)
        self.page.get_by_role("button", name="Predict").click()

    def resize(self, width, height):
        self.page.set_viewport_size({"width": width, "height": height})


@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed")
class StatusPage(SwarmTest):
    def setUp(self):
        super().setUp()
        playwright = self.enterContext(pytest.importorskip("playwright.sync_api").sync_playwright())
        no_other_hosts = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
        self.browser = playwright.chromium.launch(executable_path=CHROMIUM, args=["--disable-gpu", no_other_hosts])
        self.addCleanup(self.browser.close)

    def new_context(self, width=1280, height=900, dark=False):
        return self.browser.new_context(
            viewport={"width": width, "height": height}, is_mobile=width < 600, color_scheme="dark" if dark else "light"
        )

    def open(self, url, context=None, ready="document.querySelector('#origin').innerText"):
        tab = Tab((context or self.new_context()).new_page())
        tab.page.goto(url)
        tab.wait(ready)
        return tab

    def save_screenshots(self, tab, name):
        """Saves screenshots at two widths, in light and dark, if E2E_PICTURES is set."""
        if not SCREENSHOT_DIRECTORY:
            return
        for width in [1240, 390]:
            for scheme in ["light", "dark"]:
                tab.resize(width, 800)
                tab.page.emulate_media(color_scheme=scheme)
                tab.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
                tab.page.screenshot(
                    path=pathlib.Path(SCREENSHOT_DIRECTORY, f"{name}-{width}-{scheme}.png"), full_page=True
                )

    def assert_no_errors_or_external_requests(self, tab, url):
        self.assertEqual(tab.errors, [])
        self.assertEqual([each for each in tab.requests if not each.startswith(url)], [], "requests to other hosts")

    def start_finished_and_get_url(self):
        return f"http://{self.start_finished().http}/"

    def write_pets(self):
        """Writes a table with hostile names, in which a pet is a cat if it is light or purrs."""
        rows = [
            f"{3 + i % 5},it purrs all day number {i},cat" if i % 2 else f"{20 + i % 9},it barks at {i},{HOSTILE}"
            for i in range(300)
        ]
        path = self.write("pets.csv", "\n".join(["<b>mass,note,kind", *rows, ""]))
        return ["--train", path, "--label", "kind", "--test", "20%"]

    def test_a_waiting_node_shows_what_it_waits_for_and_how_to_proceed(self):
        node = self.start("node-1", *DATA, "--expect", "3")
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Waiting for 2 more nodes (1 of 3')")
        self.assertIn(f"--join {node.gossip}", page.text("#command"))
        self.assertFalse(
            page.evaluate("document.querySelector('#tiles').checkVisibility()"), "empty statistics are shown"
        )
        self.save_screenshots(page, "waiting")
        self.assert_no_errors_or_external_requests(page, f"http://{node.http}/")

    def test_the_page_shows_a_death_and_a_join_also_after_moving_to_the_new_node(self):
        nodes = self.start_swarm(3, *ENDLESS)
        url = f"http://{nodes[0].http}/"
        page = self.open(url)
        page.wait_for_text("#headline", "Training: epoch")
        page.wait_for_text("#nodes-tile", "all alive")
        page.wait_for_text("#metric-tile", "largest class: 5")
        for node in nodes:
            page.wait_for_text("#throughput .legend", node.name)
        points = len(page.curves("#loss")["test"])
        wait_until(lambda: len(page.curves("#loss")["test"]) > points, "the loss curve grows")
        self.assertEqual(page.text("#problems"), "")
        self.save_screenshots(page, "training")

        nodes[1].signal(SIGKILL)
        page.wait_for_text("#problems", "node-2 stopped responding at")
        page.wait_for_text("#members tbody tr", "dead since")
        page.wait_for_text("#nodes-tile", "2 of 3")
        page.wait_for_text("#events", "node-2 died")
        wait_until(lambda: page.curves("#throughput")["node-2"][-1] == 0, "the band of node-2 ends")
        late = self.start("node-4", "--join", nodes[0].gossip, "--rate", 1000)
        page.wait_for_text("#throughput .legend", "node-4")
        self.save_screenshots(page, "lost")
        self.assert_no_errors_or_external_requests(page, url)

        nodes[0].signal(SIGKILL)
        nodes[2].signal(SIGKILL)
        page.wait_for_text("#origin", "node-4")
        for event in ["node-2 died", "node-4 joined"]:
            page.wait_for_text("#events", event)
        self.assertGreater(max(page.curves("#throughput")["node-2"]), 0)
        late.signal(SIGKILL)
        page.wait_for_text("#problems", "This node has not responded since")
        self.save_screenshots(page, "gone")

    def test_a_large_cluster_is_shown_in_groups(self):
        url = self.start_finished_and_get_url()
        timeline = {
            "interval_seconds": 1,
            "end_seconds": 2,
            "nodes": [{"name": f"n{i}", "updates_per_second": [10, 0 if i < 30 else 10]} for i in range(100)],
            "events": [{"t_seconds": 1, "change": "failed", "name": f"n{i}", "detail": ""} for i in range(30)],
        }
        context = self.new_context()
        context.route("**/v1/training/timeline", lambda route: route.fulfill(json=timeline))
        page = self.open(url, context)
        self.assertEqual(page.curves("#throughput"), {"70 nodes": [700] * 3, "30 nodes that died": [300, 0, 0]})
        self.assertIn("30 nodes died · n0, n1, n2 and 27 others", page.text("#events"))

    def test_the_form_of_a_server_predicts_a_row(self):
        model = self.directory / "my.model"
        hogwild("train", *self.write_pets(), "--model", model)
        url = f"http://{self.serve(model).http}/"
        page = self.open(url)
        self.assertEqual(page.text("#headline"), "Serving my.model")
        page.predict({"<b>mass": "4", "note": "it purrs"})
        page.wait_for_text("#prediction .figure", "cat")
        page.predict({"<b>mass": "25", "note": ""})
        page.wait_for_text("#prediction .figure", HOSTILE)
        self.save_screenshots(page, "serving")
        self.assert_no_errors_or_external_requests(page, url)

    def test_the_form_of_a_node_takes_an_svmlight_row(self):
        node = self.start_finished()
        page = self.open(f"http://{node.http}/")
        page.predict({"A row": "5:1 x"})
        page.wait_for_text("#prediction", "“x” is not a pair")
        page.predict({"A row": "1 5:1 9:0.5"})
        label = node.text("/v1/predict", "POST", "1 5:1 9:0.5\n").split()[0]
        page.wait(f"document.querySelector('#prediction .figure').innerText === '{label}'")

    def test_the_report_of_train_shows_names_as_text_and_needs_no_other_file(self):
        file = self.directory / "report.html"
        hogwild("train", *self.write_pets(), "--report", file)
        report = self.open(file.as_uri())
        self.assertEqual(report.text("h1"), "Finished: 100.00 % accuracy")
        self.assertRegex(report.text(".matrix tbody"), rf"(?m)^{re.escape(HOSTILE)}\s+[1-9]\d\s+0$")
        self.assertIn("higher <b>mass", report.text("#effects"))
        self.assertGreater(max(report.curves("#throughput")["total"]), 0)
        report.open_details()
        self.save_screenshots(report, "train-report")
        self.assert_no_errors_or_external_requests(report, file.as_uri())

    def test_an_uploaded_report_numbers_the_classes_and_links_only_to_web_addresses(self):
        node = self.start("node-1", *self.write_pets())
        node.assert_ends()
        content = node.report() | {"links": {"model.bin": "javascript:alert(1)"}}
        (node.out / "report.json").write_text(json.dumps(content))
        with Target() as target:
            hogwild("report", node.out, "--upload", target.url)
            report = self.open(self.write("uploaded.html", target.stored["report.html"]).as_uri())
        self.assertEqual(report.page.locator(".matrix tbody th").all_inner_texts(), ["1", "2"])
        self.assertEqual(report.text("#effects"), "")
        self.assertIn(f"{target.url}/link/val_stats.csv", report.page.inner_html("#files"))
        self.assertNotIn("javascript:", report.page.inner_html("#files"))
        self.assertEqual(report.errors, [])

    def test_the_report_of_an_interrupted_run_without_test_data_says_so(self):
        node = self.start("node-1", "--train", TRAIN, *ENDLESS)
        node.await_training()
        node.text("/v1/leave", "POST", status=202)
        node.end()
        report = self.open((node.out / "report.html").as_uri())
        self.assertEqual(report.text("h1"), "Not finished")
        self.assertIn("unknown without test data", report.text("#metric-tile"))
        self.assertEqual(report.errors, [])

    def test_regression_charts_use_the_scale_of_the_labels(self):
        data = self.write(
            "prices.csv",
            "area,price\n" + "".join(f"{i % 97 + 20},{300000 + 3000 * (i % 97) + i}\n" for i in range(2000)),
        )
        node = self.start(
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
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Finished: RMSE')")
        self.assertEqual(page.text("#loss h2"), "RMSE")
        self.assertLess(page.evaluate("Chart.getChart(document.querySelector('#loss canvas')).scales.y.max"), 1e6)
        page.resize(390, 800)
        self.assertEqual(
            page.evaluate(
                "document.querySelector('#members').scrollWidth - document.querySelector('#members').clientWidth"
            ),
            0,
            "the table overflows",
        )
        self.save_screenshots(page, "numbers")

    def test_it_works_in_many_tabs_and_behind_a_proxy_with_a_path_prefix(self):
        url = self.start_finished_and_get_url()
        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), make_proxy_handler(url))
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{proxy.server_port}{PREFIX}"
        context = self.new_context()  # its tabs share connections
        for page in [self.open(url, context) for _ in range(10)]:  # browsers open six connections to one host
            page.wait("document.querySelector('#headline').innerText.startsWith('Finished: 9')")
            self.assert_no_errors_or_external_requests(page, url)

    def test_a_finished_run_is_usable_on_a_phone_in_dark_mode(self):
        url = self.start_finished_and_get_url()
        page = self.open(url, self.new_context(360, 740, dark=True))
        page.wait_for_text("#loss-tile", "the saved model, after epoch")
        page.open_details()
        self.assertEqual(page.evaluate("document.documentElement.scrollWidth"), 360, "the page scrolls horizontally")
        self.assertEqual(page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(15, 18, 22)")
        unfocusable = page.evaluate(
            "[...document.querySelectorAll('.scroll, a, summary')]"
            ".filter((each) => each.offsetParent && each.tabIndex < 0).map((each) => each.outerHTML)"
        )
        self.assertEqual(unfocusable, [], "not reachable by keyboard")
        self.save_screenshots(page, "finished")
        self.assert_no_errors_or_external_requests(page, url)
        report = self.open(f"{url}v1/report/report.html", self.new_context(360, 740))
        self.assertEqual(report.text("#tiles"), page.text("#tiles"))
        self.assertEqual(report.errors, [])
        self.assertEqual(
            report.evaluate("document.documentElement.scrollWidth"), 360, "the report scrolls horizontally"
        )
        self.save_screenshots(report, "report")

    def test_a_table_replaces_the_charts_if_the_chart_library_fails_to_load(self):
        url = self.start_finished_and_get_url()
        context = self.new_context()
        context.route("**/chart.min.js*", lambda route: route.abort())
        page = self.open(url, context, ready="document.querySelector('#evaluations').innerText.includes('test loss')")
        self.assertEqual(
            page.evaluate("[...document.querySelectorAll('figure')].filter((each) => each.offsetParent).length"), 0
        )

    def test_axe_finds_no_accessibility_violations(self):
        url = self.start_finished_and_get_url()
        axe = (importlib.resources.files(pytest.importorskip("axe_playwright_python")) / "axe.min.js").read_text()
        for path, dark in [("", False), ("", True), ("v1/report/report.html", False)]:
            page = self.open(url + path, self.new_context(dark=dark))
            if not path and not dark:  # once is enough, because axe is slow on large tables
                page.open_details()
            page.evaluate(axe)
            violations = page.evaluate(
                "axe.run().then((result) => result.violations.map("
                "(each) => `${each.impact}: ${each.help}: ${each.nodes.map((node) => node.html)}`))"
            )
            self.assertEqual(violations, [], f"/{path}, dark: {dark}")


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
            with urllib.request.urlopen(request, timeout=10) as response:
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
