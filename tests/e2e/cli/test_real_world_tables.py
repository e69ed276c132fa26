"""Tables with the irregularities of real files. Each test generates data for which the right result is known."""

import csv
import datetime
import io
import json
import lzma
import random
import re

import pytest

from support import hogwild


class Tables:
    """Generates tables from a fixed seed, and trains and applies the model in the file `model`."""

    def __init__(self, swarm):
        self.swarm = swarm
        self.rng = random.Random(1)
        self.model = self.swarm.directory / "model"

    def write_lines(self, name, *lines):
        """Writes a file with one line per argument, and returns its path."""
        return self.swarm.write(name, [f"{line}\n" for line in lines])

    def gaussians(self, rows, columns=2):
        """Returns `rows` lists of `columns` standard normal numbers with three decimals."""
        return [[round(self.rng.gauss(0, 1), 3) for _ in range(columns)] for _ in range(rows)]

    def reviews(self, rows, words=("awful", "great")):
        """Returns `rows` pairs of a label, 0 or 1, and a sentence that contains words[label]."""
        labels = [self.rng.randrange(2) for _ in range(rows)]
        return [(label, f"the item{self.rng.randrange(300)} was {words[label]} all day") for label in labels]

    def train(self, *arguments):
        """Trains `self.model`. Returns the console output and the JSON report."""
        report = self.swarm.directory / "report.json"
        completed = hogwild("train", *arguments, "--threads", 1, "--model", self.model, "--report", report)
        return completed.stdout + completed.stderr, json.loads(report.read_text())

    def predict(self, *arguments, **options):
        """Runs `hogwild predict` with `self.model`, and returns the CompletedProcess."""
        return hogwild("predict", *arguments, "--model", self.model, **options)

    def predict_numbers(self, *arguments):
        """Returns the predictions of a regression model."""
        return [float(line) for line in self.predict(*arguments).stdout.splitlines()]


@pytest.fixture
def tables(swarm):
    return Tables(swarm)


# ---- Syntax ---------------------------------------------------------------------------------------------------------


def test_the_decimal_separator_is_detected_per_file(tables):
    weights = [tables.rng.uniform(1, 9) for _ in range(200)]
    table = tables.write_lines("t.csv", "kg;price", *(f"{x:.3f};{10 * x:.2f}".replace(".", ",") for x in weights))
    tables.train(table, "--label", "price", "--loss", "squared")
    new = tables.write_lines("new.csv", "id,kg", "1,2.125", "2,3.250")
    assert [round(price, 2) for price in tables.predict_numbers(new)] == [21.25, 32.5]
    assert '"2.125" are ambiguous' in tables.predict(new).stderr


@pytest.mark.parametrize(
    "texts", [{10: '"Dune" was great all day'}, {10: '"great from start to end', 200: 'poor screen of 12"'}]
)
def test_stray_quotes_in_a_tsv_file_lose_no_rows(tables, texts):
    rows = [f"{label}\t{texts.get(row, text)}" for row, (label, text) in enumerate(tables.reviews(300))]
    table = tables.write_lines("t.tsv", "label\ttext", *rows)
    output, report = tables.train(table)
    assert report["run"]["rows"] == 300
    assert "quotes are read as text" in output
    assert len(tables.predict(table).stdout.splitlines()) == 300


@pytest.mark.parametrize("delimiter", ",\t")
@pytest.mark.parametrize("quoted_rows", [range(300), [200]], ids=["all", "one"])
def test_quoted_fields_may_have_lines_that_look_like_rows(tables, delimiter, quoted_rows):
    rows = [
        delimiter.join([str(label), f'"Hi\nTo:{delimiter}us\nRe:{delimiter}{text}"' if row in quoted_rows else text])
        for row, (label, text) in enumerate(tables.reviews(300))
    ]
    table = tables.write_lines("t.csv", f"label{delimiter}text", *rows)
    assert tables.train(table)[1]["run"]["rows"] == 300
    assert len(tables.predict("-", input=table.read_text()).stdout.splitlines()) == 300


