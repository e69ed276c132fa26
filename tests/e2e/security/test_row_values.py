"""Values from the rows go only to the owner, or to a client with the token.

The tests plant markers in the rows, and search every path of the OpenAPI document for them.
"""

import json
import os
import re
import shlex
import subprocess

import pytest

from support import HOGWILD, LIMIT_SECONDS, NOBODY, hogwild, needs_root, own_network, shell

CATEGORY, WORD, LABEL, MAXIMUM = "zqxjkcity", "zqxjkword", "4321.53125", "8765.25"
MARKERS = [CATEGORY, WORD, LABEL, MAXIMUM]
TOKEN = "correct-horse"
WITH_TOKEN = ["-H", f"Authorization: Bearer {TOKEN}"]
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
OWNER = ["curl"]
THROUGH_PROXY = ["curl", "-H", "X-Forwarded-For: 192.0.2.1"]
OTHER_USER = [*AS_NOBODY, "curl"]
STRANGERS = [
    pytest.param(THROUGH_PROXY, id="proxy"),
    pytest.param(OTHER_USER, id="other user", marks=[pytest.mark.system, pytest.mark.smoke, needs_root]),
]
# These rows cause every kind of warning, and an error.
ODD_ROWS = [[{"city": "Atlantis", "size": 1e12, "note": "new"}, {"text": "new"}], [{"size": "large"}]]
REFUSED = {"/v1/model.bin", "/v1/model.csv", "/v1/model.liblinear"}
REFUSED_FILES = {"/v1/report/model.bin", "/v1/report/report.json", "/v1/report/report.html"}


def write_table(swarm):
    """Writes a regression with a marker in a category, a word, a label and a number. Returns the job's arguments."""
    rows = [
        f"{CATEGORY}{i % 3},{MAXIMUM if i % 7 == 0 else i % 50},the {WORD if i % 2 else 'other'} is here,"
        f"{LABEL if i % 2 else 100 * (i % 3) + i % 41}\n"
        for i in range(400)
    ]
    table = swarm.write("rows.csv", ["city,size,note,cost\n", *rows])
    return ["--train", table, "--label", "cost", "--columns", "note=text,size=numeric", "--loss", "squared"]


def write_texts(swarm):
    """Writes labelled texts, whose summary names the most important words. Returns the job's arguments."""
    return ["--train", swarm.write("rows.txt", f"good\ta {WORD} day\nbad\ta dull day\n" * 100), "--from", "text"]


def start_node(swarm, job, *arguments):
    token = swarm.write("token", TOKEN)
    return swarm.start_finished("--test", "20%", "--http-token-file", token, *arguments, data=job)


def start_server(swarm, *arguments):
    hogwild("train", *write_table(swarm), "--model", swarm.directory / "model")
    return swarm.serve(swarm.directory / "model", *arguments)


def fetch(client, address, path, *options):
    """Sends a request with the command `client`, and returns the status and the body."""
    command = [*client, "-sSg", "--max-time", str(LIMIT_SECONDS), "-w", "%{http_code}", *options, address + path]
    output = subprocess.run(command, capture_output=True, check=True).stdout.decode(errors="replace")
    return int(output[-3:]), output[:-3]


