"""The cost model of docs/internals/experiments.md, on values that can be checked by hand."""

import sys

import pytest

from support import REPOSITORY

sys.path.append(str(REPOSITORY))

from bench.experiments import estimate, tables
from bench.experiments.plan import Run
from bench.experiments.store import RESULTS, Store

# A level of the tree costs this job 1 s, and 2 s more at 1 Gbit/s. Its full deltas have 100 MB per node.
JOB = estimate.Job(cpu_seconds=340, passes=10, weights=1e6)
COSTS = estimate.Costs(tree_seconds=100e-9, tree_bytes=25, machine_seconds=0.5, delta_byte_seconds=10e-9)


def test_full_trees_have_whole_levels():
    assert [estimate.count_levels(machines) for machines in (1, 5, 17, 53)] == pytest.approx([0, 1, 2, 3])


@pytest.mark.parametrize(
    ("machines", "cores", "link_gbit", "seconds"),
    [(1, 1, 1, 340), (17, 1, None, 20 + 2 + 8), (17, 4, None, 5 + 2 + 8), (17, 1, 1, 20 + 6 + 8)],
)
def test_the_time_is_that_of_the_rows_the_tree_and_the_machines(machines, cores, link_gbit, seconds):
    assert COSTS.predict_seconds(JOB, machines, cores, link_gbit) == pytest.approx(seconds)


def test_full_deltas_cost_cpu_time_and_link_time_for_each_peer():
    job = JOB._replace(has_full_deltas=True)
    assert COSTS.predict_overhead(job, 17, link_gbit=1) == pytest.approx(6 + 8 + 16 * (1 + 0.8))


def test_at_the_break_even_one_more_machine_changes_nothing():
    machines, cores = 8, 4
    job = JOB._replace(cpu_seconds=machines * cores * COSTS.find_break_even(JOB, machines, link_gbit=1))
    before, after = (COSTS.predict_seconds(job, count, cores, link_gbit=1) for count in (machines, machines + 1))
    assert after == pytest.approx(before)


@pytest.mark.parametrize(("y", "factors"), [([5, 8], (2, 3)), ([3, 1], (2, 0)), ([0, 5], (0, 2)), ([-1, -1], (0, 0))])
def test_fitted_factors_are_never_negative(y, factors):
    assert estimate.fit_two_factors([1, 1], [1, 2], y) == pytest.approx(factors)


def test_the_fit_recovers_known_costs_from_the_paths_alone(tmp_path):
    store = Store(tmp_path / "results.jsonl")
    common = {"setup": {"cores": 0.25}, "delta_cpu_seconds": 1, "delta_bytes": 1e8}
    store.add(common | {"run": Run("paths", "train"), "cpu_seconds": [340], "passes": 10, "weights": 1e6})
    for nodes in 2, 4, 8, 16, 32:
        quota = 2 / nodes  # every cluster shares the quota of eight machines
        seconds, link_bytes = COSTS.predict_seconds(JOB, nodes) / quota, 250e6 * estimate.count_levels(nodes)
        store.add(common | {"run": Run("paths", nodes=nodes), "seconds": seconds, "link_bytes": [1, link_bytes]})

    assert tuple(estimate.fit_costs(store)) == pytest.approx(tuple(COSTS))


def test_a_limited_link_is_shown_in_seconds_of_a_whole_core():
    store, run = Store(RESULTS), Run("paths", link_gbit=1)
    store.discard(lambda result: result["run"] == run)
    store.results.append({"run": run, "seconds": 12 / store.setup["cores"]})

    assert "| paths, 1 Gbit/s | 8 | no | 12.0 |" in tables.format_predictions(store)
