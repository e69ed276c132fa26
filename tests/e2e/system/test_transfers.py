"""Downloads of the run's data over links with a long round trip or a low rate, between simulated hosts (network namespaces)."""

import datetime

import pytest

from support import SGD


def logged_at(match):
    """Returns the time of the log line whose timestamp is the first group of `match`."""
    return datetime.datetime.fromisoformat(match[1])


def start_donor(swarm, lab, megabytes, *arguments):
    """Starts a slow run on host 1, whose rows take at least `megabytes` in a download."""
    rows = [
        f"{row % 2} " + " ".join(f"{10 * i + row % 10 + 1}:{(row + i) % 997 + 1}e-3" for i in range(100)) + "\n"
        for row in range(1260)
    ]
    data = ["--train", swarm.write("train.svm", rows * megabytes)]
    lab.start(1, *data, *SGD, "--epochs", 1000, "--rate", 100, *arguments).await_log(" event=training_started ")


def await_download(joiner):
    """Waits until a node has fetched the rows, and returns the rate of the download in Mbit/s."""
    started = joiner.await_log(r"(\S+) level=\w+ event=fetching_data ")
    fetched = joiner.await_log(r"(\S+) level=\w+ event=data_fetched .*bytes=(\d+)")
    return 8e-6 * int(fetched[2]) / (logged_at(fetched) - logged_at(started)).total_seconds()


@pytest.mark.timing
def test_30_megabytes_take_less_than_one_and_a_half_seconds_at_a_round_trip_of_30_ms(swarm, lab):
    lab.run("up 2")
    lab.run("delay 1 15ms")
    start_donor(swarm, lab, 30)
    assert await_download(lab.start(2)) > 8 * 30 / 1.5


@pytest.mark.timing
def test_a_download_has_no_limit_by_default(swarm, lab):
    lab.run("up 2")
    # The lab turns segmentation offload off. The kernel's work per packet would then limit the rate.
    lab.run("exec 1 ip link set eth0 gso_max_segs 65535")
    start_donor(swarm, lab, 100)
    assert await_download(lab.start(2)) > 700


@pytest.mark.timing
def test_a_download_uses_the_given_bandwidth(swarm, lab):
    lab.run("up 2")
    start_donor(swarm, lab, 10, "--bandwidth", "20Mbit")
    assert 16 < await_download(lab.start(2)) < 22


@pytest.mark.parametrize("queue", ["20ms", "10s"])
def test_downloads_that_fill_a_link_cause_no_false_death(swarm, lab, queue):
    lab.run("up 5")
    lab.run("delay 1 1ms")  # Without this relay, the sender's kernel sees the queue, and keeps it short.
    lab.run(f"rate 1 10mbit {queue}")
    # Unlike BBR, Reno fills any queue, and every kernel has it.
    lab.run("exec 1 sh -c 'echo reno >/proc/sys/net/ipv4/tcp_congestion_control'")
    start_donor(swarm, lab, 10)
    joiners = [lab.start(host) for host in (2, 3, 4, 5)]
    for joiner in joiners:
        joiner.await_log(" event=training_started ")
    for node in lab.nodes.values():
        assert " event=member_failed " not in node.log, node.log
