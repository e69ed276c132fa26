"""The HTTP interface as programs use it: its own description, events, hostile clients."""

import contextlib
import fnmatch
import json
import re
import time
import unittest

import pytest

from support import DATA, ENDLESS, FILES, TRAIN, SwarmTest, connect, free_port, run, scaled, wait_until

try:
    import jsonschema
except ImportError:
    jsonschema = None

CLOSED_TYPES = ["application/json", "application/problem+json"]


def closed(schema):
    """The schema, where objects have no members but those that it names."""
    if isinstance(schema, dict):
        made = {key: closed(value) for key, value in schema.items()}
        if "properties" in made and "additionalProperties" not in made:
            made["additionalProperties"] = False
        return made
    return [closed(each) for each in schema] if isinstance(schema, list) else schema


def validator_for(schema, document):
    """Returns a validator for a schema that may refer to the components of the OpenAPI document."""
    return jsonschema.Draft202012Validator({**schema, "components": document["components"]})


@unittest.skipIf(jsonschema is None, "jsonschema is not installed")
class Description(SwarmTest):
    def check(self, node, doc, operation, url, method="GET", body=None):
        """One real answer against what the document says of it."""
        status, headers, text = node.request(url, method=method, body=body)
        where = f"{method} {url}: {status} {text[:300]}"
        response = operation["responses"]["2XX" if status < 300 else "default"]
        kind = headers["Content-Type"].split(";")[0]
        content = [content for known, content in response["content"].items() if fnmatch.fnmatch(kind, known)]
        self.assertEqual(len(content), 1, where)
        if kind in CLOSED_TYPES and "schema" in content[0]:
            schema = content[0]["schema"]
            validator = validator_for(schema, doc)
            errors = [f"{list(error.path)}: {error.message}" for error in validator.iter_errors(json.loads(text))]
            self.assertEqual(errors, [], where)
        return status

    def check_all(self, node):
        doc = closed(node.json("/v1/openapi.json"))
        for schema in doc["components"]["schemas"].values():
            jsonschema.Draft202012Validator.check_schema(schema)
        seen = set()
        for path, methods in doc["paths"].items():
            for method, operation in methods.items():
                with self.subTest(node=node.name, method=method, path=path):
                    url = path.replace("{file}", "page.css" if "assets" in path else "report.json").replace(
                        "{id}", "0" * 32
                    )
                    if path == "/v1/events" or method != "get":
                        continue
                    seen.add(self.check(node, doc, operation, url))
                    self.assertEqual(self.check(node, doc, operation, f"{url}?surely=wrong"), 400)
                    for parameter in operation.get("parameters", []):
                        for value in parameter["schema"].get("enum", []) if parameter["in"] == "query" else []:
                            self.check(node, doc, operation, f"{url}?{parameter['name']}={value}")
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
            self.check(node, doc, doc["paths"][path][method.lower()], url, method, body)
        self.check_events(node, doc)
        return seen

    def check_events(self, node, doc):
        first = node.json("/v1/status")["node"]["id"] + "-0"  # everything since the start
        for kind, data in events(node, first, lambda seen: len(seen) > 2):
            schema = {"$ref": f"#/components/schemas/{'Status' if kind == 'status' else kind}"}
            validator_for(schema, doc).validate(data)

    def test_every_answer_is_as_the_document_says(self):
        for mode in ["async", "sync"]:
            self.assertEqual(self.check_all(self.start_finished("--mode", mode)), {200})
        idle, peer = self.start_idle(2)
        peer.process.kill()
        self.check_all(idle)


def events(node, last_event_id, is_enough):
    """What /v1/events says, [(type, data)], until is_enough(that)."""
    seen = []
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
                seen.append((kind, json.loads(line[6:])))
                if is_enough(seen):
                    return seen
    return seen


class Events(SwarmTest):
    def test_a_run_is_told_from_its_first_evaluation_to_its_end(self):
        nodes = self.start_swarm(2, "--epochs", "3", "--on-finish", "serve")
        first = nodes[1].status()["node"]["id"] + "-0"
        seen = events(nodes[1], first, lambda seen: seen[-1][0] == "finished")
        kinds = [kind for kind, _ in seen]
        self.assertEqual(kinds[0], "status")
        self.assertIn(("node-1", "joined"), [(data["name"], data["change"]) for kind, data in seen if kind == "member"])
        self.assertIn("coordinator", kinds)
        told = [data for kind, data in seen if kind == "evaluation"]
        points = nodes[1].json("/v1/training/history")["points"]
        for point in told + points:
            del point["nonzeros_per_second"]  # unknown until the node has its rows
        self.assertEqual(told, points)
        end = seen[-1][1]
        self.assertEqual(end["status"]["training"]["stop_reason"], "epochs")
        self.assertTrue(end["report"]["complete"])
        self.assertLessEqual(set(FILES), {file["name"] for file in end["report"]["files"]})


