"""The HTTP API as programs use it: the OpenAPI document, events, logs, and hostile clients."""

import contextlib
import fnmatch
import http.client
import json
import re
import resource
import ssl
import time

import pytest

from support import (
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    REPOSITORY,
    TRAIN,
    connect,
    free_port,
    hogwild,
    needs_tool,
    run,
    wait_until,
)

try:
    import jsonschema
except ImportError:
    jsonschema = None

needs_jsonschema = pytest.mark.skipif(jsonschema is None, reason="jsonschema is not installed")

JSON_TYPES = ["application/json", "application/problem+json"]

# The limits of a node, from docs/reference/http.md.
MAX_CONNECTIONS = 1024
STALL_SECONDS = 2


def forbid_extra_properties(schema):
    """Returns a copy of `schema` in which objects may have only their declared properties."""
    if isinstance(schema, dict):
        strict = {key: forbid_extra_properties(value) for key, value in schema.items()}
        if "properties" in strict and "additionalProperties" not in strict:
            strict["additionalProperties"] = False
        return strict
    return [forbid_extra_properties(each) for each in schema] if isinstance(schema, list) else schema


def validator_for(schema, document):
    """Returns a validator for a schema that may refer to the components of the OpenAPI document."""
    return jsonschema.Draft202012Validator({**schema, "components": document["components"]})


# ---- OpenAPI document -----------------------------------------------------------------------------------------------


def check_response(node, doc, operation, url, method="GET", body=None, headers=None):
    """Sends a request, validates the response against the OpenAPI `operation`, and returns the HTTP status."""
    status, headers, text = node.request(url, method, headers, body)
    context = f"{method} {url}: {status} {text[:300]}"
    response = operation["responses"]["2XX" if status < 300 else "default"]
    kind = headers["Content-Type"].split(";")[0]
    content = [content for known, content in response["content"].items() if fnmatch.fnmatch(kind, known)]
    assert len(content) == 1, context
    if kind in JSON_TYPES and "schema" in content[0]:
        schema = content[0]["schema"]
        validator = validator_for(schema, doc)
        errors = [f"{list(error.path)}: {error.message}" for error in validator.iter_errors(json.loads(text))]
        assert errors == [], context
    return status


def check_all_routes(node):
    """Validates the responses of the routes, and returns the set of HTTP statuses of the plain GET requests."""
    doc = forbid_extra_properties(node.json("/v1/openapi.json"))
    for schema in doc["components"]["schemas"].values():
        jsonschema.Draft202012Validator.check_schema(schema)
    statuses = set()
    for path, methods in doc["paths"].items():
        for method, operation in methods.items():
            url = path.replace("{file}", "page.css" if "assets" in path else "report.json").replace("{id}", "0" * 32)
            if path == "/v1/events" or method != "get":
                continue
            statuses.add(check_response(node, doc, operation, url))
            assert check_response(node, doc, operation, f"{url}?surely=wrong") == 400
            for parameter in operation.get("parameters", []):
                for value in parameter["schema"].get("enum", []) if parameter["in"] == "query" else []:
                    check_response(node, doc, operation, f"{url}?{parameter['name']}={value}")
    members = [member["id"] for member in node.json("/v1/members")["members"]]
    for method, url, body in [
        ("POST", "/v1/predict", "1 5:1\n"),
        ("POST", "/v1/predict", "1 0:1\n"),
        ("POST", "/v1/stop", None),
        ("POST", "/v1/join", "{}"),
        ("POST", "/v1/join", '{"address":"127.0.0.1:1"}'),
        ("PUT", "/v1/log-level?level=1", None),
        *(("DELETE", f"/v1/members/{member}", None) for member in [*members, "nobody"]),
    ]:
        path = "/v1/members/{id}" if method == "DELETE" else url.split("?")[0]
        check_response(node, doc, doc["paths"][path][method.lower()], url, method, body)
    check_events(node, doc)
    return statuses


def check_events(node, doc):
    first = node.json("/v1/status")["node"]["id"] + "-0"  # everything since the start
    for kind, data in read_events(node, first, lambda received: len(received) > 2):
        schema = {"$ref": f"#/components/schemas/{'Status' if kind == 'status' else kind}"}
        validator_for(schema, doc).validate(data)


@needs_jsonschema
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_every_response_matches_the_openapi_document(swarm, mode):
    assert check_all_routes(swarm.start_finished("--mode", mode)) == {200}


@needs_jsonschema
def test_every_response_of_an_idle_node_matches_the_openapi_document(swarm):
    idle, peer = swarm.start_idle(2)
    peer.process.kill()
    check_all_routes(idle)