@pytest.mark.parametrize(("order", "form"), [("mdy", "%m.%d.%y"), ("dmy", "%d/%m/%y"), ("ymd", "%y-%m-%d")])
def test_a_declared_date_format_is_used_and_kept_in_the_model(tables, order, form):
    dates = [datetime.date(1901 + row % 11, 1 + row % 12, 1 + row % 7) for row in range(300)]
    table = tables.write_lines("t.csv", "day,label", *(f"{date:{form}},{date.year}" for date in dates))
    output, _ = tables.train(table, "--loss", "squared", "--columns", f"day=date:{order}:1900")
    assert "has dates such as" not in output
    new = tables.write_lines("new.csv", "day", "1903-04-05", f"{datetime.date(1903, 4, 5):{form}}")
    assert tables.predict_numbers(new) == pytest.approx([1903, 1903], abs=0.2)


@pytest.mark.parametrize("labels", [("0", "1"), ("ham", "spam")])
def test_ambiguous_quotes_need_an_option_that_the_model_stores(tables, labels):
    notes = ["new", "used", "new", '"']
    table = tables.write_lines("t.csv", "label,note", *(f"{labels[i % 2]},{notes[i % 4]}" for i in range(200)))
    assert "--quoting none" in hogwild("train", table, code=3).stderr
    assert tables.train(table, "--quoting=none")[1]["run"]["rows"] == 200
    assert len(tables.predict(table).stdout.splitlines()) == 200


def write_without_header(tables):
    """Writes 200 rows of two numbers and a label, and returns the path."""
    return tables.write_lines("t.csv", *(f"{a},{b},{int(a > b)}" for a, b in tables.gaussians(200)))


def test_a_missing_header_is_an_error_that_names_the_option(tables):
    table = write_without_header(tables)
    for label in [[], ["--label", 3], ["--label", "last"]]:
        error = hogwild("train", table, *label, code=3).stderr
        assert re.search("the first line looks like data.*--header=false", error)


def test_a_table_without_a_header_is_predicted_with_or_without_its_label_column(swarm, tables):
    last = write_without_header(tables)
    first = tables.write_lines("first.csv", *(f"{int(a > b)},{a},{b}" for a, b in tables.gaussians(200)))
    result = swarm.directory / "result.csv"
    for table, label, labeled in [
        (last, "last", ["2,-1,1", "-1,2,0"]),
        (last, 3, ["2,-1,1", "-1,2,0"]),
        (first, 1, ["1,2,-1", "0,-1,2"]),
    ]:
        assert tables.train(table, "--header=false", "--label", label)[1]["run"]["rows"] == 200
        for lines in [labeled, ["2,-1", "-1,2"]]:
            new = tables.write_lines("new.csv", *lines)
            completed = tables.predict(new)
            assert completed.stdout == "1\n0\n"
            assert ("100.00 % on 2 test rows" in completed.stderr) == (lines is labeled)
            tables.predict(new, "--output", result)
            assert result.read_text() == f"{lines[0]},1\n{lines[1]},0\n"


# ---- Words ----------------------------------------------------------------------------------------------------------


def assert_is_learned_as_text(tables, rows):
    output, report = tables.train(tables.write_lines("t.csv", "title,label", *rows), "--test", "20%")
    assert "text columns: title\n" in output
    assert report["result"]["test_accuracy"] > 0.95


def test_short_titles_are_text(tables):
    words, number = ["poor", "great"], tables.rng.randrange
    rows = [f"{words[row % 2]} item{number(300)} item{number(300)},{row % 2}" for row in range(1000)]
    assert_is_learned_as_text(tables, rows)


def test_chinese_without_spaces_is_text(tables):
    def filler():
        return "".join(chr(0x4E00 + tables.rng.randrange(900)) for _ in range(5))

    words = ["难吃", "好吃"]
    rows = [f"{filler()}{words[row % 2]}{filler()},{row % 2}" for row in range(1000)]
    assert_is_learned_as_text(tables, rows)


def test_unicode_punctuation_and_case_do_not_change_a_word(tables):
    rows = [f"{text},{label}" for label, text in tables.reviews(300, ["übel", "great"])]
    tables.train(tables.write_lines("t.csv", "text,label", *rows))
    new = tables.write_lines("new.csv", "text", "great", "“great”", "great…", "great👍", "great—", "übel", "Übel")
    lines = tables.predict(new, "--scores").stdout.splitlines()
    assert lines == 5 * [lines[0]] + 2 * [lines[5]]
    assert (lines[0].split()[0], lines[5].split()[0]) == ("1", "0")


