"""Finds the examples in the documents, and compares their output with that of the program.

An `sh` block or an indented block holds commands. A `console` block holds commands after a prompt (`$ ` or `HOST$ `),
each followed by an excerpt of its output. Without a prompt, it shows output of an earlier command or `python` block.
"""

import math
import re
import textwrap
from typing import NamedTuple

from .process import REPOSITORY

# ---- Examples -------------------------------------------------------------------------------------------------------

ELEMENT = re.compile(
    r"^```(?P<language>\w*)\n(?P<fenced>(?:.*\n)*?)```$|^#+ (?P<heading>.*)|(?<=\n\n)(?P<indented>(?: {4}.*\n)+)",
    re.MULTILINE,
)
# A command continues after a backslash and within single quotes.
COMMAND = r"""(?:\\\n|"[^"\n]*"|'[^']*'|.)+"""


class Example(NamedTuple):
    """A shell command, the output that the document shows for it, and the host in its prompt. Each may be empty."""

    command: str
    output: str = ""
    host: str = ""


def list_documents(*patterns):
    """Returns the paths that match the patterns, relative to the repository."""
    return sorted(str(path.relative_to(REPOSITORY)) for pattern in patterns for path in REPOSITORY.glob(pattern))


def parse_sections(document):
    """Returns the code blocks of a Markdown file as {heading: [(language, text)]}."""
    sections, blocks = {}, []
    for element in ELEMENT.finditer((REPOSITORY / document).read_text()):
        if element["heading"]:
            blocks = sections.setdefault(element["heading"], [])
        elif element["indented"]:
            blocks.append(("sh", textwrap.dedent(element["indented"])))
        else:
            blocks.append((element["language"], element["fenced"]))
    return sections


def parse_examples(blocks):
    """Returns the Examples in the `sh` and `console` blocks of a list of (language, text)."""
    examples = []
    for language, text in blocks:
        if language == "sh":
            examples += map(Example, re.findall(COMMAND, text))
        elif language == "console":
            earlier_output, *parts = re.split(rf"(?m)^(\w*)\$ ({COMMAND})\n", text)
            if earlier_output:
                examples.append(Example("", earlier_output))
            examples += map(Example, parts[1::3], parts[2::3], parts[::3])
    return examples


# ---- Output ---------------------------------------------------------------------------------------------------------

TOLERANCE = 0.02  # relative; the seed, the threads and the CPU change the last digits of a model
NUMBER = r"-?\d+(?:\.\d+)?(?:e[-+]\d+)?"
# Text that differs between runs, and so may be any text of the same form.
VARYING_TEXT = [
    r"\b[0-9a-f]{8,}\b(?!\.\d)",  # ids and digests
    r"\d{4}-\d\d-\d\dT[\d:.]+Z",
    r"(?:seed\s+|pid=|kill -9 |local-|127\.0\.0\.1:)\d+",
    r"\d+\s+threads?",
    r"[\d.]+ ?[kMG]?(?:B| rows/s)",
    r"(?:\d+ (?:h|min) )?[\d.]+ ?(?:s|min)\b",
    r"(?:coordinator:? |node-)[\w-]+",
]
# Lines whose numbers depend on the moment.
VARYING_LINE = r"(time|training|progress|loss|network|sampling|state|stopped)  |\S+ +alive  |hogwild_updates_total"
TOKEN = re.compile("|".join([*VARYING_TEXT, NUMBER, r"\s+", "."]))


def shows(actual, excerpt):
    """Returns whether the output `actual` contains a document's `excerpt`.

    Numbers must agree within TOLERANCE, unless they differ between runs. Spacing and line breaks may differ.
    In the excerpt, `…` stands for any text within a line, and a line `...` for any lines.
    """
    numbers = []

    def translate_token(token, is_varying):
        for pattern in [*VARYING_TEXT, r"\s+"]:
            if re.fullmatch(pattern, token):
                return pattern
        if not re.fullmatch(NUMBER, token):
            return ".*" if token == "…" else re.escape(token)
        if is_varying:
            return NUMBER
        numbers.append(float(token))
        return f"({NUMBER})"

    def translate_line(line):
        if line == "...":
            return r"(?s:.*?)"
        line = re.sub(r"^(relies on +[^\s,]+).*", r"\1…", line)  # features that matter about equally may swap places
        return "".join(translate_token(token, re.match(VARYING_LINE, line)) for token in TOKEN.findall(line))

    lines = excerpt.removeprefix("...\n").splitlines()  # an excerpt may start anywhere
    pattern = r"\s*".join(translate_line(line.strip()) for line in lines if line.strip())
    return any(
        all(math.isclose(float(found), number, rel_tol=TOLERANCE) for found, number in zip(match.groups(), numbers))
        for match in re.finditer(pattern, actual)
    )
