"""POST /v1/predict with JSON: a row gives the same prediction as in the format that the model was trained on."""

import csv
import io
import json
import random

from support import REPOSITORY, SwarmTest, hogwild

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
AWKWARD = ["plain", "a, b", 'say "hi"', "two\nlines", "semi;colon", "tab\there", "é€😀", "back\\slash", "city"]


def to_csv(rows, columns, **dialect):
    text = io.StringIO()
    writer = csv.DictWriter(text, columns, extrasaction="ignore", **dialect)
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue()


def make_customers(count):
    rng = random.Random(1)
    for _ in range(count):
        row = {
            "city": rng.choice([*AWKWARD, None]),
            "amount": rng.choice([rng.gauss(0, 1), rng.gauss(0, 1), 1e-7, 2, None]),
            "member": rng.choice([True, False]),
            "plan": rng.choice([True, False, "trial"]),
            "code": rng.choice([1.0, 2.5, 3]),
            "since": f"202{rng.randrange(5)}-0{rng.randrange(1, 9)}-15",
            "note": rng.choice(AWKWARD) + " " + rng.choice(["good", "bad"]),
        }
        score = (row["amount"] or 0) + row["member"] + (row["plan"] is True) - row["code"] / 2 + rng.gauss(0, 1)
        yield row | {"label": "yes" if score + len(row["city"] or "") / 9 > 0 else "no"}


