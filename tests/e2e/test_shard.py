"""Private parts: each node has rows that no other has, and all end with one model of all of them."""

import csv
import statistics

from swarm import ENDLESS, SIGKILL, TEST, SwarmTest, synthetic_rows, trained

ROWS = synthetic_rows(9000)


class Shard(SwarmTest):
    def start_parts(self, parts, *arguments):
        """A node for each list of rows."""
        return self.start_together(*(["--shard", "--train", self.write(f"part-{number}.svm", rows), "--log-level", 2, *arguments]
                                     for number, rows in enumerate(parts)))

    def start_thirds(self, count, *arguments):
        return self.start_parts([ROWS[:3000], ROWS[3000:6000], ROWS[6000:]][:count], "--test", TEST, *arguments)

    def test_three_parts_make_the_model_of_the_whole_in_both_modes(self):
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

    def test_each_row_counts_once_however_small_its_part_and_fast_its_node(self):
        # Each row has a feature of its own, whose weight says how much the row was learned from.
        rows = [f"{1 if row % 2 else -1} {row + 1}:1\n" for row in range(3000)]
        common = ["--shard", "--loss", "logistic", "--lambda", 1e-7, "--epochs", 5]
        nodes = self.start_together([*common, "--train", self.write("large.svm", rows[:2500]), "--rate", 3000],
                                    [*common, "--train", self.write("small.svm", rows[2500:]), "--rate", 6000])
        self.assert_same_result(nodes, accuracy=None)
        weight = dict(csv.reader((nodes[0].out / "weights.csv").read_text().splitlines()))
        weights = [abs(float(weight.get(str(row + 1), 0))) for row in range(3000)]
        # 20 passes over the small part, and 2 over the large one.
        self.assertAlmostEqual(statistics.median(weights[2500:]) / statistics.median(weights[:2500]), 1, delta=0.3)

    def test_a_later_part_may_have_the_features_and_labels_that_were_declared(self):
        first, = self.start_parts([[f"{1 + i % 2} {1 + i % 2}:1 {3 + i % 7}:0.5\n" for i in range(400)]], *ENDLESS,
                                  "--test", self.write("test.svm", "1 1:1\n2 2:1\n3 20:1\n"), "--features", 25, "--labels", "1,2,3")
        first.await_training()
        rows = self.write("later.svm", [f"3 20:1 {3 + i % 7}:0.5\n" for i in range(400)])
        later = self.start("later", "--shard", "--train", rows, "--join", first.gossip)
        later.await_own_updates()
        first.await_status(lambda s: s["training"]["test_accuracy"] == 1, "the class of the later part is found")
        first.stop_run()
        report = self.assert_same_result([first, later])
        self.assertEqual((report["run"]["features"], report["run"]["labels"]), (25, 3))
        self.assertIn("nr_feature 25\n", (later.out / "model.liblinear").read_text())
        self.launch("narrow", "--shard", "--train", rows, "--features", 5).assert_ends(3, "has feature 20, and --features is 5")

    def test_every_loss_is_learned_from_parts(self):
        for loss in [["--loss", "squared-hinge", "--l1", 1e-5], ["--loss", "logistic", "--lambda", "1e-5,1e-4,10"]]:
            with self.subTest(loss):
                report = self.assert_same_result(self.start_thirds(2, "--epochs", 3, "--rate", 10000, *loss), accuracy=0.9)
                self.assertEqual(report["run"]["rows"], 6000)
                self.assertNotEqual(report["result"].get("lambda"), 10)

    def test_a_part_that_is_lost_is_counted_and_a_later_one_must_fit(self):
        def await_all_parts(node):
            node.await_status(lambda s: s["training"]["node_updates_total"] and s["run"]["rows_missing"] == 0, "all parts train")

        first, second, third = self.start_thirds(3, *ENDLESS)
        for node in [first, second, third]:
            await_all_parts(node)
        third.signal(SIGKILL)
        self.assertEqual(first.await_status(lambda s: s["run"]["rows_missing"] == 3000, "a part is missing")["run"]["rows"], 9000)
        first.await_log("event=part_gone")
        self.assertIn("hogwild_rows_missing 3000", first.text("/metrics"))

        # Other rows than it had are welcome if they fit; these do not. A node with the whole set is no part.
        strange = self.launch("strange", "--shard", "--train", self.write("strange.svm", "+1 999999:0.5\n-1 999999:1\n"), "--join", first.gossip)
        strange.assert_ends(3, "feature 999999 that no part had when the run began")
        self.launch("whole", "--train", self.write("whole.svm", ROWS), "--join", first.gossip).assert_ends(4, "expected --shard here, too")

        again = self.start("node-3", "--shard", "--train", self.directory / "part-2.svm", "--join", second.gossip)
        await_all_parts(again)
        first.stop_run()
        self.assert_same_result([first, second, again])
