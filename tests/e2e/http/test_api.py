"""The HTTP API from a client's point of view: results, predictions, tokens and HTTPS."""

import json
import pathlib
import re
import shlex

import pytest

from support import (
    DATA,
    ENDLESS,
    IDLE,
    SIGHUP,
    SIGTERM,
    hogwild,
    needs_root,
    needs_tool,
    run,
    shell,
    synthetic_rows,
    wait_until,
)

# ---- Finished -------------------------------------------------------------------------------------------------------


def test_a_finished_node_serves_its_status_and_model_until_sigterm(swarm):
    node = swarm.start_finished()
    status = node.status()
    assert status["cluster"]["members"] == {"alive": 1, "suspect": 0, "dead": 0, "left": 0}
    assert [status["node"]["name"], status["training"]["stop_reason"], status["replica"]["pending_updates"]] == [
        "node-1",
        "epochs",
        0,
    ]
    assert status["replica"]["state_digest"] == node.json("/v1/model")["state_digest"]
    assert isinstance(status["run"]["seed"], str)
    _, headers, model = node.request("/v1/model.liblinear")
    assert model == node.export("model.liblinear").read_text()
    assert node.request("/v1/model.liblinear", headers={"If-None-Match": headers["ETag"]})[0] == 304
    node.signal(SIGTERM)
    node.assert_ends()


@needs_tool("curl")
def test_predictions_match_the_predict_command(swarm):
    node = swarm.start_finished()
    rows, model = swarm.write("rows.svm", synthetic_rows(300, "test")), swarm.directory / "model.bin"
    shell(f"curl -fsS -o {model} {node.http}/v1/model.bin")
    status, headers, text = node.request("/v1/predict", method="POST", body=rows.read_bytes())
    assert (status, headers["Content-Type"], text.count("\n")) == (200, "text/plain; charset=utf-8", 300)
    assert text == hogwild("predict", "--model", model, "--data", rows, "--scores").stdout


def test_the_first_prediction_after_the_run_uses_the_final_model(swarm):
    node = swarm.start("node", *DATA, *ENDLESS, "--on-finish", "serve")
    node.await_training()
    node.text("/v1/predict", "POST", "1:1\n")
    node.stop_run()
    node.await_finished()
    expected = hogwild("predict", "-", "--model", node.out / "model.bin", "--probabilities", input="1:1\n").stdout
    assert node.text("/v1/predict?probabilities", "POST", "1:1\n") == expected
    assert "UTF-16" in node.text("/v1/predict", "POST", "1:1\n".encode("utf-16"), status=400)


def test_a_stop_reason_must_be_utf_8_and_is_kept_whole(swarm):
    node = swarm.start("node", *DATA, *ENDLESS)
    node.await_training()
    node.text("/v1/stop?reason=f%FCr", "POST", status=400)
    node.text("/v1/stop?reason=a" + "%C3%BC" * 100, "POST", status=400)
    node.text("/v1/stop?reason=" + "%C3%BC" * 100, "POST", status=202)
    node.assert_ends()
    assert node.report()["result"]["stop_reason"] == "ü" * 100
    assert (node.out / "report.html").exists()


def test_a_stop_reason_does_not_change_the_outcome(swarm):
    node = swarm.start("node", *DATA, *ENDLESS)
    node.await_training()
    node.text("/v1/stop?reason=overflow", "POST", status=202)
    node.assert_ends(0, "stop_reason=overflow")


# ---- Tokens ---------------------------------------------------------------------------------------------------------


def test_write_requests_need_the_token_from_the_token_file(swarm):
    token = ["--http-token-file", swarm.write("token", "correct-horse\n")]
    node = swarm.start("node", *IDLE, *token)
    for headers in [{}, {"Authorization": "Bearer wrong"}]:
        assert node.request("/v1/leave", method="POST", headers=headers)[0] == 401
    for other in [[], ["--http-token-file", swarm.write("other", "staple\n")]]:
        stderr = hogwild("leave", node.http, *other, code=4).stderr
        assert "--http-token-file" in stderr
        assert "staple" not in stderr
    hogwild("leave", node.http, "--http-token-file", swarm.directory / "none", code=2)
    assert "no run is in progress" in hogwild("stop", node.http, *token, code=1).stderr
    hogwild("leave", node.http, *token)
    node.assert_ends()


