"""Checks the text of the documents: their links, and the commands and options that they mention."""

import functools
import re
import urllib.parse

import pytest

from support import REPOSITORY, run
from support.markdown import Example, list_documents, parse_examples, parse_sections, shows
from support.reader import NOT_RUN

GUIDES = list_documents("docs/tutorials/*.md", "docs/how-to/*.md")
THIRD_PARTY_OPTIONS = {
    "--basedir",
    "--listener",
    "--provider",
    "--long",
    "--ignore-errors",
    "--tail",
    "--data-binary",
    "--dry-run",
    "--from-file",
    "--now",
    "--retry",
    "--retry-connrefused",
    "--retry-delay",
    "--rm",
    "--user",
    "--replicas",
    "--target",
    "--read-only",
    "--daemon",
    "--buffer-size",
    "--vfs-read-chunk-size",
    "--cpus-per-task",
    "--exclusive",
    "--no-install-recommends",
}  # apt-get, curl, kubectl, pip, podman, systemctl, rclone, sbatch


def read(document):
    return (REPOSITORY / document).read_text()


def list_examples(document):
    return [example for blocks in parse_sections(document).values() for example in parse_examples(blocks)]


def list_links(document):
    """Returns (path, anchor) for each link of a document into the repository."""
    source = REPOSITORY / document
    prose = re.sub(r"(?s)```.*?```|`[^`\n]*`", "", read(document))
    urls = map(urllib.parse.urlsplit, re.findall(r"\]\(([^)\s]+)\)", prose))
    return [((source.parent / (url.path or source.name)).resolve(), url.fragment) for url in urls if not url.scheme]


@functools.cache
def list_anchors(document):
    """Returns the anchors that GitHub gives to the headings of a document."""
    return [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in parse_sections(document)]


def test_each_link_leads_to_a_file_and_a_heading():
    broken = [
        f"{document}: {path}#{anchor}"
        for document in list_documents("*.md", "docs/**/*.md", "*/README.md", "tests/*/*.md")
        for path, anchor in list_links(document)
        if not path.exists() or (anchor and anchor not in list_anchors(path))
    ]
    assert not broken, "\n".join(broken)


def test_the_index_links_to_every_page():
    pages = set(REPOSITORY.glob("docs/**/*.md")) - {REPOSITORY / "docs/README.md"}
    assert pages <= {path for path, _ in list_links("docs/README.md")}


def test_each_skipped_command_appears_in_a_guide():
    commands = [example.command for guide in ["README.md", *GUIDES] for example in list_examples(guide)]
    assert [prefix for prefix in NOT_RUN if not any(command.startswith(prefix) for command in commands)] == []


def test_each_documented_option_exists():
    option = r"(?<![\w#-])--[a-z][a-z0-9-]+"
    known = run("--help").stdout + "".join(map(read, list_documents("docs/reference/options.md", "bench/**/*.py")))
    documented = "".join(map(read, list_documents("README.md", "bench/README.md", "docs/**/*.md")))
    assert set(re.findall(option, documented)) - set(re.findall(option, known)) - THIRD_PARTY_OPTIONS == set()


def test_a_console_block_is_split_into_commands_and_their_output():
    block = "earlier\n$ a \\\n  b\nbeta$ c 'd\ne'\nit's done\n"
    assert parse_examples([("console", block)]) == [
        Example("", "earlier\n"),
        Example("a \\\n  b"),
        Example("c 'd\ne'", "it's done\n", "beta"),
    ]


@pytest.mark.parametrize(
    ("excerpt", "is_shown"),
    [
        ("RMSE 58.41\ntime      9.1 s, 8 passes, 1 thread", True),
        ("RMSE …\n...\nall 3 nodes (0123abcd)", True),
        ("RMSE 56.1", False),
        ("all 4 nodes", False),
        ("RMSE 58.42\nall 3 nodes", False),
    ],
)
def test_an_excerpt_may_differ_in_times_and_ids_but_not_in_results(excerpt, is_shown):
    assert shows("RMSE      58.42\ntime      0.1 s, 7 passes, 2 threads\nall 3 nodes (ed6fe209)", excerpt) == is_shown
