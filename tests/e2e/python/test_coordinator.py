"""The decisions of the driver of a distributed fit, as traces of messages."""

from types import SimpleNamespace

import pytest

from hogwild._cluster import messages as m
from hogwild._cluster.coordinator import MAX_FAILED_RUNS, Coordinator

TIMEOUT = 60


class Fit:
    """A coordinator of three shards. The id of a task is its shard and a letter, such as "0a"."""

    def __init__(self):
        self.plan = object()
        self.coordinator = Coordinator(3, lambda _: self.plan, lambda *sent: self._sent.append(sent), TIMEOUT)
        self._sent = []

    def report(self, tasks, event, now=0):
        """Lets each of `tasks` report an event, and returns the commands that follow."""
        for task in tasks.split():
            self.coordinator.handle(m.Report(task, int(task[0]), event, f"w{task}"), now)
        sent, self._sent = self._sent, []
        return sent

    def prepare(self, tasks, n_rows=10):
        return self.report(tasks, m.Summary(SimpleNamespace(n_rows=n_rows))) + self.report(tasks, m.Ready())

    def start_nodes(self, tasks="0a 1a 2a", run=1):
        for task in tasks.split():
            self.report(task, m.Listening(run, f"host-{task}"))

    def start_training(self):
        self.prepare("0a 1a 2a")
        self.start_nodes()
        self.report("0a 1a 2a", m.Training(1))
        return self


def send_all(tasks, command):
    return [(task, command) for task in tasks.split()]


def test_the_others_join_the_first_node_and_two_tasks_send_the_model():
    fit = Fit()
    assert fit.prepare("2a 0a 1a")[3:] == [("0a", m.Start(1, ()))]
    assert fit.report("0a", m.Listening(1, "host")) == send_all("1a 2a", m.Start(1, ("host",)))
    assert fit.report("2a 1a 0a", m.Exited(1)) == send_all("2a 1a", m.SendModel())
    fit.report("1a", m.Model(1, "result"))
    assert fit.coordinator.model.result == "result"


def test_a_task_without_rows_ends_and_is_not_missed():
    fit = Fit()
    fit.report("0a", m.Summary(SimpleNamespace(n_rows=0)))
    commands = fit.prepare("1a 2a")
    assert (commands[0], commands[-1]) == (("0a", m.Close()), ("1a", m.Start(1, ())))
    fit.report("1a 2a", m.Heartbeat(), now=1000)
    fit.coordinator.check_timeout(1000)
    assert fit.report("0b", m.Heartbeat()) == [("0b", m.Close())]


def test_a_replacement_joins_the_run_and_the_lost_task_is_ignored():
    fit = Fit().start_training()
    assert fit.prepare("0b") == [
        ("0a", m.Close(is_replaced=True)),
        ("0b", m.Prepare(fit.plan)),
        ("0b", m.Start(1, ("host-1a", "host-2a"))),
    ]
    assert fit.report("0a", m.Exited(1)) == []


def test_a_run_starts_again_if_a_task_is_lost_before_training():
    fit = Fit()
    fit.prepare("0a 1a 2a")
    fit.start_nodes()
    assert fit.report("1b", m.Heartbeat()) == [("1a", m.Close(is_replaced=True)), *send_all("0a 2a", m.Abort())]
    assert fit.prepare("1b")[-1] == ("0a", m.Start(2, ()))


def test_a_run_starts_again_if_all_its_nodes_are_lost():
    fit = Fit().start_training()
    fit.prepare("0b 1b")
    assert fit.prepare("2b")[-1] == ("0b", m.Start(2, ()))


def test_a_run_starts_again_if_a_replacement_is_not_ready_in_time():
    fit = Fit().start_training()
    fit.report("2b", m.Heartbeat())
    assert fit.report("0a", m.Exited(1, RuntimeError())) == send_all("0a 1a", m.Abort())
    assert fit.prepare("2b")[-1] == ("0a", m.Start(2, ()))


def test_another_task_sends_the_model_if_a_sender_is_lost():
    fit = Fit().start_training()
    fit.report("0a 1a 2a", m.Exited(1))
    assert fit.report("0b", m.Heartbeat()) == [("0a", m.Close(is_replaced=True)), ("2a", m.SendModel())]


def test_the_error_of_a_node_ends_the_fit_unless_its_run_has_lost_a_task():
    error = ValueError("invalid rows")
    fit = Fit().start_training()
    fit.prepare("0b")
    assert fit.report("0b", m.Exited(1, error))[-1] == ("0b", m.Start(2, ()))
    with pytest.raises(ValueError, match=r"invalid rows \(on the worker w0b\)"):
        fit.report("0b", m.Exited(2, error))


def test_a_node_that_is_always_killed_ends_the_fit():
    fit = Fit().start_training()
    for run in range(1, MAX_FAILED_RUNS):
        assert fit.report("0a", m.Exited(run, RuntimeError(), was_killed=True))[-1] == ("0a", m.Start(run + 1, ()))
    with pytest.raises(RuntimeError, match="lack of memory"):
        fit.report("0a", m.Exited(MAX_FAILED_RUNS, RuntimeError(), was_killed=True))


def test_repeated_tasks_do_not_use_up_the_runs():
    fit = Fit()
    fit.prepare("0a 1a 2a")
    for run in range(2, 2 * MAX_FAILED_RUNS):
        assert fit.prepare(f"1-{run}")[-1] == ("0a", m.Start(run, ()))


def test_the_timeout_for_slots_counts_from_the_first_task():
    fit = Fit()
    fit.coordinator.check_timeout(1000)
    fit.report("0a", m.Heartbeat(), now=1000)
    fit.report("0a 1a", m.Heartbeat(), now=1000 + TIMEOUT)
    fit.coordinator.check_timeout(1000 + TIMEOUT)
    with pytest.raises(TimeoutError, match="only 2 of 3"):
        fit.coordinator.check_timeout(1001 + TIMEOUT)


def test_a_silent_task_is_reported_once_and_then_ends_the_fit(caplog):
    fit = Fit().start_training()
    fit.report("0a 2a", m.Heartbeat(), now=TIMEOUT)
    fit.coordinator.check_timeout(TIMEOUT - 1)
    fit.coordinator.check_timeout(TIMEOUT)
    assert caplog.messages == ["shard 2 is missing; waiting up to 60 s for it"]
    with pytest.raises(TimeoutError, match="w1a with shard 2 of 3 is lost"):
        fit.coordinator.check_timeout(TIMEOUT + 1)
