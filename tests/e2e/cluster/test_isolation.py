"""Nothing from outside a run changes or ends it: neither another run, nor a node with other options or data."""

from support import DATA, ENDLESS, SIGKILL, SwarmTest, scaled, synthetic_rows


class Isolation(SwarmTest):
    def test_an_unrelated_run_on_the_port_of_a_dead_member_does_not_end_the_run(self):
        survivor, dead = self.start_swarm(2, *ENDLESS)
        run = survivor.await_training()["run"]["id"]
        dead.signal(SIGKILL)
        dead.end()
        # The stranger trains much faster, so its run would win if the two were the same job.
        rows = self.write("other.svm", synthetic_rows(3000))
        stranger = self.start(
            "stranger", "--train", rows, "--max-time", "10m", "--rate", 50000, "--gossip", dead.gossip
        )
        stranger.await_training()
        survivor.text("/v1/join", "POST", body=f'{{"address": "{stranger.gossip}"}}', status=202)
        for node in [survivor, stranger]:
            node.await_log("event=run_ignored")
        survivor.stop_run()
        self.assertEqual(self.assert_same_result([survivor], accuracy=None)["run"]["id"], run)
        self.assertEqual(stranger.status()["node"]["state"], "training")

    def test_the_options_of_a_refused_node_do_not_apply(self):
        first = self.start("first", *DATA, "--expect", 2, "--epochs", 2)
        refused = self.launch("refused", *DATA, "--epochs", 3, "--lambda", 0.5, "--join", first.gossip)
        refused.assert_ends(4, "--epochs is 3 here and 2 on first")
        second = self.start("second", *DATA, "--join", first.gossip)
        self.assertLess(self.assert_same_result([first, second])["result"]["epochs"], 2.5)

    def test_the_join_timeout_does_not_end_the_survivor_of_a_run(self):
        first = self.start("first", *DATA, *ENDLESS)
        second = self.start(
            "second", *DATA, "--join", first.gossip, "--join-timeout", f"{scaled(1.5)}s", "--rate", 2000
        )
        second.await_own_updates()
        first.signal(SIGKILL)
        alone_since = second.await_alive(1)["node"]["uptime_seconds"]
        end = max(alone_since, scaled(1.5)) + 2  # The node checks the timeout every second.
        second.await_status(lambda s: s["node"]["uptime_seconds"] > end, "the timeout has passed")

    def test_the_join_timeout_limits_the_wait_for_expected_nodes(self):
        first = self.start("first", *DATA, "--expect", 3)
        second = self.launch("second", *DATA, "--join", first.gossip, "--join-timeout", "1s")
        second.assert_ends(4, "only 2 of 3 expected nodes came")
