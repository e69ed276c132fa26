"""Finds the code in the guides."""

import re

from .process import REPOSITORY


def parse_sections(document):
    """Returns the code blocks of a Markdown file as {heading: [(language, text)]}."""
    found = {}
    for section in re.split(r"(?m)^#+ (?=.*\n\n)", (REPOSITORY / document).read_text())[1:]:
        heading, text = section.split("\n", 1)
        blocks = re.findall(r"(?m)^```python\n((?:.*\n)*?)```|((?:^ {4}.*\n|^\n(?= {4}))+)", text)
        blocks = [
            ("python", python) if python else ("sh", re.sub("(?m)^    ", "", lines).strip("\n"))
            for python, lines in blocks
        ]
        if blocks:
            found[heading] = blocks
    return found
