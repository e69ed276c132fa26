"""`bench performance` measures the parts of docs/performance.md, and writes the stored results into the documents."""

import json
import re
import shutil
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from support import HOGWILD, REPOSITORY

sys.path.append(str(REPOSITORY))

from bench.development.performance import measure_missing
from bench.experiments import parts
from bench.experiments.pages import DOCUMENTS, write_documents
from bench.experiments.parts import PARTS, RECORDS, Part, read_lines, read_records
from bench.experiments.store import Store
from bench.experiments.tables import TABLES
from bench.harness import RunError

MACHINES, INTERFACES, PEERS = (PARTS[name].results for name in ("machines", "interfaces", "peers"))
SETUP = {"commit": "abc1234", "processor": "Z80", "host_cores": 2}


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """Returns a directory with copies of the documents and the stored results."""
    for name in *DOCUMENTS, RECORDS, MACHINES, INTERFACES, PEERS:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        if (REPOSITORY / name).exists():
            shutil.copyfile(REPOSITORY / name, tmp_path / name)
    (tmp_path / "docs/images").mkdir()
    return tmp_path


def read_documents(checkout: Path) -> list[str]:
    return [(checkout / name).read_text() for name in DOCUMENTS]


def write_lines(path: Path, results: list[dict]) -> None:
    path.write_text("".join(json.dumps(result) + "\n" for result in results))


def fill_table(checkout: Path, name: str) -> str:
    """Replaces the page by the table `name`, and returns what the stored results give."""
    (checkout / "README.md").write_text("![](docs/images/scaling.svg)")
    (checkout / "docs/performance.md").write_text(f"<!-- table {name} --><!-- end -->")
    write_documents(checkout)
    return read_documents(checkout)[1]


def test_the_documents_show_the_stored_results(checkout: Path) -> None:
    write_documents(checkout)
    assert read_documents(checkout) == read_documents(REPOSITORY)
    plots = {path.name: path.read_text() for path in checkout.glob("docs/images/*")}
    assert "scaling.svg" in plots
    assert plots == {name: (REPOSITORY / "docs/images" / name).read_text() for name in plots}


def test_the_page_names_one_commit_only_if_all_results_have_it(checkout: Path) -> None:
    (checkout / RECORDS).write_text(json.dumps({"trees": {"setup": SETUP}}))
    write_lines(checkout / INTERFACES, [{"setup": SETUP}])
    write_lines(checkout / PEERS, [{"setup": SETUP}])
    write_lines(checkout / MACHINES, [result | {"setup": SETUP} for result in read_lines(checkout / MACHINES)])
    assert "*All figures are from commit abc1234 on 2 cores (Z80).*" in fill_table(checkout, "origin")

    write_lines(checkout / INTERFACES, [{"setup": SETUP}, {"setup": SETUP | {"commit": "def5678"}}])
    origin = fill_table(checkout, "origin")
    assert "All figures" not in origin
    assert "commit def5678 on 2 cores (Z80) for `interfaces`." in origin


def test_the_plot_shows_the_busiest_node_of_each_cluster(checkout: Path) -> None:
    results: list[dict] = [{"run": {"data": "paths", "route": "train"}, "cpu_seconds": [48]}]
    for nodes in 2, 4, 8, 16, 32:
        figures = {"cpu_seconds": [1, 64 / nodes], "link_bytes": [nodes * 11e6, 1]}
        results.append({"run": {"data": "paths", "nodes": nodes}, **figures})
    write_lines(checkout / MACHINES, [result | {"passes": 9, "test_loss": 0.1} for result in results])

    assert "in CPU time | 1.0 | 1.5 | 3.0 | 6.0 | 12.0 | 24.0 |" in fill_table(checkout, "scaling")
    plot = ElementTree.parse(checkout / "docs/images/scaling.svg")
    labels = [text.text for text in plot.findall(".//{*}text[@stroke]")]
    assert labels == ["32.0", "16.0", "8.0", "4.0", "2.0", "22", "44", "88", "176", "352"]


def test_a_table_shows_the_median_its_range_and_its_ratio(checkout: Path) -> None:
    results = [result | {"seconds": 40} for result in read_lines(checkout / MACHINES)]
    slowed = [result for result in results if result["run"]["slowed"] == "member"]
    results = [result for result in results if result not in slowed]
    results += [slowed[0] | {"seconds": seconds} for seconds in (90, 50, 60)]
    write_lines(checkout / MACHINES, results)
    assert "a quarter of the speed | 60.0 (50.0–90.0) | **1.50** |" in fill_table(checkout, "faults")


def test_the_clusters_are_compared_as_if_each_machine_had_a_whole_core(checkout: Path) -> None:
    variants = {40: {}, 60: {"killed": "coordinator"}, 20: {"route": "vw"}, 80: {"route": "vw-bfgs"}}
    results = [{"run": {"data": "paths", "route": "train"}, "seconds": 100, "test_loss": 0.1}]
    for nodes in 8, 32:
        for seconds, variant in variants.items():
            results.append({"run": {"data": "paths", "nodes": nodes, **variant}, "seconds": seconds, "test_loss": 0.2})
    write_lines(checkout / MACHINES, [result | {"setup": {"cores": 0.2}} for result in results])

    table = TABLES["clusters"](Store(checkout / MACHINES))
    assert table.splitlines()[2:] == [
        "| 1 | 20.0 s, 0.100 |  |  |  |",
        "| 8 | 8.0 s, 0.200 | 12.0 s, 0.200 | 4.0 s, 0.200 | 16.0 s, 0.200 |",
        "| 32 | 2.0 s, 0.200 | 3.0 s, 0.200 | 1.0 s, 0.200 | 4.0 s, 0.200 |",
    ]