class Logs(SwarmTest):
    def test_levels_are_what_they_say_and_change_while_it_runs(self):
        nodes = self.start_swarm(2, *ENDLESS)
        nodes[0].await_training()

        def shown(event):
            return f" event={event} " in nodes[0].log

        def kept(level, event):
            return any(
                f" event={event} " in line["text"]
                for line in nodes[0].json(f"/v1/logs?level={level}&limit=10000")["lines"]
            )

        wait_until(lambda: shown("evaluation"), "evaluations are shown")
        wait_until(lambda: kept(3, "sent") and kept(3, "received") and kept(2, "member_joined"), "all of it is kept")
        self.assertFalse(shown("sent") or "event=member_joined" in nodes[1].log or kept(2, "sent"))
        self.assertEqual(nodes[0].request("/v1/log-level?level=3", method="PUT")[0], 200)
        wait_until(lambda: shown("sent") and shown("received"), "traffic is shown")
        self.assertEqual(nodes[0].json("/v1/config")["settings"]["log-level"], 3)


class Waiting(SwarmTest):
    def test_a_node_that_waits_says_what_for_and_how_to_end_it(self):
        other = self.start("other", "--mode", "idle", "--cluster", "other")
        nobody = f"127.0.0.1:{free_port()}"
        for number, (arguments, reason, words) in enumerate(
            [
                (["--expect", 3], "more_nodes", "2 more nodes (1 of 3, see --expect)"),
                (["--join", nobody], "join", f"{nobody}"),
                (["--join", other.gossip], "join", "--cluster"),
            ]
        ):
            with self.subTest(arguments=arguments):
                node = self.start(f"node-{number}", "--train", TRAIN, "--lambda", "1e-3", *arguments)
                node.await_status(lambda status, words=words: words in (status["node"]["waiting_for"] or ""), words)
                self.assertEqual(node.json("/v1/status")["node"]["wait_reason"], reason)
                node.await_log(r"event=(waiting|join_fails) ")
                self.assertIn(words, run("status", node.http).stdout)
                config = node.json("/v1/config")
                self.assertEqual((config["settings"]["lambda"], config["sources"]["lambda"]), (0.001, "flag"))


class Hostile(SwarmTest):
    def test_short_rows_have_no_endless_answer(self):
        # Each row of two bytes would get a line of 60 scores.
        node = self.start_finished(
            data=["--train", self.write("classes.svm", [f"{row % 60 + 1} {row % 60 + 1}:1\n" for row in range(600)])]
        )
        self.assertEqual(node.text("/v1/predict", "POST", "1\n" * 8738).count("\n"), 8738)
        self.assertIn("expected 8738 rows at most", node.text("/v1/predict", "POST", "1\n" * (1 << 19), status=400))

    @pytest.mark.timing
    def test_slow_clients_and_floods_keep_nobody_out_and_training_goes_on(self):
        node = self.start("node-1", *DATA, *ENDLESS)
        before = node.await_training()["training"]["updates_total"]

        def latency():
            begin = time.monotonic()
            node.text("/livez")
            return time.monotonic() - begin

        def memory():
            return float(re.search(r"(?m)^process_resident_memory_bytes (\S+)", node.text("/metrics"))[1])

        resident, longest = (
            memory(),
            scaled(1) + 20 * max(latency() for _ in range(5)),
        )  # on this machine, with whatever else it does now
        with contextlib.ExitStack() as held:
            for what, count, sent in [
                ("nothing sent", 150, b""),
                ("half a header", 150, b"GET / HTTP/1.1\r\nHost: 1"),
                (
                    "half a body",
                    150,
                    b"POST /v1/predict HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1000000\r\n\r\n1 1:1",
                ),
                ("answers not read", 150, b"GET /v1/model.liblinear HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" * 20),
                ("many at once", 50, b"GET /v1/status HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" * 50),
            ]:
                for _ in range(count):
                    held.enter_context(connect(node.http)).sendall(sent)
                self.assertLess(latency(), longest, what)
        self.assertLess(latency(), longest, "after all")
        self.assertLess(memory() - resident, 100e6)
        node.await_status(lambda now: now["training"]["updates_total"] > before + 4000, "training goes on")
