"""Every command of README.md and of the guides in docs/, run as printed, in its order, as a new user types it."""

import contextlib
import csv
import gzip
import os
import re
import unittest

from support import (
    HAS_SKLEARN,
    HOGWILD,
    REPOSITORY,
    SIGTERM,
    SwarmTest,
    enter_own_network,
    run,
    shell,
    synthetic_rows,
    wait_until,
)
from support.terminal import Terminal, without_controls
from support.wordnet import needs_wordnet

# Blocks without commands, by how they begin.
NO_COMMANDS = ("LABEL ID:VALUE", "scrape_configs:", "Look at it:")
# Commands that are not run, by how they begin, and why.
NOT_RUN = {
    "sh run.sh build": "the program is built already",
    "sh run.sh async 4 1": "test_readme_example takes part in this run",
    "sh tests/run.sh": "it runs this test",
    "export PATH": "the program is on the PATH here",
    "python3 -m venv": "tests/release",
    ". .venv/bin/activate": "tests/release",
    "pip install": "tests/release",
    "sh daemon/packaging/release.sh": "tests/release installs what it makes",
    "sudo install": "tests/release",
    "sudo apt install": "tests/release",
    "podman load": "tests/release",
    "sudo systemctl": "needs systemd; tests/release runs the command of the service",
    "hogwild report hogwild-out/node-1 --upload": "test_upload.py has servers that take uploads",
}
TESTED_ELSEWHERE = {"kubernetes": "test_kubernetes.py"}
OPTIONS_OF_OTHERS = {
    "--ignore-errors",
    "--tail",
    "--data-binary",
    "--dry-run",
    "--from-file",
    "--now",
}  # curl, kubectl, systemctl

ROW = r"(?m)^ +\d+\.\d+ +\d+\.\d\d +\d+ "  # of the table of evaluations
# Programs that run on, and what they show when the next command can be typed.
RUNS_ON = {
    "hogwild node --train train.svm --http": ROW,
    "hogwild node": "https?://",
    "hogwild demo": "http://",
    "hogwild watch": ROW,
    "curl -N": "data",
}
ROWS = synthetic_rows(10000)


def sections(document):
    """{heading: [(language, lines of a block)]}"""
    found = {}
    for part in re.split(r"(?m)^#+ (?=.*\n\n)", (REPOSITORY / document).read_text())[1:]:
        heading, text = part.split("\n", 1)
        blocks = re.findall(r"(?m)^```python\n((?:.*\n)*?)```|((?:^ {4}.*\n|^\n(?= {4}))+)", text)
        blocks = [
            ("python", python) if python else ("sh", re.sub("(?m)^    ", "", lines).strip("\n"))
            for python, lines in blocks
        ]
        if blocks:
            found[heading] = blocks
    return found


def pattern(shown):
    """Matches a screen with that text. Numbers, ids and widths may differ; `…` stands for any text, a line `...` for any lines."""
    kinds = {
        r"\.\.\.": r"[^\0]*?",
        "…": ".*",
        " [kMG](?=B|/s)": " ?[kMG]?",
        r"\s+": r"\s+",
        r"\b[0-9a-f]*\d[0-9a-f.]*\b": "[0-9a-f.]+",
    }

    def part(found):
        return next((stands for kind, stands in zip(found.groups(), kinds.values()) if kind), re.escape(found.group()))

    return re.sub("|".join(f"({kind})" for kind in kinds) + r"|[^\W\d]+|.", part, shown)


