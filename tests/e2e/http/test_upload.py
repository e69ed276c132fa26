"""Uploads of result files at the end of a run, including failures and retries."""

import json
import os
import re
import signal

import pytest

from support import (
    ANY_PORTS,
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    LIMIT_SECONDS,
    REPOSITORY,
    SGD,
    SIGKILL,
    clean_environment,
    hogwild,
    needs_tool,
    run,
    wait_until,
)
from support.terminal import Terminal, strip_ansi_escapes
from support.upload_server import SENT_FILES, Target, make_server_tls, strip_run_id

TABLE_HEADING = r" +seconds +epoch +rows .* test_loss +accuracy +passes\n"


def train(swarm, *arguments):
    node = swarm.start("node-1", *DATA, "--epochs", "1", *arguments)
    node.assert_ends()
    return node


def test_a_busy_server_is_retried_and_the_report_is_sent_last_with_all_links(swarm):
    with Target([503]) as target:
        node = train(swarm, "--upload", target.url, "--upload-model")
        assert sorted(target.stored) == FILES
        assert len(target.requests) == len(FILES) + 1
        assert strip_run_id(target.requests[-1]) == "report.json"
        for name in ["model.bin", "val_stats.csv", "train_stats.csv"]:
            assert target.stored[name] == (node.out / name).read_bytes()
        sent = json.loads(target.stored["report.json"])
        assert set(sent["links"]) == set(FILES) - {"report.json"}
        assert node.report()["links"]["report.json"] == f"{target.url}/link/report.json"
        assert f"{target.url}/link/model.bin" in target.stored["report.html"].decode()


def test_a_rejected_file_is_reported_and_the_others_are_uploaded(swarm):
    with Target([403]) as target:
        node = train(swarm, "--upload", target.url, "--upload-model", "--on-finish", "exit")
        report = node.report()
        assert set(report["links"]) == set(FILES) - {"model.bin"}
        assert list(report["upload"]["errors"]) == ["model.bin"]
        assert "403" in report["upload"]["errors"]["model.bin"]
        assert re.search(TABLE_HEADING, node.stdout)


def test_the_report_command_retries_a_failed_upload(swarm):
    with Target([403] * len(FILES)) as target:
        node = train(swarm, "--upload", target.url, "--upload-model")
        assert not node.report()["links"]
    retry_command = re.search(r'retry_command="hogwild (report \S+) --upload', node.log).group(1).split()
    with Target([500]) as target:
        completed = hogwild(*retry_command, "--upload", target.url, "--upload-model")
        assert f"to {target.url}" in completed.stderr
        assert sorted(target.stored) == FILES
        for name in FILES:
            assert f"{name}  {target.url}/link/{name}" in completed.stdout
        links = node.report()["links"]
        assert set(links) == set(FILES)
        printed = hogwild("report", node.out)
        assert links["model.bin"] in printed.stdout
        assert links["model.bin"] in (node.out / "report.html").read_text()
    with Target([403] * len(FILES)) as target:
        completed = hogwild("report", node.out, "--upload", target.url, "--upload-model", code=1)
        assert "model.bin was not sent" in completed.stderr
    hogwild("report", swarm.directory / "absent", code=3)
    hogwild("report", swarm.write("report.json", "{}").parent, code=3)


def test_a_proxy_from_the_environment_is_used_and_reported(swarm):
    with Target() as proxy:
        node = train(swarm)
        completed = hogwild(
            "report",
            node.out,
            "--upload",
            "http://upload.invalid/x",
            "--upload-model",
            env=clean_environment(http_proxy=proxy.url),
        )
        assert f"through the proxy {proxy.url[7:]}" in completed.stderr
        assert proxy.requests[0] == f"http://upload.invalid/x/{node.report()['run']['id']}-model.bin"


@needs_tool("openssl")
def test_https_requires_a_trusted_certificate(swarm):
    certificate, key = swarm.certificate()
    with Target(tls=make_server_tls(certificate, key)) as target:
        url = target.url
        node = train(swarm, "--upload", url, "--upload-model", "--ca-file", certificate)
        assert sorted(target.stored) == FILES, node.log
        target.stored.clear()
        untrusted = run("report", node.out, "--upload", url, "--upload-model")
        assert (untrusted.returncode, target.stored) == (1, {})
        assert "certificate that is not trusted" in untrusted.stderr
        hogwild(
            "report",
            node.out,
            "--upload",
            url,
            "--upload-model",
            env=clean_environment(SSL_CERT_FILE=str(certificate)),
        )
        assert sorted(target.stored) == FILES


