"""A complete run of SGD alone has trained on every row. tests/sim/rows_sim_test.cpp has more cases."""

import pytest

from support import hogwild

ROWS = 6000


@pytest.mark.extended(except_for=["async"])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_one_epoch_has_every_row_although_two_nodes_join(swarm, mode):
    # Each row has a feature of its own, so a weight of 0 shows a row that was never trained on.
    rows = swarm.write("rows.svm", [f"{row % 2} {row}:1\n" for row in range(1, ROWS + 1)])
    job = ["--train", rows, "--solver", "sgd", "--epochs", 1, "--bias=false", "--mode", mode, "--threads", 2]
    first = swarm.start("a", *job, "--rate", 1500)
    first.await_training()
    for name in "bc":
        swarm.launch(name, "--join", first.gossip, "--threads", 2)

    first.assert_ends()
    info = hogwild("info", first.out / "model.bin").stdout
    assert f" {ROWS} nonzero" in info
