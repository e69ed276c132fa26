"""Asynchronous runs end with the same model on all nodes, with and without failures."""

import gzip
import json
import os
import pathlib
import re

import pytest

from support import DATA, ENDLESS, FILES, IDLE, SIGINT, SIGKILL, SIGTERM, TEST, TRAIN, SwarmTest, synthetic_rows

# A run that lasts just long enough to inject failures.
SLOW = ["--rate", 10000, "--max-time", "5s", "--loss-interval", "200ms"]


class WithoutFailures(SwarmTest):
    @pytest.mark.timing
    @pytest.mark.slow
    def test_a_long_broadcast_interval_does_not_slow_training_with_or_without_a_rate_limit(self):
        # Workers finish their queued rows within a millisecond, so the queue must be refilled on demand, not once per
        # broadcast.
        unlimited = self.start("free", *DATA, "--broadcast-interval", "1s", "--epochs", 100)
        self.assertLess(self.assert_same_result([unlimited])["result"]["elapsed_seconds"], 20)
        limited = self.start("held", *DATA, "--broadcast-interval", "1s", "--rate", 5000, "--max-time", "3s")
        self.assertGreater(self.assert_same_result([limited])["result"]["updates"], 10_000)

    def test_four_nodes_end_with_the_same_model_and_each_writes_all_files(self):
        nodes = self.start_swarm(4, "--epochs", 5)
        report = self.assert_same_result(nodes)
        self.assertGreaterEqual(report["result"]["updates"], 5 * 20000)
        self.assertEqual(report["result"]["stop_reason"], "epochs")
        self.assertEqual({node["name"] for node in report["nodes"]}, {node.name for node in nodes})
        self.assertEqual(
            [report["settings"][name] for name in ["epochs", "max-time", "bias", "lambda"]], [5, None, True, 1 / 20000]
        )
        for node in nodes:
            self.assertEqual(sorted(os.listdir(node.out)), FILES)
            validation, training, weights = (
                (node.out / f"{name}.csv").read_text().splitlines() for name in ["val_stats", "train_stats", "weights"]
            )
            self.assertEqual(
                [validation[0], training[0], weights[0]],
                ["t_seconds,updates,loss,accuracy", "t_seconds,updates,loss,accuracy,batch", "id,weight"],
            )
            self.assertLessEqual({"run", "settings", "result", "nodes", "members", "links"}, set(node.report()))
            result = node.report()["result"]
            self.assertAlmostEqual(
                float(validation[1 + result["best_row"]].split(",")[3]), result["test_accuracy"], places=6
            )
            self.assertNotRegex(
                pathlib.Path(f"{node.out}.log").read_bytes(),
                b"[\r\x1b]",
                "the log file contains terminal control codes",
            )
            self.assertIn(node.digest(), (node.out / "report.html").read_text())

    def test_a_tiny_time_limit_still_trains_and_an_unknown_rmse_is_not_logged_as_zero(self):
        node = self.start("node-1", "--train", TRAIN, "--loss", "squared", "--max-time", "1ms", "--rate", 1000)
        node.assert_ends(0, "test_rmse=- ")
        self.assertGreater(node.report()["result"]["updates"], 0)

    def test_an_idle_member_trains_nothing_and_writes_nothing(self):
        trainer, idle = self.start_together([*DATA, "--epochs", 3], IDLE)
        self.assert_same_result([trainer])
        idle.assert_ends()
        self.assertFalse(idle.out.exists())

    def test_the_update_limit_stops_a_run_whose_broadcast_interval_exceeds_the_look_ahead(self):
        result = self.assert_same_result(self.start_swarm(2, "--updates", 60000, "--broadcast-interval", "100000i"))[
            "result"
        ]
        self.assertEqual(result["stop_reason"], "updates")
        self.assertGreaterEqual(result["updates"], 60000)

    def test_nodes_with_text_compressed_text_and_a_cache_train_together(self):
        plain = self.write("t.svm", synthetic_rows(2000, "test"))
        compressed = self.write("t.svm.gz", gzip.compress(plain.read_bytes()))
        formats = [(plain, compressed), (compressed, TEST), (TEST, plain)]
        self.assert_same_result(
            self.start_together(*(["--train", train, "--test", test, "--epochs", 3] for train, test in formats))
        )

    def test_the_cluster_logs_each_join_and_death_once_at_the_default_level(self):
        first, second, third = self.start_swarm(3, "--mode", "idle", data=())
        first.await_log("event=member_joined name=node-3")
        second.await_alive(3)
        third.await_alive(3)
        first.signal(SIGKILL)
        third.await_members(dead=1)
        second.await_log("event=member_failed name=node-1")
        logged = [re.findall(r"event=(member_\w+) name=(\S+)", node.log) for node in (first, second, third)]
        self.assertEqual(
            list(map(sorted, logged)),
            [[("member_joined", "node-2"), ("member_joined", "node-3")], [("member_failed", "node-1")], []],
        )

    def test_the_filtered_log_follows_the_log_level_and_the_full_log_has_everything(self):
        nodes = self.start_swarm(2, "--epochs", 2, "--log-level", 0)
        self.assert_same_result(nodes)
        self.assertNotIn("event=evaluation", (nodes[0].out / "filtered_logs.txt").read_text())
        full_log = (nodes[0].out / "all_logs.txt").read_text()
        self.assertIn("event=evaluation", full_log)
        self.assertIn("event=member_joined", full_log)
        # Each evaluation reports the update rate since the previous evaluation.
        points = [
            [float(re.search(rf" {name}=(\S+)", line)[1]) for name in ["t_seconds", "updates", "updates_per_second"]]
            for line in full_log.splitlines()
            if "event=evaluation" in line
        ]
        for (t, updates, _), (next_t, next_updates, rate) in zip([[0, 0, 0], *points], points):
            self.assertAlmostEqual(rate * (next_t - t), next_updates - updates, delta=1)
        metrics = re.search("event=result_metrics .*", full_log)[0]
        self.assertIn("roc_auc=0.", metrics)
        self.assertNotIn("log_loss", metrics)  # a hinge model has no probabilities

    def test_each_json_log_line_is_an_object(self):
        node = self.launch("node", "--train", TRAIN, "--epochs", 1, "--log-format", "json", "--log-level", 3)
        node.assert_ends()
        self.assertIn("result", [json.loads(line)["event"] for line in node.log.splitlines()])


