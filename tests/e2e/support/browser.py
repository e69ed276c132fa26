"""Opens the web page and report.html in Chromium."""

import contextlib
import json
import os
import pathlib
import shutil

import pytest

from .process import LIMIT_SECONDS, wait_until

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
SCREENSHOT_DIRECTORY = os.environ.get("E2E_PICTURES")  # optional
HOSTILE = "</script><img src=x onerror=alert(1)>"


class Tab:
    """A Playwright page that records its errors and requests."""

    def __init__(self, page):
        self.page = page
        self.errors = []  # console errors, uncaught exceptions, violations of the content security policy
        self.requests = []  # URLs
        page.set_default_timeout(1000 * LIMIT_SECONDS)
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

        return wait_until(poll, expression)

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
            self.page.locator("#predict").get_by_label(label).fill(text)
        self.page.get_by_role("button", name="Predict").click()

    def ask(self, fields):
        """Like predict(), but waits for the new answer or error, and returns its locator."""
        self.evaluate("document.querySelector('#prediction').replaceChildren()")
        self.predict(fields)
        self.wait("document.querySelector('#prediction').innerText")
        return self.page.locator("#prediction")

    def resize(self, width, height):
        self.page.set_viewport_size({"width": width, "height": height})


@contextlib.contextmanager
def launch_chromium(hosts="127.0.0.1"):
    """Yields a browser that reaches only the addresses that match the pattern `hosts`. Skips the test without one."""
    if CHROMIUM is None:
        pytest.skip("chromium is not installed")
    arguments = ["--disable-gpu", f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {hosts}"]
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        with playwright.chromium.launch(executable_path=CHROMIUM, args=arguments) as browser:
            yield browser


def new_context(browser, width=1280, height=900, dark=False):
    return browser.new_context(
        viewport={"width": width, "height": height}, is_mobile=width < 600, color_scheme="dark" if dark else "light"
    )


def open_tab(browser, url, context=None, ready="document.querySelector('#origin').innerText"):
    tab = Tab((context or new_context(browser)).new_page())
    tab.page.goto(url)
    tab.wait(ready)
    return tab


def save_screenshots(tab, name):
    """Saves screenshots at two widths, in light and dark, if E2E_PICTURES is set."""
    if not SCREENSHOT_DIRECTORY:
        return
    for width in [1240, 390]:
        for scheme in ["light", "dark"]:
            tab.resize(width, 800)
            tab.page.emulate_media(color_scheme=scheme)
            tab.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            tab.page.screenshot(path=pathlib.Path(SCREENSHOT_DIRECTORY, f"{name}-{width}-{scheme}.png"), full_page=True)


def assert_no_errors_or_external_requests(tab, url):
    assert tab.errors == []
    assert [each for each in tab.requests if not each.startswith(url)] == [], "requests to other hosts"


def open_through_proxy(browser, url):
    """Opens `url` with the header that a proxy adds, so that the node does not take the browser for its owner."""
    context = new_context(browser)
    context.set_extra_http_headers({"X-Forwarded-For": "192.0.2.1"})
    return open_tab(browser, url, context)
