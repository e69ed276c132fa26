"""Decides what each task of a fit does next."""

import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from . import messages
from .messages import Command, Report

if TYPE_CHECKING:
    from .plan import Plan
    from .summary import ShardSummary

logger = logging.getLogger("hogwild")

# Runs that are abandoned for a repeated task do not count, because the engine limits its repetitions.
MAX_FAILED_RUNS = 5
# The user hears of a missing shard after this time.
_NOTICE_AFTER_S = 10
# Two tasks send the model, so that the fit does not depend on one worker at its very end.
_MODEL_SENDERS = 2


@dataclass
class _Node:
    """The state of one node in the current run."""

    address: str | None = None
    has_entered_run: bool = False
    has_model: bool = False
    is_sending_model: bool = False


@dataclass
class _Task:
    """The latest task of a shard."""

    id: str
    worker: str
    last_seen: float
    summary: ShardSummary | None = None
    is_ready: bool = False
    is_reported_missing: bool = False
    node: _Node | None = None

    def locate(self, error: Exception) -> Exception:
        """Return `error` with the name of the worker."""
        return type(error)(f"{error} (on the worker {self.worker})")


class Coordinator:
    """Leads the tasks through runs, until a run has trained on all shards. It does no I/O and reads no clock.

    A task counts as lost when another task reports for its shard. Silence only starts the timeout, so a worker that
    is merely busy does no harm.

    Parameters
    ----------
    shard_count : int
        Number of shards.
    make_plan : callable
        Returns the plan for the summaries of all shards that have rows.
    send : callable
        Sends a command to the task with the given id.
    timeout : float
        Seconds for which a shard may be without a task. The time counts from the start of the first task, because
        the engine may have other work to do before that.

    Attributes
    ----------
    plan : Plan or None
        Set when all shards have been summarized.
    summaries : list of ShardSummary
        The summaries that the plan was made from.
    model : messages.Model or None
        Set when the fit is complete.
    """

    def __init__(
        self,
        shard_count: int,
        make_plan: Callable[[list[ShardSummary]], Plan],
        send: Callable[[str, Command], None],
        timeout: float,
    ) -> None:
        self.plan: Plan | None = None
        self.summaries: list[ShardSummary] = []
        self.model: messages.Model | None = None

        self._shard_count = shard_count
        self._make_plan = make_plan
        self._send = send
        self._timeout = timeout

        self._tasks: dict[int, _Task] = {}  # by shard
        self._empty_shards: set[int] = set()
        self._dismissed_ids: set[str] = set()
        self._first_report_at: float | None = None
        self._has_reported_slots = False

        self._run = 0  # the number of the latest run, from 1
        self._failed_runs = 0
        self._has_run_begun = False
        self._has_run_lost_task = False

    def handle(self, report: Report, now: float) -> None:
        """Process a task's report, and send the resulting commands.

        Raises
        ------
        Exception
            The error of a task or a node, if another run would repeat it. RuntimeError after `MAX_FAILED_RUNS` runs.
        """
        if report.task in self._dismissed_ids:
            return
        if report.shard in self._empty_shards:
            self._dismiss(report.task)
            return

        if self._first_report_at is None:
            self._first_report_at = now
        task = self._tasks.get(report.shard)
        if task is None or task.id != report.task:
            task = self._add_task(report, now)
        task.last_seen, task.is_reported_missing = now, False

        self._handle_event(task, report.event)
        self._advance()

    def check_timeout(self, now: float) -> None:
        """Raise a TimeoutError if a shard has been without a task for too long. Log a warning before that."""
        if self._first_report_at is None:
            return
        self._check_silent_tasks(now)
        if not self._have_all_started():
            self._check_unstarted_tasks(waited_s=now - self._first_report_at)

    def _check_silent_tasks(self, now: float) -> None:
        """Warn once about each unresponsive task, and raise a TimeoutError if it does not recover in time."""
        for shard, task in self._tasks.items():
            if now - task.last_seen > self._timeout:
                raise TimeoutError(
                    f"the worker {task.worker} with shard {shard + 1} of {self._shard_count} is lost, and its task has "
                    f"not started again within {self._timeout:g} s; replace the worker, or increase timeout"
                )
            if now - task.last_seen > _NOTICE_AFTER_S and not task.is_reported_missing:
                task.is_reported_missing = True
                logger.warning("shard %d is missing; waiting up to %g s for it", shard + 1, self._timeout)

    def _check_unstarted_tasks(self, waited_s: float) -> None:
        """Warn once that some tasks have not started, and raise a TimeoutError after the timeout."""
        started = f"only {len(self._tasks)} of {self._shard_count} training tasks have started"
        if waited_s > self._timeout:
            raise TimeoutError(
                f"{started} within {self._timeout:g} s, but all must run at the same time; the cluster has too few "
                "free slots, so use fewer workers for the fit, or increase timeout"
            )
        if waited_s > _NOTICE_AFTER_S and not self._has_reported_slots:
            self._has_reported_slots = True
            logger.warning("%s; waiting up to %g s for free slots", started, self._timeout)

    def _have_all_started(self) -> bool:
        return len(self._tasks) + len(self._empty_shards) == self._shard_count

    def _dismiss(self, task_id: str, is_replaced: bool = False) -> None:
        """Ask a task to exit, and ignore any later reports from it."""
        self._dismissed_ids.add(task_id)
        self._send(task_id, messages.Close(is_replaced))

    def _add_task(self, report: Report, now: float) -> _Task:
        """Register the first task of a shard, or the replacement of a lost task."""
        previous = self._tasks.get(report.shard)
        self._tasks[report.shard] = task = _Task(report.task, report.worker, now)
        if previous is not None:
            loss = f"shard {report.shard + 1} on the worker {previous.worker} was lost"
            logger.warning("%s, and its task has started again", loss)
            self._dismiss(previous.id, is_replaced=True)
            self._has_run_lost_task = True
            if self._has_run_begun and not self._can_run_continue():
                self._abandon_run(loss)
        return task

    def _can_run_continue(self) -> bool:
        """Return True if a node still holds the state of the run, which pauses until all shards are back."""
        return any(node.has_model or node.has_entered_run for node in self._list_nodes())

    def _handle_event(self, task: _Task, event: messages.Event) -> None:
        """Record what `event` says about `task` or its node. Raise the error of an event that ends the fit."""
        match event:
            case messages.Failed(error):
                raise task.locate(error)
            case messages.Summary(summary):
                task.summary = summary
                if self.plan is not None:
                    self._send(task.id, messages.Prepare(self.plan))
            case messages.Ready():
                task.is_ready = True
            case messages.Heartbeat() | messages.Progress() | messages.Notice() | messages.Closed():
                pass

            # The remaining events come from a node, and carry the number of its run.
            case _ if task.node is None or event.run != self._run:
                pass  # from an abandoned run
            case messages.Listening(address=address):
                task.node.address = address
            case messages.Training():
                task.node.has_entered_run = True
            case messages.Exited(error=None):
                task.node.has_model = True
            case messages.Exited() if not any(node.has_model for node in self._list_nodes()):
                # The failure of a node matters only as long as no other node has finished.
                self._fail_run(task.locate(event.error), event.was_killed)
            case messages.Model():
                self.model = event

    def _list_nodes(self) -> list[_Node]:
        return [task.node for task in self._tasks.values() if task.node is not None]

    def _fail_run(self, error: Exception, was_killed: bool) -> None:
        """Abandon the run after a node's `error`, or raise the error if another run would fail in the same way.

        Another run may succeed if the node was killed, or if a task was lost: the repeated task may have brought
        different rows, which the old run refuses.
        """
        if not (was_killed or self._has_run_lost_task):
            raise error

        reason = f"a node was killed, possibly for lack of memory: {error}" if was_killed else str(error)
        self._failed_runs += 1
        if self._failed_runs == MAX_FAILED_RUNS:
            raise RuntimeError(f"training has failed {MAX_FAILED_RUNS} times; last failure: {reason}")
        self._abandon_run(reason)

    def _abandon_run(self, reason: str) -> None:
        """Stop all nodes. Their tasks keep their rows, so that _advance() can begin another run."""
        logger.warning("%s; training starts again when all shards are ready", reason)
        self._has_run_begun = False
        for task in self._tasks.values():
            if task.node is not None:
                task.node = None
                self._send(task.id, messages.Abort())

    def _advance(self) -> None:
        """Send the commands whose preconditions now hold."""
        if not self._have_all_started():
            return
        tasks = [task for _, task in sorted(self._tasks.items())]

        # The plan needs the summaries of all shards.
        if self.plan is None:
            if all(task.summary is not None for task in tasks):
                self._prepare_tasks()
            return

        # When all tasks have written their rows, a run begins with a single node.
        if not self._has_run_begun:
            if all(task.is_ready for task in tasks):
                self._run += 1
                self._has_run_begun = True
                self._has_run_lost_task = False
                self._start_node(tasks[0], seeds=())
            return

        finished = [task for task in tasks if task.node is not None and task.node.has_model]
        if finished:
            self._request_model(finished)
            return

        # The other nodes, including the nodes of retried tasks, start as soon as there is an address to join.
        seeds = tuple(node.address for node in self._list_nodes() if node.address is not None)
        if seeds:
            for task in tasks:
                if task.is_ready and task.node is None:
                    self._start_node(task, seeds)

    def _prepare_tasks(self) -> None:
        """Make the plan and send it. Tasks without rows end, which frees their slots."""
        self._empty_shards = {shard for shard, task in self._tasks.items() if task.summary.n_rows == 0}
        for shard in self._empty_shards:
            self._dismiss(self._tasks.pop(shard).id)

        self.summaries = [task.summary for _, task in sorted(self._tasks.items())]
        self.plan = self._make_plan(self.summaries)
        for task in self._tasks.values():
            self._send(task.id, messages.Prepare(self.plan))

    def _start_node(self, task: _Task, seeds: tuple[str, ...]) -> None:
        task.node = _Node()
        self._send(task.id, messages.Start(self._run, seeds))

    def _request_model(self, finished: list[_Task]) -> None:
        """Ask `finished` tasks for the model, until `_MODEL_SENDERS` of them are sending it."""
        idle = [task for task in finished if not task.node.is_sending_model]
        sender_count = len(finished) - len(idle)
        for task in idle[: _MODEL_SENDERS - sender_count]:
            task.node.is_sending_model = True
            self._send(task.id, messages.SendModel())
