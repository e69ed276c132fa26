"""--split: all nodes are given the same files, and each node reads only its share.

tests/sim/split_sim_test.cpp covers more failures.
"""

import csv
import gzip
import io
import pathlib
import random
import re

from support import SIGKILL, TEST, TRAIN, SwarmTest, hogwild, synthetic_rows, trained

ROWS = synthetic_rows(20000)
# A short async run exchanges few deltas, so thread scheduling changes its loss by several percent. Sync runs with these
# options are deterministic.
REPEATABLE = ("--mode", "sync", "--broadcast-interval", "1000i")


def generate_table(rows, to_label, seed):
    """Returns svmlight lines with a year, a small feature, a large feature, and a huge feature in the last rows only."""
    rng = random.Random(seed)
    lines = []
    for row in range(rows):
        a, b, c = (rng.gauss(0, 1) for _ in range(3))
        huge = " 4:1e9" if row >= 59_990 else ""
        lines.append(
            f"{to_label(a + b - c + rng.gauss(0, 0.3))} 1:{2000 + 5 * a:.3f} 2:{b:.3f} 3:{1e5 * c:.0f}{huge}\n"
        )
    return lines


def generate_csv(rows, seed):
    """Returns the lines of a CSV file. Each record has a quoted field whose second line looks almost like a record."""
    rng = random.Random(seed)
    lines = ["x,color,note,label\n"]
    for _ in range(rows):
        x, color, word = rng.gauss(0, 1), rng.choice(["red", "blue"]), rng.choice(["good", "bad"])
        label = "yes" if x + (color == "red") - (word == "bad") > 0 else "no"
        lines.append(f'{x:.3f},{color},"a {word} day for item{rng.randrange(50)}\n1,red,""so"" it goes",{label}\n')
    return lines


