"""The encrypted connection between Spark's driver and its tasks."""

import socket
from contextlib import closing
from dataclasses import replace

import pytest

from hogwild._cluster import messages
from support import wait_until

pytestmark = pytest.mark.engines

REPORT = messages.Report("task", 0, messages.Progress("secret"))


@pytest.fixture
def links():
    pytest.importorskip("cryptography")
    return pytest.importorskip("hogwild._cluster.socket_link")


def test_only_a_task_with_the_key_is_heard_and_it_ends_with_the_driver(links):
    with closing(links.SocketDriverLink("127.0.0.1", "127.0.0.1")) as driver:
        with closing(links.SocketTaskLink(replace(driver.endpoint, key=bytes(32)))) as stranger:
            stranger.send(REPORT)
            assert wait_until(stranger.receive, "the driver hangs up") == [messages.Close()]
        assert driver.receive() == []

        task = links.SocketTaskLink(driver.endpoint)
        task.send(REPORT)
        assert wait_until(driver.receive, "the report arrives") == [REPORT]
        driver.send("task", messages.Abort())
        assert wait_until(task.receive, "the command arrives") == [messages.Abort()]
    with closing(task):
        assert wait_until(task.receive, "the task notices") == [messages.Close()]


def test_reports_are_encrypted(links):
    with socket.create_server(("127.0.0.1", 0)) as server:
        with closing(links.SocketTaskLink(links.Endpoint(*server.getsockname(), bytes(32)))) as task:
            task.send(REPORT)
        with server.accept()[0] as connection, connection.makefile("rb") as stream:
            traffic = stream.read()
    assert len(traffic) > 50
    assert b"secret" not in traffic
