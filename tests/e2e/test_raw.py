"""Raw text and CSV: converted, trained on, and predicted with the recipe that the model keeps."""

import csv
import gzip
import io
import json
import random
import subprocess
import unittest

from swarm import HOGWILD, SwarmTest, clean_environment, run

WORDS = {"ham": ["meeting", "lunch", "report", "see you", "thanks for it"], "spam": ["pills", "winner", "click here", "free", "offer now"]}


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

    def path(self, name, content):
        path = self.directory / name
        path.write_text(content)
        return path

    def hogwild(self, *arguments, code=0):
        ended = run(*arguments)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return ended

    def test_texts_are_learned_and_raw_ones_predicted(self):
        train = self.path("train.txt", "".join(f"{label}\t{text}\n" for label, text in made_mails(1000, 1)))
        mails = made_mails(300, 2)
        test = self.path("test.txt", "".join(f"{label}\t{text}\n" for label, text in mails))
        recipe = self.directory / "recipe"
        said = self.hogwild("data", "convert", "--from", "text", "--hash", "16", "--fit", recipe, train, self.directory / "train.hwd")
        self.assertIn("class 1 is ham\nclass 2 is spam\n", said.stderr)
        self.hogwild("data", "convert", "--recipe", recipe, test, self.directory / "test.svm.gz")
        told = []
        for model in [self.directory / "m", self.directory / "m.bin"]:
            self.hogwild("train", "--train", self.directory / "train.hwd", "--test", self.directory / "test.svm.gz", "--recipe", recipe,
                         "--seed", "1", "--threads", "1", "--model", model, "--report", self.directory / "report.json", "--probabilities")
            trained = json.loads((self.directory / "report.json").read_text())["measures"]
            ended = self.hogwild("predict", "--model", model, "--from", "text", "--data", test, "--report", self.directory / "said.json")
            self.assertEqual(json.loads((self.directory / "said.json").read_text())["measures"], trained)
            told.append(ended.stdout.split())
        self.assertEqual(told[0], told[1])
        right = sum(line == label for line, (label, _) in zip(told[0], mails))
        self.assertGreater(right, 290)
        # Nodes keep it too; who joins without one gets the run's, and who brings another one is refused.
        data = ["--train", self.directory / "train.hwd", "--expect", "2", "--epochs", "3"]
        nodes = [self.start("node-1", *data, "--recipe", recipe)]
        other = self.path("other", recipe.read_text().replace("ngrams 1", "ngrams 2"))
        nodes.append(self.start("node-2", *data, "--join", nodes[0].gossip))
        for node in nodes:
            self.assertEqual(node.end(), 0, node.log)
        models = [(node.out / "model.liblinear").read_text() for node in nodes]
        self.assertEqual(models[0], models[1])
        self.assertTrue(models[0].endswith(recipe.read_text()))
        server = self.start("node-3", *data[:2], "--recipe", recipe, "--epochs", "1", "--on-finish", "serve")
        server.await_status(lambda s: s["node"]["state"] == "finished", "finished")
        wrong = self.start("node-4", *data[:2], "--recipe", other, "--join", server.gossip)
        self.assertEqual(wrong.end(), 4, wrong.log)
        wrong.await_log("recipe")
        # Lines without a label, packed.
        packed = self.directory / "new.txt.gz"
        packed.write_bytes(gzip.compress(b"Free pills, winner: CLICK HERE\nthe report of the meeting\n\n"))
        ended = self.hogwild("predict", "--model", self.directory / "m", "--from", "text", "--data", packed, "--probabilities")
        self.assertRegex(ended.stdout, r"^spam spam:0\.[6-9]\d* ham:0\.[0-3]\d*\nham spam:0\.[0-3]\d* ham:0\.[6-9]\d*\n$")
        self.assertEqual(ended.stderr, "")

    def test_words_that_every_text_has_do_not_hide_the_others(self):
        """What is left of them when they are centred is no measure for the rest."""
        rows = "".join(f"{label},please note that this is what we have found for you today {text}\n" for label, text in made_mails(600, 3))
        mails = self.path("mails.csv", "kind,text\n" + rows)
        report = self.directory / "report.json"
        self.hogwild("train", "--train", mails, "--label", "kind", "--columns", "text=text", "--test", "20%", "--report", report)
        self.assertGreater(json.loads(report.read_text())["test_accuracy"], 0.98)

    def test_a_table_is_learned(self):
        draw = random.Random(3)
        lines = []
        for i in range(1500):
            label = draw.choice(["yes", "no"])
            age = round(draw.gauss(45 if label == "yes" else 30, 8), 1)
            work = draw.choice(["clerk", "cook", "\"smith, black\""] if label == "yes" else ["clerk", "cook", "none"])
            lines.append(f"{i},{'' if draw.random() < 0.1 else age},{work},{label}\r\n")
        header = "id,age,work,answer\r\n"
        train, test = self.path("train.csv", header + "".join(lines[:1000])), self.path("test.csv", header + "".join(lines[1000:]))
        recipe = self.directory / "recipe"
        self.hogwild("data", "convert", "--from", "csv", "--label", "answer", "--columns", "id=ignored", "--fit", recipe, train,
                     self.directory / "train.svm")
        self.assertIn("\ncolumn ignored id\ncolumn numeric ", recipe.read_text())
        info = json.loads(self.hogwild("data", "info", "--json", self.directory / "train.svm").stdout)
        self.assertEqual((info["rows"], info["labels"]), (1000, 2))
        self.hogwild("train", "--train", self.directory / "train.svm", "--recipe", recipe, "--bias", "--loss", "logistic", "--model",
                     self.directory / "m.bin")
        ended = self.hogwild("predict", "--model", self.directory / "m.bin", "--from", "csv", "--data", test, "--report",
                             self.directory / "said.json")
        self.assertEqual(set(ended.stdout.split()), {"yes", "no"})
        measures = json.loads((self.directory / "said.json").read_text())["measures"]
        self.assertGreater(measures["roc_auc"], 0.9)
        # Other columns in another order, no label; a bad number is told with its place.
        other = self.path("other.csv", "work,more,age\nnone,1,20\n\"smith, black\",2,60\n")
        self.assertEqual(self.hogwild("predict", "--model", self.directory / "m.bin", "--from", "csv", "--data", other).stdout, "no\nyes\n")
        other.write_text("work,age\ncook,30\ncook,old\n")
        self.assertIn("other.csv:3:6: found \"old\" in the numeric column \"age\"",
                      self.hogwild("predict", "--model", self.directory / "m.bin", "--from", "csv", "--data", other, code=3).stderr)

    def reviews(self, rows):
        """CSV as a spreadsheet writes it: gaps, dates, quotes."""
        draw = random.Random(5)
        lines = ["date;review;price;sentiment"]
        for _ in range(rows):
            sentiment = draw.choice(["positive", "negative"])
            words = [draw.choice(["good", "fast"] if sentiment == "positive" else ["bad", "slow"]), *(f"word{draw.randrange(90)}" for _ in range(4))]
            price = f"{draw.gauss(80, 9):.2f}".replace(".", ",") if draw.random() < 0.9 else ""
            lines.append(f"{draw.randrange(1, 29)}.11.2026;\"{' '.join(words)}; \"\"{draw.randrange(9)}\"\"\";{price};{sentiment}")
        return self.path("reviews.csv", "\r\n".join(lines))

    def test_nodes_learn_a_table_and_answer_with_names(self):
        reviews = self.reviews(600)
        data = ["--train", reviews, "--label", "sentiment", "--columns", "date=ignored", "--test", "20%"]
        nodes = [self.start("node-1", *data, "--expect", "2", "--epochs", "5", "--on-finish", "serve")]
        nodes.append(self.start("node-2", *data, "--join", nodes[0].gossip, "--on-finish", "serve"))
        nodes[0].await_status(lambda s: s["node"]["state"] == "finished", "finished")
        # Who comes without data gets the rows, those that are held out among them, and the recipe.
        nodes.append(self.start("node-3", "--join", nodes[0].gossip, "--on-finish", "serve"))
        seen = [node.await_status(lambda s: s["node"]["state"] == "finished", "finished") for node in nodes]
        self.assertEqual(len({status["replica"]["state_digest"] for status in seen}), 1)
        self.assertGreater(seen[0]["training"]["test_accuracy"], 0.9)
        self.assertTrue(380 < seen[0]["run"]["rows"] < 560, seen[0]["run"])
        for node in nodes:
            status, _, answer = node.request("/v1/predict?from=csv", "POST", body="price,review\n80,a good one\n,slow and bad\n")
            self.assertEqual(status, 200, answer)
            self.assertEqual([line.split()[0] for line in answer.splitlines()], ["positive", "negative"])
        self.assertEqual(nodes[0].request("/v1/predict?from=text", "POST", body="a good one\n")[0], 400)
        # The table of weights names columns and words, on all nodes; what may travel has no word.
        tables = {(node.out / "weights.csv").read_text() for node in nodes}
        self.assertEqual(len(tables), 1)
        table = tables.pop()
        self.assertTrue(table.startswith("id,weight,name,label,effect\n"), table[:100])
        self.assertRegex(table, r"\n\d+,\d\S+,review:good,positive,\d")
        self.assertRegex(table, r"\n\d+,-\S+,review:slow,positive,-\d")
        self.assertEqual({effect["name"] for effect in nodes[2].json("/v1/report")["effects"]} &
                         {"review:good", "review:fast", "review:bad", "review:slow"},
                         {"review:good", "review:fast", "review:bad", "review:slow"})
        for file in nodes[0].out.iterdir():
            if file.name != "weights.csv":
                self.assertNotIn(b"slow", file.read_bytes(), file.name)
        # `train` holds out the same rows.
        report = self.directory / "report.json"
        self.assertIn("always predicting ", self.hogwild("train", *data, "--report", report).stdout)
        self.assertEqual(json.loads(report.read_text())["rows"], seen[0]["run"]["rows"])

    def test_local_nodes_read_a_table_once(self):
        out = self.directory / "out"
        ended = self.hogwild("local", "async", "2", "--train", self.reviews(300), "--label", "sentiment", "--columns", "date=ignored",
                             "--test", "20%", "--epochs", "5", "--out", out)
        self.assertIn("text columns: review", ended.stdout)
        self.assertRegex(ended.stdout, r'(?s)what predicts "positive".*  review:good\n.*what predicts "negative".*  review:slow\n')
        ended = self.hogwild("predict", "--model", out / "node-2" / "model.liblinear", "--data",
                             self.path("new.csv", "review,price\na good one,80\nslow and bad,\n"))
        self.assertEqual(ended.stdout, "positive\nnegative\n")

    def test_a_model_of_before_is_served_with_its_names(self):
        model = self.directory / "m"
        ended = self.hogwild("train", "--train", self.reviews(300), "--label", "sentiment", "--columns", "date=ignored", "--model", model,
                             "--weights-csv", self.directory / "w.csv")
        self.assertIn("  review:good\n", ended.stdout)
        self.assertIn(",review:good,positive,", (self.directory / "w.csv").read_text())
        self.assertNotIn("slow", model.read_text())
        node = self.start("node-1", "--mode", "idle", "--init", model)
        rows = "\ufeffreview;price\r\na good one;80\r\nslow and bad;\r\n".encode()  # as Excel writes it
        status, _, answer = node.request("/v1/predict?from=csv", "POST", body=rows)
        self.assertEqual((status, [line.split()[0] for line in answer.splitlines()]), (200, ["positive", "negative"]), answer)
        status, _, answer = node.request("/v1/predict", "POST", body=rows)
        self.assertEqual(status, 400)
        self.assertIn("?from=csv", answer)
        form = b'--x\r\nContent-Disposition: form-data; name="f"\r\n\r\n' + rows + b"\r\n--x--\r\n"
        self.assertIn("--data-binary", node.request("/v1/predict?from=csv", "POST", body=form)[2])
        self.assertEqual(node.request("/v1/model.liblinear")[2], model.read_text())

    def test_prices_as_classes_get_a_hint(self):
        table = self.path("fees.csv", "seats,label\n" + "".join(f'{i % 30},"$1,{i % 30:03}.00"\n' for i in range(90)))
        self.assertIn("30 different numbers, each taken for a class; --loss squared",
                      self.hogwild("train", table, "--epochs", "1").stdout)

    def test_a_row_of_totals_is_named(self):
        rows = "plan,label\n" + "".join(f"p{i % 3},{i}\n" for i in range(40))
        train = ["train", "--loss", "squared", "--epochs", "1"]
        self.assertNotIn("extreme", self.hogwild(*train, self.path("a.csv", rows)).stdout)
        self.assertIn("extreme value in line 42", self.hogwild(*train, self.path("b.csv", rows + "Total,780\n")).stdout)

    def test_predictions_stand_beside_their_rows(self):
        """Also where cells have line breaks, and the decimal mark is a comma."""
        model, result = self.directory / "m", self.directory / "result.csv"
        self.hogwild("train", "--train", self.reviews(300), "--label", "sentiment", "--columns", "date=ignored",
                     "--loss", "logistic", "--model", model)
        rows = "\ufeffreview;price;sentiment\r\n\"a good\r\none\";80,5;positive\r\nslow and bad;;\r\n"
        new = self.path("new.csv", rows)
        self.hogwild("predict", "--model", model, "--data", new, "--output", result, "--probabilities")
        table = result.read_text(encoding="utf-8")
        self.assertTrue(table.startswith("\ufeff"))
        lines = list(csv.reader(io.StringIO(table[1:]), delimiter=";"))
        self.assertEqual(lines[0], ["review", "price", "sentiment", "predicted_sentiment", "probability_positive", "probability_negative"])
        self.assertEqual([line[:4] for line in lines[1:]],
                         [["a good\none", "80,5", "positive", "positive"], ["slow and bad", "", "", "negative"]])
        for line in lines[1:]:
            self.assertAlmostEqual(sum(float(field.replace(",", ".")) for field in line[4:]), 1, 5)
        # A pipe has no name: the model knows that it reads tables.
        ended = subprocess.run([HOGWILD, "predict", "--model", model, "--data", "-"], input=rows, capture_output=True, text=True,
                               timeout=60, check=False, env=clean_environment())
        self.assertEqual(ended.stdout, "positive\nnegative\n", ended.stderr)

    def test_what_cannot_be_is_refused_with_its_reason(self):
        raw = self.path("raw.txt", "1\tsome text\n-1\tother text\n")
        rows, recipe = self.directory / "rows.svm", self.directory / "recipe"
        for arguments, expected in [(["--hash", "12", raw, rows], "--hash: only for raw data; expected --from text or --from csv"),
                                    (["--hash", "12", "--recipe", recipe, raw, rows], "--hash: the recipe in --recipe defines this already"),
                                    (["--from", "text", "--hash", "25", raw, rows], "1 to 24"),
                                    (["--from", "csv", "--columns", "a=b", raw, rows], "numeric, date, categorical, text, ignored or weight"),
                                    (["--from", "json", raw, rows], "text or csv")]:
            self.assertIn(expected, self.hogwild("data", "convert", *arguments, code=2).stderr)
        bad = self.path("bad.csv", "a,label\n\"x,1\n")
        self.assertIn("bad.csv:2:1: a quote that is never closed",
                      self.hogwild("data", "convert", "--from", "csv", bad, rows, code=3).stderr)
        self.hogwild("data", "convert", "--from", "text", "--fit", recipe, raw, rows)
        model = self.directory / "m"
        self.hogwild("train", "--train", rows, "--model", model)
        self.assertIn("expected svmlight text, or a model trained on",
                      self.hogwild("predict", "--model", model, "--from", "text", "--data", raw, code=3).stderr)
        self.hogwild("train", "--train", rows, "--model", model, "--recipe", recipe)
        self.assertIn("expected --from text",
                      self.hogwild("predict", "--model", model, "--from", "csv", "--data", raw, code=3).stderr)
        self.assertIn("no recipe", self.hogwild("train", "--train", rows, "--recipe", raw, code=3).stderr)


if __name__ == "__main__":
    unittest.main()
