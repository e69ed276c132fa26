"""Prometheus scrapes real nodes, and evaluates the alerts and the dashboard of manifests/ on their metrics."""

import contextlib
import http.client
import json
import re
import subprocess
import textwrap
import urllib.parse

import pytest

from support import (
    ENDLESS,
    IDLE,
    LIMIT_SECONDS,
    REPOSITORY,
    SGD,
    free_port,
    needs_tool,
    shell,
    wait_until,
)

MONITORING = REPOSITORY / "manifests" / "components" / "monitoring"
RULES = textwrap.dedent((MONITORING / "rules.yaml").read_text().split("\nspec:\n")[1])
PANELS = json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]
# For each alert, the series of one pod that must raise it. The values are one per minute: `0+5x9` is 0, 5, ... 45.
FAULTS = {
    "NodeFailed": ('hogwild_training_state{state="failed"}', "1x9"),
    "ResultIncomplete": ('hogwild_run_outcome{outcome="incomplete"}', "1x9"),
    "MembersDead": ('hogwild_members{state="dead"}', "1x9"),
    "ViewsDiffer": ('hogwild_members{state="alive"}', "1x9"),
    "StandsStill": ('hogwild_updates_total{source="local"}', "5x9"),
    "ReplicaBehind": ("hogwild_replica_lag_deltas", "2000x9"),
    "DatagramsDropped": ("hogwild_udp_receive_drops_total", "0+60000x9"),
    "ForgedTraffic": ('hogwild_messages_refused_total{reason="forged"}', "0+1x9"),
    "Unhealthy": ("hogwild_local_health_score", "4x9"),
    "CoordinatorChanges": ("hogwild_elections_total", "0+1x9"),
    "UploadFailed": ('hogwild_uploads_total{result="failure"}', "0x4 1x4"),
}
# Further faults that must raise the same alerts.
OTHER_FAULTS = [("StandsStill", ("hogwild_finishing_idle_seconds", "0+60x9"))]


def make_input_series(pod, values):
    """Returns promtool input series for one pod, with the labels that Prometheus adds when it scrapes."""
    labels = f'{{namespace="ns",pod="{pod}",instance="{pod}:7421"'
    return [
        {"series": name.replace("{", labels + ",") if "{" in name else name + labels + "}", "values": value}
        for name, value in values.items()
    ]


def expect_result(query, labels="{}"):
    """Returns a promtool check that, after nine minutes, `query` has exactly one result, with these labels."""
    return {"expr": query, "eval_time": "9m", "exp_samples": [{"labels": labels, "value": 1}]}


@needs_tool("promtool")
@pytest.mark.parametrize(("last_hour", "results"), [("+20x12", 0), ("+200x12", 1)], ids=["steady", "drifted"])
def test_the_query_of_the_serving_guide_detects_a_changed_mix_of_classes(tmp_path, last_hour, results):
    query = re.search(r"```promql\n(.*?)```", (REPOSITORY / "docs/how-to/serving.md").read_text(), re.DOTALL)[1]
    counts = {0: "0+100x312", 1: f"0+20x299 6000{last_hour}"}  # 26 hours, in steps of five minutes
    series = [{"series": f'hogwild_predicted_classes_total{{position="{i}"}}', "values": counts[i]} for i in counts]
    expected = [{"labels": "{}", "value": results}]
    check = {"expr": f"count({query}) or vector(0)", "eval_time": "26h", "exp_samples": expected}
    tests = [{"interval": "5m", "input_series": series, "promql_expr_test": [check]}]
    (tmp_path / "drift.json").write_text(json.dumps({"evaluation_interval": "1h", "tests": tests}))
    subprocess.run(["promtool", "test", "rules", tmp_path / "drift.json"], check=True)


def metrics_after_a_restart(swarm):
    """Returns the metrics of a healthy run in which a node was killed and restarted under the same name."""
    settings = ["--mode", "sync", *SGD, "--max-time", "10m", "--rate", "2000"]
    first, second = swarm.start_swarm(2, *settings)
    second.await_training()
    second.process.kill()
    first.await_status(lambda s: s["cluster"]["members"]["dead"] == 1, "node-2 is dead")
    swarm.start("node-2", *settings, "--join", first.gossip)
    first.await_status(
        lambda s: s["cluster"]["members"]["alive"] == 2 and s["training"]["test_loss"], "node-2 has rejoined"
    )
    return dict(re.findall(r"(?m)^(\w.*) (\S+)$", first.request("/metrics")[2]))


