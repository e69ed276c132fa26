"""The messages between the driver and its tasks, and the links that carry them."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from .._training import TrainingResult
    from .plan import Plan
    from .summary import ShardSummary

HEARTBEAT_INTERVAL_S = 0.5


@dataclass(frozen=True)
class Heartbeat:
    """The task is alive."""


@dataclass(frozen=True)
class Summary:
    """The task has read its partitions."""

    summary: ShardSummary


@dataclass(frozen=True)
class Ready:
    """The task has written its rows to a file, and can start a node."""


@dataclass(frozen=True)
class Listening:
    """The task's node accepts other nodes at `address`."""

    run: int
    address: str


@dataclass(frozen=True)
class Training:
    """The task's node has entered the run."""

    run: int


@dataclass(frozen=True)
class Progress:
    """A line for the user, with ``verbose``."""

    line: str


@dataclass(frozen=True)
class Notice:
    """A warning of the task's node."""

    message: str
    is_about_data: bool  # or else about the cluster


@dataclass(frozen=True)
class Exited:
    """The task's node has ended."""

    run: int
    error: Exception | None = None
    was_killed: bool = False  # by a signal


@dataclass(frozen=True)
class Model:
    """The result of the task's node."""

    run: int
    result: TrainingResult


@dataclass(frozen=True)
class Failed:
    """The task cannot use its rows, or cannot start the program. Repeating the task would not help."""

    error: Exception


@dataclass(frozen=True)
class Closed:
    """The task has stopped its node and removed its files."""


type Event = Heartbeat | Summary | Ready | Listening | Training | Progress | Notice | Exited | Model | Failed | Closed


@dataclass(frozen=True)
class Report:
    """An event and its sender. A task that the engine repeats has the same `shard`, and a new `task` id."""

    task: str
    shard: int
    event: Event
    worker: str = ""  # its name for the user


@dataclass(frozen=True)
class Prepare:
    """Write the rows to a file, as the plan says."""

    plan: Plan


@dataclass(frozen=True)
class Start:
    """Start a node that joins the nodes at `seeds`. The first node of a run has no seeds."""

    run: int
    seeds: tuple[str, ...]


@dataclass(frozen=True)
class Abort:
    """Stop the node, but keep the rows for another run."""


@dataclass(frozen=True)
class SendModel:
    """Send the model of the node that has ended."""


@dataclass(frozen=True)
class Close:
    """Stop the node, and end the task."""

    is_replaced: bool = False  # the shard is still needed, and another task has it now


type Command = Prepare | Start | Abort | SendModel | Close


class TaskLink(Protocol):
    """A task's connection to the driver. It delivers messages in order. Two threads may use it concurrently."""

    def send(self, report: Report) -> None:
        """Send a report. It is dropped if the driver is gone."""

    def receive(self) -> list[Command]:
        """Return the commands that have arrived, after a short wait at most. Return `Close` if the driver is gone."""


class DriverLink(Protocol):
    """The driver's connection to all tasks. It delivers the messages of each task in order."""

    def send(self, task: str, command: Command) -> None:
        """Send a command to a task that has sent a report. It is dropped if the task is gone."""

    def receive(self) -> list[Report]:
        """Return all reports that have arrived, after a short wait at most."""
