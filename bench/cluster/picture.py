"""Takes the screenshot for the README (a run in which one node dies and one joins) or for the first tutorial.

The nodes are slowed down with --rate, so that they share a small machine evenly. Takes about
40 seconds. Needs Chromium, and `pip install playwright`.
"""

import pathlib
import shutil
import time

from playwright.sync_api import sync_playwright

from bench.harness import REPOSITORY, Node, RunError, Swarm, make_parser, make_row_file, run, scratch_directory

DATA = {"train": "synth:rcv1?n=300000&part=train", "test": "synth:rcv1?n=20000&part=test"}
PACE = ["--threads", 1, "--rate", 2_500, "--cluster", "demo"]
RUN = ["--loss", "logistic", "--solver", "sgd", "--max-time", "45s", "--seed", 1]
KILL_AT_SECONDS, JOIN_AT_SECONDS, PICTURE_AT_SECONDS = 10, 20, 30
WIDTH_PIXELS, MARGIN_PIXELS, PIXEL_RATIO = 1160, 12, 1.5


def prepare_data(hogwild, directory):
    """Generates the rows once, so that a node starts immediately. Returns the options that name them."""
    options = []
    for name, source in DATA.items():
        options += [f"--{name}", make_row_file(hogwild, source, directory / f"{name}.hwd")]
    return options


def wait_until_second(node, second):
    """Waits until the run of `node` has lasted this long. Raises RunError if it does not get there."""
    deadline = time.monotonic() + second + 60
    while node.timeline()["end_seconds"] < second:
        if time.monotonic() > deadline:
            raise RunError(f"the run did not reach second {second}: {node.last_error()}")
        time.sleep(0.1)


def capture_page(browser, url):
    """Returns the top of the page at `url`, down to the charts, as a PNG."""
    page = browser.new_page(viewport={"width": WIDTH_PIXELS, "height": 900}, device_scale_factor=PIXEL_RATIO)
    page.goto(url)
    page.locator("#loss canvas").wait_for()
    charts = page.locator("#charts").bounding_box()
    height = charts["y"] + charts["height"] + MARGIN_PIXELS
    return page.screenshot(clip={"x": 0, "y": 0, "width": WIDTH_PIXELS, "height": height})


def run_and_capture(hogwild, browser, directory):
    data = prepare_data(hogwild, directory)
    with Swarm(hogwild, directory, 4, *data, *PACE, *RUN) as nodes:
        first = nodes[0]
        wait_until_second(first, KILL_AT_SECONDS)
        nodes[2].kill()
        wait_until_second(first, JOIN_AT_SECONDS)
        nodes.append(Node(hogwild, directory, "node-5", "--join", first.gossip, *data, *PACE))
        wait_until_second(first, PICTURE_AT_SECONDS)
        events = [(event["name"], event["change"]) for event in first.timeline()["events"]]
        if events != [("node-3", "failed"), ("node-5", "joined")]:
            raise RunError(f"expected one death and one join, but the events were {events}")
        return capture_page(browser, first.http)


def capture_terms(hogwild, browser, directory):
    """Returns the first row of charts in the tutorial's report, as a PNG."""
    report = directory / "bikes.html"
    options = "--label=rentals", "--test=20%", "--auto-features", "--seed=1"
    run([hogwild, "train", REPOSITORY / "docs/examples/bikes.csv", *options, "--report", report])
    page = browser.new_page(viewport={"width": WIDTH_PIXELS, "height": 2000}, device_scale_factor=PIXEL_RATIO)
    page.goto(report.as_uri())
    pair = page.locator("figure", has_text="hour@24:workday")
    row, chart = pair.locator("..").bounding_box(), pair.bounding_box()
    return page.screenshot(clip=row | {"height": chart["height"]})


PICTURES = {"run": run_and_capture, "terms": capture_terms}


def main():
    parser = make_parser(__doc__)
    parser.add_argument("--chromium", default=shutil.which("chromium"), help="default: chromium, or Playwright's own")
    parser.add_argument("--output", type=pathlib.Path, help="default: docs/images/PICTURE.png")
    parser.add_argument("picture", nargs="?", choices=PICTURES, default="run")
    arguments = parser.parse_args()
    with sync_playwright() as playwright, scratch_directory() as directory:
        browser = playwright.chromium.launch(executable_path=arguments.chromium, args=["--disable-lcd-text"])
        png = PICTURES[arguments.picture](arguments.hogwild, browser, directory)
    output = arguments.output or REPOSITORY / f"docs/images/{arguments.picture}.png"
    output.parent.mkdir(parents=True, exist_ok=True)
    output.write_bytes(png)
    print(f"{output}: {output.stat().st_size // 1000} kB")
