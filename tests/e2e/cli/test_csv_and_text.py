"""Raw text and CSV: converted, trained on, and predicted with the recipe that the model keeps."""

import csv
import gzip
import io
import json
import random

from support import SwarmTest, hogwild, trained

BOTH_CLASSES = r"\Apositive \S+\nnegative \S+\n\Z"
WORDS = {
    "ham": ["meeting", "lunch", "report", "see you", "thanks for it"],
    "spam": ["pills", "winner", "click here", "free", "offer now"],
}


def made_mails(count, seed):
    """(label, text) of two kinds."""
    draw = random.Random(seed)
    mails = []
    for _ in range(count):
        label = draw.choice(["ham", "spam"])
        words = [draw.choice(WORDS[label]) for _ in range(3)] + [f"word{draw.randrange(50)}" for _ in range(4)]
        mails.append((label, " ".join(draw.sample(words, len(words)))))
    return mails


class Raw(SwarmTest):
    def test_texts_are_learned_and_raw_ones_predicted(self):
        train, test = (
            self.write(name, [f"{label}\t{text}\n" for label, text in made_mails(count, seed)])
            for name, count, seed in [("train.txt", 1000, 1), ("test.txt", 300, 2)]
        )
        recipe, rows, test_rows, said = (
            self.directory / name for name in ["recipe", "train.hwd", "test.svm.gz", "said.json"]
        )
        hogwild("data", "convert", "--from", "text", "--hash", 16, "--fit", recipe, train, rows)
        hogwild("data", "convert", "--recipe", recipe, test, test_rows)
        for model in [self.directory / "m", self.directory / "m.bin"]:
            facts = trained(
                rows,
                "--test",
                test_rows,
                "--recipe",
                recipe,
                "--seed",
                1,
                "--threads",
                1,
                "--model",
                model,
                "--probabilities",
            )
            hogwild("predict", "--model", model, "--from", "text", "--data", test, "--report", said)
            self.assertEqual(json.loads(said.read_text())["measures"], facts["measures"])
            self.assertGreater(facts["test_accuracy"], 0.97)

        # Lines without a label, packed.
        packed = self.write(
            "new.txt.gz", gzip.compress(b"Free pills, winner: CLICK HERE\nthe report of the meeting\n\n")
        )
        ended = hogwild("predict", "--model", model, "--from", "text", "--data", packed, "--probabilities")
        self.assertRegex(
            ended.stderr + ended.stdout,
            r"^spam spam:0\.[6-9]\d* ham:0\.[0-3]\d*\nham spam:0\.[0-3]\d* ham:0\.[6-9]\d*\n$",
        )

        # A node that joins without a recipe gets the run's, and one with another recipe is refused.
        data = ["--train", rows, "--epochs", 3, "--on-finish", "serve"]
        for node in self.start_together([*data, "--recipe", recipe], data):
            node.await_finished()
            self.assertTrue((node.out / "model.liblinear").read_text().endswith(recipe.read_text()))
        other = self.write("other", recipe.read_text().replace("ngrams 1", "ngrams 2"))
        self.launch("wrong", "--train", rows, "--recipe", other, "--join", node.gossip).assert_ends(4, "recipe")

    def test_words_that_every_text_has_do_not_hide_the_others(self):
        """What is left of them when they are centred is no measure for the rest."""
        rows = "".join(
            f"{label},please note that this is what we have found for you today {text}\n"
            for label, text in made_mails(600, 3)
        )
        mails = self.write("mails.csv", "kind,text\n" + rows)
        self.assertGreater(
            trained(mails, "--label", "kind", "--columns", "text=text", "--test", "20%")["test_accuracy"], 0.98
        )

    def reviews(self, rows):
        """The options for CSV as a spreadsheet writes it: gaps, dates, quotes."""
        draw = random.Random(5)
        lines = ["date;review;price;sentiment"]
        for _ in range(rows):
            sentiment = draw.choice(["positive", "negative"])
            words = [
                draw.choice(["good", "fast"] if sentiment == "positive" else ["bad", "slow"]),
                *(f"word{draw.randrange(90)}" for _ in range(4)),
            ]
            price = f"{draw.gauss(80, 9):.2f}".replace(".", ",") if draw.random() < 0.9 else ""
            lines.append(
                f'{draw.randrange(1, 29)}.11.2026;"{" ".join(words)}; ""{draw.randrange(9)}""";{price};{sentiment}'
            )
        return [
            "--train",
            self.write("reviews.csv", "\r\n".join(lines)),
            "--label",
            "sentiment",
            "--columns",
            "date=ignored",
        ]

    def test_nodes_learn_a_table_and_answer_with_names(self):
        data = [*self.reviews(600), "--test", "20%"]
        nodes = self.start_swarm(2, "--epochs", 5, "--on-finish", "serve", data=data)
        nodes[0].await_finished()
        # A node without data gets the rows, also those that are held out, and the recipe.
        nodes.append(self.start("node-3", "--join", nodes[0].gossip, "--on-finish", "serve"))
        seen = [node.await_finished() for node in nodes]
        self.assertEqual(len({status["replica"]["state_digest"] for status in seen}), 1)
        self.assertGreater(seen[0]["training"]["test_accuracy"], 0.9)
        self.assertTrue(380 < seen[0]["run"]["rows"] < 560, seen[0]["run"])
        for node in nodes:
            self.assertRegex(
                node.text("/v1/predict?from=csv", "POST", "price,review\n80,a good one\n,slow and bad\n"), BOTH_CLASSES
            )
        self.assertEqual(nodes[0].request("/v1/predict?from=text", "POST", body="a good one\n")[0], 400)
        # The table of weights names columns and words, on all nodes; what may travel has no word.
        (table,) = {(node.out / "weights.csv").read_text() for node in nodes}
        self.assertTrue(table.startswith("id,weight,name,label,effect\n"), table[:100])
        self.assertRegex(table, r"\n\d+,\d\S+,review:good,positive,\d")
        self.assertRegex(table, r"\n\d+,-\S+,review:slow,positive,-\d")
        self.assertLessEqual(
            {"review:good", "review:fast", "review:bad", "review:slow"},
            {effect["name"] for effect in nodes[2].json("/v1/report")["effects"]},
        )
        for file in nodes[0].out.iterdir():
            if file.name != "weights.csv":
                self.assertNotIn(b"slow", file.read_bytes(), file.name)
        self.assertEqual(trained(*data)["rows"], seen[0]["run"]["rows"], "`train` holds out other rows")

    def test_local_nodes_read_a_table_once(self):
        out = self.directory / "out"
        ended = hogwild("local", "async", "2", *self.reviews(300), "--test", "20%", "--epochs", "5", "--out", out)
        self.assertIn("text columns: review", ended.stdout)
        self.assertRegex(
            ended.stdout, r'(?s)what predicts "positive".*  review:good\n.*what predicts "negative".*  review:slow\n'
        )
        ended = hogwild(
            "predict",
            "--model",
            out / "node-2" / "model.liblinear",
            "--data",
            self.write("new.csv", "review,price\na good one,80\nslow and bad,\n"),
        )
        self.assertEqual(ended.stdout, "positive\nnegative\n")

    def test_a_model_of_before_is_served_with_its_names(self):
        model = self.directory / "m"
        ended = hogwild("train", *self.reviews(300), "--model", model, "--weights-csv", self.directory / "w.csv")
        self.assertIn("  review:good\n", ended.stdout)
        self.assertIn(",review:good,positive,", (self.directory / "w.csv").read_text())
        self.assertNotIn("slow", model.read_text())
        node = self.start("node-1", "--mode", "idle", "--init", model)
        rows = "\ufeffreview;price\r\na good one;80\r\nslow and bad;\r\n".encode()  # as Excel writes it
        self.assertRegex(node.text("/v1/predict?from=csv", "POST", rows), BOTH_CLASSES)
        self.assertIn("?from=csv", node.text("/v1/predict", "POST", rows, status=400))
        form = b'--x\r\nContent-Disposition: form-data; name="f"\r\n\r\n' + rows + b"\r\n--x--\r\n"
        self.assertIn("--data-binary", node.request("/v1/predict?from=csv", "POST", body=form)[2])
        self.assertEqual(node.request("/v1/model.liblinear")[2], model.read_text())

    def test_predictions_stand_beside_their_rows(self):
        """Also where cells have line breaks, and the decimal mark is a comma."""
        model, result = self.directory / "m", self.directory / "result.csv"
        hogwild("train", *self.reviews(300), "--loss", "logistic", "--model", model)
        rows = '\ufeffreview;price;sentiment\r\n"a good\r\none";80,5;positive\r\nslow and bad;;\r\n'
        new = self.write("new.csv", rows)
        hogwild("predict", "--model", model, "--data", new, "--output", result, "--probabilities")
        table = result.read_text(encoding="utf-8")
        self.assertTrue(table.startswith("\ufeff"))
        lines = list(csv.reader(io.StringIO(table[1:]), delimiter=";"))
        self.assertEqual(
            lines[0],
            ["review", "price", "sentiment", "predicted_sentiment", "probability_positive", "probability_negative"],
        )
        self.assertEqual(
            [line[:4] for line in lines[1:]],
            [["a good\none", "80,5", "positive", "positive"], ["slow and bad", "", "", "negative"]],
        )
        for line in lines[1:]:
            self.assertAlmostEqual(sum(float(field.replace(",", ".")) for field in line[4:]), 1, 5)
        # A pipe has no name: the model knows that it reads tables.
        self.assertEqual(hogwild("predict", "--model", model, "--data", "-", input=rows).stdout, "positive\nnegative\n")
