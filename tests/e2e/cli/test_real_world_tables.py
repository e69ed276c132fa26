"""Tables with the irregularities of real files. Each test generates data for which the right result is known."""

import csv
import datetime
import io
import json
import lzma
import random

from support import SwarmTest, hogwild


class TableTest(SwarmTest):
    """Base class with a seeded random generator, and helpers that train and apply the model in `self.model`."""

    def setUp(self):
        super().setUp()
        self.rng = random.Random(1)
        self.model = self.directory / "model"

    def write_lines(self, name, *lines):
        """Writes a file with one line per argument, and returns its path."""
        return self.write(name, [f"{line}\n" for line in lines])

    def gaussians(self, rows, columns=2):
        """Returns `rows` lists of `columns` standard normal numbers with three decimals."""
        return [[round(self.rng.gauss(0, 1), 3) for _ in range(columns)] for _ in range(rows)]

    def reviews(self, rows, words=("awful", "great")):
        """Returns `rows` pairs of a label, 0 or 1, and a sentence that contains words[label]."""
        labels = [self.rng.randrange(2) for _ in range(rows)]
        return [(label, f"the item{self.rng.randrange(300)} was {words[label]} all day") for label in labels]

    def train(self, *arguments):
        """Trains `self.model`. Returns the console output and the JSON report."""
        report = self.directory / "report.json"
        completed = hogwild("train", *arguments, "--threads", 1, "--model", self.model, "--report", report)
        return completed.stdout + completed.stderr, json.loads(report.read_text())

    def predict(self, *arguments, **options):
        """Runs `hogwild predict` with `self.model`, and returns the CompletedProcess."""
        return hogwild("predict", *arguments, "--model", self.model, **options)

    def predict_numbers(self, *arguments):
        """Returns the predictions of a regression model."""
        return [float(line) for line in self.predict(*arguments).stdout.splitlines()]


class Syntax(TableTest):
    def test_the_decimal_separator_is_detected_per_file(self):
        weights = [self.rng.uniform(1, 9) for _ in range(200)]
        table = self.write_lines("t.csv", "kg;price", *(f"{x:.3f};{10 * x:.2f}".replace(".", ",") for x in weights))
        self.train(table, "--label", "price", "--loss", "squared")
        new = self.write_lines("new.csv", "id,kg", "1,2.125", "2,3.250")
        self.assertEqual([round(price, 2) for price in self.predict_numbers(new)], [21.25, 32.5])
        self.assertIn('"2.125" are ambiguous', self.predict(new).stderr)

    def test_stray_quotes_in_a_tsv_file_lose_no_rows(self):
        for texts in [{10: '"Dune" was great all day'}, {10: '"great from start to end', 200: 'poor screen of 12"'}]:
            with self.subTest(texts):
                rows = [f"{label}\t{texts.get(row, text)}" for row, (label, text) in enumerate(self.reviews(300))]
                table = self.write_lines("t.tsv", "label\ttext", *rows)
                output, report = self.train(table)
                self.assertEqual(report["rows"], 300)
                self.assertIn("quotes are read as text", output)
                self.assertEqual(len(self.predict(table).stdout.splitlines()), 300)

    def write_without_header(self):
        """Writes 200 rows of two numbers and a label, and returns the path."""
        return self.write_lines("t.csv", *(f"{a},{b},{int(a > b)}" for a, b in self.gaussians(200)))

    def test_a_missing_header_is_an_error_that_names_the_option(self):
        table = self.write_without_header()
        for label in [[], ["--label", 3], ["--label", "last"]]:
            error = hogwild("train", table, *label, code=3).stderr
            self.assertRegex(error, "the first line looks like data.*--header=false")

    def test_a_table_without_a_header_is_predicted_with_or_without_its_label_column(self):
        last = self.write_without_header()
        first = self.write_lines("first.csv", *(f"{int(a > b)},{a},{b}" for a, b in self.gaussians(200)))
        result = self.directory / "result.csv"
        for table, label, labeled in [
            (last, "last", ["2,-1,1", "-1,2,0"]),
            (last, 3, ["2,-1,1", "-1,2,0"]),
            (first, 1, ["1,2,-1", "0,-1,2"]),
        ]:
            self.assertEqual(self.train(table, "--header=false", "--label", label)[1]["rows"], 200)
            for lines in [labeled, ["2,-1", "-1,2"]]:
                with self.subTest(label=label, lines=lines):
                    new = self.write_lines("new.csv", *lines)
                    completed = self.predict(new)
                    self.assertEqual(completed.stdout, "1\n0\n")
                    self.assertEqual("accuracy 100.0000% (2/2)" in completed.stderr, lines is labeled)
                    self.predict(new, "--output", result)
                    self.assertEqual(result.read_text(), f"{lines[0]},1\n{lines[1]},0\n")


