"""Downloads of the run's data over a link with a long round trip, between simulated hosts (network namespaces)."""

import datetime

import pytest


def logged_at(match):
    """Returns the time of the log line whose timestamp is the first group of `match`."""
    return datetime.datetime.fromisoformat(match[1])


@pytest.mark.timing
def test_30_megabytes_take_less_than_one_and_a_half_seconds_at_a_round_trip_of_30_ms(swarm, lab):
    lab.run("up 2")
    lab.run("delay 1 15ms")
    rows = [
        f"{row % 2} " + " ".join(f"{10 * i + row % 10 + 1}:{(row + i) % 997 + 1}e-3" for i in range(100)) + "\n"
        for row in range(1000)
    ]
    donor = lab.start(1, "--train", swarm.write("train.svm", rows * 38), "--epochs", 1000, "--rate", 1000)
    donor.await_log(" event=training_started ")
    joiner = lab.start(2)
    started = joiner.await_log(r"(\S+) event=fetching_data ")
    fetched = joiner.await_log(r"(\S+) event=data_fetched .*bytes=(\d+)")
    assert int(fetched[2]) >= 30e6
    assert (logged_at(fetched) - logged_at(started)).total_seconds() < 1.5