class Guides(SwarmTest):
    def setUp(self):
        super().setUp()
        enter_own_network(self)
        shell(f"mount --bind {self.write('hosts', '127.0.0.1 localhost alpha node')} /etc/hosts")
        os.chdir(self.directory)
        self.write_data()
        self.environment = {
            "HOME": str(self.directory),
            "BINARY": str(HOGWILD),
            "HOGWILD_CLUSTER": "",
            "UPLOAD": "none",
            "TRAIN": "train.svm",
            "TEST": "test.svm",
        }
        self.screens = {}
        self.running = []
        self.names = {}  # of Python blocks

    def write_data(self):
        """The files that the guides name."""
        words = [("bad", "negative"), ("great", "positive")]
        table = [
            f"{words[i % 2][0]} thing number {i},{1 + 3 * (i % 2) + i % 3 // 2},{words[i % 2][1]}" for i in range(400)
        ]
        texts = [f"{words[i % 2][1]}\t{words[i % 2][0]} thing number {i}" for i in range(400)]
        prices = [f"{i % 97 + 20},{3000 * (i % 97) + i}" for i in range(400)]
        for name, lines in {
            "reviews.csv": ["review,stars,sentiment", *table],
            "new.csv": ["review,stars", "great thing,5", "bad thing,1"],
            "mails.txt": texts,
            "later.txt": texts[100:200],
            "new.txt": [text.split("\t")[1] for text in texts[:9]],
            "prices.csv": ["area,price", *prices],
        }.items():
            (self.directory / name).write_text("\n".join(lines) + "\n")
        for name, rows in {
            "train": ROWS[:8000],
            "test": ROWS[8000:],
            "new": ROWS[-50:],
            "monday": ROWS[:1000],
            "tuesday": ROWS[1000:2000],
            "mine": ROWS[2000:3000],
        }.items():
            (self.directory / f"{name}.svm").write_text("".join(rows))
        (self.directory / "clicks").mkdir()
        for part in range(2):
            (self.directory / "clicks" / f"part-{part}.gz").write_bytes(gzip.compress("".join(ROWS[part::2]).encode()))
        (self.directory / ".curlrc").write_text("fail-with-body\n")
        (self.directory / "run.sh").symlink_to(REPOSITORY / "run.sh")

    def type(self, command):
        """Runs a command to its end, or until the next one can be typed."""
        line = command.removesuffix(" &")
        terminal = self.enterContext(
            Terminal(["sh", "-c", line if line.startswith("(") else f"exec {line}"], **self.environment)
        )
        self.screens[command] = terminal
        sign = next((sign for start, sign in RUNS_ON.items() if command.startswith(start)), None)
        if sign is None:
            self.assertEqual(terminal.end(), 0, f"{command}\n{terminal.read()}")
        else:
            self.running.append((command, terminal))
            self.await_shown(
                terminal, sign, 60 if command == "hogwild demo" else 20
            )  # the demo first makes 200,000 rows

    def await_shown(self, terminal, expected, limit=20):
        def is_shown_or_ended():
            return re.search(expected, without_controls(terminal.read())) or terminal.process.poll() is not None

        with contextlib.suppress(AssertionError):  # the assertion below also shows the screen
            wait_until(is_shown_or_ended, expected, limit)
        self.assertRegex(without_controls(terminal.read()), expected)

    def end_what_runs(self):
        for command, terminal in self.running:
            if terminal.process.poll() is None:
                terminal.process.terminate()
            self.assertIn(terminal.end(), [0, 130, 143, -SIGTERM], f"{command}\n{terminal.read()}")
        self.running = []

    def follow(self, document, before=None, after=None):
        """Runs all blocks. Before those of a heading come more commands, and after them a check."""
        before, after = before or {}, after or {}
        found = sections(document)
        self.assertLessEqual({*before, *after}, set(found))
        for heading, blocks in found.items():
            for command in before.get(heading, []):
                self.type(command)
            for language, block in blocks:
                self.run_block(language, block)
            if heading in after:
                after[heading]()
            self.end_what_runs()

    def run_block(self, language, block):
        if language == "python":
            exec(block, self.names)  # pylint: disable=exec-used
        elif block.startswith("$ "):
            command, shown = block[2:].split("\n", 1)
            self.type(command)
            self.await_shown(self.screens[command], pattern(shown))
        elif not block.startswith(NO_COMMANDS):
            for line in block.splitlines():
                if not line.startswith(tuple(NOT_RUN)):
                    self.type(line)

    def await_same_models(self, count):
        """What runs ends well, with one model on so many nodes."""
        for command, terminal in self.running:
            self.assertEqual(terminal.end(), 0, f"{command}\n{terminal.read()}")
            self.assertIn(f"model identical on all {count} nodes", terminal.read(), command)

    @needs_wordnet
    def test_readme_example(self):
        (_, shown), *_ = sections("README.md")["Take part in a run"]
        self.environment.update(TRAIN="", TEST="")
        example = self.enterContext(Terminal(["sh", REPOSITORY / "run.sh", "async", "4", "1"], **self.environment))
        self.await_shown(example, r"slowed down to 30 seconds.* async 4 1 \| cat")
        self.await_shown(example, r"[\r\n] +\d+\.\d+ +0\.[2-9]\d ")  # enough is learned to classify a sentence
        commands = dict(re.findall(r"(?m)^(\w+ \w+(?: node)?): +(.*?)\r?$", without_controls(example.read())))
        for title in ["Ask a node", "Classify text", "Add a node"]:
            self.type(commands[title].replace(str(HOGWILD.resolve()), "hogwild"))
        self.assertIn("training", self.screens[commands["Ask a node"]].read())
        self.assertRegex(self.screens[commands["Classify text"]].read(), r"^living \S+\n$")
        self.await_shown(example, "joined; 5 nodes now")
        self.type(f"sh -c '{commands['Kill a node']}'")
        self.await_shown(example, "node-4 died")
        self.await_shown(self.running[0][1], ROW)  # the new node has the state of the run
        self.type("hogwild stop")
        self.assertEqual(example.end(), 0, example.read())
        self.assertRegex(without_controls(example.read()), pattern(shown))
        self.end_what_runs()

    def test_readme(self):
        def look_at_predictions():
            with (self.directory / "predicted.csv").open() as table:
                rows = list(csv.DictReader(table))
            self.assertEqual(len(rows), 344)
            self.assertGreater(sum(row["species"] == row["predicted_species"] for row in rows), 338)

        def look_at_nodes():
            self.await_shown(self.screens["hogwild watch"], "model identical on all 2 nodes")
            for port in [7421, 8080]:
                command = f"curl --data-binary @docs/examples/penguins.csv 'localhost:{port}/v1/predict?from=csv'"
                labels = [line.split()[0] for line in self.screens[command].read().splitlines()]
                self.assertEqual((len(labels), labels[0], labels[-1]), (344, "Adelie", "Chinstrap"))

        (self.directory / "docs").symlink_to(REPOSITORY / "docs")
        self.follow("README.md", after={"Train on a table": look_at_predictions, "Start nodes yourself": look_at_nodes})

    def test_data(self):
        others = [
            "hogwild node --name a --shard --train monday.svm --expect 3",
            "hogwild node --name b --shard --train tuesday.svm --expect 3 --join alpha",
        ]
        self.follow("docs/data.md", {"Private parts": others}, {"Private parts": lambda: self.await_same_models(3)})

    def test_install(self):
        def start_the_third():
            self.type("hogwild node --key-file cluster.key --join alpha")
            self.await_same_models(3)

        self.follow("docs/install.md", after={"Three machines, step by step": start_the_third})

    def test_large(self):
        for name in ["day-1", "day-2", "last-hour"]:
            rows = [f"site-{i % 7},ad-{i % 11},{int(i % 7 < 2)}\n" for i in range(500)]
            (self.directory / f"{name}.csv").write_text("site,ad,clicked\n" + "".join(rows))

        def start_two_more():
            for _ in range(2):
                self.type(self.running[1][0])
            self.await_same_models(4)
            self.await_shown(self.running[0][1], r"accuracy +100\.00 %")

        self.follow(
            "docs/large.md",
            {"Prepare the files": ["mkdir days", "(umask 077; hogwild keygen > cluster.key)"]},
            {"Train": start_two_more},
        )

    def test_results(self):
        self.follow(
            "docs/results.md", {"Watch a run": ["hogwild demo --train train.svm --test test.svm --max-time 30s"]}
        )

    def test_operations(self):
        def start_the_second():
            self.type("hogwild node --state s2 --join localhost")
            self.await_same_models(2)

        self.follow(
            "docs/operations.md",
            {"Check that a run is healthy": ["hogwild node --train train.svm --test test.svm --rate 5000"]},
            {"Stop and restart the whole cluster": start_the_second},
        )

    def test_security(self):
        keys = []

        def look_at_the_key():
            keys.append((self.directory / "cluster.key").read_text())

        self.follow(
            "docs/security.md", after={"Keys": look_at_the_key, "Change the key of a running cluster": look_at_the_key}
        )
        self.assertNotEqual(*keys)
        self.assertEqual(*[len(text.splitlines()) for text in keys])  # the old key is gone

    def test_http(self):
        self.environment.update(HOGWILD_NAME="node", HOGWILD_RATE="5000", HOGWILD_SEED="1")
        trains = ["hogwild node --train train.svm --test test.svm"]
        certificate = [
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node "
            "-addext subjectAltName=DNS:node -keyout key.pem -out cert.pem",
            "cp cert.pem ca.pem",
        ]
        models = [
            "hogwild train --train train.svm --model other.model",
            "hogwild node --mode idle --init other.model",
            "hogwild train --train reviews.csv --label sentiment --model my.model",
            "hogwild node --mode idle --init my.model --http localhost:8080",
        ]
        self.follow(
            "docs/http.md",
            {"HTTP API": trains, "HTTPS": certificate, "Predictions": models, "Events": trains, "Logs": trains},
        )

    @unittest.skipUnless(HAS_SKLEARN, "scikit-learn is not here")
    def test_python(self):
        self.environment["HOGWILD_SEED"] = ""  # the estimator chooses it

        def fit_on_all_machines():
            rows, labels = self.names["rows"], self.names["labels"]
            self.assertGreater(self.names["fit_on_all_machines"](rows, labels).score(rows, labels), 0.9)

        self.follow("docs/python.md", after={"Several machines": fit_on_all_machines})