def test_an_unreachable_server_does_not_fail_the_run_and_the_statistics_are_printed(swarm):
    node = train(swarm, "--upload", "http://127.0.0.1:9")
    node.await_log("upload_failed")
    assert re.search(TABLE_HEADING, node.stdout)
    updates = [line.split(",")[1] for line in (node.out / "val_stats.csv").read_text().splitlines()[1:]]
    assert [line.split()[2] for line in node.stdout.splitlines()[1:]] == updates
    assert not node.report()["links"]
    assert sorted(os.listdir(node.out)) == FILES


def test_the_result_is_shown_during_the_upload_and_a_failure_afterwards(swarm):
    with Target(["stall", *[403] * len(FILES)]) as target:
        command = [HOGWILD, "local", "async", 2, 0, *DATA, "--epochs", 1, "--out", swarm.directory, "--first-port", 0]
        terminal = swarm.enter(Terminal([*command, "--upload", target.url], columns=500))  # no line is wrapped
        assert target.stalled.wait(LIMIT_SECONDS)
        terminal.await_text(r"(?s)identical on both nodes.*uploading to")
        assert "test_loss" not in terminal.read()  # level 0 shows no table
        target.released.set()
        assert terminal.end() == 0, terminal.read()
    screen = strip_ansi_escapes(terminal.read())
    assert re.search(
        rf"(?s)\naccuracy  9.*upload +failed: [^\n]* 403 [^\n]*\nretry +hogwild report [^\n]*\n\n{TABLE_HEADING}",
        screen,
    )
    assert (screen.count("identical"), screen.count("event=")) == (1, 0), screen


@pytest.mark.parametrize("level", [0, 2])
def test_a_failed_upload_prints_the_evaluations_once(swarm, level):
    target = swarm.enter(Target([403] * len(FILES)))
    options = ["--epochs", 1, "--out", swarm.directory, "--first-port", 0, "--upload", target.url]
    output = hogwild("local", "async", 1, level, *DATA, *options).stdout
    assert len(re.findall(TABLE_HEADING, output)) == 1


def await_uploader(target, nodes):
    """Waits until an upload stalls at `target`, and returns the node that sends it."""
    assert target.stalled.wait(LIMIT_SECONDS)
    return wait_until(lambda: next((node for node in nodes if "event=uploading" in node.log), None), "an uploader")


def watch_and_stop(swarm, node):
    """Starts `hogwild watch` on a node, stops the run once the command follows it, and returns its terminal."""
    node.await_own_updates()
    terminal = swarm.enter(Terminal([HOGWILD, "watch", node.http], columns=500))  # no line is wrapped
    terminal.await_text("epoch")
    node.stop_run()
    return terminal


def test_ctrl_c_cancels_the_upload_and_does_not_hide_the_result(swarm):
    with Target(["stall"]) as target:
        node = swarm.start("node-1", *DATA, "--epochs", "1", "--upload", target.url)
        await_uploader(target, [node]).signal(signal.SIGINT)
        node.assert_ends(130, "event=result ")
        assert (node.report()["node"]["state"], target.stored) == ("finished", {})


def start_stalled_upload(swarm, count, *arguments):
    """Finishes a run whose upload stalls, and returns the server, the uploader and the other nodes."""
    target = swarm.enter(Target(["stall"]))
    nodes = swarm.start_swarm(count, *SGD, "--epochs", 1, "--upload", target.url, *arguments)
    uploader = await_uploader(target, nodes)
    others = [node for node in nodes if node is not uploader]
    for node in others:
        node.await_log(rf'(?s)event=result .*event=uploader node={uploader.name} retry_command="hogwild report ')
    return target, uploader, others


def assert_stays(node):
    """Checks that a finished node has not begun to leave, after it has had time to exchange heartbeats."""
    sent_bytes = node.status()["network"]["sent_bytes_total"]
    node.await_status(lambda status: status["network"]["sent_bytes_total"] > sent_bytes, "a heartbeat is sent")
    assert "is_leaving" not in node.status()["node"]


def test_no_node_exits_before_the_upload_has_ended_even_after_sigterm_or_leave(swarm):
    target, uploader, (terminated, asked, untouched) = start_stalled_upload(swarm, 4)
    for node in uploader, terminated:
        node.process.terminate()
        node.await_log("event=leaving")
    asked.text("/v1/leave", "POST", status=202)
    assert "leaving" in asked.text("/readyz", status=503)
    for node in uploader, terminated, asked, untouched:
        assert_stays(node)

    target.released.set()
    for node in terminated, asked, untouched:
        node.assert_ends(0)
        assert "event=link file=report.json" in uploader.log
    uploader.assert_ends(0)
    assert sorted(uploader.report()["links"]) == SENT_FILES
    assert len(target.requests) == len(SENT_FILES) + 1  # the stalled request was repeated


