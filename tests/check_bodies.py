"""Check the two rules for C++ statements that clang-format cannot express, and exit with 1 if one is broken.

    python3 tests/check_bodies.py FILE...

A body on a line of its own has braces, and `a ? f() : g();` is written as an `if`. The files must be formatted.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

NOT_CODE = re.compile(
    r"""
      //[^\n]* | /\*.*?\*/                 # comments
    | R"(\w*)\(.*?\)\1"                    # raw strings
    | "(?:\\.|[^"\\])*"                    # strings
    | (?<!\w)'(?:\\.|[^'\\])+'             # characters, but not the separators in 1'000
    | ^\#(?:\\\n|[^\n])*                   # the preprocessor
    """,
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)


def blank_out(match: re.Match) -> str:
    """Return spaces in place of the match, so that all positions and lines stay."""
    return re.sub(r"[^\n]", " ", match[0])


def skip_parentheses(code: str, position: int) -> int:
    """Return the position after the parenthesis that closes the one at `position`."""
    depth = 0
    for match in re.compile(r"[()]").finditer(code, position):
        depth += 1 if match[0] == "(" else -1
        if depth == 0:
            return match.end()
    return len(code)


def find_bodies_without_braces(code: str) -> Iterator[int]:
    """Yield the end of each `if (…)`, `for (…)`, `while (…)` or `else` whose line ends there."""
    for keyword in re.finditer(r"\b(?:if|if constexpr|for|while) (?=\()|\belse\b", code):
        end = keyword.end() if keyword[0] == "else" else skip_parentheses(code, keyword.end())
        if re.compile(r" *(\[\[\w+\]\])? *\n").match(code, end):
            yield end


def find_conditional_statements(code: str) -> Iterator[int]:
    """Yield the position of each `?` whose value is neither assigned, returned nor passed on."""
    # Hide the arguments of calls, from the inside out. Those with a semicolon hold the statements of a lambda.
    count = 1
    while count:
        code, count = re.subn(r"\([^();]*\)|\[[^\[\];]*\]|\{[^{};]*\}", blank_out, code)

    for statement in re.finditer(r"(?<=[;{}]) *\n([^;{}?]*)\?[^;{}]*;", code):
        if not re.search(r"return\b|(?<![=!<>])=(?!=)|[(,]", statement[1]):
            yield statement.end(1)


def check_file(path: str) -> Iterator[str]:
    code = NOT_CODE.sub(blank_out, Path(path).read_text())
    for find, advice in [
        (find_bodies_without_braces, "put braces around a body that has its own line"),
        (find_conditional_statements, "use if and else to choose between statements"),
    ]:
        for position in find(code):
            line = code.count("\n", 0, position) + 1
            yield f"{path}:{line}: {advice}"


if __name__ == "__main__":
    violations = [violation for path in sys.argv[1:] for violation in check_file(path)]
    sys.exit("\n".join(violations) or 0)
