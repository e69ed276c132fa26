"""Labels that are numbers to predict: prices, counts, ages."""

import json
import random
import re

from support import ENDLESS, SwarmTest, hogwild, synthetic_rows, trained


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
        self.options = [
            "--train",
            self.write("houses.csv", ["area,year,price\n", *self.houses()]),
            "--label",
            "price",
            "--test",
            "20%",
            "--loss",
        ]

    def assert_right(self, rmse):
        self.assertLess(abs(rmse - 20_000), 3_000)

    def test_prices_are_learned_and_predicted(self):
        report, model = self.directory / "report.json", self.directory / "model"
        for loss in ["squared", "huber"]:
            shown = hogwild("train", *self.options, loss, "--model", model, "--report", report).stdout
            measures = json.loads(report.read_text())["measures"]
            self.assert_right(measures["rmse"])
            self.assertGreater(measures["r2"], 0.99)
            self.assertRegex(shown, 'what predicts "more".*\n.* area\n')
            self.assertIn(f"RMSE {measures['rmse']:.6g}, MAE {measures['mae']:.6g}", shown)
        new = self.write("new.csv", "year,area\n1980,100\n2000,100\n")
        prices = [float(line) for line in hogwild("predict", "--model", model, "--data", new).stdout.split()]
        self.assertLess(abs(prices[0] - 350_000), 5_000)
        self.assertLess(abs(prices[1] - 368_000), 5_000)
        # More of the same changes little; a start far away would.
        self.assert_right(trained(*self.options, "squared", "--init", model, "--updates", 1)["measures"]["rmse"])

    def test_lines_for_programs_have_the_error(self):
        for line in hogwild("train", *self.options, "squared", "--log-format", "json").stdout.splitlines()[-2:]:
            self.assert_right(json.loads(line)["test_rmse"])

    def test_the_best_lambda_is_searched_by_the_error(self):
        report = self.directory / "report.json"
        shown = hogwild(
            "train", *self.options, "squared", "--lambda", "1e-6,10", "--cv", "3", "--report", report
        ).stdout
        self.assertIn("RMSE", shown)
        found = json.loads(report.read_text())
        self.assertEqual(found["lambda"], 1e-6)
        self.assert_right(found["search"]["settings"][0]["mae"] / 0.8)  # of normal noise
        self.assertRegex(shown, r"MAE +R2\n.* 0\.99\d\d  best")
        self.assert_right(found["measures"]["rmse"])

    def test_nodes_in_both_modes_end_with_one_model_of_prices(self):
        serve = ["--on-finish", "serve"]
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                nodes = self.start_together(
                    [*self.options, "squared", "--mode", mode, "--epochs", 300, *serve], serve, serve
                )
                seen = [node.await_finished() for node in nodes]
                self.assertEqual(len({status["replica"]["state_digest"] for status in seen}), 1)
                for node, status in zip(nodes, seen):
                    self.assert_right(status["result"]["rmse"])
                    self.assertIsNone(status["training"]["test_accuracy"])
                    self.assertAlmostEqual(
                        float(node.text("/v1/predict?from=csv", "POST", "area,year\n100,1980\n")), 350_000, delta=5_000
                    )
                metrics = dict(re.findall(r'(?m)^hogwild_(\w+){set="test"} (\S+)', nodes[0].text("/metrics")))
                self.assert_right(float(metrics["rmse"]))
                self.assert_right(float(metrics["mae"]) / 0.8)
                self.assertGreater(float(metrics["r2"]), 0.99)
                self.assert_right(nodes[0].json("/v1/training/history")["points"][-1]["test_rmse"])

    def test_six_nodes_do_not_overshoot_on_text(self):
        options = [
            "--train",
            self.write("text.svm", synthetic_rows(8000)),
            "--loss",
            "squared",
            "--epochs",
            2,
            "--seed",
            1,
        ]
        nodes = self.start_swarm(
            6, "--mode", "sync", "--broadcast-interval", "1000i", data=options
        )  # repeats bit for bit
        result = self.assert_same_result(nodes, accuracy=None)["result"]
        self.assertLess(result["objective"], 1.01 * trained(*options, "--threads", 1)["objective"])

    def test_private_parts_make_one_model(self):
        draw = random.Random(8)
        houses = [(draw.random(), draw.random(), draw.gauss(0, 10)) for _ in range(1000)]
        rows = [
            f"{1000 + 400 * size - 200 * age + noise:.6g} 1:{size:.4f} 2:{age:.4f}\n" for size, age, noise in houses
        ]
        parts = [self.write("a.svm", rows[:500]), self.write("b.svm", rows[500:])]
        nodes = self.start_together(*(["--shard", "--train", part, "--loss", "squared"] for part in parts))
        self.assert_same_result(nodes, accuracy=None)
        predicted = hogwild("predict", "--model", nodes[0].out / "model.liblinear", "--data", parts[1]).stderr
        self.assertAlmostEqual(float(re.search(r"RMSE ([\d.]+)", predicted)[1]), 10, delta=1)

    def test_a_node_that_reads_labels_otherwise_is_told_why_it_cannot_join(self):
        numbers = self.write("numbers.svm", [f"{i % 50} 1:{i % 50}\n" for i in range(500)])
        first = self.start("first", "--train", numbers, "--loss", "squared", *ENDLESS)
        other = self.launch("other", "--join", first.gossip, "--train", numbers)
        other.assert_ends(4, "the run has --loss squared; expected the same --loss here")
