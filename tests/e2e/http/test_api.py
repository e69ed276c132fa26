"""The HTTP API from a client's point of view: results, predictions, tokens and HTTPS."""

import json
import pathlib
import shlex

import pytest

from support import (
    DATA,
    ENDLESS,
    IDLE,
    SIGHUP,
    SIGTERM,
    SwarmTest,
    hogwild,
    needs_root,
    needs_tool,
    run,
    shell,
    synthetic_rows,
    wait_until,
)


class Finished(SwarmTest):
    def test_a_finished_node_serves_its_status_and_model_until_sigterm(self):
        node = self.start_finished()
        status = node.status()
        self.assertEqual(status["cluster"]["members"], {"alive": 1, "suspect": 0, "dead": 0, "left": 0})
        self.assertEqual(
            [status["node"]["name"], status["training"]["stop_reason"], status["replica"]["pending_updates"]],
            ["node-1", "epochs", 0],
        )
        self.assertEqual(status["replica"]["state_digest"], node.json("/v1/model")["state_digest"])
        self.assertIsInstance(status["run"]["seed"], str)
        _, headers, model = node.request("/v1/model.liblinear")
        self.assertEqual(model, (node.out / "model.liblinear").read_text())
        self.assertEqual(node.request("/v1/model.liblinear", headers={"If-None-Match": headers["ETag"]})[0], 304)
        node.signal(SIGTERM)
        node.assert_ends(limit=15)

    @needs_tool("curl")
    def test_predictions_match_the_predict_command(self):
        node = self.start_finished()
        rows, model = self.write("rows.svm", synthetic_rows(300, "test")), self.directory / "model.bin"
        shell(f"curl -fsS -o {model} {node.http}/v1/model.bin")
        status, headers, text = node.request("/v1/predict", method="POST", body=rows.read_bytes())
        self.assertEqual((status, headers["Content-Type"], text.count("\n")), (200, "text/plain; charset=utf-8", 300))
        self.assertEqual(text, hogwild("predict", "--model", model, "--data", rows, "--scores").stdout)

    def test_the_first_prediction_after_the_run_uses_the_final_model(self):
        node = self.start("node", *DATA, *ENDLESS, "--probabilities", "--on-finish", "serve")
        node.await_training()
        node.text("/v1/predict", "POST", "1:1\n")
        node.stop_run()
        node.await_finished()
        expected = hogwild("predict", "-", "--model", node.out / "model.bin", "--probabilities", input="1:1\n").stdout
        self.assertEqual(node.text("/v1/predict?probabilities", "POST", "1:1\n"), expected)
        self.assertIn("UTF-16", node.text("/v1/predict", "POST", "1:1\n".encode("utf-16"), status=400))

    def test_a_stop_reason_must_be_utf_8_and_is_truncated_at_a_character_boundary(self):
        node = self.start("node", *DATA, *ENDLESS)
        node.await_training()
        node.text("/v1/stop?reason=f%FCr", "POST", status=400)
        # A reason is limited to 40 bytes, and the 40th byte here is the first half of a character.
        node.text("/v1/stop?reason=" + "a" * 39 + "%C3%BCr%20heute", "POST", status=202)
        node.assert_ends()
        self.assertEqual(node.report()["result"]["stop_reason"], "a" * 39)
        self.assertTrue((node.out / "report.html").exists())


