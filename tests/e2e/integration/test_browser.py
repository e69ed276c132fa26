"""The page of a node in a real browser."""

import http.server
import os
import pathlib
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.request

from support import DATA, ENDLESS, SIGKILL, TRAIN, SwarmTest, browser, hogwild

AXE = "axe-core@4.10.3"
PREFIX = "/clusters/rain/"  # of the proxy
# Where pictures of the page are kept, for people to look at.
PICTURES = os.environ.get("E2E_PICTURES")


@unittest.skipIf(browser.find() is None, "chromium is not installed")
class ThePage(SwarmTest):
    def setUp(self):
        super().setUp()
        self.browser = browser.Browser()
        self.addCleanup(self.browser.close)

    def open(self, url, **how):
        page = self.browser.open(url, **how)
        page.wait("!document.querySelector('#nodes-table').hidden")
        return page

    def picture(self, page, name):
        """Both widths in light and in dark."""
        if not PICTURES:
            return
        pathlib.Path(PICTURES).mkdir(parents=True, exist_ok=True)
        for width in [1240, 390]:
            for scheme in ["light", "dark"]:
                page.resize(width, 800)
                page.paint(scheme)
                time.sleep(1.5)  # the charts take the colours with the next figures
                page.screenshot(pathlib.Path(PICTURES, f"{name}-{width}-{scheme}.png"), whole=False)
                page.screenshot(pathlib.Path(PICTURES, f"{name}-{width}-{scheme}-whole.png"))

    def check_clean(self, page, url):
        self.assertEqual(page.complaints, [])
        self.assertEqual([each for each in page.asked if not each.startswith(url)], [], "the page asks elsewhere")

    def finished_url(self):
        return f"http://{self.start_finished().http}/"

    def test_a_waiting_node_says_for_what_and_how_to_go_on(self):
        node = self.start("node-1", *DATA, "--expect", "3")
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Waiting for 2 more nodes (1 of 3')")
        self.assertIn(f"--join {node.gossip}", page.text("#command"))
        self.assertFalse(
            page.evaluate("document.querySelector('#figures').checkVisibility()"), "empty figures are shown"
        )
        self.picture(page, "waiting")
        self.check_clean(page, f"http://{node.http}/")

    def test_figures_change_and_a_killed_node_is_a_problem(self):
        nodes = self.start_swarm(3, *ENDLESS)
        url = f"http://{nodes[0].http}/"
        page = self.open(url)
        page.wait("document.querySelector('#headline').innerText.startsWith('Training: epoch')")
        page.wait("document.querySelector('#nodes').innerText === '3 of 3'")
        page.wait("document.querySelector('#accuracy-note').innerText.includes('largest class: 5')")
        points = page.wait("Chart.getChart('loss-chart').data.datasets[1].data.length")
        page.wait(f"Chart.getChart('loss-chart').data.datasets[1].data.length > {points}")
        self.assertEqual(page.text("#problems"), "")
        self.picture(page, "training")

        nodes[1].signal(SIGKILL)
        page.wait("document.querySelector('#problems').innerText.startsWith('node-2 stopped responding at')")
        page.wait("document.querySelector('#members tr').innerText.includes('dead since')")
        page.wait("document.querySelector('#nodes').innerText === '2 of 3'")
        page.wait("events.some((event) => event.text === 'node-2 died')")
        self.picture(page, "lost")
        self.check_clean(page, url)

        nodes[0].signal(SIGKILL)
        page.wait(
            f"location.host === '{nodes[2].http}' && document.querySelector('#headline').innerText.startsWith('Training: epoch')"
        )
        nodes[2].signal(SIGKILL)
        page.wait("document.querySelector('#problems').innerText.startsWith('This node has not answered since')")
        self.picture(page, "gone")

    def test_a_node_that_serves_a_model_says_how_to_use_it(self):
        model = self.directory / "my.model"
        hogwild("train", TRAIN, "--epochs", "1", "--model", model)
        node = self.start("node-1", "--mode", "idle", "--init", model)
        page = self.open(f"http://{node.http}/")
        page.wait("document.querySelector('#headline').innerText.startsWith('Serving ')")
        self.assertEqual(page.text("#problems"), "")
        self.assertIn(f"@FILE http://{node.http}/v1/predict", page.text("#predict"))
        self.picture(page, "serving")

    def test_numbers_have_the_size_of_the_labels(self):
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
            "columns are out of sight",
        )
        self.picture(page, "numbers")

    def test_it_works_in_many_tabs_and_below_a_path_of_a_proxy(self):
        url = self.finished_url()
        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), proxy_to(url))
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{proxy.server_port}{PREFIX}"
        for page in [self.open(url) for _ in range(10)]:  # browsers open six connections to one host
            page.wait("document.querySelector('#headline').innerText.startsWith('Finished: 9')")
            self.check_clean(page, url)

    def test_it_reads_well_in_the_dark_on_a_phone_and_after_the_run(self):
        url = self.finished_url()
        page = self.open(url, width=360, height=740, dark=True)
        page.wait("document.querySelector('#loss-note').innerText.startsWith('the saved model, from epoch')")
        page.evaluate("document.querySelectorAll('details').forEach((each) => { each.open = true })")
        page.wait("[...document.querySelectorAll('pre')].every((each) => each.innerText !== '')")
        self.assertEqual(page.evaluate("document.documentElement.scrollWidth"), 360, "it scrolls to the side")
        self.assertEqual(page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(15, 18, 22)")
        out_of_reach = page.evaluate(
            "[...document.querySelectorAll('.scroll, pre, a, summary')]"
            ".filter((each) => each.offsetParent && each.tabIndex < 0).map((each) => each.outerHTML)"
        )
        self.assertEqual(out_of_reach, [], "the keyboard does not reach it")
        self.picture(page, "finished")
        self.check_clean(page, url)
        report = self.browser.open(f"{url}v1/report/report.html", width=360, height=740)
        report.wait("document.querySelector('h1').innerText.startsWith('Finished: 9')")
        self.assertEqual(report.evaluate("document.documentElement.scrollWidth"), 360, "the report scrolls to the side")
        self.picture(report, "report")

    def test_without_the_library_of_charts_there_is_a_table(self):
        url = self.finished_url()
        page = self.browser.open("about:blank")
        page.call("Network.setBlockedURLs", {"urls": ["*chart.min.js"]})
        page.call("Page.navigate", {"url": url})
        page.wait("document.querySelector('#evaluations pre').innerText.includes('test_loss')")
        self.assertEqual(
            page.evaluate("[...document.querySelectorAll('figure')].filter((each) => each.offsetParent).length"), 0
        )

    def test_axe_finds_nothing(self):
        url = self.finished_url()
        axe = axe_source()
        if axe is None:
            self.skipTest("npm does not give axe-core")
        for dark in [False, True]:
            page = self.open(url, dark=dark)
            page.evaluate("document.querySelectorAll('details').forEach((each) => { each.open = true })")
            page.wait("[...document.querySelectorAll('pre')].every((each) => each.innerText !== '')")
            page.evaluate(axe)
            found = page.evaluate(
                "axe.run().then((result) => result.violations.map("
                "(each) => `${each.impact}: ${each.help}: ${each.nodes.map((node) => node.html)}`))"
            )
            self.assertEqual(found, [], f"dark: {dark}")


def proxy_to(url):
    """Serves what is at `url` below PREFIX."""

    class Proxy(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):  # pylint: disable=invalid-name
            if not self.path.startswith(PREFIX):
                return self.send_error(404)
            request = urllib.request.Request(
                url + self.path.removeprefix(PREFIX), headers={"Accept": self.headers["Accept"]}
            )
            with urllib.request.urlopen(request, timeout=10) as answer:
                body = answer.read()
                self.send_response(answer.status)
                for name in ["Content-Type", "Content-Security-Policy"]:
                    if name in answer.headers:
                        self.send_header(name, answer.headers[name])
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            return self.wfile.write(body)

        def log_message(self, *_):  # pylint: disable=arguments-differ
            pass

    return Proxy


def axe_source():
    """The text of axe.min.js, or None where it cannot be had."""
    with tempfile.TemporaryDirectory(prefix="hogwild-axe.") as directory:
        try:
            ended = subprocess.run(
                ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", AXE],
                cwd=directory,
                timeout=120,
                capture_output=True,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired):
            return None
        source = pathlib.Path(directory, "node_modules/axe-core/axe.min.js")
        return source.read_text() if ended.returncode == 0 and source.exists() else None