class JsonPredictions(SwarmTest):
    def serve_trained(self, *arguments):
        self.model = self.directory / f"model-{len(self.nodes)}"
        hogwild("train", *arguments, "--model", self.model, "--threads", 1)
        return self.serve(self.model)

    def serve_customers(self):
        rows = list(make_customers(400))
        table = self.write("train.csv", to_csv(rows, list(rows[0])))
        return self.serve_trained(table, "--label", "label", "--columns", "code=categorical,note=text")

    def predict_file(self, name, text, *options):
        """Returns the fields of each line that `hogwild predict` prints for `text`."""
        output = hogwild("predict", self.write(name, text), "--model", self.model, *options).stdout
        return [line.split(" ") for line in output.splitlines()]

    def assert_scores(self, answer, lines):
        """Checks that `answer` has exactly the labels and scores in the `lines` of a model with two classes."""
        self.assertEqual(
            [(str(row["label"]), row["score"]) for row in answer["predictions"]],
            [(label, float(score)) for label, score in lines],
        )

    def test_every_kind_of_value_gives_the_score_of_the_same_row_in_csv(self):
        server = self.serve_customers()
        rows = list(make_customers(200))
        expected = self.predict_file("new.csv", to_csv(rows, list(rows[0])), "--scores")
        answer = server.predict(rows)
        self.assert_scores(answer, expected)
        self.assertNotIn("warnings", answer)
        self.assert_scores(server.predict(rows[0]), expected[:1])
        without_nulls = [{key: value for key, value in reversed(row.items()) if value is not None} for row in rows]
        self.assert_scores(server.predict(without_nulls), expected)
        as_strings = [{key: str(value) for key, value in row.items()} for row in without_nulls]
        self.assert_scores(server.predict(as_strings), expected)
        # JavaScript writes 1.0 as 1, and pandas writes 3 as 3.0 in a column with other numbers.
        respelled = [row | {"code": {1.0: 1, 2.5: 2.5, 3: 3.0}[row["code"]]} for row in rows]
        self.assert_scores(server.predict(respelled), expected)

    def test_json_numbers_suit_a_model_from_a_table_with_decimal_commas(self):
        rows = [{"x": f"{i / 8}".replace(".", ","), "y": i} for i in range(100)]
        table = self.write("t.csv", to_csv(rows, ["x", "y"], delimiter=";"))
        server = self.serve_trained(table, "--label", "y", "--loss", "squared")
        ((expected,),) = self.predict_file("new.csv", "x;y\n2,125;\n")
        prediction = {"label": float(expected), "score": float(expected), "probabilities": None}
        self.assertEqual(server.predict([{"x": 2.125}, {"x": "2,125"}]), {"predictions": [prediction] * 2})
        self.assertAlmostEqual(float(expected), 17, delta=1)

    def test_doubtful_rows_get_warnings_and_invalid_rows_get_errors(self):
        server = self.serve_customers()
        row = next(make_customers(1)) | {"note": "a\nb\nc"}
        misspelled = {key.replace("amount", "amuont"): value for key, value in row.items()}
        unknown, absent = server.predict([misspelled | {"extra": {"a": [1]}}])["warnings"]
        self.assertRegex(unknown, "ignores them: .amuont., .extra.$")
        self.assertRegex(absent, "count as missing: .amount.$")
        (novel,) = server.predict([row, row, row | {"city": "Atlantis"}])["warnings"]
        self.assertRegex(novel, "did not occur in training, such as .Atlantis. in row 3")
        for body, message in [
            ([row, row | {"amount": "much"}], 'row 2: found .much. in the numeric column "amount"'),
            ([row | {"amount": [1]}], "row 1: .amount. is an array"),
            ('[{"amount": 1e999}]', "row 1: found .1e999."),
            ([row, [1, 2]], "row 2: expected an object"),
            ({"instances": [row]}, "knows none of the keys .instances."),
            ([], "no rows"),
            ("", "not valid JSON"),
            ('[{"amount": NaN}]', "send null"),
            ('{"amount": 1}\n{"amount": 2}\n', "one array"),
            ("[" * 1000, "not valid JSON"),
        ]:
            with self.subTest(message):
                self.assertRegex(server.predict(body, status=400)["detail"], message)
        self.assertIn("application/json", server.text("/v1/predict", "POST", json.dumps([row]), status=400))

    def test_many_classes_have_scores_and_probabilities_by_name_on_servers_and_nodes(self):
        options = ["--label", "species", "--loss", "logistic"]
        node = self.start_finished(*options, data=["--train", PENGUINS])
        self.model = self.write("model", node.text("/v1/model.liblinear"))
        server = self.serve(self.model)
        rows = list(csv.DictReader(io.StringIO(PENGUINS.read_text())))
        answer = server.predict(rows)
        self.assertEqual(node.predict(rows), answer)
        for key in ["scores", "probabilities"]:
            expected = [
                (label, {name: float(value) for name, value in (pair.split(":") for pair in pairs)})
                for label, *pairs in self.predict_file("new.csv", PENGUINS.read_text(), f"--{key}")
            ]
            self.assertEqual([(row["label"], row[key]) for row in answer["predictions"]], expected)
        self.assertTrue(all(row["score"] == row["scores"][row["label"]] for row in answer["predictions"]))
        for summary in [node.json("/v1/model"), server.json("/v1/model")]:
            self.assertEqual(summary["classes"], ["Adelie", "Chinstrap", "Gentoo"])
            self.assertEqual((summary["input_format"], summary["has_probabilities"]), ("csv", True))
            self.assertEqual([column["name"] for column in summary["columns"]], list(rows[0])[1:])
            self.assertEqual([column["kind"] for column in summary["columns"][:2]], ["categorical", "numeric"])

    def test_a_text_model_takes_objects_strings_and_plain_text(self):
        lines = [f"{label}\ta {word} day {i}\n" for i in range(50) for label, word in [("up", "good"), ("down", "bad")]]
        server = self.serve_trained(self.write("t.txt", lines), "--from", "text", "--ngrams", 2)
        expected = self.predict_file("new.txt", "a good day\n\nbad day\n", "--from", "text", "--scores")
        texts = ["a\tgood\r\nday", "", "bad\nday"]
        self.assert_scores(server.predict(texts), expected)
        self.assert_scores(server.predict([{"text": text} for text in texts]), expected)
        self.assertRegex(server.predict([{"review": "good"}], status=400)["detail"], "with the keys .text.")
        plain = server.request("/v1/predict", "POST", {"Content-Type": "text/plain"}, "a good day")[2]
        self.assertEqual(plain.split(), expected[0])

    def test_an_svmlight_model_takes_feature_ids_or_arrays(self):
        server = self.serve_trained(self.write("t.svm", "1 1:1 2:0.5\n-1 2:1 3:2\n" * 20), "--loss", "hinge")
        expected = self.predict_file("new.svm", "1 1:0.1 3:1\n1\n", "--scores")
        answer = server.predict([{"3": True, "1": 0.1, "2": None, "77": 5}, {}])
        self.assert_scores(answer, expected)
        self.assertEqual((answer["predictions"][0]["label"], answer["predictions"][0]["probabilities"]), (-1, None))
        self.assertEqual(server.predict([[0.1, 0, 1], [0, None, False]]), answer)
        self.assertIn("has 3 features", server.predict([[1, 2, 3, 4]])["warnings"][0])
        self.assertEqual(server.json("/v1/model")["positive_class"], "1")
        for body, message in [
            ([[1, 2]], "array of 3 numbers, not 2"),
            ([{"1": 1}, {"0": 1}], "^row 2: "),
            ([{"1": "1 2:5"}], "feature 1: expected a number"),
            ([{"age": 1}], "feature ids as keys"),
        ]:
            self.assertRegex(server.predict(body, status=400)["detail"], message)

    def test_a_multilabel_model_gives_a_list_of_labels(self):
        server = self.serve_trained(self.write("t.svm", "1,2 1:1\n3 2:1\n2 3:1\n" * 30))
        self.assertEqual([row["label"] for row in server.predict([{"1": 1}, {"2": 1}])["predictions"]], [[1, 2], [3]])