# ---- Numbers --------------------------------------------------------------------------------------------------------


def test_two_numeric_columns_have_their_own_features_and_a_small_model(tables):
    # These two names hash to the same one of 2^18 buckets.
    rows = [f"{a},{b},{'up' if a > b else 'down'}" for a, b in tables.gaussians(500)]
    output, report = tables.train(tables.write_lines("t.csv", "feature_139,feature_266,label", *rows), "--test", "20%")
    assert " 2 features and" in output
    assert report["result"]["test_accuracy"] > 0.97
    assert tables.model.stat().st_size < 4000


def test_one_invalid_value_leaves_a_column_numeric(tables):
    rows = [f"{5 + a},{round(50 + 10 * b)},{int(a > 0)}" for a, b in tables.gaussians(500)]
    rows[77] = "<0.01,50,0"
    output, report = tables.train(tables.write_lines("t.csv", "level,age,label", *rows), "--test", "20%")
    assert "numeric columns: level, age\n" in output
    assert re.search('column "level": 1 of 500 values .* "<0.01" in line 79', output)
    assert report["result"]["test_accuracy"] > 0.97


def test_the_model_learns_from_the_absence_of_a_number(tables):
    rows = []
    for age, income in tables.gaussians(1000):
        is_missing = tables.rng.random() < 0.4
        label = is_missing != (tables.rng.random() < 0.05)
        rows.append(f"{round(40 + 9 * age)},{'' if is_missing else round(60 + 15 * income)},{int(label)}")
    _, report = tables.train(tables.write_lines("t.csv", "age,income,label", *rows), "--test", "20%")
    assert report["result"]["test_accuracy"] > 0.88


# ---- Dates ----------------------------------------------------------------------------------------------------------


def test_the_hour_and_the_weekday_are_features(tables):
    rows = []
    for hour in range(60 * 24):
        time = datetime.datetime(2026, 1, 1) + datetime.timedelta(hours=hour)
        load = 100 + 80 * (8 <= time.hour < 18) - 50 * (time.weekday() >= 5) + tables.rng.gauss(0, 10)
        rows.append(f"{time},{load:.0f}")
    table = tables.write_lines("t.csv", "time,load", *rows)
    _, report = tables.train(table, "--label", "load", "--loss", "squared", "--test", "20%")
    assert report["result"]["metrics"]["r2"] > 0.9


def test_dates_after_the_training_range_do_not_reduce_the_accuracy(swarm, tables):
    def write_day(month):
        rows = []
        for x, noise in tables.gaussians(1000):
            time = datetime.datetime(2026, month, 1) + datetime.timedelta(seconds=tables.rng.randrange(86400))
            rows.append(f"{time},{x},{int(x + 0.25 * noise > 0)}")
        return tables.write_lines(f"{month}.csv", "time,x,label", *rows)

    march, june = write_day(3), write_day(6)
    tables.train(march)
    for table in [march, june]:
        report = json.loads(tables.predict(table, "--output", swarm.directory / "out", "--report", "-").stdout)
        assert report["accuracy"] > 0.88, table.name


# ---- Labels ---------------------------------------------------------------------------------------------------------


def write_arrivals(tables):
    """Writes a table whose targets are Unix times, which a float rounds to multiples of 128."""
    distances = [tables.rng.randrange(200) for _ in range(500)]
    return tables.write_lines("t.csv", "km,label", *(f"{km},{1_760_000_000 + km}" for km in distances))


def write_pets(tables, name, classes):
    """Writes a table whose rows cycle through `classes`, and returns its path."""
    rows = [f"{5 * (row % len(classes)) + tables.rng.random():.2f},{classes[row % len(classes)]}" for row in range(60)]
    return tables.write_lines(name, "x,label", *rows)


def test_large_regression_targets_keep_their_precision(tables):
    _, report = tables.train(write_arrivals(tables), "--loss", "squared", "--test", "20%")
    assert report["result"]["metrics"]["r2"] > 0.99
    (arrival,) = tables.predict_numbers(tables.write_lines("new.csv", "km", 77))
    assert arrival == pytest.approx(1_760_000_077, abs=0.5)


