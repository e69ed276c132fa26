"""Regression, with `hogwild train` and on a cluster."""

import json
import random
import re

from support import ENDLESS, SwarmTest, hogwild, synthetic_rows, trained


class Regression(SwarmTest):
    def houses(self, rows=900):
        """Yields CSV lines of house prices, with noise whose standard deviation is 20,000 dollars."""
        rng = random.Random(7)
        for _ in range(rows):
            area, year = rng.randint(30, 300), rng.randint(1950, 2025)
            price = 50_000 + 3_000 * area + 900 * (year - 1980) + rng.gauss(0, 20_000)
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

    def assert_near_noise_level(self, rmse):
        self.assertLess(abs(rmse - 20_000), 3_000)

    def test_prices_are_learned_and_predicted(self):
        report, model = self.directory / "report.json", self.directory / "model"
        for loss in ["squared", "huber"]:
            stdout = hogwild("train", *self.options, loss, "--model", model, "--report", report).stdout
            metrics = json.loads(report.read_text())["measures"]
            self.assert_near_noise_level(metrics["rmse"])
            self.assertGreater(metrics["r2"], 0.99)
            self.assertRegex(stdout, "what predicts a higher value.*\n.* area\n")
            self.assertIn(f"RMSE {metrics['rmse']:.6g}, MAE {metrics['mae']:.6g}", stdout)
        new = self.write("new.csv", "year,area\n1980,100\n2000,100\n")
        prices = [float(line) for line in hogwild("predict", "--model", model, "--data", new).stdout.split()]
        self.assertLess(abs(prices[0] - 350_000), 5_000)
        self.assertLess(abs(prices[1] - 368_000), 5_000)
        # One more update leaves the RMSE unchanged only if the model was loaded correctly.
        self.assert_near_noise_level(
            trained(*self.options, "squared", "--init", model, "--updates", 1)["measures"]["rmse"]
        )

    def test_json_log_lines_include_the_rmse(self):
        for line in hogwild("train", *self.options, "squared", "--log-format", "json").stdout.splitlines()[-2:]:
            self.assert_near_noise_level(json.loads(line)["test_rmse"])

    def test_the_lambda_search_selects_by_regression_error(self):
        report = self.directory / "report.json"
        stdout = hogwild(
            "train", *self.options, "squared", "--lambda", "1e-6,10", "--cv", "3", "--report", report
        ).stdout
        self.assertIn("RMSE", stdout)
        result = json.loads(report.read_text())
        self.assertEqual(result["lambda"], 1e-6)
        self.assert_near_noise_level(result["search"]["settings"][0]["mae"] / 0.8)  # for Gaussian noise, MAE = 0.8 RMSE
        self.assertRegex(stdout, r"MAE +R2\n.* 0\.99\d\d  best")
        self.assert_near_noise_level(result["measures"]["rmse"])

    def test_nodes_end_with_the_same_regression_model_in_both_modes(self):
        serve = ["--on-finish", "serve"]
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                nodes = self.start_together(
                    [*self.options, "squared", "--mode", mode, "--epochs", 300, *serve], serve, serve
                )
                statuses = [node.await_finished() for node in nodes]
                self.assertEqual(len({status["replica"]["state_digest"] for status in statuses}), 1)
                for node, status in zip(nodes, statuses):
                    self.assert_near_noise_level(status["result"]["rmse"])
                    self.assertIsNone(status["training"]["test_accuracy"])
                    self.assertAlmostEqual(
                        float(node.text("/v1/predict?from=csv", "POST", "area,year\n100,1980\n")), 350_000, delta=5_000
                    )
                metrics = dict(re.findall(r'(?m)^hogwild_(\w+){set="test"} (\S+)', nodes[0].text("/metrics")))
                self.assert_near_noise_level(float(metrics["rmse"]))
                self.assert_near_noise_level(float(metrics["mae"]) / 0.8)
                self.assertGreater(float(metrics["r2"]), 0.99)
                self.assert_near_noise_level(nodes[0].json("/v1/training/history")["points"][-1]["test_rmse"])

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
        # Sync mode makes the run deterministic.
        nodes = self.start_swarm(6, "--mode", "sync", "--broadcast-interval", "1000i", data=options)
        result = self.assert_same_result(nodes, accuracy=None)["result"]
        self.assertLess(result["objective"], 1.01 * trained(*options, "--threads", 1)["objective"])

    def test_shards_train_one_regression_model(self):
        rng = random.Random(8)
        houses = [(rng.random(), rng.random(), rng.gauss(0, 10)) for _ in range(1000)]
        rows = [
            f"{1000 + 400 * size - 200 * age + noise:.6g} 1:{size:.4f} 2:{age:.4f}\n" for size, age, noise in houses
        ]
        shards = [self.write("a.svm", rows[:500]), self.write("b.svm", rows[500:])]
        nodes = self.start_together(*(["--shard", "--train", shard, "--loss", "squared"] for shard in shards))
        self.assert_same_result(nodes, accuracy=None)
        predicted = hogwild("predict", "--model", nodes[0].out / "model.liblinear", "--data", shards[1]).stderr
        self.assertAlmostEqual(float(re.search(r"RMSE ([\d.]+)", predicted)[1]), 10, delta=1)

    def test_a_classification_node_cannot_join_a_regression_run_and_logs_why(self):
        numbers = self.write("numbers.svm", [f"{i % 50} 1:{i % 50}\n" for i in range(500)])
        first = self.start("first", "--train", numbers, "--loss", "squared", *ENDLESS)
        other = self.launch("other", "--join", first.gossip, "--train", numbers)
        other.assert_ends(4, "the run has --loss squared; expected the same --loss here")
