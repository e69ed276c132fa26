"""Tests a node's web page in a real browser."""

import http.server
import importlib.resources
import os
import pathlib
import shutil
import threading
import time
import urllib.request

import pytest

from support import DATA, ENDLESS, SIGKILL, TRAIN, SwarmTest, hogwild, scaled, wait_until

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
PREFIX = "/clusters/rain/"  # the path prefix under which the proxy serves the page
SCREENSHOT_DIRECTORY = os.environ.get("E2E_PICTURES")  # optional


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

    def open(self, url, context=None, ready="!document.querySelector('#nodes-table').hidden"):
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
                time.sleep(1.5)  # the charts change colour with their next update
                tab.page.screenshot(
                    path=pathlib.Path(SCREENSHOT_DIRECTORY, f"{name}-{width}-{scheme}.png"), full_page=True
                )

    def assert_no_errors_or_external_requests(self, tab, url):
        self.assertEqual(tab.errors, [])
        self.assertEqual([each for each in tab.requests if not each.startswith(url)], [], "requests to other hosts")

    def start_finished_and_get_url(self):
        return f"http://{self.start_finished().http}/"

    def test_a_waiting_node_shows_what_it_waits_for_and_how_to_proceed(self):
        node = self.start("node-1", *DATA, "--expect", "3")
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Waiting for 2 more nodes (1 of 3')")
        self.assertIn(f"--join {node.gossip}", page.text("#command"))
        self.assertFalse(
            page.evaluate("document.querySelector('#figures').checkVisibility()"), "empty statistics are shown"
        )
        self.save_screenshots(page, "waiting")
        self.assert_no_errors_or_external_requests(page, f"http://{node.http}/")

    def test_the_page_updates_and_reports_a_killed_node(self):
        nodes = self.start_swarm(3, *ENDLESS)
        url = f"http://{nodes[0].http}/"
        page = self.open(url)
        page.wait("document.querySelector('#headline').innerText.startsWith('Training: epoch')")
        page.wait("document.querySelector('#nodes').innerText === '3 of 3'")
        page.wait("document.querySelector('#accuracy-note').innerText.includes('largest class: 5')")
        points = page.wait("Chart.getChart('loss-chart').data.datasets[1].data.length")
        page.wait(f"Chart.getChart('loss-chart').data.datasets[1].data.length > {points}")
        self.assertEqual(page.text("#problems"), "")
        self.save_screenshots(page, "training")

        nodes[1].signal(SIGKILL)
        page.wait("document.querySelector('#problems').innerText.startsWith('node-2 stopped responding at')")
        page.wait("document.querySelector('#members tr').innerText.includes('dead since')")
        page.wait("document.querySelector('#nodes').innerText === '2 of 3'")
        page.wait("events.some((event) => event.text === 'node-2 died')")
        self.save_screenshots(page, "lost")
        self.assert_no_errors_or_external_requests(page, url)

        nodes[0].signal(SIGKILL)
        page.wait(
            f"location.host === '{nodes[2].http}' && document.querySelector('#headline').innerText.startsWith('Training: epoch')"
        )
        nodes[2].signal(SIGKILL)
        page.wait("document.querySelector('#problems').innerText.startsWith('This node has not responded since')")
        self.save_screenshots(page, "gone")

    def test_a_node_that_serves_a_model_shows_how_to_use_it(self):
        model = self.directory / "my.model"
        hogwild("train", TRAIN, "--epochs", "1", "--model", model)
        node = self.start("node-1", "--mode", "idle", "--init", model)
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Serving ')")
        self.assertEqual(page.text("#problems"), "")
        self.assertIn(f"@FILE http://{node.http}/v1/predict", page.text("#predict"))
        self.save_screenshots(page, "serving")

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
        self.assertEqual(page.text("#first-curve"), "RMSE")
        self.assertLess(page.evaluate("Chart.getChart('loss-chart').scales.y.max"), 1e6)
        page.resize(390, 800)
        self.assertEqual(
            page.evaluate(
                "document.querySelector('#nodes-table').scrollWidth - document.querySelector('#nodes-table').clientWidth"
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
        page.wait("document.querySelector('#loss-note').innerText.startsWith('the saved model, from epoch')")
        page.evaluate("document.querySelectorAll('details').forEach((each) => { each.open = true })")
        page.wait("[...document.querySelectorAll('pre')].every((each) => each.innerText !== '')")
        self.assertEqual(page.evaluate("document.documentElement.scrollWidth"), 360, "the page scrolls horizontally")
        self.assertEqual(page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(15, 18, 22)")
        unfocusable = page.evaluate(
            "[...document.querySelectorAll('.scroll, pre, a, summary')]"
            ".filter((each) => each.offsetParent && each.tabIndex < 0).map((each) => each.outerHTML)"
        )
        self.assertEqual(unfocusable, [], "not reachable by keyboard")
        self.save_screenshots(page, "finished")
        self.assert_no_errors_or_external_requests(page, url)
        is_shown = "document.querySelector('h1').innerText.startsWith('Finished: 9')"
        report = self.open(f"{url}v1/report/report.html", self.new_context(360, 740), ready=is_shown)
        self.assertEqual(
            report.evaluate("document.documentElement.scrollWidth"), 360, "the report scrolls horizontally"
        )
        self.save_screenshots(report, "report")

    def test_a_table_replaces_the_charts_if_the_chart_library_fails_to_load(self):
        url = self.start_finished_and_get_url()
        context = self.new_context()
        context.route("**/chart.min.js*", lambda route: route.abort())
        page = self.open(
            url, context, ready="document.querySelector('#evaluations pre').innerText.includes('test_loss')"
        )
        self.assertEqual(
            page.evaluate("[...document.querySelectorAll('figure')].filter((each) => each.offsetParent).length"), 0
        )

    def test_axe_finds_no_accessibility_violations(self):
        url = self.start_finished_and_get_url()
        axe = (importlib.resources.files(pytest.importorskip("axe_playwright_python")) / "axe.min.js").read_text()
        for dark in [False, True]:
            page = self.open(url, self.new_context(dark=dark))
            page.evaluate("document.querySelectorAll('details').forEach((each) => { each.open = true })")
            page.wait("[...document.querySelectorAll('pre')].every((each) => each.innerText !== '')")
            page.evaluate(axe)
            violations = page.evaluate(
                "axe.run().then((result) => result.violations.map("
                "(each) => `${each.impact}: ${each.help}: ${each.nodes.map((node) => node.html)}`))"
            )
            self.assertEqual(violations, [], f"dark: {dark}")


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