class WithFailures(SwarmTest):
    def test_a_run_survives_the_loss_of_half_its_nodes_including_the_first(self):
        first, *survivors, last = self.start_swarm(4, *SLOW)
        survivors[0].await_training()
        for node in [first, last]:
            node.signal(SIGKILL)
        for node in survivors:
            node.await_members(alive=2, dead=2, limit=10)
        states = {node["name"]: node["state"] for node in self.assert_same_result(survivors)["nodes"]}
        self.assertEqual([states["node-1"], states["node-4"]], ["dead", "dead"])

    @pytest.mark.timing
    def test_signalled_nodes_leave_without_a_model_and_the_others_end_with_the_same_model(self):
        nodes = self.start_swarm(4, *SLOW)
        for node, number in zip(nodes[2:], [SIGTERM, SIGINT]):
            node.await_training()
            node.signal(number)
            node.assert_ends(128 + number)
            self.assertEqual(node.report()["node"]["state"], "left")
            self.assertFalse((node.out / "model.liblinear").exists())
        for node in nodes[:2]:
            node.await_members(left=2, limit=5)
        self.assert_same_result(nodes[:2])

    def test_a_joiner_with_conflicting_options_a_duplicate_name_or_another_cluster_name_is_refused(self):
        first = self.start("first", *DATA, *ENDLESS, "--lambda", 1e-4)
        first.await_training()
        self.launch("other", "--join", first.gossip, "--lambda", 0.25).assert_ends(4, "0.25 here and 1e-04")
        self.launch("first", "--join", first.gossip).assert_ends(4)
        for seed in [first.gossip, "127.0.0.1:9"]:
            self.launch(
                "stranger", "--train", TRAIN, "--cluster", "other", "--join", seed, "--join-timeout", "1s"
            ).assert_ends(4)
        first.stop_run()
        self.assert_same_result([first])
