"""--shard: each node has its own private rows, and all nodes end with one model trained on all rows."""

import csv
import shutil
import statistics

from support import ENDLESS, SIGKILL, SIGTERM, TEST, SwarmTest, synthetic_rows, trained

ROWS = synthetic_rows(9000)


class Shard(SwarmTest):
    def start_shards(self, shards, *arguments):
        """Starts one node for each list of rows in `shards`."""
        return self.start_together(
            *(
                ["--shard", "--train", self.write(f"part-{number}.svm", rows), "--log-level", 2, *arguments]
                for number, rows in enumerate(shards)
            )
        )

    def start_thirds(self, count, *arguments):
        return self.start_shards([ROWS[:3000], ROWS[3000:6000], ROWS[6000:]][:count], "--test", TEST, *arguments)

    def test_three_shards_train_as_well_as_the_full_data_in_both_modes(self):
        alone = trained(self.write("whole.svm", ROWS), "--test", TEST, "--epochs", 3, "--threads", 1)
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                nodes = self.start_thirds(3, "--epochs", 3, "--rate", 5000, "--mode", mode)
                report = self.assert_same_result(nodes)
                self.assertEqual([report["run"]["rows"], report["run"]["features"]], [9000, alone["features"]])
                self.assertIsNone(report["result"]["objective"])
                self.assertLess(abs(report["result"]["test_accuracy"] - alone["test_accuracy"]), 0.01)
                self.assertLess(report["result"]["test_loss"], alone["test_loss"] * 1.1)
                self.assertNotIn("fetching_data", "".join(node.log for node in nodes))

    def test_rows_have_equal_weight_regardless_of_shard_size_and_node_speed(self):
        # Each row has a unique feature, whose weight shows how much that row influenced the model.
        rows = [f"{1 if row % 2 else -1} {row + 1}:1\n" for row in range(3000)]
        common = ["--shard", "--loss", "logistic", "--lambda", 1e-7, "--epochs", 5]
        nodes = self.start_together(
            [*common, "--train", self.write("large.svm", rows[:2500]), "--rate", 3000],
            [*common, "--train", self.write("small.svm", rows[2500:]), "--rate", 6000],
        )
        self.assert_same_result(nodes, accuracy=None)
        weight = dict(csv.reader((nodes[0].out / "weights.csv").read_text().splitlines()))
        weights = [abs(float(weight.get(str(row + 1), 0))) for row in range(3000)]
        # The nodes make 20 passes over the small shard and 2 over the large shard.
        self.assertAlmostEqual(statistics.median(weights[2500:]) / statistics.median(weights[:2500]), 1, delta=0.3)

    def test_the_result_says_which_shards_had_an_effect_on_the_model(self):
        # With this lambda, each visit adds the same amount to the weight of the row's own feature.
        rows = [f"{1 if row % 2 else -1} {row + 1}:1\n" for row in range(6000)]
        shards = [rows[:2000], rows[2000:4000], rows[4000:]]
        for is_killed in [False, True]:
            with self.subTest(is_killed=is_killed):
                nodes = self.start_shards(shards, "--lambda", 1, "--bias=false", "--epochs", 4, "--rate", 2500)
                nodes[2].await_own_updates()
                if is_killed:
                    nodes.pop().signal(SIGKILL)
                result = self.assert_same_result(nodes, accuracy=None)["result"]
                weight = dict(csv.reader((nodes[0].out / "weights.csv").read_text().splitlines()))
                weights = [abs(float(weight.get(str(row + 1), 0))) for row in range(6000)]
                effects = [statistics.mean(weights[first : first + 2000]) for first in (0, 2000, 4000)]
                self.assertEqual([effect < 0.7 * max(effects) for effect in effects], [False, False, is_killed])
                self.assertEqual(
                    [(shard["node"], shard["rows"], shard["absent"]) for shard in result["shards"]],
                    [("node-1", 2000, False), ("node-2", 2000, False), ("node-3", 2000, is_killed)],
                )
                self.assertAlmostEqual(sum(shard["epochs"] for shard in result["shards"]), 3 * result["epochs"], 2)
                self.assertEqual(result["missing_rows"], 2000 if is_killed else 0)
                self.assertEqual("shard of node-3" in (result["advice"] or ""), is_killed)

    def test_a_second_node_with_the_same_shard_is_refused(self):
        first, second = self.start_thirds(2, *ENDLESS)
        second.await_own_updates()
        twin = self.launch("twin", "--shard", "--train", self.directory / "part-1.svm", "--join", first.gossip)
        twin.assert_ends(4, "the node node-2 has the same shard")

    def test_shards_with_different_ids_may_have_the_same_rows(self):
        common = ["--shard", "--train", self.write("part.svm", ROWS[:3000]), "--epochs", 3]
        nodes = self.start_together([*common, "--shard-id", 1], [*common, "--shard-id", 2])
        report = self.assert_same_result(nodes, accuracy=None)
        self.assertEqual([shard["rows"] for shard in report["result"]["shards"]], [3000, 3000])

    def test_a_late_shard_may_use_declared_features_and_labels(self):
        (first,) = self.start_shards(
            [[f"{1 + i % 2} {1 + i % 2}:1 {3 + i % 7}:0.5\n" for i in range(400)]],
            *ENDLESS,
            "--test",
            self.write("test.svm", "1 1:1\n2 2:1\n3 20:1\n"),
            "--features",
            25,
            "--labels",
            "1,2,3",
        )
        first.await_training()
        rows = self.write("later.svm", [f"3 20:1 {3 + i % 7}:0.5\n" for i in range(400)])
        later = self.start("later", "--shard", "--train", rows, "--join", first.gossip)
        later.await_own_updates()
        first.await_status(lambda s: s["training"]["test_accuracy"] == 1, "the late shard's class is learned")
        first.stop_run()
        report = self.assert_same_result([first, later])
        self.assertEqual((report["run"]["features"], report["run"]["labels"]), (25, 3))
        self.assertIn("nr_feature 25\n", (later.out / "model.liblinear").read_text())
        self.launch("narrow", "--shard", "--train", rows, "--features", 5).assert_ends(
            3, "has feature 20, and --features is 5"
        )

    def test_every_loss_works_with_shards(self):
        for loss in [["--loss", "squared-hinge", "--l1", 1e-5], ["--loss", "logistic", "--lambda", 1e-5]]:
            with self.subTest(loss):
                report = self.assert_same_result(
                    self.start_thirds(2, "--epochs", 3, "--rate", 10000, *loss), accuracy=0.9
                )
                self.assertEqual(report["run"]["rows"], 6000)

    def test_a_lost_shard_is_reported_and_a_replacement_must_be_compatible(self):
        def await_all_shards(node):
            node.await_status(
                lambda s: s["training"]["node_updates_total"] and s["run"]["rows_missing"] == 0,
                "all shards are training",
            )

        first, second, third = self.start_thirds(3, *ENDLESS)
        for node in [first, second, third]:
            await_all_shards(node)
        third.signal(SIGKILL)
        self.assertEqual(
            first.await_status(lambda s: s["run"]["rows_missing"] == 3000, "a shard is missing")["run"]["rows"], 9000
        )
        first.await_log("event=shard_lost")
        self.assertIn("hogwild_rows_missing 3000", first.text("/metrics"))

        # A replacement may have different rows if their features are known, and these are not. A node without --shard
        # is refused too.
        incompatible = self.launch(
            "strange",
            "--shard",
            "--train",
            self.write("strange.svm", "+1 999999:0.5\n-1 999999:1\n"),
            "--join",
            first.gossip,
        )
        incompatible.assert_ends(3, "feature 999999 did not occur in any shard when the run began")
        self.launch("whole", "--train", self.write("whole.svm", ROWS), "--join", first.gossip).assert_ends(
            4, "expected --shard here, too"
        )

        again = self.start("node-3", "--shard", "--train", self.directory / "part-2.svm", "--join", second.gossip)
        await_all_shards(again)
        first.stop_run()
        result = self.assert_same_result([first, second, again])["result"]
        self.assertEqual([shard["node"] for shard in result["shards"]], ["node-1", "node-2", "node-3"])
        self.assertLess(result["missing_rows"], 3000)  # only the rows that neither process has reached

    def test_a_resumed_run_waits_for_all_shards_unless_fewer_are_expected(self):
        def start(shard, *arguments):
            rows = self.write(f"part-{shard}.svm", ROWS[3000 * shard : 3000 * (shard + 1)])
            return self.start(
                f"node-{shard}",
                "--shard",
                "--train",
                rows,
                "--test",
                TEST,
                *ENDLESS,
                "--state",
                self.directory / f"state-{shard}",
                *arguments,
            )

        def interrupt(*nodes):
            for node in nodes:
                node.await_own_updates()
            for node in nodes:
                node.signal(SIGTERM)
                node.end()

        first = start(0, "--expect", 2)
        interrupt(first, start(1, "--join", first.gossip))
        first = start(0)
        status = first.await_status(
            lambda s: "1 more node" in (s["node"]["waiting_for"] or ""),
            "the node waits for the other shard",
        )
        self.assertIsNone(status["run"]["id"])
        interrupt(first, start(1, "--join", first.gossip))

        alone = start(0, "--expect", 1)
        alone.await_own_updates()
        alone.stop_run()
        self.assertIn(
            "3000 of the 6000 training rows are missing",
            self.assert_same_result([alone], accuracy=None)["result"]["advice"],
        )

    def test_a_resumed_run_that_has_finished_does_not_wait_for_shards(self):
        def start(shard, *arguments):
            rows = self.write(f"part-{shard}.svm", ROWS[3000 * shard : 3000 * (shard + 1)])
            return self.start(
                f"node-{shard}",
                "--shard",
                "--train",
                rows,
                *ENDLESS,
                "--expect",
                2,
                "--state",
                self.directory / f"state-{shard}",
                *arguments,
            )

        first = start(0)
        second = start(1, "--join", first.gossip)
        first.await_own_updates()
        (first.out / "model.bin" / "obstacle").mkdir(parents=True)
        first.stop_run()
        second.assert_ends()
        first.assert_ends(1, "model.bin")
        shutil.rmtree(first.out)
        again = start(0)
        again.assert_ends()
        self.assertEqual(again.report()["result"]["state_digest"], second.report()["result"]["state_digest"])
        self.assertNotIn("missing", again.report()["result"]["advice"] or "")

    def test_a_classification_shard_cannot_join_a_regression_run(self):
        (first,) = self.start_shards(
            [[f"{i % 50 / 7} 1:{i % 50}\n" for i in range(400)]], *ENDLESS, "--loss", "squared"
        )
        first.await_training()
        later = self.launch(
            "later", "--shard", "--train", self.write("later.svm", "1 1:7\n2 1:14\n"), "--join", first.gossip
        )
        later.assert_ends(3, "the run predicts numbers; start this node with the run's --loss")