class Split(SwarmTest):
    def write(self, name, lines):
        return super().write(name, gzip.compress("".join(lines).encode(), 1) if name.endswith(".gz") else lines)

    def start_split(self, count, train, *arguments, test=TEST):
        return self.start_swarm(count, "--split", *arguments, data=("--train", train, "--test", test))

    def test_each_node_reads_only_its_share_of_sorted_text_and_the_model_fits_all_rows(self):
        text = self.write("sorted.svm", sorted(ROWS, key=lambda row: row[0]))
        nodes = self.start_split(4, text, "--epochs", 10, "--on-finish", "serve")
        for node in nodes:
            status = node.await_finished()
            read = int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1])
            self.assertLess(read, 0.75 * text.stat().st_size)  # two passes over a quarter, plus a sample
        self.assertEqual((status["run"]["rows"], status["training"]["updates_total"]), (20_000, 200_000))
        expected = trained("--threads", 1, "--train", text, "--test", TEST, "--epochs", 10)
        self.assertLess(status["training"]["test_loss"], 1.05 * expected["test_loss"])

    def test_no_block_is_missed_when_a_node_dies_and_another_joins(self):
        for index in range(12):
            self.write(f"part-{index}.gz", ROWS[index::12])
        for train, mode in [(self.directory / "part-*.gz", "async"), (TRAIN, "sync")]:
            with self.subTest(mode):
                first, *others = self.start_split(3, train, "--mode", mode, "--epochs", 3, "--rate", 6000)
                for node in others:
                    node.await_training()
                first.signal(SIGKILL)
                late = self.start(
                    "late", "--split", "--train", train, "--join", others[0].gossip, "--on-finish", "serve"
                )
                self.assert_same_result(others, accuracy=0.9)
                training = late.await_finished()["training"]
                self.assertGreater(training["node_updates_total"], 0)
                self.assertEqual((training["sampling"]["epochs"], training["sampling"]["missed_blocks"]), (3, 0))
                self.kill_nodes()

    def test_features_of_different_scales_train_as_well_as_on_one_machine(self):
        for loss, to_label in [
            ("squared", lambda z: round(500 + 100 * z, 2)),
            ("logistic", lambda z: 1 + (z > -1) + (z > 1)),
        ]:
            text, test = (
                self.write("table.svm", generate_table(60_000, to_label, 1)),
                self.write("test.svm", generate_table(2000, to_label, 2)),
            )
            cache = self.directory / "table.hwd"
            hogwild("data", "convert", text, cache)
            expected = trained("--threads", 1, "--train", text, "--test", test, "--loss", loss, "--epochs", 10)
            for train in [text, cache]:
                with self.subTest(loss=loss, train=train.name):
                    nodes = self.start_split(2, train, "--loss", loss, "--epochs", 10, *REPEATABLE, test=test)
                    self.assertEqual([node.end() for node in nodes], [0, 0], nodes[0].log)
                    self.assertLess(nodes[0].report()["result"]["test_loss"], 1.05 * expected["test_loss"])

    def test_each_csv_record_is_read_once_and_the_model_predicts_the_table(self):
        header, *records = generate_csv(30_000, 1)
        table, test = self.write("table.csv", [header, *records]), self.write("test.csv", generate_csv(500, 2))
        for index in range(6):
            self.write(f"plain-{index}.csv", [header, *records[index::6]])
            self.write(f"compressed-{index}.csv.gz", [header, *records[index::6]])
        labels = [row["label"] for row in csv.DictReader(io.StringIO(table.read_text()))]
        for train in ["table.csv", "plain-*.csv", "compressed-*.csv.gz"]:
            with self.subTest(train):
                nodes = self.start_split(3, self.directory / train, "--epochs", 3, *REPEATABLE, test=test)
                report = self.assert_same_result(nodes, accuracy=0.95)
                self.assertEqual((report["run"]["rows"], report["result"]["updates"]), (30_000, 90_000))
                for node in nodes:
                    self.assertNotIn("each node reads all rows", node.log)
                predicted = hogwild("predict", table, "--model", nodes[-1].out / "model.bin").stdout.split()
                self.assertEqual(len(predicted), len(labels))
                self.assertGreater(sum(a == b for a, b in zip(predicted, labels)), 0.95 * len(labels))

    def test_a_class_that_is_not_in_the_sample_must_be_listed_in_labels(self):
        # The sample takes only the start of a compressed file with more than 16 MiB of text.
        lines = [f"{row % 2},{'-' * 500},{['no', 'yes'][row % 2]}\n" for row in range(40_000)]
        table = self.write("table.csv.gz", ["x,padding,label\n", *lines, "2,-,maybe\n"])
        arguments = ["--split", "--train", table, "--epochs", 1]
        self.launch("one", *arguments).assert_ends(3, r"table.csv.gz:40002:5: found the label \S+maybe.*--labels")
        node = self.launch("two", *arguments, "--labels", "no,yes,maybe")
        node.assert_ends()
        self.assertEqual(node.report()["run"]["rows"], 40_001)

    def test_a_bad_row_is_reported_with_its_line_number_in_the_file(self):
        for bad, reason in [("1 5:x\n", "15001:5: found"), ("5:1\n", "15001:1: no label")]:
            node = self.launch(
                "one", "--split", "--train", self.write("bad.svm", [*ROWS[:15_000], bad, *ROWS[15_000:]])
            )
            node.assert_ends(3, f"bad.svm:{reason}")

    def test_a_node_with_different_files_is_refused(self):
        (first,) = self.start_split(1, self.write("right.svm", ROWS[:2000]), "--max-time", "60s", "--rate", 2000)
        first.await_training()
        for rows, code, reason in [
            (ROWS[:1999], 4, "files differ between this node and the run"),
            (ROWS[1999::-1], 3, "differ from the run's data"),
        ]:
            other = self.launch(
                f"other-{code}", "--split", "--train", self.write("other.svm", rows), "--join", first.gossip
            )
            other.assert_ends(code, reason)

    def test_a_node_without_split_is_refused_before_the_statistics_pass_and_test_data_is_optional(self):
        text = self.write("right.svm", ROWS[:4000])
        first = self.start(
            "first", "--split", "--train", text, "--test", TEST, "--expect", 2, "--epochs", 2, "--log-level", 2
        )
        first.await_status(lambda s: "more node" in s["node"]["waiting_for"], "the node has listed its files")
        other = self.launch("other", "--train", text, "--join", first.gossip)
        other.assert_ends(4, "expected the same --split")
        self.assert_same_result([first, self.start("second", "--split", "--train", text, "--join", first.gossip)])
        self.assertEqual(re.findall("event=statistics_pass_started (.*)", first.log), ["share=1 of=2"])
        self.assertNotIn("seconds=-", first.log)
        self.assertNotIn("split_unbalanced", first.log)

    def test_few_files_that_are_sorted_by_label_get_a_warning(self):
        for is_negative in [True, False]:
            self.write(f"{is_negative}.gz", [row for row in ROWS[:1000] if row.startswith("-") == is_negative])
        self.start_split(2, self.directory / "*.gz", "--epochs", 1)[0].await_log("split_unbalanced.*sorted by label")

    def test_equal_seeds_give_identical_states(self):
        text = self.write("rows.svm", ROWS[:3000])
        digests = set()
        for _ in range(3):
            nodes = self.start_split(
                3, text, "--mode", "sync", "--broadcast-interval", "100i", "--seed", 1, "--epochs", 3
            )
            digests.add(self.assert_same_result(nodes)["result"]["state_digest"])
        self.assertEqual(len(digests), 1)

    def test_an_option_that_needs_all_rows_falls_back_to_reading_everything_with_a_note(self):
        nodes = self.start_split(2, self.write("all.svm", ROWS[:8000]), "--epochs", 3, "--probabilities")
        self.assert_same_result(nodes)
        self.assertIn("each node reads all rows, because --probabilities needs all rows", nodes[0].log)
