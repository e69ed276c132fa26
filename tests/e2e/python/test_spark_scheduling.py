"""Fits on a Spark cluster that has spare slots, and schedules its jobs fairly."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from engines import Nodes, kill, kill_executor, read_arguments

from support import wait_until
from support.spark import start_spark

pytestmark = [pytest.mark.engines, pytest.mark.filterwarnings("ignore:PySpark does not yet fully support pandas")]

SLOTS = 4


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    return Nodes(tmp_path_factory.mktemp("spark"))


@pytest.fixture(scope="module")
def spark(nodes):
    settings = {"spark.master": "local-cluster[2,2,1024]", "spark.cores.max": SLOTS, "spark.locality.wait": 0}
    with start_spark(nodes.directory, settings | {"spark.scheduler.mode": "FAIR"}) as session:
        yield session


def fit_slope(rows, **parameters):
    from hogwild.spark import SparkHogwildRegressor

    return SparkHogwildRegressor(featuresCols=["x"], **parameters).fit(rows).to_sklearn().coef_[0]


@pytest.fixture
def rows(spark):
    return spark.range(20_000, numPartitions=8).selectExpr("id % 100 as x", "3 * (id % 100) + rand(1) as label")


def test_two_fits_that_each_need_most_slots_both_succeed(spark, rows):
    def fit_in_pool(pool):
        spark.sparkContext.setLocalProperty("spark.scheduler.pool", pool)
        return fit_slope(rows, num_workers=SLOTS - 1)

    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(fit_in_pool, ["first", "second"])) == pytest.approx([3, 3], abs=0.01)


def test_a_fit_after_a_shuffle_survives_the_loss_of_two_executors(nodes, rows):
    # The first loss takes shuffle files with it, so Spark repeats the healthy task too.
    def find_node(shard, earlier=()):
        pids = set(nodes.list_running()) - set(earlier)
        return next((pid for pid in pids if f"--shard-id={shard}" in read_arguments(pid)), None)

    def kill_executors(first_nodes):
        nodes.set_flags("--rate 500")
        kill_executor(find_node(0))
        victim = wait_until(lambda: find_node(0, first_nodes) and find_node(1), "both shards are back", limit=300)
        slow_nodes = nodes.list_running()
        nodes.set_flags("")
        kill_executor(victim)
        for pid in slow_nodes:
            with contextlib.suppress(ProcessLookupError):
                kill(pid)

    with nodes.while_training(2, kill_executors, rate=2000):
        assert fit_slope(rows.repartition(2), num_workers=2, max_iter=50) == pytest.approx(3, abs=0.01)
