"""Whatever the options accept reaches a joiner, and fits into the files of a run."""

import pytest

from support import hogwild

CLASSES = range(1300)
LARGEST = 2**64 - 1
OPTIONS = {
    "many classes": [
        "--labels=" + ",".join(map(str, CLASSES)),
        "--class-weight=" + ",".join(f"{label}=1.25" for label in CLASSES),
    ],
    "large": [
        "--labels=-16777215,0,1,16777215",
        "--class-weight=0=1e6",
        *(f"--{name}=1e6" for name in ["lambda", "l1"]),
        *(f"--{name}={LARGEST}" for name in ["seed", "updates"]),
        *(f"--{name}-interval={LARGEST}i" for name in ["loss", "broadcast"]),
        "--max-time=8760h",
        "--rate=1e12",
    ],
    "small": ["--class-weight=0=1e-44", "--lambda=5e-324", "--l1=5e-324", "--broadcast-interval=1i"],
}


@pytest.fixture
def rows(swarm):
    return swarm.write("rows.svm", (f"{row % 2} {row % 10 + 1}:1\n" for row in range(500)))


@pytest.mark.extended(except_for=["large-async", "large-sync", "small-async", "small-sync"])
@pytest.mark.parametrize("mode", ["async", "sync"])
@pytest.mark.parametrize("case", OPTIONS)
def test_a_joiner_gets_the_model_of_a_job_with_extreme_options(swarm, rows, case, mode):
    job = ["--train", rows, "--epochs", 1, "--expect", 2, "--mode", mode, *OPTIONS[case]]
    first = swarm.start("a" * 63, *job, "--state", swarm.directory / "state")
    joiner = swarm.start("b" * 63, "--join", first.gossip)
    swarm.assert_same_result([first, joiner], accuracy=None)
    for event in ["invalid_object", "checkpoint_failed"]:
        assert event not in first.log + joiner.log
    hogwild("predict", joiner.out / "model.bin", rows)


def test_a_label_that_no_model_file_can_hold_is_refused(rows):
    assert "16777215" in hogwild("train", rows, "--labels", "0,1,16777216", code=2).stderr
