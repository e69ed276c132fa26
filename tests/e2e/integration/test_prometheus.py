"""Alerts and the dashboard of manifests/, evaluated by Prometheus on the metrics of a real node."""

import json
import re
import textwrap

from support import REPOSITORY, SwarmTest, needs_tool, shell

MONITORING = REPOSITORY / "manifests" / "components" / "monitoring"
RULES = textwrap.dedent((MONITORING / "rules.yaml").read_text().split("\nspec:\n")[1])
PANELS = json.loads((MONITORING / "hogwild.json").read_text())["panels"]
# For each alert, the series of one pod that must raise it. The values are one per minute: `0+5x9` is 0, 5, ... 45.
FAULTS = {
    "NodeFailed": ('hogwild_training_state{state="failed"}', "1x9"),
    "MembersDead": ('hogwild_members{state="dead"}', "1x9"),
    "ViewsDiffer": ('hogwild_members{state="alive"}', "1x9"),
    "StandsStill": ('hogwild_updates_total{source="local"}', "5x9"),
    "ReplicaBehind": ("hogwild_replica_divergence", "2000x9"),
    "DatagramsDropped": ("hogwild_udp_receive_drops_total", "0+60000x9"),
    "ForgedTraffic": ('hogwild_messages_refused_total{reason="forged"}', "0+1x9"),
    "Unhealthy": ("hogwild_local_health_score", "4x9"),
    "CoordinatorChanges": ("hogwild_elections_total", "0+1x9"),
    "UploadFailed": ('hogwild_uploads_total{result="failure"}', "0x4 1x4"),
}


def scraped(pod, values):
    """Input for promtool, with the labels that Prometheus adds."""
    labels = f'{{namespace="ns",pod="{pod}",instance="{pod}:7421"'
    return [
        {"series": name.replace("{", labels + ",") if "{" in name else name + labels + "}", "values": value}
        for name, value in values.items()
    ]


def finds(query, labels="{}"):
    """A check for promtool: after nine minutes, the query has a result with these labels, and no other."""
    return {"expr": query, "eval_time": "9m", "exp_samples": [{"labels": labels, "value": 1}]}


class Monitoring(SwarmTest):
    def metrics_after_a_restart(self):
        """Of a healthy run in which a node was killed and came back under its name."""
        settings = ["--mode", "sync", "--max-time", "10m", "--rate", "2000"]
        first, second = self.start_swarm(2, *settings)
        second.await_training()
        second.process.kill()
        first.await_status(lambda s: s["cluster"]["members"]["dead"] == 1, "node-2 is dead")
        self.start("node-2", *settings, "--join", first.gossip)
        first.await_status(
            lambda s: s["cluster"]["members"]["alive"] == 2 and s["training"]["test_loss"], "node-2 is back"
        )
        return dict(re.findall(r"(?m)^(\w.*) (\S+)$", first.request("/metrics")[2]))

    @needs_tool("promtool")
    def test_panels_have_data_and_alerts_fire_for_their_faults_only(self):
        self.assertEqual(re.findall(r"alert: Hogwild(\w+)", RULES), list(FAULTS))
        healthy = {name: f"{value}+0x9" for name, value in self.metrics_after_a_restart().items()}
        healthy['hogwild_updates_total{source="local"}'] = "0+1000x9"
        healthy["hogwild_local_health_score"] = healthy["hogwild_replica_divergence"] = (
            "0x9"  # whatever this machine's load
        )
        self.assertEqual([alert for alert, (name, _) in FAULTS.items() if name not in healthy], [])
        queries = [
            target["expr"].replace("$namespace", "ns").replace("[1m]", "[5m]")
            for panel in PANELS
            for target in panel["targets"]
        ]
        tests = [
            {
                "input_series": scraped("a", healthy) + scraped("b", healthy),
                "promql_expr_test": [finds("absent(ALERTS)"), *(finds(f"group({query})") for query in queries)],
            }
        ]
        for alert, (name, values) in FAULTS.items():
            tests.append(
                {
                    "input_series": scraped("a", healthy) + scraped("b", {**healthy, name: values}),
                    "promql_expr_test": [
                        finds('group by (alertname) (ALERTS{alertstate="firing"})', f'{{alertname="Hogwild{alert}"}}')
                    ],
                }
            )
        suite = {
            "rule_files": [self.write("rules.yaml", RULES).name],
            "tests": [{"interval": "1m", **test} for test in tests],
        }
        shell(f"promtool test rules {self.write('tests.yaml', json.dumps(suite))}")