def test_a_node_that_joins_during_the_upload_waits_for_it_too(swarm):
    target, uploader, _ = start_stalled_upload(swarm, 1)
    replacement = swarm.start("replacement", "--join", uploader.gossip, *DATA, "--upload", target.url)
    replacement.await_finished()
    assert_stays(replacement)

    target.released.set()
    replacement.assert_ends(0)
    assert len(target.requests) == len(SENT_FILES) + 1


def test_the_nodes_do_not_wait_for_an_uploader_that_has_died(swarm):
    _, uploader, others = start_stalled_upload(swarm, 3)
    uploader.signal(SIGKILL)
    for node in others:
        node.assert_ends(0)


def test_ctrl_c_ends_the_wait_for_the_uploader(swarm):
    _, _, (other,) = start_stalled_upload(swarm, 2)
    other.signal(signal.SIGINT)
    other.assert_ends(130)


def test_the_nodes_do_not_wait_for_an_uploader_that_goes_on_to_serve(swarm):
    target = swarm.enter(Target())
    job = [*DATA, *SGD, "--epochs", 1, "--expect", 2]
    uploader = swarm.start("node-1", *job, "--upload", target.url, "--on-finish", "serve")
    swarm.start("node-2", *job, "--join", uploader.gossip).assert_ends(0)
    assert sorted(target.stored) == SENT_FILES
    uploader.text("/readyz")


@pytest.mark.parametrize("command", [["train"], ["node", *ANY_PORTS]], ids=["train", "node"])
def test_each_run_has_its_own_names_on_the_server_and_a_retry_uses_the_same(swarm, command):
    target, out, ids = swarm.enter(Target()), swarm.directory / "out", set()
    for _ in range(2):
        hogwild(*command, *DATA, *SGD, "--epochs", 1, "--seed", 1, "--out", out, "--upload", target.url)
        ids.add(json.loads((out / "report.json").read_text())["run"]["id"])
    hogwild("report", out, "--upload", target.url)

    assert len(ids) == 2
    assert set(target.files) == {f"{run_id}-{name}" for run_id in ids for name in target.stored}
    assert all(json.loads(target.files[f"{run_id}-report.json"])["run"]["id"] == run_id for run_id in ids)


@pytest.mark.parametrize("uploader", [0, 1], ids=["coordinator", "joiner"])
def test_the_only_node_with_the_option_uploads_and_a_watcher_of_another_node_prints_the_links(swarm, uploader):
    target = swarm.enter(Target())
    arguments = [[*DATA, *ENDLESS], [*DATA, *ENDLESS]]
    arguments[uploader] += ["--upload", target.url]
    terminal = watch_and_stop(swarm, swarm.start_together(*arguments)[1 - uploader])
    assert terminal.end() == 0, terminal.read()
    assert sorted(re.findall(rf"{target.url}/link/(\S+)", terminal.read())) == SENT_FILES


@pytest.mark.parametrize("watched", [0, 1])
def test_a_watcher_prints_the_result_and_how_to_upload_it_if_the_uploader_dies(swarm, watched):
    target = swarm.enter(Target(["stall"]))
    nodes = swarm.start_swarm(2, *ENDLESS, "--upload", target.url)
    terminal = watch_and_stop(swarm, nodes[watched])
    terminal.await_text("uploading to")
    uploader = await_uploader(target, nodes)
    uploader.signal(SIGKILL)
    assert terminal.end() == 0, terminal.read()
    assert re.search(
        f"(?s)identical on both nodes.*upload +{uploader.name} .* hogwild report DIR --upload URL", terminal.read()
    )


def test_a_node_that_enters_a_finished_run_does_not_upload(swarm):
    target = swarm.enter(Target())
    late = swarm.start("node-2", "--join", swarm.start_finished().gossip, *DATA, "--upload", target.url)
    late.assert_ends(0, "event=result ")
    assert target.requests == []


def test_a_node_that_restarts_with_a_finished_run_does_not_upload_it_again(swarm):
    target = swarm.enter(Target())
    for _ in range(2):
        train(swarm, "--upload", target.url, "--state", swarm.directory / "state")
        assert len(target.requests) == len(SENT_FILES)


def test_a_restart_keeps_the_links_and_the_logs_of_the_finished_run(swarm):
    target, out = swarm.enter(Target()), swarm.directory / "out"
    command = ["node", *DATA, "--epochs", 1, "--upload", target.url, "--state", swarm.directory / "state", "--out", out]
    for _ in range(2):
        assert swarm.spawn(*command, "--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0").wait(LIMIT_SECONDS) == 0
        assert f"{target.url}/link/" in (out / "report.json").read_text()
        assert "event=training_started" in (out / "all_logs.txt").read_text()


