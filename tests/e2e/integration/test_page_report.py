"""report.html names what the program names, and works wherever a user keeps it."""

import json
import random
import re

import pytest

from support import REPOSITORY, hogwild
from support.browser import HOSTILE, assert_no_errors_or_external_requests, new_context, open_tab, save_screenshots
from support.upload_server import Target

PENGUINS = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--test", "20%"]
BIKES = REPOSITORY / "docs/examples/bikes.csv"


def open_report(swarm, browser, table, *options, width=1280):
    file = swarm.directory / "report.html"
    hogwild("train", table, *options, "--report", file)
    return open_tab(browser, file.as_uri(), new_context(browser, width, 740))


def write_topics(swarm, names):
    """Writes texts in which the word `keyN` predicts the class at index N of `names`."""
    rng = random.Random(1)
    rows = [
        f"please help w{rng.randrange(99)} key{number} with w{rng.randrange(99)} now,{name}\n"
        for _ in range(20)
        for number, name in enumerate(names)
    ]
    return swarm.write("topics.csv", ["text,label\n", *rows])


def count_painted_charts(tab):
    """Returns the number of visible canvases, and fails if one of them is blank."""
    painted = tab.evaluate(
        "[...document.querySelectorAll('canvas')].filter((each) => each.checkVisibility())"
        ".map((each) => each.getContext('2d').getImageData(0, 0, each.width, each.height).data.some(Boolean))"
    )
    assert all(painted)
    return len(painted)


@pytest.mark.parametrize("names", [["10000001", "10000002", "12345678"], ["-1", "0.1", "2.5"]], ids=["long", "short"])
def test_classes_that_are_numbers_keep_their_names(swarm, browser, names):
    rows = [f"{i % 3 + i % 5 / 4},{names[i % 3]}\n" for i in range(300)]
    table = swarm.write("codes.csv", ["x,label\n", *rows])
    report = open_report(swarm, browser, table, "--loss", "logistic", "--test", "20%")
    assert report.page.locator(".matrix tbody th").all_inner_texts() == names
    assert re.search("always predicting “(.*)”", report.text("#accuracy-tile"))[1] in names


def test_the_user_chooses_the_class_whose_words_are_shown(swarm, browser):
    names = [*(f"topic_{number:02}" for number in range(76)), HOSTILE]
    report = open_report(swarm, browser, write_topics(swarm, names), "--columns", "text=text")
    menu = report.page.locator("#effects select")
    assert sorted(menu.locator("option").all_text_contents()) == sorted(names)
    for number in [75, 76, 0]:
        menu.select_option(label=names[number])
        assert report.text("#effects h3") == f"Predicts “{names[number]}”"
        assert re.search(rf"\bkey{number}\b", report.text("#effects .bars li"))
    assert len(json.loads(report.page.text_content("#content"))["data"]["words"]) <= 10 * len(names)
    assert report.errors == []


def test_long_class_names_are_told_apart_and_leave_room_for_the_metrics_on_a_phone(swarm, browser):
    names = [f"customer_service_request_about_the_card_{end}" for end in ["arrival", "fee", "limit"]]
    report = open_report(swarm, browser, write_topics(swarm, names), "--test", "50%", width=360)
    cut_off = report.evaluate(
        "[...document.querySelectorAll('#classes :is(.scroll, th)')]"
        ".filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.innerText)"
    )
    assert cut_off == []
    assert report.page.get_by_role("columnheader", name="F1").is_visible()
    save_screenshots(report, "long-names")


def test_a_small_loss_keeps_its_digits(swarm, browser):
    rows = [f"{i % 97},{(i % 97 + i % 5) / 1e5:.5f}\n" for i in range(1000)]
    node = swarm.start_finished("--loss", "squared", data=["--train", swarm.write("small.csv", ["x,label\n", *rows])])
    page = open_tab(browser, f"http://{node.http}/")
    assert float(page.text("#loss-tile .figure")) == pytest.approx(node.report()["history"][-1]["train_loss"], rel=1e-3)


@pytest.mark.parametrize("options", [[], ["--threshold", 0.2], ["--class-weight", "balanced"]], ids=str)
def test_the_accuracy_comes_first_only_if_the_model_aims_at_it(swarm, browser, options):
    node = swarm.start_finished(*options, data=["--train", BIKES, "--label", "rain", "--test", "20%"])
    page = open_tab(browser, f"http://{node.http}/")
    assert ("accuracy" in page.text("#headline")) == (not options)
    assert page.text("#metric-tile h2") == ("Balanced accuracy" if options else "Test accuracy")
    report = open_tab(browser, (node.out / "report.html").as_uri())
    assert report.text("#results h2").startswith("Recall" if options else "Accuracy")


