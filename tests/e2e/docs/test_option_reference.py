"""Checks the reference of the options, which the program generates from its option table."""

import re

from support import REPOSITORY, run

PAGE = "docs/reference/options.md"


def test_the_committed_page_is_up_to_date():
    hint = f"edit daemon/options/option_table.cpp, build, and run: build/daemon/hogwild help options > {PAGE}"
    assert (REPOSITORY / PAGE).read_text() == run("help", "options").stdout, hint


def test_the_page_names_the_commands_whose_help_has_the_option():
    def find_commands(label, text):
        match = re.search(rf"{label}: ([a-z, ]+)\.", " ".join(text.split()))
        return set(match[1].split(", ")) if match else set()

    page, documented = (REPOSITORY / PAGE).read_text(), set()
    for group in page.split("\n## "):
        introduction, *options = group.split("\n### `--")
        usual = find_commands("Commands, unless noted", introduction)
        for text in options:
            commands = find_commands("Only for", text) or usual | find_commands("Also for", text)
            documented |= {(command, re.match(r"[\w-]+", text)[0]) for command in commands}

    helps = {name: run(*name.split(), "--help").stdout for name in re.findall(r"### `hogwild (.*)`", page)}
    accepted = {(name, option) for name, text in helps.items() for option in re.findall(r"(?m)^  --([\w-]+)", text)}
    assert ("data convert", "labels") in accepted
    assert documented == accepted
