"""Builds labelled texts from Debian 12: its documentation, a dictionary, translations, and its package list.

The packages come from the host's apt sources, so the texts change a little with Debian's updates.
"""

import contextlib
import gettext
import gzip
import json
import random
import re
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.harness import cached_file, run, scratch_directory

DOCUMENTATION_PACKAGES = "cmake-doc git-doc libssl-doc llvm-14-doc manpages-dev perl-doc python3.11-doc".split()
TRANSLATED_PACKAGES = (
    "appstream apt at-spi2-common bash coreutils diffutils dpkg findutils gettext grep gsettings-desktop-schemas "
    "libc-l10n libgdk-pixbuf2.0-common libglib2.0-data libgstreamer1.0-0 libgtk-3-common libgtk2.0-common "
    "libpam-runtime login packagekit sed shared-mime-info software-properties-common tar wget"
).split()

TEST_ONE_IN = 4
MIN_DOCUMENT_CHARACTERS = 300
MIN_MESSAGE_CHARACTERS = 20
MIN_TRAIN_MESSAGES, MAX_TRAIN_MESSAGES = 300, 1500  # per language
MIN_TEST_MESSAGES, MAX_TEST_MESSAGES = 50, 300
MIN_MAINTAINED_PACKAGES = 3
MIN_PASSAGE_WORDS = 2
TEST_PASSAGES = 20_000


class Row(NamedTuple):
    label: str
    text: str


class Split(NamedTuple):
    train: list[Row]
    test: list[Row]


def shuffle(items: Sequence) -> list:
    """Return a copy of `items` in a random order, which is the same in each run."""
    return random.Random(1).sample(items, len(items))


def split_randomly(rows: list[Row]) -> Split:
    rows, test_count = shuffle(rows), len(rows) // TEST_ONE_IN
    return Split(rows[test_count:], rows[:test_count])


@contextlib.contextmanager
def unpack_packages(names: list[str]) -> Iterator[Path]:
    """Download packages, and yield a temporary directory with their files. Needs no root."""
    with scratch_directory() as directory:
        run(["apt-get", "download", *names])
        for archive in sorted(directory.glob("*.deb")):
            run(["dpkg-deb", "--extract", archive, "root"])
        yield directory / "root"


def read_documents(root: Path) -> dict[str, str]:
    """Return the manual pages and text files below `root`, by their paths. Copies of a text are left out."""
    paths_by_text = {}
    for path in sorted(root.rglob("*")):
        name = str(path.relative_to(root))
        if re.search(r"/man\d/|\.(rst|txt|pod)(\.gz)?$", name) and path.is_file() and not path.is_symlink():
            content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
            paths_by_text.setdefault(content.decode(errors="replace"), name)
    return {name: text for text, name in paths_by_text.items() if len(text) >= MIN_DOCUMENT_CHARACTERS}


def load_documents() -> dict[str, str]:
    """Return the cached texts of the documentation, by their paths."""

    def write(path: Path) -> None:
        with unpack_packages(DOCUMENTATION_PACKAGES) as root:
            path.write_text(json.dumps(read_documents(root)))

    return json.loads(cached_file("debian-documents.json", write).read_text())


def read_translations(path: Path) -> set[str]:
    """Return the translated messages of a gettext catalog, or none if Python cannot parse the catalog."""
    try:
        with path.open("rb") as file:
            catalog = gettext.GNUTranslations(file)._catalog  # gettext has no public way to list the messages
    except ValueError, LookupError:
        return set()
    return {
        " ".join(text.split())
        for source, text in catalog.items()
        if isinstance(source, str) and len(source) >= MIN_MESSAGE_CHARACTERS and text != source
    }


