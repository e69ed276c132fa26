"""A node that joins without data fetches it from other members, and then trains."""

from support import ENDLESS, SIGKILL, SIGTERM, synthetic_rows, wait_until


def start_donors(swarm, count, *arguments):
    """Starts nodes that train on text files."""
    data = [
        "--train",
        swarm.write("train.svm", synthetic_rows(1500)),
        "--test",
        swarm.write("test.svm", synthetic_rows(500, "test")),
    ]
    return swarm.start_swarm(count, *ENDLESS, *arguments, data=data)


def join(swarm, donor, *arguments):
    return swarm.start("joiner", "--join", donor.gossip, "--log-level", 2, "--rate", 4000, *arguments)


def finish(swarm, *nodes):
    """Stops the run once the last node is training, and checks that all nodes have the same model."""
    nodes[-1].await_own_updates()
    nodes[0].await_updates(1500)
    nodes[0].stop_run()
    return swarm.assert_same_result(nodes, accuracy=0.5)


def test_a_joiner_becomes_ready_after_fetching_the_data_even_if_a_donor_dies(swarm):
    donors = start_donors(swarm, 2, "--bandwidth", "20Mbit")
    joiner = join(swarm, donors[0])
    joiner.await_log("event=fetching_data")
    donors[1].signal(SIGKILL)
    wait_until(lambda: joiner.request("/readyz")[0] != 503, "the joiner is ready")
    assert "event=data_fetched" in joiner.text("/v1/logs?level=2&limit=10000")
    joiner.text("/readyz")
    finish(swarm, donors[0], joiner)


def test_test_rows_of_a_class_unseen_in_training_are_transferred(swarm):
    train = swarm.write("train.svm", [f"{i % 3} {i % 3 + 1}:1 {i % 7 + 4}:0.5\n" for i in range(4000)])
    donor = swarm.start(
        "donor", "--train", train, "--test", swarm.write("test.svm", "0 1:1\n1 2:1\n2 3:1\n9 1:1\n9 2:1\n"), *ENDLESS
    )
    joiner = join(swarm, donor)
    finish(swarm, donor, joiner)
    metrics = joiner.report()["result"]["metrics"]
    assert (metrics["balanced_accuracy"], metrics["majority_accuracy"]) == (0.75, 0.4)


def test_a_joiner_takes_over_evaluation_when_its_donor_dies(swarm):
    (donor,) = start_donors(swarm, 1, "--loss-interval", "200ms")
    joiner = join(swarm, donor)
    joiner.await_own_updates()
    donor.signal(SIGKILL)
    joiner.await_status(lambda s: s["cluster"]["coordinator"]["name"] == "joiner", "the joiner is the coordinator")
    finish(swarm, joiner)


def test_a_joiner_with_only_test_data_must_match_the_test_data_of_the_run(swarm):
    (donor,) = start_donors(swarm, 1)
    donor.await_training()
    other = join(swarm, donor, "--test", swarm.directory / "train.svm")
    other.assert_ends(4, "the test data has fingerprint [0-9a-f]{16} here and [0-9a-f]{16} in the run")
    finish(swarm, donor, join(swarm, donor, "--test", swarm.directory / "test.svm"))


def test_a_joiner_with_its_own_training_rows_keeps_the_test_rows_when_their_node_dies(swarm):
    (donor,) = start_donors(swarm, 1)
    joiner = join(swarm, donor, "--train", swarm.directory / "train.svm")
    joiner.await_log("event=data_fetched")
    joiner.await_own_updates()
    donor.signal(SIGKILL)
    assert finish(swarm, joiner)["result"]["test_loss"] > 0


def test_fetched_data_is_kept_in_the_state_directory_for_the_next_start(swarm):
    (donor,) = start_donors(swarm, 1)
    state = swarm.directory / "state"
    for is_first in [True, False]:
        joiner = join(swarm, donor, "--state", state)
        joiner.await_own_updates()
        joiner.signal(SIGTERM)
        joiner.assert_ends(143)
        assert ("event=fetching_data" in joiner.log) == is_first
    test, train = sorted(state.glob("*.hwd"))

    # The owner of the directory could plant a symlink in it. The node must not follow the link.
    link_target, trap = swarm.write("precious", "mine"), swarm.directory / "trap"
    trap.mkdir()
    for path in [test, train]:
        (trap / f"{path.name}.partial").symlink_to(link_target)
    trapped = swarm.launch("trapped", "--join", donor.gossip, "--state", trap, "--log-level", 2)
    trapped.await_log("cannot open")
    assert link_target.read_text() == "mine"
    trapped.signal(SIGTERM)
    trapped.end()

    content = bytearray(train.read_bytes())
    content[len(content) // 2] ^= 1
    train.write_bytes(content)
    joiner = join(swarm, donor, "--state", state)
    joiner.await_log("event=stored_data_unusable")
    finish(swarm, donor, joiner)