class Words(TableTest):
    def assert_is_learned_as_text(self, rows):
        output, report = self.train(self.write_lines("t.csv", "title,label", *rows), "--test", "20%")
        self.assertIn("text columns: title\n", output)
        self.assertGreater(report["test_accuracy"], 0.95)

    def test_short_titles_are_text(self):
        words, number = ["poor", "great"], self.rng.randrange
        self.assert_is_learned_as_text(
            f"{words[row % 2]} item{number(300)} item{number(300)},{row % 2}" for row in range(1000)
        )

    def test_chinese_without_spaces_is_text(self):
        def filler():
            return "".join(chr(0x4E00 + self.rng.randrange(900)) for _ in range(5))

        words = ["难吃", "好吃"]
        self.assert_is_learned_as_text(f"{filler()}{words[row % 2]}{filler()},{row % 2}" for row in range(1000))

    def test_unicode_punctuation_and_case_do_not_change_a_word(self):
        rows = [f"{text},{label}" for label, text in self.reviews(300, ["übel", "great"])]
        self.train(self.write_lines("t.csv", "text,label", *rows))
        new = self.write_lines("new.csv", "text", "great", "“great”", "great…", "great👍", "great—", "übel", "Übel")
        lines = self.predict(new, "--scores").stdout.splitlines()
        self.assertEqual(lines, 5 * [lines[0]] + 2 * [lines[5]])
        self.assertEqual((lines[0].split()[0], lines[5].split()[0]), ("1", "0"))


class Numbers(TableTest):
    def test_two_numeric_columns_have_their_own_features_and_a_small_model(self):
        # These two names hash to the same one of 2^18 buckets.
        rows = [f"{a},{b},{'up' if a > b else 'down'}" for a, b in self.gaussians(500)]
        output, report = self.train(self.write_lines("t.csv", "feature_139,feature_266,label", *rows), "--test", "20%")
        self.assertIn(" 2 features,", output)
        self.assertGreater(report["test_accuracy"], 0.97)
        self.assertLess(self.model.stat().st_size, 1000)

    def test_one_invalid_value_leaves_a_column_numeric(self):
        rows = [f"{5 + a},{round(50 + 10 * b)},{int(a > 0)}" for a, b in self.gaussians(500)]
        rows[77] = "<0.01,50,0"
        output, report = self.train(self.write_lines("t.csv", "level,age,label", *rows), "--test", "20%")
        self.assertIn("numeric columns: level, age\n", output)
        self.assertRegex(output, 'column "level": 1 of 500 values .* "<0.01" in line 79')
        self.assertGreater(report["test_accuracy"], 0.97)

    def test_the_model_learns_from_the_absence_of_a_number(self):
        rows = []
        for age, income in self.gaussians(1000):
            is_missing = self.rng.random() < 0.4
            label = is_missing != (self.rng.random() < 0.05)
            rows.append(f"{round(40 + 9 * age)},{'' if is_missing else round(60 + 15 * income)},{int(label)}")
        _, report = self.train(self.write_lines("t.csv", "age,income,label", *rows), "--test", "20%")
        self.assertGreater(report["test_accuracy"], 0.88)


class Dates(TableTest):
    def test_the_hour_and_the_weekday_are_features(self):
        rows = []
        for hour in range(60 * 24):
            time = datetime.datetime(2026, 1, 1) + datetime.timedelta(hours=hour)
            load = 100 + 80 * (8 <= time.hour < 18) - 50 * (time.weekday() >= 5) + self.rng.gauss(0, 10)
            rows.append(f"{time},{load:.0f}")
        table = self.write_lines("t.csv", "time,load", *rows)
        _, report = self.train(table, "--label", "load", "--loss", "squared", "--test", "20%")
        self.assertGreater(report["measures"]["r2"], 0.9)

    def test_dates_after_the_training_range_do_not_reduce_the_accuracy(self):
        def write_day(month):
            rows = []
            for x, noise in self.gaussians(1000):
                time = datetime.datetime(2026, month, 1) + datetime.timedelta(seconds=self.rng.randrange(86400))
                rows.append(f"{time},{x},{int(x + 0.25 * noise > 0)}")
            return self.write_lines(f"{month}.csv", "time,x,label", *rows)

        march, june = write_day(3), write_day(6)
        self.train(march)
        for table in [march, june]:
            report = json.loads(self.predict(table, "--output", self.directory / "out", "--report", "-").stdout)
            self.assertGreater(report["accuracy"], 0.88, table.name)