def build_languages() -> Split:
    """Return messages of programs, labelled by their language. The test rows come from other catalogs."""
    train_texts, test_texts = defaultdict(set), defaultdict(set)
    with unpack_packages(TRANSLATED_PACKAGES) as root:
        for path in root.glob("usr/share/locale/*/LC_MESSAGES/*.mo"):
            language = path.parts[-3]
            if re.fullmatch(r"[a-z]+|zh_CN|zh_TW", language):  # leaves out regional variants, such as en_GB
                is_test = zlib.crc32(path.name.encode()) % TEST_ONE_IN == 0
                (test_texts if is_test else train_texts)[language] |= read_translations(path)

    train, test = [], []
    for language, seen in sorted(train_texts.items()):
        unseen = test_texts[language] - seen
        if len(seen) >= MIN_TRAIN_MESSAGES and len(unseen) >= MIN_TEST_MESSAGES:
            train += [Row(language, text) for text in shuffle(sorted(seen))[:MAX_TRAIN_MESSAGES]]
            test += [Row(language, text) for text in shuffle(sorted(unseen))[:MAX_TEST_MESSAGES]]
    return Split(shuffle(train), shuffle(test))


def build_maintainers() -> Split:
    """Return the name and the summary of each package, labelled by a hash of its maintainer."""
    rows = []
    for paragraph in run(["apt-cache", "dumpavail"]).stdout.strip().split("\n\n"):
        fields = dict(re.findall(r"(?m)^(Package|Maintainer|Description)(?:-en)?: (.*)", paragraph))
        label = f"m{zlib.crc32(fields['Maintainer'].encode())}"
        rows.append(Row(label, f"{fields['Package']} {fields['Description']}"))

    package_counts = Counter(row.label for row in rows)
    return split_randomly(sorted(row for row in rows if package_counts[row.label] >= MIN_MAINTAINED_PACKAGES))


def build_dictionary() -> Split:
    """Return the senses and quotations of Webster's dictionary (GCIDE), labelled by the headword's part of speech."""
    with unpack_packages(["dict-gcide"]) as root:
        text = gzip.decompress((root / "usr/share/dictd/gcide.dict.dz").read_bytes()).decode(errors="replace")

    rows = []
    for entry in re.split(r"\n\n(?=\S)", text):
        # Brackets enclose the etymology and the sources. The first line then has the headword and its part of speech.
        head, _, body = re.sub(r"\[[^][]*\]", "", entry).partition("\n")
        if part_of_speech := re.search(r"\\, (n|v|a|adv)\.", head):
            passages = map(str.split, re.split(r"\n\s*\n", body))
            rows += [Row(part_of_speech[1], " ".join(words)) for words in passages if len(words) >= MIN_PASSAGE_WORDS]

    rows = shuffle(rows)
    return Split(rows[TEST_PASSAGES:], rows[:TEST_PASSAGES])


class TaggedRow(NamedTuple):
    tags: list[str]
    text: str


def load_debtags() -> list[TaggedRow]:
    """Return the name and the summary of each package that has Debtags, with these tags."""

    def write(path: Path) -> None:
        rows = []
        for paragraph in run(["apt-cache", "dumpavail"]).stdout.strip().split("\n\n"):
            fields = dict(re.findall(r"(?m)^(Package|Description)(?:-en)?: (.*)", paragraph))
            if tags := re.search(r"(?m)^Tag: (.*(?:\n .*)*)", paragraph):
                rows.append(
                    TaggedRow(tags[1].replace(",", " ").split(), f"{fields['Package']} {fields['Description']}")
                )
        path.write_text(json.dumps(sorted(rows)))

    return list(map(TaggedRow._make, json.loads(cached_file("debian-tags.json", write).read_text())))


def load_split(name: str) -> Split:
    """Return the cached rows of the task "dictionary", "languages" or "maintainers". Both parts are shuffled."""
    build = {"dictionary": build_dictionary, "languages": build_languages, "maintainers": build_maintainers}[name]
    cached = cached_file(f"debian-{name}.json", lambda path: path.write_text(json.dumps(build())))
    return Split(*(list(map(Row._make, part)) for part in json.loads(cached.read_text())))
