"""Runs the test cases in transcripts/*.txt. A case lists input files, commands, expected output and exit codes.

    ## The name of a case
    --- a.csv                    creates a file from the lines up to the next line that begins with ---, $ or ##
    --- b.csv escaped            creates a file from the lines, joined without newlines; \\r, \\n and \\xNN stand for bytes
    --- c.csv each               a table of lines `CONTENT → TEXT`: the next command runs once per line, with CONTENT
                                 as the escaped file; → in the expected output stands for TEXT
    $ hogwild data info a.csv    a shell command in the directory of these files
    a.csv: no rows               the expected standard output and standard error; … matches any text
    [3]                          the expected exit code, if it is not 0

To run only transcripts/csv.txt: pytest tests/e2e/cli/test_transcripts.py -k csv.txt
"""

import pathlib
import re
import subprocess

import pytest

from support import LIMIT_SECONDS, clean_environment

TRANSCRIPTS = pathlib.Path(__file__).parent / "transcripts"
# A command prints such lines if it takes over ten seconds, which depends on the machine.
PROGRESS_LINE = re.compile(r"(?m)^(fold \d+ of \d+: )?[a-z][a-z\d ]*(\[[#-]+\] +\d+ %)?  .*( left| so far|B/s).*\n")


def parse_steps(text):
    """Splits a case into steps, and returns a list of (header line, body lines)."""
    steps = []
    for line in text.splitlines():
        if line.startswith(("--- ", "$ ")):
            steps.append((line, []))
        elif steps:
            steps[-1][1].append(line)
    return steps


def encode_file(lines, modifiers):
    """Returns the bytes of the file that a `---` step describes."""
    if modifiers == ["escaped"]:
        return "".join(lines).encode("latin-1", "backslashreplace").decode("unicode_escape").encode("latin-1")
    return "".join(line + "\n" for line in lines).encode()


def check_command(directory, command, lines):
    """Runs a shell command, and compares its output and exit code with the expected `lines`."""
    completed = subprocess.run(
        command,
        shell=True,
        cwd=directory,
        env=clean_environment(),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=LIMIT_SECONDS,
        check=False,
    )
    lines = [line for line in lines if line]
    code = int(lines.pop()[1:-1]) if lines and re.fullmatch(r"\[\d+\]", lines[-1]) else 0
    output = PROGRESS_LINE.sub("", completed.stdout.decode(errors="replace"))
    expected = "".join(line + "\n" for line in lines)
    if not re.fullmatch(".*".join(map(re.escape, expected.split("…"))), output, re.DOTALL):
        assert output == expected, command
    assert completed.returncode == code, command + "\n" + output


def read_cases():
    """Yields the text of each case as a parameter, named after its file and its title."""
    for path in sorted(TRANSCRIPTS.glob("*.txt")):
        for title, text in re.findall(r"(?ms)^## (.*?)\n(.*?)(?=^## |\Z)", path.read_text()):
            yield pytest.param(text, id=path.name + "-" + re.sub(r"\W+", "_", title.lower()))


@pytest.mark.parametrize("case", list(read_cases()))
def test_transcript(swarm, case):
    table = None
    for header, lines in parse_steps(case):
        name, *modifiers = header.split()[1:]
        if modifiers == ["each"]:
            table = name, [line.split(" → ") for line in lines if line]
        elif header.startswith("--- "):
            swarm.write(name, encode_file(lines, modifiers))
        elif table is None:
            check_command(swarm.directory, header[2:], lines)
        else:
            file_name, rows = table
            for content, result in rows:
                print(f"{file_name}: {content}")  # pytest shows this after a failure
                swarm.write(file_name, encode_file([content], ["escaped"]))
                check_command(swarm.directory, header[2:], [line.replace("→", result) for line in lines])
            table = None