def test_the_estimate_follows_from_the_measured_costs(checkout: Path) -> None:
    sgd = {"seconds": 2, "network_seconds": 0.1, "link_bytes": 1e7, "passes": 1}  # 10 ns per byte
    passes = {"seconds": 8, "network_seconds": 0.2, "link_bytes": 1e8, "passes": 4}  # 2 ns per byte
    cluster = {"seconds": 15, "weights": 1e6, "passes": 10, "phases": {"sgd": sgd, "passes": passes}}
    results = [
        {"run": {"data": "long", "route": "train"}, "cpu_seconds": [20], "nonzeros": 1e8},
        {"run": {"data": "long", "nodes": 100}, **cluster, "rows": 1e7, "nonzeros": 1e8, "updates": 5e5},
        {"run": {"data": "kddb"}, **cluster},
        # A pass takes 0.4 s on whole cores, and a vector of 1 MB takes 0.08 s.
        {"run": {"data": "small-kddb", "nodes": 32, "link_gbit": 0.1}, **cluster, "weights": 250_000},
    ]
    write_lines(checkout / MACHINES, [result | {"setup": {"cores": 0.2}} for result in results])

    # With W = 2²⁴, the parts are 200 ns × 4·10¹⁰ / 1,600 cores; 1 µs × W × log₈ 100; 2 bytes × 10 ns × 20.48 W;
    # and 10 passes × 5 vectors × log₃₂ 100 × 4 W bytes × 2 ns.
    table = TABLES["estimate"](Store(checkout / MACHINES))
    assert re.findall(r"(?m)(\d+)\** \|$", table) == ["5", "37", "7", "9", "58", "500"]


def test_the_interfaces_are_summarized_by_their_ratios_to_the_fastest_peer(checkout: Path) -> None:
    def make_result(interface: str, name: str, *times: float) -> dict:
        losses = {"hogwild": 0.6, "a": 0.4, "b": 0.3} if interface == "python" else {"hogwild": None, "a": None}
        programs = [{"program": each, "seconds": time, "loss": losses[each]} for each, time in zip(losses, times)]
        return {"task": "predict", "interface": interface, "input": name, "programs": programs, "setup": SETUP}

    python = [("small", 1, 10, 5), ("large", 6, 4, 2), ("wide", 1, 2, 4)]
    write_lines(
        checkout / INTERFACES, [*(make_result("python", *each) for each in python), make_result("command", "x", 1, 4)]
    )

    table = fill_table(checkout, "interfaces")
    assert "predict in Python | 3 | 0.50 | 3.00 | large; b | 2.00 |" in table
    assert "predict in a shell | 1 | 0.25 | 0.25 | x; a |  |" in table


def test_a_missing_result_leaves_all_documents_unchanged(checkout: Path) -> None:
    results = [result | {"seconds": 1} for result in read_lines(checkout / MACHINES) if result["run"]["mode"] != "sync"]
    write_lines(checkout / MACHINES, results)
    with pytest.raises(RunError, match="no result for the run 'tenth, whole, mode sync, solver sgd'"):
        write_documents(checkout)
    assert read_documents(checkout) == read_documents(REPOSITORY)


@pytest.mark.extended
def test_a_finished_part_is_shown_and_only_a_failed_part_is_repeated(
    checkout: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture
) -> None:
    monkeypatch.setenv("TRAIN", "synth:rcv1?n=2000")
    monkeypatch.setitem(PARTS, "deaths", Part("replicas --nodes none"))
    monkeypatch.setitem(PARTS, "nodes", Part("replicas --nodes 1 --modes sync"))

    for started in ["deaths", "nodes"], ["deaths"]:
        assert measure_missing(["deaths", "nodes"], Path(HOGWILD), checkout) == ["deaths"]
        assert re.findall(r"(?m)^## (\w+)", capsys.readouterr().out) == started

    table = fill_table(checkout, "nodes")
    assert re.findall(r"(?m)^\| (\w+) \| (\w+) \|", table) == [("mode", "nodes"), ("sync", "1")]
    assert "`python3 -m bench replicas --nodes 1 --modes sync`" in table


@pytest.mark.parametrize(("commit", "is_kept"), [("abc1234", True), ("def5678", False)])
def test_only_raw_results_of_the_same_program_are_resumed(
    checkout: Path, monkeypatch: pytest.MonkeyPatch, commit: str, is_kept: bool
) -> None:
    monkeypatch.setattr(parts, "run_benchmark", lambda _: "")
    write_lines(checkout / MACHINES, [{"setup": SETUP | {"commit": commit, "cores": 0.2}}])
    parts.measure_part("machines", Path(HOGWILD), SETUP, checkout)
    assert (checkout / MACHINES).exists() == is_kept
    assert read_records(checkout)["machines"]["setup"] == SETUP
