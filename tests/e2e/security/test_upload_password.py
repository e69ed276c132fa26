"""The password in the URL of --upload reaches the server, and no other place."""

import base64
import pathlib
import re
import urllib.request

import pytest

from support import DATA, ENDLESS, LIMIT_SECONDS, clean_environment, hogwild, wait_until
from support.process import list_children
from support.upload_server import SENT_FILES, Target

CREDENTIALS = "alice:s3cret/@"
SECRETS = [b"alice", b"s3cret", base64.b64encode(CREDENTIALS.encode())]


def add_credentials(url):
    return url.replace("//", "//alice:s3cret%2F@@")


def assert_no_secret(swarm, target, *texts):
    """Checks `texts`, the uploaded files, and all files of the test."""
    files = [path.read_bytes() for path in swarm.directory.rglob("*") if path.is_file()]
    for content in [*files, *target.stored.values(), *(text.encode() for text in texts)]:
        assert not any(secret in content for secret in SECRETS), content[:2000]


def test_a_cluster_uploads_with_the_password_and_shows_it_nowhere(swarm):
    target = swarm.enter(Target(credentials=CREDENTIALS))
    options = ["--upload", add_credentials(target.url), "--out", swarm.directory / "out", "--on-finish", "serve"]
    local = swarm.spawn(
        "local", "async", 2, 2, *DATA, *ENDLESS, *options, "--first-port", 0, "--log-file", swarm.directory / "log"
    )
    shown = []
    for line in local.stdout:
        shown.append(line)
        if "train_loss" in line:
            break
    urls = re.findall(r"node-\d  (http://\S+)", "".join(shown))
    processes = [local.pid, *list_children(local.pid)]
    assert len(processes) == 3
    shown += [pathlib.Path(f"/proc/{pid}/cmdline").read_text() for pid in processes]

    hogwild("stop", urls[0])
    wait_until(lambda: sorted(target.stored) == SENT_FILES, "all files are uploaded")
    for url in urls:
        for path in ["", "v1/status", "v1/config", "v1/report", "v1/logs?level=3&limit=10000", "metrics"]:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/{path}") as response:
                shown.append(response.read().decode())
    local.terminate()
    assert_no_secret(swarm, target, *shown, *local.communicate(timeout=LIMIT_SECONDS))


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_a_refused_upload_can_be_repeated_with_the_password(swarm, log_format):
    target = swarm.enter(Target(credentials="bob:other"))
    out = swarm.directory / "out"
    environment = clean_environment(HOGWILD_UPLOAD=add_credentials(target.url))
    trained = hogwild("train", *DATA, "--epochs", 1, "--out", out, "--log-format", log_format, env=environment)
    assert "401" in trained.stderr
    assert f"hogwild report {out} --upload {target.url.replace('//', '//USER:PASSWORD@')}" in trained.stderr
    assert "put USER:PASSWORD@ before the host" in hogwild("report", out, "--upload", target.url, code=1).stderr

    target = swarm.enter(Target(credentials=CREDENTIALS))
    repeated = hogwild("report", out, "--upload", add_credentials(target.url))
    assert sorted(target.stored) == [name for name in SENT_FILES if name != "filtered_logs.txt"]
    assert_no_secret(swarm, target, trained.stdout, trained.stderr, repeated.stdout, repeated.stderr)
