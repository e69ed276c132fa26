"""Fits the cost model of docs/experiments.md to the runs on 1 to 8 nodes, and predicts other runs."""

import statistics
from typing import NamedTuple

import numpy as np
from scipy.optimize import nnls

from .plan import MACHINES, NODE_COUNTS, Run
from .store import Store


class Job(NamedTuple):
    """The inputs of the model. It does not predict the numbers of updates and passes."""

    machines: int
    rows: float
    updates: float
    passes: int
    weights: int
    cores: float
    megabits: float | None

    @classmethod
    def from_result(cls, result: dict) -> "Job":
        sizes = [result[name] for name in ("rows", "updates", "passes", "weights")]
        return cls(result["run"].machines, *sizes, result["setup"]["cores"], result["run"].megabits)

    @property
    def summed_weights(self) -> int:
        """The number of weights that the coordinator exchanges with all members in all passes."""
        return self.passes * self.weights * (self.machines - 1)

    @property
    def paired_weights(self) -> int:
        """The number of weights times the number of pairs of a sender and a receiver."""
        return self.weights * self.machines * (self.machines - 1)

    def list_terms(self) -> np.ndarray:
        """Return the divided term and the serial term (columns) of reading, SGD and the exact passes (rows)."""
        divided = np.array([self.rows, self.updates, self.passes * self.rows]) / (self.machines * self.cores)
        serial = np.array([1, self.machines - 1, self.passes * self.machines]) / min(self.cores, 1)
        return np.column_stack([divided, serial])


def count_sent_bytes(result: dict) -> float:
    return sum(result["link_bytes"]) / 2  # each byte crosses two links


class CostModel:
    """The costs of one kind of data.

    Attributes
    ----------
    cpu_seconds : ndarray of shape (3, 2)
        The factors of `Job.list_terms`.
    sum_bytes, delta_bytes : float
        The factors of `Job.summed_weights` and `Job.paired_weights`.
    """

    def __init__(self, store: Store, data: str) -> None:
        results = [store[Run(data, machines=count)] for count in NODE_COUNTS]
        terms = np.array([Job.from_result(result).list_terms() for result in results])
        ends = np.array([[each["sgd_start_seconds"], each["sgd_end_seconds"], each["seconds"]] for each in results])
        durations, totals = np.diff(ends, prepend=0), ends[:, -1:]
        # Dividing by the totals minimizes relative errors, so that the slowest run does not dominate.
        fits = [nnls(terms[:, phase] / totals, (durations / totals)[:, phase]) for phase in range(3)]
        self.cpu_seconds = np.array([factors for factors, _ in fits])

        # All links carry equally many deltas. The coordinator's link has the sums of N - 1 members, and the others of one.
        largest = store[Run(data)]
        job = Job.from_result(largest)
        surplus = max(largest["link_bytes"]) - statistics.median(largest["link_bytes"])
        self.sum_bytes = surplus / (job.passes * job.weights * (MACHINES - 2))
        self.delta_bytes = max(0, count_sent_bytes(largest) - self.sum_bytes * job.summed_weights) / job.paired_weights

    def predict_bytes(self, job: Job) -> float:
        return self.sum_bytes * job.summed_weights + self.delta_bytes * job.paired_weights

    def predict_seconds(self, job: Job) -> dict[str, float]:
        """Return the parts of a job's time by their names."""
        (reading, start), (sgd, deltas), (passes, sums) = self.cpu_seconds * job.list_terms()
        seconds_per_byte = 8e-6 / job.megabits if job.megabits else 0
        return {
            "reading": start + reading,
            "SGD": sgd,
            "deltas": deltas + seconds_per_byte * self.delta_bytes * job.paired_weights / job.machines,
            "passes": passes,
            "the coordinator's sums": sums + seconds_per_byte * self.sum_bytes * job.summed_weights,
        }
