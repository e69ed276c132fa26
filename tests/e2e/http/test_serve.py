"""`hogwild serve` as a process: its start, reloads, load, HTTPS and shutdown."""

import concurrent.futures
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import ssl
import threading

import pytest

from support import LIMIT_SECONDS, REPOSITORY, SIGHUP, SIGTERM, connect, hogwild, shell, wait_until
from support.model_file import make_model_file

ROW = [{"1": 1}]
LARGE_REQUEST = ROW * 500  # too large for the network thread


def make_model(weight):
    """Returns a model file that gives ROW the score `weight`."""
    return make_model_file([weight])


@pytest.fixture
def model(swarm):
    return swarm.write("my.model", make_model(1))


def test_the_printed_command_gets_a_prediction_and_only_the_http_port_is_open(swarm, model):
    hogwild("train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--model", model)
    server = swarm.serve(model)
    assert server.text("/").startswith(server.stdout)
    assert "label" in json.loads(shell(server.stdout.splitlines()[-1]))["predictions"][0]
    assert "<html" in server.request("/", headers={"Accept": "text/html"})[2]
    assert [server.text(path) for path in ["/livez", "/readyz", "/startupz"]] == ["ok\n"] * 3

    def has_one_socket():
        with contextlib.suppress(FileNotFoundError):  # The connections above may just be closing.
            files = pathlib.Path(f"/proc/{server.process.pid}/fd").iterdir()
            return sum(os.readlink(file).startswith("socket:") for file in files) == 1

    wait_until(has_one_socket, "only the listening socket is open")


def test_brackets_in_a_header_and_a_byte_order_mark_do_not_mislead_the_choice_of_the_format(swarm, model):
    table = swarm.write("t.csv", "[size],{kind}\n" + "1,small\n9,large\n" * 20)
    hogwild("train", table, "--label", "{kind}", "--model", model)
    server = swarm.serve(model)

    def ask(body, status=200):
        return server.text("/v1/predict", "POST", body.encode(), status=status)

    for mark in "", "\ufeff":
        assert ask(mark + "[size]\n9\n").endswith("\n9,large\n")
        assert ask(mark + "{kind},[size]\n,1\n").endswith("\n,1,small\n")
        assert json.loads(ask(mark + '[{"[size]": 9}]'))["predictions"][0]["label"] == "large"
    assert "?from=csv" in ask("[new],[size]\n1,9\n", status=400)
    assert "?from=csv" not in ask('{"[size]": 9', status=400)
    assert "no rows" in ask("\n", status=400)


def test_errors_at_the_start_have_exit_codes(swarm, model):
    assert "MODEL" in hogwild("serve", code=2).stderr
    assert "must be used together" in hogwild("serve", model, "--http-key", model, code=2).stderr
    assert "nothing" in hogwild("serve", swarm.directory / "nothing", code=3).stderr
    taken = swarm.serve(model).http
    assert "another port" in hogwild("serve", model, "--http", taken, code=1).stderr


def test_sighup_replaces_the_model_while_every_request_is_answered(swarm, model):
    server = swarm.serve(model)
    is_done = threading.Event()

    def ask(rows):
        scores = []
        with contextlib.closing(http.client.HTTPConnection(server.http, timeout=LIMIT_SECONDS)) as connection:
            while not is_done.is_set():
                connection.request("POST", "/v1/predict?from=json", json.dumps(rows))
                (score,) = {row["score"] for row in json.load(connection.getresponse())["predictions"]}
                scores.append(score)
        return scores

    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(ask, rows) for rows in [ROW, LARGE_REQUEST]]
        try:
            digests = {server.json("/v1/model")["digest"]}
            for weight in range(2, 12):
                swarm.write("next", make_model(weight)).replace(model)
                server.signal(SIGHUP)
                wait_until(lambda w=weight: server.predict(ROW)["predictions"][0]["score"] == w, "the new model")
                digests.add(server.json("/v1/model")["digest"])
        finally:
            is_done.set()
    assert len(digests) == 11
    for client in clients:
        assert client.result() == sorted(client.result())


