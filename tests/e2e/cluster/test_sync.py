"""Synchronous runs end with the same model on all nodes, even if the coordinator dies."""

import time

import pytest

from support import DATA, ENDLESS, SIGKILL, SIGTERM, SwarmTest, trained


class Sync(SwarmTest):
    def start_sync(self, count, *arguments):
        return self.start_swarm(count, "--mode", "sync", *arguments)

    def await_round(self, node, number, limit=20):
        # Rounds are also counted during bootstrap, but those rounds have no contributors.
        return node.await_status(
            lambda s: (
                (s["training"]["round"] or 0) >= number and s["cluster"]["coordinator"] and s["rounds"]["contributors"]
            ),
            f"round {number}",
            limit,
        )

    def test_four_nodes_agree_and_match_the_accuracy_of_a_single_process(self):
        nodes = self.start_sync(4, "--epochs", 5, "--on-finish", "serve")
        status = self.await_round(nodes[1], 5)
        self.assertEqual(status["cluster"]["mode"], "sync")
        self.assertEqual(status["rounds"]["members"], 4)
        self.assertIsNone(status["rounds"]["waiting"])
        self.assertTrue(status["cluster"]["coordinator"]["since"])
        self.assertIn("coordinator", nodes[1].request("/v1/status?format=text")[2])
        coordinators = [
            each["name"] for each in nodes[1].json("/v1/members")["members"] if "coordinator" in each["roles"]
        ]
        self.assertEqual(coordinators, [status["cluster"]["coordinator"]["name"]])
        lines = nodes[1].json("/v1/logs?limit=10000")["lines"]
        self.assertEqual({line["level"] for line in lines if " event=round " in line["text"]}, {3})
        metrics = [node.request("/metrics")[2] for node in nodes]
        self.assertEqual(sum("hogwild_coordinator 1\n" in text for text in metrics), 1)
        self.assertIn('hogwild_sync_rounds_total{outcome="complete"}', metrics[0])
        for node in nodes:
            node.await_finished()
        for node in nodes:
            node.signal(SIGTERM)
        accuracy = self.assert_same_result(nodes)["result"]["test_accuracy"]
        for node in nodes:
            self.assertIn("event=coordinator ", (node.out / "all_logs.txt").read_text())
        self.assertAlmostEqual(trained(*DATA, "--epochs", 5, "--threads", 1)["test_accuracy"], accuracy, delta=0.01)

    def test_equal_seeds_give_identical_models(self):
        runs = [self.start_sync(3, "--seed", 7, "--broadcast-interval", "700i", "--epochs", 2) for _ in range(2)]
        self.assertEqual(*(self.assert_same_result(nodes)["result"]["state_digest"] for nodes in runs))
        self.assertEqual(*((nodes[0].out / "model.liblinear").read_bytes() for nodes in runs))

    @pytest.mark.timing
    def test_a_run_survives_two_coordinator_failures_and_admits_a_joiner_without_data(self):
        nodes = self.start_sync(4, *ENDLESS)
        status = self.await_round(nodes[0], 20)
        for _ in range(2):
            killed = status["cluster"]["coordinator"]
            (coordinator,) = (node for node in nodes if node.name == killed["name"])
            coordinator.signal(SIGKILL)
            nodes.remove(coordinator)
            status = nodes[0].await_status(
                lambda s, term=killed["term"]: (s["cluster"]["coordinator"] or killed)["term"] > term, "a new term", 6
            )
            status = self.await_round(nodes[0], status["training"]["round"] + 1, limit=10)
        nodes.append(self.start("late", "--join", nodes[0].gossip))
        nodes[-1].await_status(
            lambda s: s["rounds"] and s["rounds"]["member"] and s["training"]["epoch"] > 1,
            "the joiner is in the roster",
        )
        nodes[-1].stop_run()
        self.assert_same_result(nodes)

    def test_a_finished_node_does_not_wait_for_nodes_that_have_exited(self):
        sync = [*DATA, "--mode", "sync", "--epochs", 1]
        nodes = self.start_together([*sync, "--on-finish", "serve"], sync, sync)
        self.assert_same_result(nodes[1:])
        time.sleep(2)  # longer than the round timeout
        self.assertIsNone(nodes[0].await_finished()["node"]["waiting_for"])
