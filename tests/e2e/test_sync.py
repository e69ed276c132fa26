"""Synchronous runs of real processes: one model on all nodes, whoever coordinates and whoever dies."""

import json
import signal

from swarm import DATA, LIMIT_SECONDS, SIGKILL, SIGTERM, SwarmTest, trained


class Sync(SwarmTest):
    def start_sync(self, count, *arguments):
        return self.start_swarm(count, "--mode", "sync", *arguments)

    def await_round(self, node, number, limit=20):
        return node.await_status(lambda s: (s["training"]["round"] or 0) >= number and s["cluster"]["coordinator"],
                                 f"round {number}", limit)

    def coordinator(self, nodes):
        """The node that the first one names, and its term."""
        named = nodes[0].await_status(lambda s: s["cluster"]["coordinator"], "a coordinator")["cluster"]["coordinator"]
        return next(node for node in nodes if node.name == named["name"]), named["term"]

    def await_term_after(self, node, term, limit=6):
        return node.await_status(lambda s: s["cluster"]["coordinator"] and s["cluster"]["coordinator"]["term"] > term, "a new term", limit)

    def test_four_nodes_agree_and_are_as_good_as_without_rounds(self):
        nodes = self.start_sync(4, "--epochs", "5")
        status = self.await_round(nodes[1], 5)
        self.assertEqual(status["cluster"]["mode"], "sync")
        self.assertEqual(status["rounds"]["members"], 4)
        self.assertIsNone(status["rounds"]["waiting"])
        self.assertTrue(status["cluster"]["coordinator"]["since"])
        self.assertIn("coordinator", nodes[1].request("/v1/status?format=text")[2])
        named = [each["name"] for each in json.loads(nodes[1].request("/v1/members")[2])["members"] if "coordinator" in each["roles"]]
        self.assertEqual(named, [status["cluster"]["coordinator"]["name"]])
        lines = nodes[1].json("/v1/logs?limit=10000")["lines"]
        self.assertEqual({line["level"] for line in lines if " event=round " in line["text"]}, {3})
        metrics = [node.request("/metrics")[2] for node in nodes]
        self.assertEqual(sum("hogwild_coordinator 1\n" in text for text in metrics), 1)
        self.assertIn('hogwild_sync_rounds_total{outcome="complete"}', metrics[0])
        accuracy = self.assert_same_result(nodes)["result"]["test_accuracy"]
        for node in nodes:
            self.assertIn("event=coordinator ", (node.out / "all_logs.txt").read_text())
        self.assertAlmostEqual(trained(*DATA, "--epochs", 5, "--threads", 1)["test_accuracy"], accuracy, delta=0.01)

    def test_equal_seeds_give_equal_bits(self):
        runs = [self.start_sync(3, "--seed", 7, "--broadcast-interval", "700i", "--epochs", 2) for _ in range(2)]
        self.assertEqual(*(self.assert_same_result(nodes)["result"]["state_digest"] for nodes in runs))
        self.assertEqual(*((nodes[0].out / "model.liblinear").read_bytes() for nodes in runs))

    def test_the_coordinator_and_its_successor_are_killed_and_a_joiner_comes_with_nothing(self):
        nodes = self.start_sync(4, "--rate", "4000", "--max-time", "12s")
        self.await_round(nodes[0], 20)
        for _ in range(2):
            coordinator, term = self.coordinator(nodes)
            coordinator.signal(SIGKILL)
            nodes.remove(coordinator)
            status = self.await_term_after(nodes[0], term)
            self.await_round(nodes[0], status["training"]["round"] + 1, limit=10)
        nodes.append(self.start("late", "--join", nodes[0].gossip))
        nodes[-1].await_status(lambda s: s["rounds"] and s["rounds"]["member"], "member of the roster")
        self.assert_same_result(nodes)

    def test_a_stopped_coordinator_is_replaced_and_comes_back(self):
        nodes = self.start_sync(3, "--rate", "4000", "--max-time", "8s")
        self.await_round(nodes[0], 20)
        coordinator, term = self.coordinator(nodes)
        coordinator.signal(signal.SIGSTOP)
        self.await_term_after(next(node for node in nodes if node is not coordinator), term)
        coordinator.signal(signal.SIGCONT)
        self.await_term_after(coordinator, term, LIMIT_SECONDS)
        self.assert_same_result(nodes)

    def test_a_minority_says_that_it_waits(self):
        nodes = self.start_sync(3, "--rate", "4000", "--max-time", "60s", "--quorum", "majority")
        self.await_round(nodes[2], 20)
        for node in nodes[:2]:
            node.signal(SIGKILL)
        status = nodes[2].await_status(lambda s: s["rounds"]["waiting"], "waiting")
        self.assertEqual(status["rounds"]["waiting"], "no quorum")
        self.assertEqual(status["node"]["state"], "waiting")
        self.assertIsNone(status["cluster"]["coordinator"])
        nodes[2].signal(SIGTERM)
        self.assertEqual(nodes[2].end(), 143)