def test_conversion_keeps_all_digits_of_large_labels(swarm, tables):
    table, rows = write_arrivals(tables), swarm.directory / "rows.svm"
    hogwild("data", "convert", table, rows)
    for record, row in zip(table.read_text().splitlines()[1:], rows.read_text().splitlines(), strict=True):
        assert float(row.split()[0]) == int(record.split(",")[1])


def test_a_class_that_looks_like_a_missing_value_gets_a_note(tables):
    output, _ = tables.train(write_pets(tables, "t.csv", ["no", "yes", "NA"]))
    assert 'the label "NA" is treated as a class, with 20 rows' in output


def test_predict_reports_an_unknown_label_by_name(tables):
    tables.train(write_pets(tables, "t.csv", ["cat", "dog"]))
    messages = tables.predict(write_pets(tables, "more.csv", ["cat", "dog", "emu"])).stderr
    assert '20 of 60 labels did not occur in training, such as "emu" in line 4' in messages
    assert not re.search(r"(?m)^ *3 ", messages)  # the internal number of the class


def test_training_rejects_a_label_that_the_recipe_does_not_have(swarm, tables):
    table, recipe = write_pets(tables, "t.csv", ["cat", "dog"]), swarm.directory / "recipe"
    tables.train(table)
    hogwild("data", "convert", "--model", recipe, table, swarm.directory / "rows.svm")
    more = write_pets(tables, "more.csv", ["cat", "dog", "emu"])
    for option in [["--init", tables.model], ["--recipe", recipe]]:
        error = hogwild("train", more, *option, code=3).stderr
        assert re.search(r'more.csv:4:\d+: found the label "emu"; expected one of cat, dog', error)


# ---- Warnings -------------------------------------------------------------------------------------------------------


def write_countries(tables, name, scale, countries):
    """Writes a table in which only x predicts the label, so that many countries get no weight."""
    rows = [f"{scale * x:.3f},{tables.rng.choice(countries)},{int(x > 0)}" for (x,) in tables.gaussians(400, 1)]
    return tables.write_lines(name, "x,country,label", *rows)


def warnings(tables, table):
    """Returns the warnings about columns that `predict` prints for `table`."""
    return [line for line in tables.predict(table).stderr.splitlines() if line.startswith("column ")]


@pytest.mark.parametrize("options", [[], ["--l1", 0.05]])
def test_predict_warns_of_new_values_but_not_of_training_values(tables, options):
    table = write_countries(tables, "t.csv", 1, [f"C{number}" for number in range(40)])
    new = tables.write_lines("new.csv", "x,country", "0.5,C1", "1000,C2", "0.5,Peru")
    tables.train(table, *options)
    assert warnings(tables, table) == []
    number, category = warnings(tables, new)
    assert re.search('"x": 1 of 3 values are far outside the training range .* "1000" in line 3', number)
    assert re.search('"country": 1 of 3 values did not occur in training, .* "Peru" in line 4', category)


@pytest.mark.parametrize("options", [[], ["--l1", 0.05]])
def test_a_warm_start_adds_its_values_to_the_known_values(tables, options):
    narrow = write_countries(tables, "narrow.csv", 1, ["NZ", "Fiji"])
    wide = write_countries(tables, "wide.csv", 100, ["Peru", "Chile"])
    new = tables.write_lines("new.csv", "x,country", "1000000,Mali")
    tables.train(narrow, *options)
    assert len(warnings(tables, wide)) == 2
    tables.train(wide, "--init", tables.model.rename(tables.model.with_name("old.model")), "--force", *options)
    assert warnings(tables, narrow) + warnings(tables, wide) == []
    assert len(warnings(tables, new)) == 2


# ---- Features -------------------------------------------------------------------------------------------------------