@needs_jsonschema
def test_a_server_documents_exactly_its_own_routes(swarm):
    model = swarm.directory / "model"
    hogwild("train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--model", model)
    server = swarm.serve(model)
    doc = forbid_extra_properties(server.json("/v1/openapi.json"))
    for path in swarm.start_idle(1)[0].json("/v1/openapi.json")["paths"]:
        url = path.replace("{file}", "page.css")
        if path not in doc["paths"]:
            assert "only on a node" in server.text(url, status=404)
            assert "only on a node" in server.text(url.removeprefix("/v1"), status=404)
        elif path != "/v1/predict":
            assert check_response(server, doc, doc["paths"][path]["get"], url) == 200
    operation = doc["paths"]["/v1/predict"]["post"]
    for query, body, status in [
        ("", '[{"island": "Dream", "x": 1}]', 200),
        ("?contributions", '{"sex": "male"}', 200),
        ("", "[1]", 400),
    ]:
        actual = check_response(
            server, doc, operation, "/v1/predict" + query, "POST", body, {"Content-Type": "application/json"}
        )
        assert actual == status


@needs_jsonschema
def test_the_words_of_an_answer_match_their_schema(swarm):
    server = swarm.serve(REPOSITORY / "tests/e2e/compatibility/models/f07dc9b1/ngrams.model")
    doc = forbid_extra_properties(server.json("/v1/openapi.json"))
    operation = doc["paths"]["/v1/predict"]["post"]
    assert "Hogwild-Model-Digest" in operation["responses"]["2XX"]["headers"]
    request = "/v1/predict?words=2", "POST", '["a good item"]', {"Content-Type": "application/json"}
    assert check_response(server, doc, operation, *request) == 200


def read_events(node, last_event_id, is_done):
    """Reads /v1/events until `is_done(events)` is true, and returns the events as a list of (type, data)."""
    received = []
    with connect(node.http) as connection:
        connection.sendall(
            f"GET /v1/events HTTP/1.1\r\nHost: {node.http}\r\nLast-Event-ID: {last_event_id}\r\n\r\n".encode()
        )
        stream = connection.makefile("r", encoding="utf-8", newline="\n")
        kind = None
        for line in stream:
            if line.startswith("event: "):
                kind = line[7:].strip()
            elif line.startswith("data: "):
                received.append((kind, json.loads(line[6:])))
                if is_done(received):
                    return received
    return received


# ---- Events ---------------------------------------------------------------------------------------------------------


def test_the_stream_covers_a_run_from_its_first_evaluation_to_its_end(swarm):
    nodes = swarm.start_swarm(2, "--epochs", "3", "--on-finish", "serve")
    first = nodes[1].status()["node"]["id"] + "-0"
    received = read_events(nodes[1], first, lambda received: received[-1][0] == "finished")
    kinds = [kind for kind, _ in received]
    assert kinds[0] == "status"
    assert ("node-1", "joined") in [(data["name"], data["change"]) for kind, data in received if kind == "member"]
    assert "coordinator" in kinds
    streamed = [data for kind, data in received if kind == "evaluation"]
    points = nodes[1].json("/v1/training/history")["points"]
    for point in streamed + points:
        del point["nonzeros_per_second"]  # unknown until the node has its rows
    assert streamed == points
    end = received[-1][1]
    assert end["status"]["training"]["stop_reason"] == "epochs"
    assert end["report"]["complete"]
    assert set(FILES) <= {file["name"] for file in end["report"]["files"]}


# ---- Logs -----------------------------------------------------------------------------------------------------------


def test_log_levels_filter_events_and_can_change_at_runtime(swarm):
    nodes = swarm.start_swarm(2, *ENDLESS)
    nodes[0].await_training()

    def is_printed(event):
        return f" event={event} " in nodes[0].log

    def is_buffered(level, event):
        return any(
            f" event={event} " in line["text"] for line in nodes[0].json(f"/v1/logs?level={level}&limit=10000")["lines"]
        )

    wait_until(lambda: is_printed("evaluation"), "evaluations are printed")
    wait_until(
        lambda: is_buffered(3, "sent") and is_buffered(3, "received") and is_buffered(2, "run_joined"),
        "all levels are buffered",
    )
    assert not is_printed("sent")
    assert not is_printed("run_joined")
    assert not is_buffered(2, "sent")
    assert nodes[0].request("/v1/log-level?level=3", method="PUT")[0] == 200
    wait_until(lambda: is_printed("sent") and is_printed("received"), "traffic is printed")
    assert nodes[0].json("/v1/config")["settings"]["log_level"] == 3


# ---- Waiting --------------------------------------------------------------------------------------------------------