class Labels(TableTest):
    def write_arrivals(self):
        """Writes a table whose targets are Unix times, which a float rounds to multiples of 128."""
        distances = [self.rng.randrange(200) for _ in range(500)]
        return self.write_lines("t.csv", "km,label", *(f"{km},{1_760_000_000 + km}" for km in distances))

    def write_pets(self, name, classes):
        """Writes a table whose rows cycle through `classes`, and returns its path."""
        rows = [
            f"{5 * (row % len(classes)) + self.rng.random():.2f},{classes[row % len(classes)]}" for row in range(60)
        ]
        return self.write_lines(name, "x,label", *rows)

    def test_large_regression_targets_keep_their_precision(self):
        _, report = self.train(self.write_arrivals(), "--loss", "squared", "--test", "20%")
        self.assertGreater(report["measures"]["r2"], 0.99)
        (arrival,) = self.predict_numbers(self.write_lines("new.csv", "km", 77))
        self.assertAlmostEqual(arrival, 1_760_000_077, delta=0.5)

    def test_conversion_keeps_large_labels_numeric_and_notes_the_rounding(self):
        table, rows = self.write_arrivals(), self.directory / "rows.svm"
        self.assertIn("are rounded to 7 digits", hogwild("data", "convert", table, rows).stderr)
        for record, row in zip(table.read_text().splitlines()[1:], rows.read_text().splitlines(), strict=True):
            self.assertAlmostEqual(float(row.split()[0]), int(record.split(",")[1]), delta=128)

    def test_a_class_that_looks_like_a_missing_value_gets_a_note(self):
        output, _ = self.train(self.write_pets("t.csv", ["no", "yes", "NA"]))
        self.assertIn('the label "NA" is a class of 20 rows', output)

    def test_predict_reports_an_unknown_label_by_name(self):
        self.train(self.write_pets("t.csv", ["cat", "dog"]))
        messages = self.predict(self.write_pets("more.csv", ["cat", "dog", "emu"])).stderr
        self.assertIn('20 of 60 labels did not occur in training, such as "emu" in line 4', messages)
        self.assertNotRegex(messages, r"(?m)^ *3 ")  # the internal number of the class

    def test_training_rejects_a_label_that_the_recipe_does_not_have(self):
        table, recipe = self.write_pets("t.csv", ["cat", "dog"]), self.directory / "recipe"
        self.train(table)
        hogwild("data", "convert", "--fit", recipe, table, self.directory / "rows.svm")
        more = self.write_pets("more.csv", ["cat", "dog", "emu"])
        for option in [["--init", self.model], ["--recipe", recipe]]:
            error = hogwild("train", more, *option, code=3).stderr
            self.assertRegex(error, r'more.csv:4:\d+: found the label "emu"; expected one of cat, dog')


class Warnings(TableTest):
    def write_countries(self, name, scale, countries):
        """Writes a table in which only x predicts the label, so that many countries get no weight."""
        rows = [f"{scale * x:.3f},{self.rng.choice(countries)},{int(x > 0)}" for (x,) in self.gaussians(400, 1)]
        return self.write_lines(name, "x,country,label", *rows)

    def warnings(self, table):
        """Returns the warnings about columns that `predict` prints for `table`."""
        return [line for line in self.predict(table).stderr.splitlines() if line.startswith("column ")]

    def test_predict_warns_of_new_values_but_not_of_training_values(self):
        table = self.write_countries("t.csv", 1, [f"C{number}" for number in range(40)])
        new = self.write_lines("new.csv", "x,country", "0.5,C1", "1000,C2", "0.5,Peru")
        for options in [[], ["--l1", 0.05]]:
            with self.subTest(options):
                self.train(table, *options)
                self.assertEqual(self.warnings(table), [])
                number, category = self.warnings(new)
                self.assertRegex(number, '"x": 1 of 3 values are far outside the training range .* "1000" in line 3')
                self.assertRegex(category, '"country": 1 of 3 values did not occur in training, .* "Peru" in line 4')

    def test_a_warm_start_adds_its_values_to_the_known_values(self):
        narrow = self.write_countries("narrow.csv", 1, ["NZ", "Fiji"])
        wide = self.write_countries("wide.csv", 100, ["Peru", "Chile"])
        new = self.write_lines("new.csv", "x,country", "1000000,Mali")
        for options in [[], ["--l1", 0.05]]:
            with self.subTest(options):
                self.train(narrow, *options)
                self.assertEqual(len(self.warnings(wide)), 2)
                self.train(wide, "--init", self.model, *options)
                self.assertEqual(self.warnings(narrow) + self.warnings(wide), [])
                self.assertEqual(len(self.warnings(new)), 2)


