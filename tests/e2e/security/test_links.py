"""A symbolic link in --out is not followed when a file is served, uploaded or archived."""

import json

import pytest

from support import ANY_PORTS, DATA, ENDLESS, FILES, LIMIT_SECONDS, hogwild
from support.upload_server import Target

SECRET = "the content of a private file"


@pytest.fixture
def private(swarm):
    """A directory that looks like the results of another run."""
    (swarm.directory / "private").mkdir()
    for name in FILES:
        swarm.write(f"private/{name}", json.dumps({"node": {"name": SECRET}}))
    return swarm.directory / "private"


def replace_by_link(path, target):
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def assert_untouched(private):
    assert sorted(path.name for path in private.iterdir()) == FILES
    assert all(SECRET.encode() in path.read_bytes() for path in private.iterdir())


def test_a_link_is_neither_listed_nor_served(swarm, private):
    node = swarm.start_finished()
    for name in FILES:
        assert node.request(f"/v1/report/{name}")[0] == 200
        replace_by_link(node.out / name, private / name)
        assert node.request(f"/v1/report/{name}", headers=node.authorization())[0] == 404
    assert node.json("/v1/report")["files"] == []


def test_a_link_that_appears_during_the_upload_is_not_sent(swarm, private):
    target = swarm.enter(Target(["stall"]))
    node = swarm.start("node", *DATA, *ENDLESS, "--upload", target.url)
    node.await_training()
    node.stop_run()
    assert target.stalled.wait(LIMIT_SECONDS)
    replace_by_link(node.out / "train_stats.csv", private / "train_stats.csv")
    target.released.set()
    node.assert_ends()
    assert list(node.report()["upload"]["errors"]) == ["train_stats.csv"]
    assert not any(SECRET.encode() in content for content in target.stored.values())


def test_the_report_command_uploads_nothing_through_a_link(swarm, private):
    target = swarm.enter(Target())
    out = swarm.directory / "out"
    out.mkdir()
    for link, destination in [("node-1", private), ("report.json", private / "report.json")]:
        (out / link).symlink_to(destination)
        hogwild("report", out, "--upload", target.url, code=3)
    assert target.requests == []


@pytest.mark.parametrize("link", ["earlier", "earlier/incomplete"])
def test_an_earlier_run_is_archived_beside_a_link_and_not_through_it(swarm, private, link):
    out = swarm.directory / "out"
    (out / link).parent.mkdir(parents=True)
    (out / link).symlink_to(private)
    (out / "val_stats.csv").symlink_to(private / "val_stats.csv")
    (out / "model.bin").write_text("planted")
    (out / "report.json").write_text(json.dumps({"result": {"outcome": "incomplete" if "/" in link else "complete"}}))
    hogwild("train", *DATA, "--epochs", 1, "--out", out)
    assert_untouched(private)
    assert (out / link / "model.bin").read_text() == "planted"


@pytest.mark.parametrize(
    "command", [["local", 1, "--first-port", 0], ["node", "--name", "node-1", *ANY_PORTS]], ids=str
)
def test_a_node_does_not_write_through_a_link_in_place_of_its_default_directory(swarm, private, command):
    out = swarm.directory / "hogwild-out"
    out.mkdir()
    (out / "node-1").symlink_to(private)
    hogwild(*command, *DATA, "--epochs", 1, cwd=swarm.directory)
    assert_untouched(private)
    assert (out / "node-1/model.bin").exists()
