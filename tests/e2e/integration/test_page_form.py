"""The page's form gives the answers and the warnings of the program."""

import csv
import io
import random
import re

import pytest

from support import ENDLESS, REPOSITORY, hogwild
from support.awkward_rows import AWKWARD_ROWS, ask_predict, strip_place, train_model
from support.browser import new_context, open_tab, save_screenshots

BIKES = REPOSITORY / "docs/examples/bikes.csv"


def serve_form(swarm, browser, table, *options, width=1280):
    """Trains and serves a model, and returns its file and its page."""
    model = swarm.directory / "my.model"
    hogwild("train", table, *options, "--model", model)
    return model, open_tab(browser, f"http://{swarm.serve(model).http}/", new_context(browser, width, 740))


def predict_file(swarm, model, text, delimiter=","):
    """Returns the number that `hogwild predict` gives for the table `text`, which has one row."""
    output = hogwild("predict", model, swarm.write("new.csv", text)).stdout
    *_, row = csv.reader(io.StringIO(output), delimiter=delimiter)
    return float(row[-1].replace(",", "."))


def ask_number(page, fields):
    return float(page.ask(fields).locator(".figure").inner_text().replace(",", ""))


def test_awkward_rows_get_the_answers_and_the_warnings_of_predict(swarm, browser):
    model = train_model(swarm)
    page = open_tab(browser, f"http://{swarm.serve(model).http}/")
    columns = page.evaluate("formModel.columns.map((column) => column.name)")

    for name, (row, warning) in AWKWARD_ROWS.items():
        # A menu has no entry for an unknown category, unless the page has brought one from another node.
        page.page.evaluate("(texts) => writeFields(texts)", [row[column] for column in columns])
        answer, expected = page.ask({}), ask_predict(swarm, model, row)
        percent = re.search(r"default\s+([\d.]+) %", answer.locator(".bars").inner_text())[1]
        assert float(percent) == pytest.approx(100 * expected.probability, abs=0.051), name
        shown = [strip_place(each) for each in answer.locator(".warning").all_text_contents()]
        assert shown == expected.warnings, name
        assert warning is None or warning in shown[0], name


def test_a_text_without_a_known_word_gets_a_warning(swarm, browser):
    lines = [f"{word}\ta {word} film number {i % 9}\n" for i in range(100) for word in ["good", "bad"]]
    _, page = serve_form(swarm, browser, swarm.write("reviews.txt", lines), "--from", "text")
    for text in ["", "!!!", "wunderbar"]:
        assert "no known word" in page.ask({"text": text}).inner_text(), text
    assert page.ask({"text": "good, wunderbar"}).locator(".warning").count() == 0


def test_the_words_behind_a_decision_are_marked_in_the_typed_text(swarm, browser):
    lines = [
        f"{label}\tmy {words} {i % 9}\n"
        for i in range(50)
        for label, words in [("card", "card arrived"), ("<i>", "img fee")]
    ]
    _, page = serve_form(swarm, browser, swarm.write("messages.txt", lines), "--from", "text")
    text = "  😀 The CARD has not\narrived <img src=x> & card"
    answer = page.ask({"text": text})

    assert answer.locator(".marked").text_content() == text
    assert answer.locator("mark.for").all_text_contents() == ["CARD", "arrived", "card"]
    assert answer.locator("mark.against").all_text_contents() == ["img"]
    assert answer.locator(".word-parts bdi").all_text_contents() == ["card", "arrived", "img", "(rest)"]
    save_screenshots(page, "words")

    assert "for and against “<i>”" in page.ask({"text": "fee"}).inner_text()
    assert answer.locator("img, i").count() == 0


def test_numbers_are_read_in_the_notation_of_the_training_file(swarm, browser):
    amounts = [random.Random(i).uniform(10, 3000) for i in range(300)]
    rows = [f"{amount:.2f};{2 * amount + i % 3:.2f}\n".replace(".", ",") for i, amount in enumerate(amounts)]
    model, page = serve_form(swarm, browser, swarm.write("sales.csv", ["net;gross\n", *rows]), "--label", "gross")

    for typed, gross in [("1.500", 3001), ("1,5", 4), ("1.500,25", 3001.5)]:
        shown = ask_number(page, {"net": typed})
        assert shown == pytest.approx(gross, abs=2)
        assert shown == pytest.approx(predict_file(swarm, model, f"net;other\n{typed};x\n", ";"), abs=0.01)
    assert "decimal comma" in page.text("#predict-hint")
    assert "expected a number with a decimal comma" in page.ask({"net": "44.5"}).inner_text()


@pytest.mark.parametrize("stray", ["", "broken,1\n"], ids=["strict", "lenient"])
def test_a_number_with_the_wrong_decimal_mark_is_explained(swarm, browser, stray):
    rows = [f"{i % 90 / 2},{i % 90 + i % 7}\n" for i in range(900)]
    _, page = serve_form(swarm, browser, swarm.write("t.csv", ["size,label\n", *rows, stray]))
    assert "with a decimal point" in page.ask({"size": "44,5"}).inner_text()
    assert "decimal" not in page.ask({"size": "many"}).inner_text()


