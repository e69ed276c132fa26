"""The status endpoint as a user with curl sees it."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import unittest
import unittest.mock

from swarm import HOGWILD, SIGTERM, TEST, TRAIN, SwarmTest, clean_environment, needs_tool, run, wait_until


@needs_tool("curl")
class Curl(SwarmTest):

    def setUp(self):
        super().setUp()
        self.node = self.start("node-1", "--train", TRAIN, "--test", TEST, "--epochs", "2", "--on-finish", "serve")
        self.node.await_status(lambda s: s["node"]["state"] == "finished", "finished")

    def curl(self, path):
        return subprocess.run(["curl", "-fsS", "-m", "20", f"http://{self.node.http}{path}"],
                              capture_output=True, text=True, timeout=30, check=True).stdout

    def test_status_has_the_values_of_the_run(self):
        status = self.node.status()
        self.assertEqual(status["node"]["name"], "node-1")
        self.assertEqual(status["cluster"]["members"], {"alive": 1, "suspect": 0, "dead": 0, "left": 0})
        self.assertEqual(status["training"]["stop_reason"], "epochs")
        self.assertEqual(status["replica"]["state_digest"], self.node.json("/v1/model")["state_digest"])
        self.assertEqual(status["replica"]["pending_updates"], 0)
        self.assertIsInstance(status["run"]["seed"], str)

    def test_the_downloaded_model_is_the_written_one(self):
        body = self.curl("/v1/model.liblinear")
        self.assertEqual(body, (self.node.out / "model.liblinear").read_text())

    @needs_tool("promtool")
    def test_metrics_are_clean_for_promtool(self):
        body = self.curl("/metrics")
        ended = subprocess.run(["promtool", "check", "metrics"], input=body, capture_output=True, text=True, timeout=30,
                               check=False)
        self.assertEqual((ended.returncode, ended.stdout + ended.stderr), (0, ""))

    def test_a_finished_node_that_serves_ends_with_0_when_told_to(self):
        self.node.signal(SIGTERM)
        self.assertEqual(self.node.end(limit=15), 0, self.node.log)

    def test_leave_makes_it_leave(self):
        self.assertEqual(run("leave", self.node.http).returncode, 0)
        self.assertEqual(self.node.end(limit=15), 0, self.node.log)


class Reasons(SwarmTest):

    def test_no_reason_to_stop_spoils_the_end_of_a_run(self):
        node = self.start("node-1", "--train", TRAIN, "--test", TEST, "--rate", "20000", "--max-time", "60s", "--early-stopping", "0")
        node.await_training()
        self.assertEqual(node.request("/v1/stop?reason=f%FCr", method="POST")[0], 400)
        # The 40th byte is half a letter, and reasons have 40 bytes.
        self.assertEqual(node.request("/v1/stop?reason=" + "a" * 39 + "%C3%BCr%20heute", method="POST")[0], 202)
        self.assertEqual(node.end(), 0, node.log)
        self.assertEqual(node.report()["result"]["stop_reason"], "a" * 39)
        self.assertTrue((node.out / "report.html").exists())


class Tokens(SwarmTest):

    def test_with_a_token_file_changes_need_the_token(self):
        token = self.directory / "token"
        token.write_text("correct horse\n".replace(" ", "-"))
        token.chmod(0o600)
        node = self.start("node-1", "--mode", "idle", "--http-token-file", token)
        for headers in [{}, {"Authorization": "Bearer wrong"}]:
            self.assertEqual(node.request("/v1/leave", method="POST", headers=headers)[0], 401)
        self.assertEqual(run("leave", node.http).returncode, 4)
        self.assertEqual(run("leave", node.http, "--http-token-file", token).returncode, 0)
        self.assertEqual(node.end(limit=15), 0, node.log)

    def test_without_a_token_file_the_node_makes_one_that_its_user_finds(self):
        for state in [[], ["--state", self.directory / "state"]]:
            with self.subTest(state=state):
                node = self.start("node-1", "--mode", "idle", *state)
                path = pathlib.Path(node.json("/v1/config")["settings"]["http-token-file"])
                node.await_log(f"event=token_made file={path}")
                self.assertEqual(path.stat().st_mode & 0o7777, 0o600)
                self.assertNotIn(path.read_text().strip(), node.log)
                # This machine's loopback proves nothing: proxies and other users come from there, too.
                self.assertEqual(node.request("/v1/leave", method="POST", headers={})[0], 401)
                self.assertEqual(run("leave", node.http).returncode, 0)
                self.assertEqual(node.end(limit=15), 0, node.log)
                self.assertFalse(path.exists())

    @unittest.skipIf(os.getuid() != 0, "needs root to be another user")
    @needs_tool("setpriv")
    def test_another_user_of_the_machine_stops_nothing(self):
        node = self.start("node-1", "--mode", "idle")
        program = pathlib.Path(self.directory / "hogwild")
        shutil.copy(HOGWILD, program)
        os.chmod(self.directory, 0o755)
        ended = subprocess.run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", program, "leave", node.http],
                               env=clean_environment(), capture_output=True, text=True, timeout=30, check=False)
        self.assertEqual(ended.returncode, 4, ended.stderr)
        self.assertIn("--http-token-file", ended.stderr)
        self.assertEqual(node.status()["node"]["name"], "node-1")

    def test_without_a_private_place_for_it_changes_are_refused(self):
        with unittest.mock.patch.dict(os.environ, XDG_RUNTIME_DIR="/nonexistent", TMPDIR="/proc"):
            node = self.start("node-1", "--mode", "idle")
        node.await_log("event=changes_refused .*--http-token-file")
        self.assertEqual(node.request("/v1/leave", method="POST", headers={"Authorization": "Bearer "})[0], 403)
        ended = run("leave", node.http)
        self.assertEqual(ended.returncode, 4, ended.stderr)
        self.assertIn("--http-token-file", ended.stderr)


class Https(SwarmTest):

    @needs_tool("openssl")
    def test_with_a_certificate_nothing_is_said_in_the_clear(self):
        certificate, key = self.directory / "certificate.pem", self.directory / "key.pem"

        def make():
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days",
                            "2", "-subj", "/CN=t", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                           check=True, capture_output=True)
        make()
        node = self.start("node-1", "--mode", "idle", "--http-cert", certificate, "--http-key", key)
        url = f"https://{node.http}"
        status = run("status", url, "--json", "--ca-file", certificate)
        self.assertEqual(json.loads(status.stdout)["node"]["name"], "node-1", status.stderr)
        self.assertIn("--ca-file", run("status", url).stderr)  # nobody known vouches for it
        plain = subprocess.run(["curl", "-sS", "-m", "5", f"http://{node.http}/v1/status"], capture_output=True, text=True, check=False)
        self.assertNotIn("node-1", plain.stdout)
        # Pages over 16 KiB, a connection that serves several requests, and a new certificate without a restart.
        for _ in range(2):
            many = subprocess.run(["curl", "-sS", "-m", "20", "--cacert", certificate, f"{url}/v1/openapi.json", f"{url}/livez"],
                                  capture_output=True, text=True, check=True)
            self.assertTrue(many.stdout.endswith("}\nok\n"), many.stdout[-200:])
            make()
            node.signal(signal.SIGHUP)
            wait_until(lambda: run("status", url, "--ca-file", certificate).returncode == 0, "the new certificate is used")
        self.assertEqual(run("leave", url, "--ca-file", certificate).returncode, 0)
        self.assertEqual(node.end(limit=15), 0, node.log)


if __name__ == "__main__":
    unittest.main()
