"""What a joiner needs: the printed command, the name of the cluster, and the key."""

import json
import shlex

from support import DATA, ENDLESS, IDLE, SIGTERM, SwarmTest, hogwild

UNNAMED = {"HOGWILD_CLUSTER": ""}


class Joining(SwarmTest):
    def join_arguments(self, node):
        """Returns the options of the join command that `node` has logged."""
        command = json.loads(node.await_log(r'event=started .* join_with=(".*")')[1])
        program, subcommand, *arguments = shlex.split(command)
        self.assertEqual((program, subcommand), ("hogwild", "node"))
        return arguments

    def test_the_logged_command_has_the_advertised_address_and_joins_a_named_cluster(self):
        key = self.write("the cluster's key", hogwild("keygen").stdout)
        for number, access in enumerate([["--key-file", str(key)], ["--insecure"]]):
            seed = self.start(f"seed-{number}", *IDLE, "--gossip", "0.0.0.0:0", *access)
            arguments = self.join_arguments(seed)
            self.assertEqual(arguments, ["--join", seed.gossip, *access])
            self.assertNotIn("0.0.0.0", seed.gossip)
            joiner = self.start(f"joiner-{number}", *IDLE, "--gossip", "0.0.0.0:0", *arguments, env=UNNAMED)
            name = seed.await_alive(2)["cluster"]["name"]
            self.assertEqual(joiner.await_alive(2)["cluster"]["name"], name)
            joiner.await_log(f"event=cluster_adopted cluster={name} seed={seed.gossip}")
            self.assertEqual(joiner.json("/v1/config")["sources"]["cluster"], "cluster")
            self.assertNotIn("refused", seed.log + joiner.log)

    def test_a_checkpoint_keeps_the_adopted_name_and_never_takes_its_run_to_another_cluster(self):
        seed = self.start("seed", *DATA, *ENDLESS)
        state = ["--state", self.directory / "state"]
        joiner = self.start("joiner", *state, "--join", seed.gossip, env=UNNAMED)
        name = joiner.await_training()["cluster"]["name"]
        joiner.signal(SIGTERM)
        joiner.end()
        (self.directory / "state/peers").unlink()

        other = self.start("other", *IDLE, "--cluster", f"{name}-other")
        again = self.start("joiner", *state, "--join", other.gossip, env=UNNAMED)
        again.await_log("event=refused_by_peer .*reason=other_cluster")
        self.assertEqual(again.status()["cluster"]["name"], name)
        other.await_members(alive=1, suspect=0, dead=0, left=0, limit=0)

    def test_a_joiner_without_a_key_is_told_so(self):
        key = self.write("key", hogwild("keygen").stdout)
        seed = self.start("seed", *IDLE, "--key-file", key)
        near = self.start("near", *IDLE, "--join", seed.gossip, env=UNNAMED)
        far = self.start("far", *IDLE, "--join", "203.0.113.1")  # reserved for documentation, and never contacted
        near.await_log("event=join_fails .*its cluster has a key and this node has none")
        far.await_log("event=join_fails .*on another machine, and this node has no key; .*--key-file")
