"""Follows the examples of a document as a user would, with a terminal for each command."""

import contextlib
import io
import re
import shlex
import time

from .markdown import parse_examples, parse_sections, shows
from .process import HOGWILD, LIMIT_SECONDS, REPOSITORY, SIGINT, wait_until
from .terminal import Terminal, strip_ansi_escapes

# Prefixes of commands that a Reader does not run, with the reason or the place that tests them.
NOT_RUN = {
    "sh run.sh build": "the program is built already",
    "sh run.sh async 4 1": "test_readme_example runs it",
    "sh tests/run.sh": "it runs the tests",
    "export PATH": "the program is on the PATH",
    "scp ": "all hosts share one directory",
    "python3 -m venv": "tests/release",
    ". .venv/bin/activate": "tests/release",
    "pip install": "tests/release",
    "sh daemon/packaging/release.sh": "tests/release",
    "sudo install": "tests/release",
    "sudo apt install": "tests/release",
    "sudo apt-get": "tests/release/fresh_debian.sh",
    "meson ": "tests/release/fresh_debian.sh",
    "sudo meson install": "tests/release/fresh_debian.sh",
    "podman load": "tests/release",
}
# Commands that a user leaves running in another terminal.
LONG_RUNNING = r"hogwild (node|serve|watch)|curl -N"
# Commands that a user repeats until a process in the background has got far enough.
QUERY = r"(.*\| )?curl |hogwild (status|members|watch)|grep |md5sum "


def run_python(code, variables):
    """Runs a block of Python, and returns its output."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        exec(code, variables)
    return output.getvalue()


def terminal_shows(terminal, excerpt):
    """Returns whether `excerpt` is on the screen, or was in a progress line that has been overwritten."""
    return shows("\n".join(terminal.screen()), excerpt) or shows(strip_ansi_escapes(terminal.read()), excerpt)


class Reader:
    """Runs examples in the current directory, which must be `swarm.directory`, and checks their output and exit codes."""

    def __init__(self, swarm):
        self.swarm = swarm
        (swarm.directory / "docs").symlink_to(REPOSITORY / "docs")
        swarm.write(".curlrc", "fail-with-body\n")
        self.environment = {
            "HOME": str(swarm.directory),
            "BINARY": str(HOGWILD),
            "PYTHONPATH": str(REPOSITORY / "python"),
            "HOGWILD_CLUSTER": "",
        }
        self._python_variables = {}
        self._python_output = ""
        self._server_port = 8080
        self._running = []  # the terminals of the commands that were left running
        self._jobs = []  # the terminals of the commands that end with &; the first is %1

    def move_server(self, port):
        """Makes `hogwild serve` and its clients use another port than the default."""
        self._server_port = port
        self.environment["HOGWILD_HTTP"] = f"127.0.0.1:{port}"

    def follow(self, document):
        """Runs all examples of a document, in order."""
        for blocks in parse_sections(document).values():
            self.run_blocks(blocks)

    def run_blocks(self, blocks):
        for language, text in blocks:
            if language == "python":
                self._python_output = run_python(text, self._python_variables)
            examples = parse_examples([(language, text.replace(":8080", f":{self._server_port}"))])
            while examples:
                example = examples.pop(0)
                shows_code = examples and examples[0].command == "echo $?"
                self.run(*example, code=int(examples.pop(0).output) if shows_code else 0)

    def run(self, command, output="", host="", code=0):
        """Runs an Example. The commands have separate shells, so this keeps their variables and their jobs."""
        if command.startswith(tuple(NOT_RUN)):
            return
        if not command:
            self._await_earlier_output(output)
        elif command.startswith("export "):
            self.environment.update(assignment.split("=", 1) for assignment in shlex.split(command)[1:])
        elif command == "wait":
            self._await_success()
        elif kill := re.fullmatch(r"(kill .*)%(\d)", command):
            self._signal_job(kill[1], self._jobs[int(kill[2]) - 1])
        else:
            self._run_program(command, output, host, code)

    def _run_program(self, command, output, host, code):
        is_job, is_interrupted = command.endswith(" &"), output.endswith("^C\n")
        is_left_running = code == 0 and (is_job or re.match(LONG_RUNNING, command))
        output = output.removesuffix("^C\n")
        if re.fullmatch(r"hogwild (node|serve)[^>]*", command):
            output = output or "http…://"  # it listens

        deadline = time.monotonic() + LIMIT_SECONDS
        while True:
            with contextlib.ExitStack() as attempt:
                terminal = attempt.enter_context(self._start(command, host, is_left_running))
                if self._await_outcome(terminal, output, code, is_left_running):
                    self.swarm.enter(attempt.pop_all())
                    break
                may_repeat = re.match(QUERY, command) and self._running and time.monotonic() < deadline
                actual = f"{terminal.read()}\nexit code {terminal.process.poll()}"
                assert may_repeat, f"$ {command}\n{actual}; expected {code} and:\n{output}"
            time.sleep(0.2)

        if is_interrupted:
            terminal.process.send_signal(SIGINT)
            assert terminal.end() == 128 + SIGINT, terminal.read()
        elif is_left_running:
            self._running.append(terminal)
            if is_job:
                self._jobs.append(terminal)
            if re.search(r"(?m)^(accuracy|RMSE|model)  ", output):  # the summary of a run, so all its nodes end
                self._await_success()

    def _start(self, command, host, is_left_running):
        line = f"exec {command.removesuffix(' &')}" if is_left_running else command
        return Terminal(["bash", "-c", line], **self.environment, **({"HOGWILD_NAME": host} if host else {}))

    def _await_outcome(self, terminal, output, code, is_left_running):
        """Returns whether a command shows `output`, and exits with `code` unless it is left running."""
        self._wait(
            lambda: terminal.process.poll() is not None or (is_left_running and terminal_shows(terminal, output)),
            terminal,
        )
        codes = (code, None) if is_left_running else (code,)
        return terminal.process.poll() in codes and terminal_shows(terminal, output)

    def _await_earlier_output(self, output):
        if not shows(self._python_output, output):
            assert self._running, f"{self._python_output}\nexpected:\n{output}"
            is_shown = self._wait(lambda: any(terminal_shows(terminal, output) for terminal in self._running))
            assert is_shown, "\n".join([*(terminal.read() for terminal in self._running), "expected:", output])

    def _await_success(self):
        for terminal in self._running:
            assert terminal.end() == 0, terminal.read()
        self._running, self._jobs = [], []

    def _signal_job(self, kill, job):
        self.run(f"{kill}{job.process.pid}")
        if "-HUP" not in kill:
            job.end()
            self._running.remove(job)

    def _wait(self, condition, *terminals):
        """Returns whether `condition` becomes true in time. Reads all terminals meanwhile, because a full one blocks."""

        def poll():
            for terminal in [*self._running, *terminals]:
                terminal.read()
            return condition()

        try:
            return wait_until(poll, "the output of an example")
        except AssertionError:
            return False