def test_the_calibration_chart_spans_its_points(swarm, browser):
    rng = random.Random(1)
    rows = [
        f"{x:.3f},{'default' if rng.random() < 0.05 * x else 'paid'}\n" for x in (rng.random() for _ in range(9000))
    ]
    report = open_report(swarm, browser, swarm.write("loans.csv", ["x,label\n", *rows]), "--test", "50%")
    scales = "Chart.getChart(document.querySelector('#calibration canvas')).scales"
    width, height = report.evaluate(f"[{scales}.x.max, {scales}.y.max]")
    assert max(report.curves("#calibration")["fraction of rows that are “default”"]) <= width == height <= 0.1


@pytest.mark.timing  # the node waits only three seconds for the next poll
def test_the_downloaded_report_works_alone_and_after_the_browser_has_saved_it(swarm, browser):
    node = swarm.start_finished(data=PENGUINS)
    page = open_tab(browser, f"http://{node.http}/")
    node.text("/v1/leave", "POST", status=202)
    node.end()
    page.page.wait_for_selector("#exit-note")
    with page.page.expect_download() as download:
        page.page.get_by_text("Download the report").click()
    downloaded = swarm.write(download.value.suggested_filename, download.value.path().read_bytes())
    assert downloaded.name == "report.html"

    original = open_tab(browser, downloaded.as_uri())
    assert original.page.locator("a").count() == 0, "a link leads to a file that is not there"
    shown = (count_painted_charts(original), original.text("body"))
    assert shown[0] >= 4

    # "Save page" stores the elements in their current state, together with the scripts.
    original.open_details()
    file = swarm.write("saved.html", original.page.content())
    saved = open_tab(browser, file.as_uri())
    assert (count_painted_charts(saved), saved.text("body")) == shown
    saved.page.locator("#terms select").select_option("Gentoo")
    assert "“Gentoo”" in saved.text("#terms h2")
    assert_no_errors_or_external_requests(saved, file.as_uri())


def test_the_copy_that_a_node_uploads_has_charts_and_live_links_but_no_values(swarm, browser):
    target = swarm.enter(Target())
    node = swarm.start("node-1", *PENGUINS, "--upload", target.url)
    node.assert_ends()

    report = open_tab(browser, node.report()["links"]["report.html"])
    assert count_painted_charts(report) == 2
    assert report.page.locator(".matrix tbody th").all_inner_texts() == ["1", "2", "3"]
    report.open_details()
    assert not re.search("Gentoo|Torgersen|flipper|penguins", report.page.content())
    assert_no_errors_or_external_requests(report, target.url)

    links = {link.inner_text(): link.get_attribute("href") for link in report.page.locator("a").all()}
    assert "val_stats.csv" in links
    for name, url in links.items():
        assert report.page.request.get(url).body() == target.stored[name]


@pytest.mark.parametrize("name", ["דואר זבל", "بريد_مزعج 2"], ids=["hebrew", "arabic"])
def test_a_right_to_left_name_stays_before_the_number_beside_it(swarm, browser, name):
    rows = [f"{i % 3 + i % 5 / 4},{name if i % 3 else 'other'}\n" for i in range(300)]
    table = swarm.write("mail.csv", ["x,label\n", *rows])
    report = open_report(swarm, browser, table, "--test", "20%", width=800)  # The tile's note fits on one line.
    assert report.text("#accuracy-tile bdi") == name
    name_end, number_start = report.evaluate("""() => {
        const name = document.querySelector("#accuracy-tile bdi"), rest = new Range();
        rest.selectNode(name.nextSibling);
        return [name.getBoundingClientRect().right, rest.getBoundingClientRect().left];
    }""")
    assert name_end <= number_start + 1
    save_screenshots(report, "right-to-left")


def test_a_tiny_error_has_an_exponent(swarm, browser):
    rows = [f"{i % 97},{(i % 97 + i % 5) * 1e-10:.4g}\n" for i in range(600)]
    table = swarm.write("charges.csv", ["x,label\n", *rows])
    report = open_report(swarm, browser, table, "--loss", "squared", "--test", "20%")
    assert re.fullmatch(r"1\.\d+e-10", report.text("#rmse-tile .figure"))
    assert "0.0000" not in report.text("main")