class Features(TableTest):
    def test_a_cross_of_a_number_and_a_category_learns_one_slope_per_category(self):
        slopes = {"low": -20, "mid": 5, "high": 30}
        rows = [(x, self.rng.choice(list(slopes))) for (x,) in self.gaussians(600, 1)]
        table = self.write_lines("t.csv", "x,grade,label", *(f"{x},{g},{slopes[g] * x:.3f}" for x, g in rows))
        arguments = [table, "--loss", "squared", "--test", "20%"]
        self.assertLess(self.train(*arguments)[1]["measures"]["r2"], 0.3)
        self.assertGreater(self.train(*arguments, "--cross", "x:grade")[1]["measures"]["r2"], 0.99)
        new = self.write_lines("new.csv", "grade,x", "low,1", "high,2")
        self.assertEqual([round(y) for y in self.predict_numbers(new)], [-20, 60])

    def test_a_cross_of_two_categories_learns_exclusive_or(self):
        pairs = [(self.rng.choice("pq"), self.rng.choice("pq")) for _ in range(400)]
        table = self.write_lines("t.csv", "a,b,label", *(f"{a},{b},{int(a != b)}" for a, b in pairs))
        new = self.write_lines("new.csv", "a,b", "p,p", "p,q", "q,p", "q,q")
        self.train(table)
        self.assertNotEqual(self.predict(new).stdout.split(), list("0110"))
        self.train(table, "--cross", "a:b")
        self.assertEqual(self.predict(new).stdout.split(), list("0110"))

    def test_scores_computed_from_weights_csv_equal_those_of_predict(self):
        lines = []
        for a, b in self.gaussians(300):
            city, age = self.rng.choice(["Oslo", "Rome", "Lima"]), "" if b > 1 else round(40 + 9 * b)
            lines.append(f"{5000 + 900 * a:.0f},{age},{city},{'yes' if a + b + (city == 'Rome') > 0 else 'no'}")
        table, weights = self.write_lines("t.csv", "income,age,city,label", *lines), self.directory / "weights.csv"
        self.train(table, "--loss", "logistic", "--cross", "income:city", "--weights-csv", weights)
        entries = {entry["name"]: entry for entry in csv.DictReader(io.StringIO(weights.read_text()))}

        def standardize(row, name):
            return (float(row[name]) - float(entries[name]["mean"])) / float(entries[name]["deviation"])

        predictions = self.predict(table, "--scores").stdout.splitlines()
        for row, prediction in zip(csv.DictReader(io.StringIO(table.read_text())), predictions, strict=True):
            income = standardize(row, "income")
            features = {"": 1, "income": income, f"city={row['city']}": 1, f"income*city={row['city']}": income}
            features |= {"age": standardize(row, "age")} if row["age"] else {"age=": 1}
            score = sum(float(entries[name]["weight"]) * value for name, value in features.items())
            self.assertAlmostEqual(score, float(prediction.split()[1]), delta=1e-4)