def test_the_example_of_a_date_has_a_time_if_the_model_uses_the_hour_and_a_change_clears_the_answer(swarm, browser):
    rows = [f"2023-0{1 + i % 9}-1{i % 7} {i % 24:02}:00,2023-0{1 + i % 8}-2{i % 9},{i % 50}\n" for i in range(600)]
    _, page = serve_form(swarm, browser, swarm.write("t.csv", ["start,due,label\n", *rows]), "--loss", "squared")
    examples = {name: page.page.get_by_label(name).get_attribute("placeholder")[5:] for name in ["start", "due"]}
    assert re.fullmatch(r"[\d-]{10} 14:30,[\d-]{10}", ",".join(examples.values()))
    assert page.ask(examples).locator(".bad, .warning").all_inner_texts() == []

    page.page.get_by_label("due").fill("2023-01-21")
    assert page.text("#prediction") == ""


def test_a_large_prediction_keeps_its_cents(swarm, browser):
    rows = [f"{i % 400},{4_000_000 + 1234.57 * (i % 400) + i % 7}\n" for i in range(900)]
    model, page = serve_form(swarm, browser, swarm.write("p.csv", ["area,price\n", *rows]), "--label", "price")
    assert ask_number(page, {"area": "317"}) == pytest.approx(predict_file(swarm, model, "area\n317\n"), abs=0.006)


def test_a_menu_that_is_left_alone_is_a_missing_value_and_lists_numbers_in_order(swarm, browser):
    options = ["--label", "rentals", "--columns", "hour=categorical,date=ignored"]
    model, page = serve_form(swarm, browser, BIKES, *options, width=360)
    hour = page.page.get_by_label("hour")
    assert hour.locator("option").all_inner_texts() == ["(missing)", *map(str, range(24))]

    header, weather = "hour,workday,rain,celsius,humidity\n", {"celsius": "20", "humidity": "50"}
    missing, midnight = (predict_file(swarm, model, f"{header}{each},,,20,50\n") for each in ["", "0"])
    assert missing > midnight + 50
    assert ask_number(page, weather) == pytest.approx(missing, abs=0.01)
    hour.select_option("0")
    assert ask_number(page, weather) == pytest.approx(midnight, abs=0.01)
    save_screenshots(page, "form")


def test_a_phone_shows_all_fields_of_a_wide_table(swarm, browser):
    rng = random.Random(1)
    rows = [",".join(f"{rng.random():.3f}" for _ in range(21)) + "\n" for _ in range(200)]
    table = swarm.write("wide.csv", [*(f"x{i}," for i in range(20)), "label\n", *rows])
    _, page = serve_form(swarm, browser, table, width=360)
    last, button = page.page.get_by_label("x19"), page.page.get_by_role("button", name="Predict")
    assert last.bounding_box()["y"] < button.bounding_box()["y"]
    assert page.evaluate("document.documentElement.scrollWidth") == 360


def test_the_hints_state_no_false_mean_and_give_a_date_that_the_model_accepts(swarm, browser):
    rows = [f"2023-0{1 + i % 9}-1{i % 7}T0{i % 8}:00:00Z,{9000 * (i % 12 == 0)},{i % 50}\n" for i in range(600)]
    _, page = serve_form(swarm, browser, swarm.write("t.csv", ["when,gain,label\n", *rows]), "--loss", "squared")
    assert page.page.get_by_label("gain").get_attribute("placeholder") == "number"

    example = page.page.get_by_label("when").get_attribute("placeholder").removeprefix("e.g. ")
    assert page.ask({"when": example, "gain": "0"}).locator(".bad, .warning").all_inner_texts() == []
    assert re.search(r"such as \d{4}-\d\d-\d\dT\d\d:\d\dZ", page.ask({"when": "2023-03-01"}).inner_text())


def test_the_end_of_the_run_clears_the_answer_of_an_earlier_model(swarm, browser):
    penguins = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species"]
    node = swarm.start("node-1", *penguins, *ENDLESS, "--on-finish", "serve")
    page = open_tab(browser, f"http://{node.http}/")
    page.wait_for_text("#headline", "Training")
    assert "still being trained" in page.ask({"body_mass_g": "5500"}).inner_text()
    page.evaluate("refresh()")
    assert page.page.is_visible("#prediction .figure"), "a poll has cleared the answer"

    node.stop_run()
    page.wait_for_text("#headline", "Finished")
    assert page.text("#prediction") == ""
    assert page.page.get_by_role("textbox", name="body_mass_g").input_value() == "5500"
    assert "still being trained" not in page.ask({}).inner_text()


def test_the_program_judges_the_pairs_of_an_svmlight_row(swarm, browser):
    page = open_tab(browser, f"http://{swarm.start_finished().http}/")
    assert "appears twice" in page.ask({"A row": "5:1 5:2"}).inner_text()
    assert "expected a number" in page.ask({"A row": "5:x"}).inner_text()