def test_the_metrics_count_rows_and_unknown_values_in_every_format_and_across_reloads(swarm, model):
    rows = [f"2025-03-01 {8 + i % 2:02}:00,s{i % 3},{i % 7},{i % 5}.{i}\n" for i in range(100)]
    hogwild("train", swarm.write("rows.csv", ["when,shop,size,label\n", *rows]), "--model", model)
    server = swarm.serve(model)

    def count():
        """Returns the predicted rows, and the unknown values in each of the three columns."""
        pattern = r"^hogwild_(?:predicted_rows|unknown_values)_total\S* (\d+)$"
        return [int(number) for number in re.findall(pattern, server.text("/metrics"), re.MULTILINE)]

    assert count() == [0, 0, 0, 0]
    assert "warnings" not in server.predict({"when": "2025-03-02 23:00", "shop": "s1", "size": 8})
    assert count() == [1, 0, 0, 0]
    server.predict({"when": "2052-03-02 08:00", "shop": "s1"})
    assert count() == [2, 1, 0, 1]

    server.signal(SIGHUP)
    server.await_log("event=model_reloaded")
    table = "when,shop,size\n" + "2025-03-01 08:00,s7,900\n" * 500
    server.text("/v1/predict?from=csv", "POST", table)
    server.text("/v1/predict?from=csv", "POST", table + "never,s1,1\n", status=400)
    assert count() == [502, 1, 500, 501]


def test_a_broken_file_leaves_the_old_model_in_place(swarm, model):
    server = swarm.serve(model)
    before = server.json("/v1/model")

    def reload(result, count):
        server.signal(SIGHUP)
        line = f'hogwild_model_reloads_total{{result="{result}"}} {count}\n'
        wait_until(lambda: line in server.text("/metrics"), line)

    damages = [
        lambda: model.write_bytes(make_model(5)[:-2]),
        lambda: model.write_bytes(make_model_file([5], recipe="nonsense")),
        model.unlink,
        lambda: os.mkfifo(model),
    ]
    for count, damage in enumerate(damages, 1):
        damage()
        reload("failed", count)
        assert server.predict(ROW)["predictions"][0]["score"] == 1
        summary = server.json("/v1/model")
        assert summary["reload_error"]
        assert summary | {"reload_error": None} == before
    server.await_log("event=model_reload_failed .*my.model")
    swarm.write("next", make_model(2)).replace(model)
    reload("ok", 1)
    assert server.json("/v1/model")["reload_error"] is None


def test_two_hundred_waiting_requests_are_all_answered_by_servers_and_nodes(swarm, model):
    body = "1:1\n" * 2000
    for process in [swarm.serve(model), swarm.start_finished()]:
        connections = [http.client.HTTPConnection(process.http, timeout=LIMIT_SECONDS) for _ in range(200)]
        for connection in connections:
            swarm.defer(connection.close)
            connection.connect()  # all before the first request, so that they are open at the same time
        for connection in connections:
            connection.request("POST", "/v1/predict", body.encode())
        assert {connection.getresponse().status for connection in connections} == {200}


@pytest.mark.extended(except_for=["plain"])
@pytest.mark.parametrize("kind", ["plain", "chunked", "expect", "tls", "node"])
def test_each_request_of_a_burst_gets_its_answer_or_503(swarm, model, kind):
    if kind == "tls":
        certificate, key = swarm.certificate()
        server = swarm.serve(model, "--http-cert", certificate, "--http-key", key)
        context = ssl.create_default_context(cafile=certificate)
        make_connection = functools.partial(http.client.HTTPSConnection, context=context)
    else:
        server = swarm.start_finished() if kind == "node" else swarm.serve(model)
        make_connection = http.client.HTTPConnection

    clients, rows = 100, 9000
    body = (b"1:1".ljust(99) + b"\n") * rows
    headers = {} if kind == "chunked" else {"Content-Length": len(body)}
    if kind == "expect":
        headers["Expect"] = "100-continue"
    barrier = threading.Barrier(clients, timeout=LIMIT_SECONDS)

    def send_in_step():
        """Yields the body in pieces, so that all uploads are in progress at the same time."""
        for start in range(0, len(body), 100_000):
            barrier.wait()
            yield body[start : start + 100_000]

    def ask(_):
        with contextlib.closing(make_connection(server.http, timeout=LIMIT_SECONDS)) as connection:
            try:
                connection.request("POST", "/v1/predict", send_in_step(), headers)
            except OSError:
                barrier.abort()
                raise
            response = connection.getresponse()
            return response.status, response.getheader("Retry-After"), response.read().count(b"\n")

    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        answers = list(pool.map(ask, range(clients)))
    assert set(answers) == {(200, None, rows), (503, "1", 1)}
    assert answers.count((200, None, rows)) >= 25
    server.await_log("event=http_overloaded")
    assert server.log.count("event=http_overloaded") == 1