class Tokens(SwarmTest):
    def test_write_requests_need_the_token_from_the_token_file(self):
        token = ["--http-token-file", self.write("token", "correct-horse\n")]
        node = self.start("node", *IDLE, *token)
        for headers in [{}, {"Authorization": "Bearer wrong"}]:
            self.assertEqual(node.request("/v1/leave", method="POST", headers=headers)[0], 401)
        for other in [[], ["--http-token-file", self.write("other", "staple\n")]]:
            stderr = hogwild("leave", node.http, *other, code=4).stderr
            self.assertIn("--http-token-file", stderr)
            self.assertNotIn("staple", stderr)
        hogwild("leave", node.http, "--http-token-file", self.directory / "none", code=2)
        self.assertIn("no run is under way", hogwild("stop", node.http, *token, code=1).stderr)
        hogwild("leave", node.http, *token)
        node.assert_ends(limit=15)

    def test_without_a_token_file_the_node_creates_a_token_that_local_clients_find(self):
        for state in [[], ["--state", self.directory / "state"]]:
            node = self.start("node", *IDLE, *state)
            path = pathlib.Path(node.await_log(r"event=token_made file=(\S+)")[1])
            self.assertEqual(node.json("/v1/config")["settings"]["http_token_file"], str(path))
            self.assertEqual(path.stat().st_mode & 0o7777, 0o600)
            self.assertNotIn(path.read_text().strip(), node.log)
            # Loopback is not trusted, because proxies and other users connect from there too.
            self.assertEqual(node.request("/v1/leave", method="POST", headers={})[0], 401)
            hogwild("leave", node.http)
            node.assert_ends(limit=15)
            self.assertFalse(path.exists())

    @pytest.mark.system
    @needs_root
    def test_another_local_user_cannot_stop_the_node(self):
        node = self.start("node", *IDLE)
        self.assertRegex(
            shell(f"{shlex.join(self.as_nobody())} leave {node.http} 2>&1; echo $?"), r"(?s)--http-token-file.*\n4\n$"
        )
        node.await_alive(1)

    def test_write_requests_are_refused_if_the_token_cannot_be_stored_privately(self):
        node = self.start("node", *IDLE, env={"XDG_RUNTIME_DIR": "/nonexistent", "TMPDIR": "/proc"})
        node.await_log("event=changes_refused .*--http-token-file")
        self.assertEqual(node.request("/v1/leave", method="POST", headers={"Authorization": "Bearer "})[0], 403)
        self.assertIn("--http-token-file", hogwild("leave", node.http, code=4).stderr)


@needs_tool("curl")
@needs_tool("openssl")
class Https(SwarmTest):
    def test_a_key_of_another_type_than_the_certificate_is_refused(self):
        certificate, key = self.certificate()
        shell(f"openssl genpkey -quiet -algorithm ed25519 -out {key}")
        self.launch("node-1", *IDLE, "--http-cert", certificate, "--http-key", key).assert_ends(
            2, "does not match the certificate"
        )

    def test_the_host_name_is_verified_only_for_addresses_given_by_the_user(self):
        ca_certificate, ca_key = self.certificate()
        certificate, key = self.directory / "leaf.pem", self.directory / "leaf.key"
        shell(
            f"openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -CA {ca_certificate} -CAkey {ca_key} -keyout {key} -out {certificate}"
        )
        https = ["--http-cert", certificate, "--http-key", key]
        self.assertIn(
            "identical on both nodes",
            hogwild("local", "async", 2, *DATA, *https, "--out", self.directory / "out").stdout,
        )
        first, second = self.start_swarm(2, *ENDLESS, *https)
        self.assertIn(
            "IP address mismatch", hogwild("watch", f"https://{first.http}", "--ca-file", ca_certificate, code=1).stderr
        )
        watch = self.spawn("watch", f"https://localhost:{first.http.split(':')[1]}", "--ca-file", ca_certificate)
        watch.stdout.readline()
        first.process.kill()
        self.assertTrue(any("node-1 died" in line for line in watch.stdout))

    def test_https_to_a_node_without_a_certificate_gets_a_hint(self):
        self.assertIn("leave out https://", run("status", f"https://{self.start('node-1', *IDLE).http}").stderr)

    def test_with_a_certificate_the_node_serves_only_https_and_reloads_it_on_sighup(self):
        certificate, key = self.certificate()
        node = self.start("node-1", *IDLE, "--http-cert", certificate, "--http-key", key)
        url = f"https://{node.http}"
        self.assertEqual(
            json.loads(hogwild("status", url, "--format", "json", "--ca-file", certificate).stdout)["node"]["name"],
            "node-1",
        )
        self.assertIn("--ca-file", run("status", url).stderr)  # no trusted CA signed the certificate
        self.assertNotIn("node-1", shell(f"curl -s -m 5 http://{node.http}/v1/status || :"))
        # This covers responses over 16 KiB, several requests on one connection, and a certificate reload.
        for _ in range(2):
            self.assertEqual(
                shell(f"curl -sS --cacert {certificate} {url}/v1/openapi.json {url}/livez")[-5:], "}\nok\n"
            )
            self.certificate()
            node.signal(SIGHUP)
            wait_until(
                lambda: run("status", url, "--ca-file", certificate).returncode == 0, "the new certificate is used"
            )
        hogwild("leave", url, "--ca-file", certificate)
        node.assert_ends(limit=15)