class Names(unittest.TestCase):
    """What the documents name exists."""

    def test_each_guide_has_a_test(self):
        guides = re.search(r"(?s)\* Guides: (.*?)\n\*", (REPOSITORY / "README.md").read_text()).group(1)
        for name in set(re.findall(r"docs/(\w+)\.md", guides)) - set(TESTED_ELSEWHERE):
            self.assertTrue(hasattr(Guides, f"test_{name}"), name)

    def test_each_command_that_is_not_run_is_in_a_guide(self):
        guides = "".join(path.read_text() for path in [REPOSITORY / "README.md", *(REPOSITORY / "docs").glob("*.md")])
        for start in [*NO_COMMANDS, *NOT_RUN]:
            self.assertIn(f"\n    {start}", guides)

    def test_each_option_exists(self):
        commands = re.findall(r"(?m)^  ((?:data )?[a-z]+)\b", run("--help").stdout)
        self.assertGreater(len(commands), 10)
        known = "".join(run(*command.split(), "--help").stdout for command in commands)
        known += "".join(path.read_text() for path in (REPOSITORY / "bench").glob("*.py"))
        documents = [REPOSITORY / "README.md", REPOSITORY / "bench/README.md", *(REPOSITORY / "docs").glob("*.md")]
        option = r"(?<![\w-])--[a-z][a-z0-9-]+"
        named = {name for document in documents for name in re.findall(option, document.read_text())}
        self.assertEqual(named - set(re.findall(option, known)) - OPTIONS_OF_OTHERS, set())