@needs_tool("promtool")
def test_panels_have_data_and_alerts_fire_for_their_faults_only(swarm):
    assert re.findall(r"alert: Hogwild(\w+)", RULES) == list(FAULTS)
    healthy = {name: f"{value}+0x9" for name, value in metrics_after_a_restart(swarm).items()}
    healthy['hogwild_updates_total{source="local"}'] = "0+1000x9"
    # These two depend on the load of the machine.
    healthy["hogwild_local_health_score"] = healthy["hogwild_replica_lag_deltas"] = "0x9"
    faults = [*FAULTS.items(), *OTHER_FAULTS]
    assert [alert for alert, (name, _) in faults if name not in healthy] == []
    queries = [
        target["expr"].replace("$namespace", "ns").replace("[1m]", "[5m]")
        for panel in PANELS
        for target in panel["targets"]
    ]
    tests = [
        {
            "input_series": make_input_series("a", healthy) + make_input_series("b", healthy),
            "promql_expr_test": [
                expect_result("absent(ALERTS)"),
                *(expect_result(f"group({query})") for query in queries),
            ],
        }
    ]
    for alert, (name, values) in faults:
        tests.append(
            {
                "input_series": make_input_series("a", healthy) + make_input_series("b", {**healthy, name: values}),
                "promql_expr_test": [
                    expect_result(
                        'group by (alertname) (ALERTS{alertstate="firing"})', f'{{alertname="Hogwild{alert}"}}'
                    )
                ],
            }
        )
    suite = {
        "rule_files": [swarm.write("rules.yaml", RULES).name],
        "tests": [{"interval": "1m", **test} for test in tests],
    }
    shell(f"promtool test rules {swarm.write('tests.yaml', json.dumps(suite))}")


@needs_tool("prometheus")
@pytest.mark.timing
def test_it_scrapes_a_cluster_without_errors(swarm):
    nodes = swarm.start_swarm(2, *ENDLESS)
    nodes[0].await_training()
    targets = json.dumps([node.http for node in nodes])
    config = swarm.write(
        "prometheus.yml",
        "global: {scrape_interval: 500ms, scrape_timeout: 400ms}\n"
        f"scrape_configs: [{{job_name: hogwild, static_configs: [{{targets: {targets}}}]}}]\n",
    )
    port = free_port()
    process = swarm.enter(
        subprocess.Popen(
            [
                "prometheus",
                f"--config.file={config}",
                f"--web.listen-address=127.0.0.1:{port}",
                "--log.level=error",
                f"--storage.tsdb.path={swarm.directory}/tsdb",
            ]
        )
    )
    swarm.defer(process.kill)

    def query(expression):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT_SECONDS)) as connection:
            connection.request("GET", "/api/v1/query?query=" + urllib.parse.quote(expression))
            return [float(each["value"][1]) for each in json.loads(connection.getresponse().read())["data"]["result"]]

    def is_scraped():
        assert process.poll() is None
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            return query('sum(rate(hogwild_updates_total{source="local"}[5s])) > 0')
        return None

    rates = wait_until(is_scraped, "Prometheus has a rate")
    assert query("up") == [1, 1]
    assert query('hogwild_members{state="alive"}') == [2, 2]
    assert query('hogwild_training_state{state="training"}') == [1, 1]
    assert rates[0] < 20000
    assert query("sum(hogwild_delta_bytes_total)")[0] > 0
    assert query('count(hogwild_probe_rtt_seconds_bucket{le="+Inf"})') == [2]


@needs_tool("promtool")
def test_metrics_pass_promtool_and_counters_start_at_zero(swarm):
    assert (
        shell(f"promtool check metrics <{swarm.write('metrics', swarm.start_finished().text('/metrics'))} 2>&1") == ""
    )
    metrics = swarm.start("idle", *IDLE).text("/metrics")
    for name in ["coordinator", "elections_total", "sync_stragglers_total", "delta_lost_total"]:
        assert f"\nhogwild_{name} 0\n" in metrics