def test_sigterm_lets_an_open_request_finish(swarm, model):
    server = swarm.serve(model)
    with connect(server.http) as client, client.makefile("rb") as response:
        client.sendall(
            b"POST /v1/predict HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n"
        )
        assert b" 100 " in response.readline()
        server.signal(SIGTERM)
        server.await_log("event=stopping")
        client.sendall(b"1:2")
        assert response.read().endswith(b"\r\n\r\n1 2\n")
    server.assert_ends(0)


def test_https_offers_only_authenticated_encryption(swarm, model):
    certificate, key = swarm.certificate()
    server = swarm.serve(model, "--http-cert", certificate, "--http-key", key)

    def fetch_index(ciphers):
        context = ssl.create_default_context(cafile=certificate)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(ciphers)
        with contextlib.closing(http.client.HTTPSConnection(server.http, context=context)) as connection:
            connection.request("GET", "/")
            return connection.getresponse().read().decode()

    assert f"curl https://{server.http}/v1/predict" in fetch_index("ECDHE+AESGCM")
    with pytest.raises((ssl.SSLError, ConnectionError)):
        fetch_index("ALL:!AESGCM:!CHACHA20")


def test_csv_is_answered_with_the_table_that_predict_writes(swarm):
    penguins, model = REPOSITORY / "docs/examples/penguins.csv", swarm.directory / "penguins.bin"
    hogwild("train", penguins, "--label", "species", "--model", model)
    server = swarm.serve(model)
    for query, flags in [("", []), ("&probabilities", ["--probabilities"])]:
        _, headers, text = server.request(f"/v1/predict?from=csv{query}", "POST", body=penguins.read_text())
        assert headers["Content-Type"].startswith("text/csv")
        for name, delimiter in [("p.csv", ","), ("p.tsv", "\t")]:
            hogwild("predict", model, penguins, "--output", swarm.directory / name, *flags)
            assert (swarm.directory / name).read_text() == text.replace(",", delimiter)


TEXT_BODIES = {
    **dict.fromkeys(["good", "[sic] bad", "[1]", "{}", '["good"] she said', "[bad] day [sic]"], "text"),
    **dict.fromkeys(['["good", "bad"]', '[\n {"text": "good"}\n]\n', '{"text": "good"}\n{"text": "bad"}'], "json"),
}


@pytest.mark.parametrize(
    ("trained_on", "rows", "bodies"),
    [
        ("csv", "x,label\n" + "1,a\n2,b\n" * 9, {"x\n1\n": "csv", '{"x": 1}': "json", '\n [{"x": 1}]': "json"}),
        ("text", "a\tgood day\nb\tbad day\n" * 9, TEXT_BODIES),
        ("svmlight", "1 1:1\n-1 2:1\n" * 9, {"1:1": "svmlight", '{"1": 1}': "json"}),
    ],
    ids=["csv", "text", "svmlight"],
)
def test_a_plain_request_is_read_in_the_format_of_the_model_or_as_json(swarm, model, trained_on, rows, bodies):
    options = [] if trained_on == "svmlight" else ["--from", trained_on]
    hogwild("train", swarm.write("rows", rows), *options, "--model", model)
    server = swarm.serve(model)

    for body, body_format in bodies.items():
        _, expected_headers, expected = server.request(f"/v1/predict?from={body_format}", "POST", body=body)
        for sent in {}, {"Content-Type": "application/x-www-form-urlencoded"}, {"Content-Type": "text/plain"}:
            status, headers, text = server.request("/v1/predict", "POST", sent, body)
            assert (status, headers["Content-Type"], text) == (200, expected_headers["Content-Type"], expected)


def test_an_unknown_path_lists_the_main_paths_of_the_server(swarm, model):
    error = swarm.serve(model).text("/health", status=404)
    assert "/livez and /readyz" in error
    assert "/v1/status" not in error


def test_the_example_request_is_a_complete_and_valid_row(swarm):
    names, model = [f"c{i}" for i in range(14)], swarm.directory / "wide.bin"
    rows = [",".join([*(["", "red", "blue"][(row + i) % 3] for i in range(14)), "ab"[row % 2]]) for row in range(60)]
    hogwild("train", swarm.write("wide.csv", "\n".join([",".join([*names, "label"]), *rows])), "--model", model)
    server = swarm.serve(model)
    example = json.loads(re.search("--json '(.*)'", server.text("/"))[1])
    assert example == [dict.fromkeys(names, "blue")]
    assert "warnings" not in server.predict(example)
