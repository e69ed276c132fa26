"""The runs of released versions resume with their progress, as docs/reference/compatibility.md promises.

If a test fails, fix the program. Never regenerate the files in checkpoints/; see make_files.py.
"""

import pytest
from checkpointed_runs import compute_updated_loss, list_passes, list_resumed_updates, resume, score
from stored_files import ROOT, close_to, for_each, read_json

from support.model_file import read_model


def assert_run_resumes(swarm, path):
    """Resumes the run of the record at `path`, checks its progress and its result, and returns its nodes."""
    record = read_json(path)
    nodes = resume(swarm, record, path)
    report, expected = nodes[0].report(), record["result"]
    assert {node.report()["run"]["id"] for node in nodes} == {record["run"]}
    assert {node.digest() for node in nodes} == {report["result"]["digest"]}
    assert report["result"]["outcome"] == "complete"

    # The checkpoints of two nodes differ slightly, and either node may be the one that resumes.
    tolerance = 0.3 if len(nodes) > 1 and record["stage"] == "sgd" else 0
    assert max(list_resumed_updates(nodes)) == pytest.approx(max(record["resumed_updates"]), rel=tolerance)
    if tolerance:  # By how much two nodes overshoot the end of SGD depends on their timing.
        assert report["result"]["updates"] > max(list_resumed_updates(nodes))
    else:
        assert report["result"]["updates"] == expected["updates"]
    assert report["result"]["test_loss"] < 1.02 * expected["test_loss"]

    model = nodes[0].out / "model.bin"
    if record["stage"] == "finished":
        assert score(model, record) == close_to(record["scores"])
    else:
        # Training may improve, so the limit is wide.
        assert score(model, record) == pytest.approx(record["scores"], rel=0.05, abs=0.1)

    assert bool(read_model(model)["state"]) == bool(expected["exact_passes"])
    # The rule for updates differs between the versions, which have all recorded this run.
    records = [read_json(each) for each in ROOT.glob(f"checkpoints/*/{path.name}")]
    assert compute_updated_loss(model, record) < 1.05 * max(each["updated_loss"] for each in records)
    return nodes


@for_each("path", "checkpoints/*/*-sgd.json", quick=["ca059aef-only-table-sgd", "27793c8b-svm-async-sgd"])
def test_a_run_that_crashed_during_sgd_continues_from_its_updates(swarm, path):
    nodes = assert_run_resumes(swarm, path)
    assert min(list_resumed_updates(nodes)) > 1000


@for_each("path", "checkpoints/*/*-exact.json", quick=["ca059aef-shard-table-exact", "27793c8b-init-table-exact"])
def test_a_run_that_was_stopped_during_the_exact_passes_continues_from_its_pass(swarm, path):
    nodes = assert_run_resumes(swarm, path)
    # Two nodes may have saved different passes.
    assert list_passes(nodes)[0] >= (read_json(path)["first_pass"] if len(nodes) == 1 else 2)


@for_each("path", "checkpoints/*/*-finished.json", quick=["ca059aef-curves-finished"])
def test_a_finished_run_returns_its_model_without_training(swarm, path):
    nodes = assert_run_resumes(swarm, path)
    assert list_passes(nodes) == []
    assert nodes[0].report()["result"]["exact_passes"] == read_json(path)["result"]["exact_passes"]


def test_the_current_format_has_stored_checkpoints(swarm):
    """If this fails after a change of the format, run make_files.py."""
    swarm.start("a", "synth:rcv1?n=200", "--state", swarm.directory / "state").assert_ends(0)
    first_line = (swarm.directory / "state/checkpoint").read_bytes().partition(b"\n")[0]
    assert first_line in {path.read_bytes().partition(b"\n")[0] for path in ROOT.glob("checkpoints/*/*.1")}