def test_a_cross_of_a_number_and_a_category_learns_one_slope_per_category(tables):
    slopes = {"low": -20, "mid": 5, "high": 30}
    rows = [(x, tables.rng.choice(list(slopes))) for (x,) in tables.gaussians(600, 1)]
    table = tables.write_lines("t.csv", "x,grade,label", *(f"{x},{g},{slopes[g] * x:.3f}" for x, g in rows))
    arguments = [table, "--loss", "squared", "--test", "20%"]
    assert tables.train(*arguments)[1]["result"]["metrics"]["r2"] < 0.3
    assert tables.train(*arguments, "--cross", "x:grade")[1]["result"]["metrics"]["r2"] > 0.99
    new = tables.write_lines("new.csv", "grade,x", "low,1", "high,2")
    assert [round(y) for y in tables.predict_numbers(new)] == [-20, 60]


def test_a_cross_of_two_categories_learns_exclusive_or(tables):
    pairs = [(tables.rng.choice("pq"), tables.rng.choice("pq")) for _ in range(400)]
    table = tables.write_lines("t.csv", "a,b,label", *(f"{a},{b},{int(a != b)}" for a, b in pairs))
    new = tables.write_lines("new.csv", "a,b", "p,p", "p,q", "q,p", "q,q")
    tables.train(table)
    assert tables.predict(new).stdout.split() != list("0110")
    tables.train(table, "--cross", "a:b")
    assert tables.predict(new).stdout.split() == list("0110")


def test_scores_computed_from_weights_csv_equal_those_of_predict(swarm, tables):
    lines = []
    for a, b in tables.gaussians(300):
        city, age = tables.rng.choice(["Oslo", "Rome", "Lima"]), "" if b > 1 else round(40 + 9 * b)
        lines.append(f"{5000 + 900 * a:.0f},{age},{city},{'yes' if a + b + (city == 'Rome') > 0 else 'no'}")
    table, weights = tables.write_lines("t.csv", "income,age,city,label", *lines), swarm.directory / "weights.csv"
    tables.train(table, "--loss", "logistic", "--cross", "income:city", "--weights-csv", weights)
    entries = {entry["name"]: entry for entry in csv.DictReader(io.StringIO(weights.read_text()))}

    def standardize(row, name):
        return (float(row[name]) - float(entries[name]["mean"])) / float(entries[name]["deviation"])

    predictions = tables.predict(table, "--scores").stdout.splitlines()
    for row, prediction in zip(csv.DictReader(io.StringIO(table.read_text())), predictions, strict=True):
        income = standardize(row, "income")
        features = {"": 1, "income": income, f"city={row['city']}": 1, f"income:city={row['city']}": income}
        features |= {"age": standardize(row, "age")} if row["age"] else {"age=": 1}
        score = sum(float(entries[name]["weight"]) * value for name, value in features.items())
        assert score == pytest.approx(float(prediction.split()[1]), abs=1e-4)


# ---- Ordered files --------------------------------------------------------------------------------------------------
# Files whose first rows are unlike the later ones.


def test_three_decimals_in_a_file_like_the_training_data_are_not_thousands(tables):
    weights = sorted(tables.rng.uniform(0, 1500) for _ in range(70_000))
    table = tables.write_lines("t.csv", "kg,price", *(f"{x:.3f},{2 * x:.3f}" for x in weights))
    tables.train(table, "--label", "price", "--loss", "squared", "--epochs", 5)
    for weight in ["2.125", "100.5"]:
        [price] = tables.predict_numbers(tables.write_lines("new.csv", "kg", weight))
        assert price == pytest.approx(2 * float(weight), abs=5)


def test_kinds_come_from_all_over_the_file(tables):
    rows = [f"{i % 2},{i % 12_000 + 1},no comment" for i in range(12_000)]
    rows += [f"{label},{i + 1},{text} {i}" for i, (label, text) in enumerate(tables.reviews(12_000))]
    output, _ = tables.train(tables.write_lines("t.csv", "label,day,note", *rows), "--epochs", 1)
    assert "numeric columns: day" in output
    assert "text columns: note" in output