def test_without_a_token_file_the_node_creates_a_token_that_local_clients_find(swarm):
    for state in [[], ["--state", swarm.directory / "state"]]:
        node = swarm.start("node", *IDLE, *state)
        path = pathlib.Path(node.await_log(r"event=token_generated file=(\S+)")[1])
        assert node.json("/v1/config")["settings"]["http_token_file"] == str(path)
        assert path.stat().st_mode & 0o7777 == 0o600
        assert path.read_text().strip() not in node.log
        # Loopback is not trusted, because proxies and other users connect from there too.
        assert node.request("/v1/leave", method="POST", headers={})[0] == 401
        hogwild("leave", node.http)
        node.assert_ends()
        assert not path.exists()


@pytest.mark.system
@needs_root
def test_another_local_user_cannot_stop_the_node(swarm):
    node = swarm.start("node", *IDLE)
    assert re.search(
        r"(?s)--http-token-file.*\n4\n$", shell(f"{shlex.join(swarm.as_nobody())} leave {node.http} 2>&1; echo $?")
    )
    node.await_alive(1)


def test_write_requests_are_refused_if_the_token_cannot_be_stored_privately(swarm):
    node = swarm.start("node", *IDLE, env={"XDG_RUNTIME_DIR": "/nonexistent", "TMPDIR": "/proc"})
    node.await_log("event=http_read_only .*--http-token-file")
    assert node.request("/v1/leave", method="POST", headers={"Authorization": "Bearer "})[0] == 403
    assert "--http-token-file" in hogwild("leave", node.http, code=4).stderr


# ---- HTTPS ----------------------------------------------------------------------------------------------------------


@needs_tool("curl")
@needs_tool("openssl")
def test_a_key_of_another_type_than_the_certificate_is_refused(swarm):
    certificate, key = swarm.certificate()
    shell(f"openssl genpkey -quiet -algorithm ed25519 -out {key}")
    swarm.launch("node-1", *IDLE, "--http-cert", certificate, "--http-key", key).assert_ends(
        2, "does not match the certificate"
    )


@needs_tool("curl")
@needs_tool("openssl")
def test_the_host_name_is_verified_only_for_addresses_given_by_the_user(swarm):
    ca_certificate, ca_key = swarm.certificate()
    certificate, key = swarm.directory / "leaf.pem", swarm.directory / "leaf.key"
    shell(
        f"openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -CA {ca_certificate} -CAkey {ca_key} -keyout {key} -out {certificate}"
    )
    https = ["--http-cert", certificate, "--http-key", key]
    assert (
        "identical on both nodes"
        in hogwild("local", "async", 2, *DATA, *https, "--out", swarm.directory / "out").stdout
    )
    first, second = swarm.start_swarm(2, *ENDLESS, *https)
    assert (
        "IP address mismatch" in hogwild("watch", f"https://{first.http}", "--ca-file", ca_certificate, code=1).stderr
    )
    watch = swarm.spawn("watch", f"https://localhost:{first.http.split(':')[1]}", "--ca-file", ca_certificate)
    watch.stdout.readline()
    first.process.kill()
    assert any("node-1 died" in line for line in watch.stdout)


@needs_tool("curl")
@needs_tool("openssl")
def test_https_to_a_node_without_a_certificate_gets_a_hint(swarm):
    assert "leave out https://" in run("status", f"https://{swarm.start('node-1', *IDLE).http}").stderr


@needs_tool("curl")
@needs_tool("openssl")
def test_with_a_certificate_the_node_serves_only_https_and_reloads_it_on_sighup(swarm):
    certificate, key = swarm.certificate()
    node = swarm.start("node-1", *IDLE, "--http-cert", certificate, "--http-key", key)
    url = f"https://{node.http}"
    assert json.loads(hogwild("status", url, "--json", "--ca-file", certificate).stdout)["node"]["name"] == "node-1"
    assert "--ca-file" in run("status", url).stderr  # no trusted CA signed the certificate
    assert "node-1" not in shell(f"curl -s http://{node.http}/v1/status || :")
    # This covers responses over 16 KiB, several requests on one connection, and a certificate reload.
    for _ in range(2):
        assert shell(f"curl -sS --cacert {certificate} {url}/v1/openapi.json {url}/livez")[-5:] == "}\nok\n"
        swarm.certificate()
        node.signal(SIGHUP)
        wait_until(lambda: run("status", url, "--ca-file", certificate).returncode == 0, "the new certificate is used")
    hogwild("leave", url, "--ca-file", certificate)
    node.assert_ends()


def test_json_is_indented_only_for_curl(swarm):
    node = swarm.start_finished()
    # The last path is an error, whose message quotes JSON's special characters.
    for path, status in [("/openapi.json", 200), ("/status?a%22,%7B:%5C", 400)]:
        compact = node.text(path, status=status)
        assert compact.count("\n") == 1
        expected = json.dumps(json.loads(compact), indent=2, ensure_ascii=False) + "\n"
        assert shell(f"curl -s '{node.http}{path}'") == expected