class OrderedFiles(TableTest):
    """Files whose first rows are unlike the later ones."""

    def test_three_decimals_in_a_file_like_the_training_data_are_not_thousands(self):
        weights = sorted(self.rng.uniform(0, 1500) for _ in range(70_000))
        table = self.write_lines("t.csv", "kg,price", *(f"{x:.3f},{2 * x:.3f}" for x in weights))
        self.train(table, "--label", "price", "--loss", "squared", "--epochs", 5)
        for weight in ["2.125", "100.5"]:
            [price] = self.predict_numbers(self.write_lines("new.csv", "kg", weight))
            self.assertAlmostEqual(price, 2 * float(weight), delta=5)

    def test_kinds_come_from_all_over_the_file(self):
        rows = [f"{i % 2},{i % 12_000 + 1},no comment" for i in range(12_000)]
        rows += [f"{label},{i + 1},{text} {i}" for i, (label, text) in enumerate(self.reviews(12_000))]
        output, _ = self.train(self.write_lines("t.csv", "label,day,note", *rows), "--epochs", 1)
        self.assertIn("numeric columns: day", output)
        self.assertIn("text columns: note", output)

    def test_a_single_late_date_decides_the_order_of_day_and_month(self):
        days = [1 + i * 12 // 60_000 for i in range(60_000)] + [13]
        table = self.write_lines("t.csv", "on,y", *(f"{day:02}/03/2026,{day}" for day in days))
        output, _ = self.train(table, "--label", "y", "--loss", "squared", "--epochs", 5)
        self.assertNotIn("not dates", output)
        self.assertAlmostEqual(self.predict_numbers(self.write_lines("new.csv", "on", "2026-03-05"))[0], 5, delta=0.2)

    def test_the_first_quote_may_come_after_a_mebibyte(self):
        rows = [f"{label}\t{text}" for label, text in self.reviews(50_000)]
        for last, count in [('1\t"great\nall day"', 50_001), ('1\t"Dune" was great\n0\tawful', 50_002)]:
            _, report = self.train(
                self.write_lines("t.tsv", "label\ttext", *rows, last), "--from", "csv", "--epochs", 1
            )
            self.assertEqual(report["rows"], count)

    def test_a_later_file_with_renamed_columns_is_not_read_as_rows(self):
        self.write_lines("part-1.csv", "color,shape,label", "red,box,1", "blue,ball,0")
        self.write_lines("part-2.csv", "Form,Colour,label", "box,red,1")
        completed = hogwild("train", self.directory / "part-*.csv", code=3)
        self.assertIn('no column "color"', completed.stderr)


class OneResultPerRow(TableTest):
    def test_lines_that_two_quotes_may_have_joined_are_named(self):
        self.train(self.write_lines("t.csv", "text,label", *(f"{text},{label}" for label, text in self.reviews(100))))
        new = self.write_lines("new.csv", "text,id", "great,1", '",2', '",3', "awful,4")
        self.assertIn("lines look like rows: 1, the first is in line 3", self.predict(new).stderr)
        self.assertEqual(len(self.predict(new, "--quoting", "none").stdout.splitlines()), 4)

    def assert_predicts(self, input_format, text, expected):
        """Checks the labels for `text` from a file, an xz file, standard input and HTTP. None matches any label."""
        node = self.serve(self.model)
        plain, compressed = self.write("new", text), self.write("new.xz", lzma.compress(text.encode()))
        for source, output in {
            "file": self.predict(plain, "--from", input_format).stdout,
            "xz": self.predict(compressed, "--from", input_format).stdout,
            "stdin": self.predict("-", "--from", input_format, input=text).stdout,
            "http": node.text(f"/v1/predict?from={input_format}", "POST", text),
        }.items():
            labels = [line.split()[0] for line in output.splitlines()]
            self.assertEqual(len(labels), len(expected), source)
            self.assertEqual([wanted and label for label, wanted in zip(labels, expected)], expected, source)

    def test_an_empty_line_of_text_gets_a_prediction(self):
        self.train(self.write_lines("t.txt", *(f"{y}\t{text}" for y, text in self.reviews(300))), "--from", "text")
        self.assert_predicts("text", "a great day\n\nan awful day\n", ["1", None, "0"])

    def test_an_empty_line_in_a_table_of_one_column_gets_a_prediction(self):
        self.train(self.write_lines("t.csv", "label,text", *(f"{y},{text}" for y, text in self.reviews(300))))
        self.assert_predicts("csv", "text\na great day\n\nan awful day\n", ["1", None, "0"])

    def test_empty_records_and_quoted_line_breaks_get_one_prediction_each(self):
        self.train(self.write_lines("t.csv", "label,text", *(f"{y},{text}" for y, text in self.reviews(300))))
        self.assert_predicts("csv", 'id,text\n1,"a great\n\nday"\n,\n3,\n4,an awful day', ["1", None, None, "0"])

    def test_training_gives_the_same_model_from_a_file_an_xz_file_and_standard_input(self):
        text = "a,b,label\n" + "".join(f"{a},{b},{int(a > b)}\n" for a, b in self.gaussians(300))
        options = ["--from", "csv", "--threads", 1, "--model", "-"]
        expected = hogwild("train", self.write("t.csv", text), *options).stdout
        self.assertEqual(hogwild("train", self.write("t.xz", lzma.compress(text.encode())), *options).stdout, expected)
        self.assertEqual(hogwild("train", "-", *options, input=text).stdout, expected)
