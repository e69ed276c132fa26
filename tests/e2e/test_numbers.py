"""Labels that are numbers to predict: prices, counts, ages."""

import json
import random
import re
import unittest

from swarm import SwarmTest, run


class Numbers(SwarmTest):

    def houses(self, rows=900):
        """The lines of a table of houses; their prices have 20,000 dollars of noise."""
        random_ = random.Random(7)
        for _ in range(rows):
            area, year = random_.randint(30, 300), random_.randint(1950, 2025)
            price = 50_000 + 3_000 * area + 900 * (year - 1980) + random_.gauss(0, 20_000)
            yield f'{area},{year},"${price:,.2f}"\n'

    def setUp(self):
        super().setUp()
        self.file = self.directory / "houses.csv"
        self.file.write_text("area,year,price\n" + "".join(self.houses()))
        self.options = ["--train", self.file, "--label", "price", "--test", "20%", "--loss"]

    def assert_right(self, rmse):
        self.assertLess(abs(rmse - 20_000), 3_000)

    def hogwild(self, *arguments, code=0):
        ended = run(*arguments)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return ended

    def test_prices_are_learned_and_predicted(self):
        report, model = self.directory / "report.json", self.directory / "model"
        for loss in ["squared", "huber"]:
            shown = self.hogwild("train", *self.options, loss, "--model", model, "--report", report).stdout
            measures = json.loads(report.read_text())["measures"]
            self.assert_right(measures["rmse"])
            self.assertGreater(measures["r2"], 0.99)
            self.assertRegex(shown, 'what predicts "more".*\n.* area\n')
            self.assertIn(f"RMSE {measures['rmse']:.6g}, MAE {measures['mae']:.6g}", shown)
        new = self.directory / "new.csv"
        new.write_text("year,area\n1980,100\n2000,100\n")
        prices = [float(line) for line in self.hogwild("predict", "--model", model, "--data", new).stdout.split()]
        self.assertLess(abs(prices[0] - 350_000), 5_000)
        self.assertLess(abs(prices[1] - 368_000), 5_000)
        # More of the same changes little; a start far away would.
        self.hogwild("train", *self.options, "squared", "--init", model, "--updates", "1", "--report", report)
        self.assert_right(json.loads(report.read_text())["measures"]["rmse"])

    def test_lines_for_programs_have_the_error(self):
        for line in self.hogwild("train", *self.options, "squared", "--log-format", "json").stdout.splitlines()[-2:]:
            self.assert_right(json.loads(line)["test_rmse"])

    def test_who_means_numbers_is_told_how_to_say_so(self):
        refused = self.hogwild("train", "--train", self.file, "--label", "price", "--test", "20%", code=3)
        self.assertIn("--loss squared", refused.stderr)
        ages = self.directory / "ages.csv"
        ages.write_text("a,age\n" + "".join(f"{i % 90},{i % 90 + 0.5}\n" for i in range(900)))
        told = self.hogwild("train", "--train", ages, "--label", "age", "--epochs", "1")
        self.assertIn("the labels are 90 different numbers, each taken for a class; --loss squared", told.stdout)
        for option, value in [("--probabilities", None), ("--class-weight", "balanced"), ("--labels", "1,2")]:
            refused = self.hogwild("train", *self.options, "squared", option, *([value] if value else []), code=2)
            self.assertIn(option, refused.stderr)

    def test_the_best_lambda_is_searched_by_the_error(self):
        report = self.directory / "report.json"
        shown = self.hogwild("train", *self.options, "squared", "--lambda", "1e-6,10", "--cv", "3", "--report", report).stdout
        self.assertIn("RMSE", shown)
        found = json.loads(report.read_text())
        self.assertEqual(found["lambda"], 1e-6)
        self.assert_right(found["search"]["settings"][0]["mae"] / 0.8)  # of normal noise
        self.assertRegex(shown, r"MAE +R2\n.* 0\.99\d\d  best")
        self.assert_right(found["measures"]["rmse"])

    def test_nodes_in_both_modes_end_with_one_model_of_prices(self):
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                options = [*self.options, "squared", "--mode", mode, "--epochs", "300"]
                nodes = [self.start(f"{mode}-1", *options, "--expect", "3", "--on-finish", "serve")]
                nodes += [self.start(f"{mode}-{i}", "--join", nodes[0].gossip, "--on-finish", "serve") for i in (2, 3)]
                seen = [node.await_status(lambda s: s["node"]["state"] == "finished", "finished") for node in nodes]
                self.assertEqual(len({status["replica"]["state_digest"] for status in seen}), 1)
                for node, status in zip(nodes, seen):
                    self.assert_right(status["result"]["rmse"])
                    self.assertIsNone(status["training"]["test_accuracy"])
                    code, _, answer = node.request("/v1/predict?from=csv", "POST", body="area,year\n100,1980\n")
                    self.assertEqual(code, 200, answer)
                    self.assertLess(abs(float(answer.split()[0]) - 350_000), 5_000)
                metrics = nodes[0].request("/metrics")[2]
                self.assert_right(float(re.search(r'^hogwild_rmse{set="test"} (\S+)', metrics, re.M)[1]))
                self.assert_right(float(re.search(r'^hogwild_mae{set="test"} (\S+)', metrics, re.M)[1]) / 0.8)
                self.assertIn('hogwild_r2{set="test"} 0.99', metrics)
                points = nodes[0].json("/v1/training/history")["points"]
                self.assert_right(points[-1]["test_rmse"])

    def test_six_nodes_do_not_overshoot_on_text(self):
        text = self.directory / "text.svm"
        self.hogwild("data", "synth", "synth:rcv1?n=8000&part=train", text)
        options = ["--train", text, "--loss", "squared", "--epochs", 2, "--seed", 1]
        alone = json.loads(self.hogwild("train", *options, "--threads", 1, "--report", "-").stdout)["objective"]
        options += ["--mode", "sync", "--broadcast-interval", "1000i", "--expect", 6]  # repeats bit for bit
        nodes = [self.start("node-1", *options)]
        nodes += [self.launch(f"node-{i}", *options, "--join", nodes[0].gossip) for i in range(2, 7)]
        for node in nodes:
            self.assertEqual(node.end(), 0, node.log)
        self.assertLess(json.loads((nodes[0].out / "report.json").read_text())["result"]["objective"], 1.01 * alone)

    def test_private_parts_make_one_model(self):
        random_ = random.Random(8)
        nodes = []
        for part in range(2):
            file = self.directory / f"part-{part}.svm"
            with open(file, "w", encoding="ascii") as text:
                for _ in range(500):
                    size, age = random_.random(), random_.random()
                    text.write(f"{1000 + 400 * size - 200 * age + random_.gauss(0, 10):.6g} 1:{size:.4f} 2:{age:.4f}\n")
            join = ["--join", nodes[0].gossip] if nodes else []
            nodes.append(self.start(f"part-{part}", "--shard", "--train", file, "--loss", "squared", "--expect", "2", *join))
        for node in nodes:
            self.assertEqual(node.end(), 0, node.log)
        self.assertEqual(len({node.digest() for node in nodes}), 1)
        predicted = self.hogwild("predict", "--model", nodes[0].out / "model.liblinear", "--data", file, "--output", "/dev/null").stderr
        self.assertLess(abs(float(re.search(r"RMSE ([\d.]+)", predicted)[1]) - 10), 1)

    def test_a_node_that_reads_labels_otherwise_is_told_why_it_cannot_join(self):
        numbers = self.directory / "numbers.svm"
        numbers.write_text("".join(f"{i % 50} 1:{i % 50}\n" for i in range(500)))
        first = self.start("first", "--train", numbers, "--loss", "squared", "--epochs", "1000000")
        other = self.launch("other", "--join", first.gossip, "--train", numbers)
        self.assertNotEqual(other.end(), 0)
        self.assertRegex(other.log, "the run has --loss squared; expected the same --loss here")


if __name__ == "__main__":
    unittest.main()