def replay_events(client, node):
    """Returns the events of a finished run, from the first to `finished`."""
    since_start = f"Last-Event-ID: {node.status()['node']['id']}-0"
    command = [*client, "-sN", "--max-time", str(LIMIT_SECONDS), "-H", since_start, f"{node.http}/v1/events"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as curl:
        text = ""
        while not re.search(r"event: finished\ndata: .*\n", text):
            line = curl.stdout.readline()
            assert line, f"the stream has ended without the result:\n{text}"
            text += line
        curl.kill()
    return text


def list_read_paths(process):
    """Returns all GET paths of the OpenAPI document, in all formats, with each of the run's files."""
    paths = []
    for path, methods in process.json("/v1/openapi.json")["paths"].items():
        if "get" not in methods:
            continue
        parameters = {parameter["name"]: parameter["schema"] for parameter in methods["get"]["parameters"]}
        if path == "/v1/report/{file}":
            paths += [path.format(file=file["name"]) for file in process.json("/v1/report")["files"]]
        elif path == "/v1/logs":
            paths.append(f"{path}?level=3&limit=10000")
        elif "format" in parameters:
            paths += [f"{path}?format={name}" for name in parameters["format"]["enum"]]
        else:
            paths.append(path.format(file="page.js"))
    return paths


def read_everything(client, process):
    """Returns the status and the body of every response that changes nothing, by request."""
    responses = {
        path: (200, replay_events(client, process)) if path == "/v1/events" else fetch(client, process.http, path)
        for path in list_read_paths(process)
    }
    for number, rows in enumerate(ODD_ROWS):
        options = ["--json", json.dumps(rows)]
        responses[f"rows {number}"] = fetch(client, process.http, "/v1/predict?contributions", *options)
    return responses


def find_markers(responses):
    """Returns the requests whose response has each marker, for the markers that occur."""
    found = {marker: {name for name, (_, body) in responses.items() if marker in body} for marker in MARKERS}
    return {marker: names for marker, names in found.items() if names}


def assert_only_values_are_withheld(stranger, process, markers, refused):
    """Checks that the owner and the token find `markers`, and that `stranger` finds none. Returns its responses."""
    owned = read_everything(OWNER, process)
    assert set(find_markers(owned)) == set(markers)
    assert find_markers(read_everything([*stranger, *WITH_TOKEN], process)) == find_markers(owned)

    responses = read_everything(stranger, process)
    assert find_markers(responses) == {}
    assert {name for name, (status, _) in responses.items() if status != owned[name][0]} == refused
    for name in refused:
        status, body = responses[name]
        assert status == 401
        assert "Authorization: Bearer TOKEN" in json.loads(body)["detail"]
    return {name: body for name, (_, body) in responses.items()}


@pytest.mark.parametrize("stranger", STRANGERS)
def test_a_node_shows_a_stranger_the_names_of_columns_but_no_values(swarm, stranger):
    node = start_node(swarm, write_table(swarm))
    seen = assert_only_values_are_withheld(stranger, node, MARKERS, REFUSED | REFUSED_FILES)

    model = json.loads(seen["/v1/model?format=json"])
    assert model["redacted"]
    assert [column["name"] for column in model["columns"]] == ["city", "size", "note"]
    assert not any(column["example"] or column["categories"] for column in model["columns"])
    assert re.search(r"relies on +note", seen["/"])

    answer = json.loads(seen["rows 0"])
    assert [row["label"] for row in answer["predictions"]] == [
        row["label"] for row in node.predict(ODD_ROWS[0])["predictions"]
    ]
    for problem in ['"city".*did not occur in training', '"size".*outside the training range', '"size".*missing']:
        assert re.search(problem, "\n".join(answer["warnings"]))


@pytest.mark.parametrize("stranger", STRANGERS)
def test_a_node_shows_a_stranger_the_names_of_classes_but_no_words(swarm, stranger):
    node = start_node(swarm, write_texts(swarm))
    seen = assert_only_values_are_withheld(stranger, node, [WORD], REFUSED | REFUSED_FILES)
    assert json.loads(seen["/v1/model?format=json"])["classes"] == ["bad", "good"]
    assert re.search(r'always "(bad|good)"', seen["/"])


@pytest.mark.parametrize("stranger", STRANGERS)
def test_a_server_shows_a_stranger_no_values(swarm, stranger):
    server = start_server(swarm, "--http-token-file", swarm.write("token", TOKEN))
    assert_only_values_are_withheld(stranger, server, [CATEGORY, MAXIMUM], {"/v1/model.csv"})


def test_a_server_without_a_token_names_the_option(swarm):
    server = start_server(swarm)
    status, body = fetch(THROUGH_PROXY, server.http, "/v1/model.csv", *WITH_TOKEN)
    assert status == 401
    assert "--http-token-file" in body
    assert CATEGORY in server.text("/v1/model.csv")


@pytest.mark.system
@needs_root
@pytest.mark.parametrize("command", ["status", "watch"])
def test_the_commands_of_another_user_show_words_only_with_the_token(swarm, command):
    node = start_node(swarm, write_texts(swarm))
    token = swarm.write("copied-token", TOKEN)
    os.chown(token, NOBODY, NOBODY)
    line = shlex.join([*swarm.as_nobody(), command, node.http])

    plain = shell(line)
    assert "accuracy" in plain
    assert WORD not in plain
    assert WORD in shell(f"{line} --http-token-file {token}")
    assert WORD in hogwild(command, node.http).stdout


def start_listening(swarm, host, program=(HOGWILD,)):
    """Starts an idle node on `host`, and returns its port."""
    node = swarm.start("node", "--mode", "idle", "--http", f"{host}:0", program=program)
    return node.http.rpartition(":")[2]


def is_trusted(client, address):
    return "redacted" not in json.loads(fetch(client, address, "/v1/model")[1])


@pytest.mark.system
@needs_root
@pytest.mark.parametrize(
    ("listening", "host", "is_root_trusted"),
    [
        ("127.0.0.1", "127.0.0.1", True),
        ("[::1]", "[::1]", True),
        ("[::]", "127.0.0.2", True),
        ("[::]", "[::ffff:127.0.0.1]", True),
        ("0.0.0.0", "192.0.2.1", False),
    ],
)
def test_the_owner_is_recognized_at_every_address_of_the_machine(swarm, listening, host, is_root_trusted):
    swarm.enter(own_network())
    shell("ip address add 192.0.2.1/32 dev lo")
    os.chown(swarm.directory, NOBODY, NOBODY)
    address = f"{host}:{start_listening(swarm, listening, swarm.as_nobody())}"

    assert is_trusted(OTHER_USER, address)  # the owner of this node
    assert is_trusted(["curl"], address) == is_root_trusted  # as in kubectl port-forward
    assert not is_trusted(["setpriv", "--reuid=51001", "curl"], address)


@pytest.mark.system
@needs_root
def test_users_outside_a_user_namespace_do_not_pass_as_its_nobody(swarm):
    port = start_listening(swarm, "127.0.0.1", ["unshare", f"--map-user={NOBODY}", HOGWILD])
    assert not is_trusted(["setpriv", "--reuid=51001", "curl"], f"127.0.0.1:{port}")


# The forwarder of a rootless container connects from the inside, as the server's own user or as the container's root.
CONTAINERS = {
    "root": ["--map-root-user", "--net"],
    "other user": ["--map-user=65532", "--keep-caps", "--net"],
    "same id": ["--map-current-user", "--keep-caps", "--net"],
}


@pytest.mark.system
@pytest.mark.smoke
@needs_root
@pytest.mark.parametrize("container", CONTAINERS)
def test_the_forwarder_of_a_rootless_container_is_not_the_owner(swarm, container):
    hogwild("train", *write_table(swarm), "--model", swarm.directory / "model")
    token = swarm.write("token", TOKEN)
    for path in [swarm.directory, swarm.directory / "model", token]:
        os.chown(path, NOBODY, NOBODY)
    enter = [*AS_NOBODY, "unshare", *CONTAINERS[container], "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    program = [*enter, swarm.as_nobody()[-1]]
    server = swarm.serve(swarm.directory / "model", "--http-token-file", token, program=program)

    forwarder = ["nsenter", f"--net=/proc/{server.process.pid}/ns/net", *OTHER_USER]
    status, body = fetch(forwarder, server.http, "/v1/model.csv")
    assert status == 401
    assert "rootless container" in body
    assert CATEGORY in fetch(forwarder, server.http, "/v1/model.csv", *WITH_TOKEN)[1]


@pytest.mark.system
@pytest.mark.smoke
@needs_root
def test_the_owner_is_recognized_with_the_private_users_of_systemd(swarm):
    port = start_listening(swarm, "127.0.0.1", ["unshare", "--map-current-user", HOGWILD])
    assert is_trusted(OWNER, f"127.0.0.1:{port}")
    assert not is_trusted(OTHER_USER, f"127.0.0.1:{port}")