@pytest.mark.slow
def test_in_a_kubernetes_job_the_uploader_ends_first(swarm):
    target = swarm.enter(Target())
    uploader = swarm.start("pod-0", *DATA, "--epochs", 1, "--expect", 2, "--upload", target.url)
    swarm.start("pod-1", "--join", uploader.gossip, env={"JOB_COMPLETION_INDEX": "1"}).assert_ends(0)
    assert uploader.process.poll() == 0


def test_train_uploads_its_statistics_without_names_from_the_data(tmp_path):
    data = [REPOSITORY / "docs/examples/penguins.csv", "--label", "sex", "--test", "20%"]
    with Target() as target:
        printed = hogwild("train", *data, "--out", tmp_path, "--upload", target.url).stdout
    assert set(target.stored) == set(SENT_FILES) - {"filtered_logs.txt"}
    assert not re.search(rb"penguins|Adelie|female|flipper", b"".join(target.stored.values()))
    assert json.loads((tmp_path / "report.json").read_text())["links"]["report.html"] in printed


def test_a_failed_upload_leaves_train_with_its_exit_code_and_its_report(tmp_path):
    with Target([403]) as target:
        completed = hogwild("train", *DATA, "--epochs", 1, "--out", tmp_path, "--upload", target.url, "--report", "-")
    assert "hogwild train: val_stats.csv was not sent" in completed.stderr
    assert json.loads(completed.stdout)["result"]["digest"]


def test_train_gives_scripts_the_size_and_the_links_of_its_upload(tmp_path):
    outputs = ["--out", tmp_path / "out", "--report", tmp_path / "r.json", "--log-format", "json"]
    with Target() as target:
        printed = hogwild("train", *DATA, "--epochs", 1, *outputs, "--upload", target.url).stdout
    events = [json.loads(line) for line in printed.splitlines()]
    links = {event["file"]: event["url"] for event in events if event["event"] == "link"}
    assert set(links) == set(target.stored)
    assert json.loads((tmp_path / "r.json").read_text())["links"] == links
    (size,) = [event["bytes"] for event in events if event["event"] == "uploading"]
    assert size == pytest.approx(sum(map(len, target.stored.values())), rel=0.05)


def test_a_failed_upload_of_train_is_no_error_event(tmp_path):
    outputs = ["--out", tmp_path, "--report", "-", "--log-format", "json"]
    with Target([403]) as target:
        printed = hogwild("train", *DATA, "--epochs", 1, *outputs, "--upload", target.url).stderr
    events = {event["event"]: event for event in map(json.loads, printed.splitlines())}
    assert "error" not in events
    assert events["upload_failed"]["retry_command"] == f"hogwild report {tmp_path} --upload {target.url}"


@pytest.mark.parametrize("command", [["train"], ["node", *ANY_PORTS]], ids=["train", "node"])
def test_an_upload_that_cannot_begin_is_an_error_in_the_report(command, tmp_path, monkeypatch):
    monkeypatch.setenv("http_proxy", "socks5://127.0.0.1:9")
    hogwild(*command, *DATA, "--epochs", 1, "--out", tmp_path, "--upload", "http://a.invalid")
    assert "proxy" in json.loads((tmp_path / "report.json").read_text())["upload"]["errors"]["report.json"]


def test_a_linked_report_is_printed_but_not_uploaded(tmp_path):
    hogwild("train", *DATA, "--epochs", 1, "--out", tmp_path / "store")
    (tmp_path / "report.json").symlink_to(tmp_path / "store/report.json")
    assert "accuracy" in hogwild("report", tmp_path).stdout
    with Target() as target:
        assert "is a symbolic link" in hogwild("report", tmp_path, "--upload", target.url, code=3).stderr
    assert not target.requests


@pytest.mark.parametrize("status", [501, 505])
def test_a_permanent_server_error_is_not_retried(swarm, status):
    with Target([status] * 2) as target:
        completed = hogwild("train", *DATA, "--epochs", 1, "--out", swarm.directory / "out", "--upload", target.url)
    assert list(map(strip_run_id, target.requests)) == ["val_stats.csv", "train_stats.csv"]
    assert f"responded with {status}" in completed.stderr


@pytest.mark.parametrize("folders", [{""}, {"", "/runs"}, {"", "/runs", "/runs/today"}], ids=len)
def test_missing_folders_are_created(swarm, folders):
    with Target(folders=set(folders), credentials="ann:secret") as target:
        train(swarm, "--upload", target.url.replace("//", "//ann:secret@") + "/runs/today/")
    assert target.folders == {"", "/runs", "/runs/today"}
    assert sorted(target.stored) == SENT_FILES


def test_a_file_that_is_refused_in_an_existing_folder_is_sent_only_once(swarm):
    with Target([403], folders={"", "/runs"}) as target:
        node = train(swarm, "--upload", target.url + "/runs")
    assert len(target.requests) == len(SENT_FILES)
    assert list(node.report()["upload"]["errors"]) == ["val_stats.csv"]