def test_a_single_late_date_decides_the_order_of_day_and_month(tables):
    days = [1 + i * 12 // 60_000 for i in range(60_000)] + [13]
    table = tables.write_lines("t.csv", "on,y", *(f"{day:02}/03/2026,{day}" for day in days))
    output, _ = tables.train(table, "--label", "y", "--loss", "squared", "--epochs", 5)
    assert "not dates" not in output
    assert tables.predict_numbers(tables.write_lines("new.csv", "on", "2026-03-05"))[0] == pytest.approx(5, abs=0.2)


def test_the_first_quote_may_come_after_a_mebibyte(tables):
    rows = [f"{label}\t{text}" for label, text in tables.reviews(50_000)]
    for last, count in [('1\t"great\nall day"', 50_001), ('1\t"Dune" was great\n0\tawful', 50_002)]:
        _, report = tables.train(
            tables.write_lines("t.tsv", "label\ttext", *rows, last), "--from", "csv", "--epochs", 1
        )
        assert report["run"]["rows"] == count


def test_a_later_file_with_renamed_columns_is_not_read_as_rows(swarm, tables):
    tables.write_lines("part-1.csv", "color,shape,label", "red,box,1", "blue,ball,0")
    tables.write_lines("part-2.csv", "Form,Colour,label", "box,red,1")
    completed = hogwild("train", swarm.directory / "part-*.csv", code=3)
    assert 'no column "color"' in completed.stderr


# ---- One result per row ---------------------------------------------------------------------------------------------


def test_lines_that_two_quotes_may_have_joined_are_named(tables):
    tables.train(tables.write_lines("t.csv", "text,label", *(f"{text},{label}" for label, text in tables.reviews(100))))
    new = tables.write_lines("new.csv", "text,id", "great,a", '",b', '",c', "awful,d")
    assert "look like rows (1 in total, the first in line 3)" in tables.predict(new).stderr
    assert len(tables.predict(new, "--quoting", "none").stdout.splitlines()) == 4


def assert_predicts(swarm, tables, input_format, text, expected):
    """Checks the labels for `text` from a file, an xz file, standard input and HTTP. None matches any label."""
    node = swarm.serve(tables.model)
    plain, compressed = swarm.write("new", text), swarm.write("new.xz", lzma.compress(text.encode()))
    for source, output in {
        "file": tables.predict(plain, "--from", input_format).stdout,
        "xz": tables.predict(compressed, "--from", input_format).stdout,
        "stdin": tables.predict("-", "--from", input_format, input=text).stdout,
        "http": node.text(f"/v1/predict?from={input_format}", "POST", text),
    }.items():
        if (source, input_format) == ("http", "csv"):
            labels = [row["predicted_label"] for row in csv.DictReader(io.StringIO(output))]
        else:
            labels = [line.split()[0] for line in output.splitlines()]
        assert len(labels) == len(expected), source
        assert [wanted and label for label, wanted in zip(labels, expected)] == expected, source


def test_an_empty_line_of_text_gets_a_prediction(swarm, tables):
    tables.train(tables.write_lines("t.txt", *(f"{y}\t{text}" for y, text in tables.reviews(300))), "--from", "text")
    assert_predicts(swarm, tables, "text", "a great day\n\nan awful day\n", ["1", None, "0"])


def test_an_empty_line_in_a_table_of_one_column_gets_a_prediction(swarm, tables):
    tables.train(tables.write_lines("t.csv", "label,text", *(f"{y},{text}" for y, text in tables.reviews(300))))
    assert_predicts(swarm, tables, "csv", "text\na great day\n\nan awful day\n", ["1", None, "0"])


def test_empty_records_and_quoted_line_breaks_get_one_prediction_each(swarm, tables):
    tables.train(tables.write_lines("t.csv", "label,text", *(f"{y},{text}" for y, text in tables.reviews(300))))
    assert_predicts(swarm, tables, "csv", 'id,text\n1,"a great\n\nday"\n,\n3,\n4,an awful day', ["1", None, None, "0"])


def test_training_gives_the_same_model_from_a_file_an_xz_file_and_standard_input(swarm, tables):
    text = "a,b,label\n" + "".join(f"{a},{b},{int(a > b)}\n" for a, b in tables.gaussians(300))
    options = ["--from", "csv", "--threads", 1, "--model", "-"]
    expected = hogwild("train", swarm.write("t.csv", text), *options, text=False).stdout
    assert hogwild("train", swarm.write("t.xz", lzma.compress(text.encode())), *options, text=False).stdout == expected
    assert hogwild("train", "-", *options, input=text.encode(), text=False).stdout == expected