def test_a_waiting_node_reports_what_it_waits_for_and_how_to_proceed(swarm):
    other = swarm.start("other", "--mode", "idle", "--cluster", "other")
    unused_address = f"127.0.0.1:{free_port()}"
    cases = [
        (["--expect", 3], "more_nodes", "2 more nodes (1 of 3, see --expect)"),
        (["--join", unused_address], "join", unused_address),
        (["--join", other.gossip], "join", "--cluster"),
    ]
    # Nodes report a wait only after a delay, so start all of them first.
    nodes = [swarm.start("node", "--train", TRAIN, "--lambda", "1e-3", *arguments) for arguments, _, _ in cases]
    for node, (_, reason, message) in zip(nodes, cases):
        status = node.await_status(lambda status: message in (status["node"]["waiting_for"] or ""), message)
        assert status["node"]["wait_reason"] == reason
        node.await_log(r"event=(waiting|join_failed) ")
        assert message in run("status", node.http).stdout
        config = node.json("/v1/config")
        assert (config["settings"]["lambda"], config["sources"]["lambda"]) == (0.001, "flag")


# ---- Hostile clients ------------------------------------------------------------------------------------------------


def test_the_size_of_a_prediction_response_is_limited(swarm):
    # Each two-byte row would produce a line of 60 scores.
    node = swarm.start_finished(
        data=["--train", swarm.write("classes.svm", [f"{row % 60 + 1} {row % 60 + 1}:1\n" for row in range(600)])]
    )
    assert node.text("/v1/predict", "POST", "1\n" * 8738).count("\n") == 8738
    assert "expected at most 8738 rows" in node.text("/v1/predict", "POST", "1\n" * (1 << 19), status=400)


@pytest.fixture
def many_open_files():
    """Lets the test open more connections than a node accepts."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 2 * MAX_CONNECTIONS:
        pytest.skip("the limit on open files is too low")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def make_tls_hello(context):
    """Returns the first message that a client sends in a TLS handshake."""
    output = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname="localhost").do_handshake()
    return output.read()


@pytest.mark.extended
@pytest.mark.timing
@needs_tool("openssl")
@pytest.mark.parametrize("kind", ["expect", "tls"])
def test_queued_clients_that_never_reply_do_not_each_get_a_full_stall_timeout(swarm, kind):
    # This leaves room for 128 connections. With more, the CPU time of the handshakes would dominate.
    program = ["prlimit", "--nofile=512", HOGWILD]
    if kind == "tls":
        certificate, key = swarm.certificate()
        node = swarm.start("node-1", *DATA, *ENDLESS, "--http-cert", certificate, "--http-key", key, program=program)
        context = ssl.create_default_context(cafile=certificate)
        client = http.client.HTTPSConnection(node.http, context=context)
        sent = make_tls_hello(context)
    else:
        node = swarm.start("node-1", *DATA, *ENDLESS, program=program)
        client = http.client.HTTPConnection(node.http)
        sent = b"POST /v1/predict HTTP/1.1\r\nHost: 127.0.0.1\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n"

    with contextlib.closing(client), contextlib.ExitStack() as connections:
        for _ in range(4 * 128):
            connections.enter_context(connect(node.http)).sendall(sent)
        begin = time.monotonic()
        client.request("POST", "/v1/predict", "1 1:1")
        assert client.getresponse().status == 200
        assert time.monotonic() - begin < 3 * STALL_SECONDS


@pytest.mark.timing
@pytest.mark.usefixtures("many_open_files")
def test_slow_clients_and_floods_block_neither_other_clients_nor_training(swarm):
    node = swarm.start("node-1", *DATA, *ENDLESS)
    before = node.await_training()["training"]["updates_total"]

    def latency():
        begin = time.monotonic()
        node.text("/livez")
        assert node.request("/v1/predict", method="POST", body="1 1:1")[0] == 200
        return time.monotonic() - begin

    def memory():
        return float(re.search(r"(?m)^process_resident_memory_bytes (\S+)", node.text("/metrics"))[1])

    # Derive the latency bound from this machine under its current load.
    max_latency = 1 + 20 * max(latency() for _ in range(5))
    resident = memory()
    with contextlib.ExitStack() as connections:
        for description, count, sent in [
            ("nothing sent", MAX_CONNECTIONS, b""),
            ("half a header", 150, b"GET / HTTP/1.1\r\nHost: 1"),
            (
                "half a body",
                150,
                b"POST /v1/predict HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1000000\r\n\r\n1 1:1",
            ),
            ("responses not read", 150, b"GET /v1/model.liblinear HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" * 20),
            ("pipelined requests", 50, b"GET /v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" * 50),
        ]:
            for _ in range(count):
                connections.enter_context(connect(node.http)).sendall(sent)
            # The node is full, but it can evict the first clients once they have stalled.
            assert latency() < max_latency + (0 if sent else STALL_SECONDS), description
    assert latency() < max_latency, "after the clients have disconnected"
    assert re.search(r"(?m)^hogwild_http_connections_closed_for_room_total [1-9]", node.text("/metrics"))
    assert memory() - resident < 100e6
    node.await_status(lambda now: now["training"]["updates_total"] > before + 4000, "training continues")
