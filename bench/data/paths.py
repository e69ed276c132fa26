"""Builds a table of all files in Debian 12. The label says whether a file belongs to a package for developers.

The rows keep the order of Debian's Contents files, which are sorted by path. The test rows are those of one package
in 20, and the column GROUP_COLUMN names each row's package.
"""

import hashlib
import tempfile
import zlib
from pathlib import Path

import polars as pl

from bench.harness import RunError, cached_file, run

RELEASE = "bookworm"
ARCHITECTURES = "all", "amd64"
TEST_ONE_IN = 20
GROUP_COLUMN = "package"
APT_SETTINGS = """
Dir::State::Lists "{lists}";
Dir::Cache "{lists}";
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "amd64";
#clear Acquire::IndexTargets;
Acquire::IndexTargets::deb::Contents {{
  MetaKey "$(COMPONENT)/Contents-$(ARCHITECTURE)";
  ShortDescription "Contents";
  Description "$(RELEASE)/$(COMPONENT) $(ARCHITECTURE) Contents";
  KeepCompressed "true";
  KeepCompressedAs "gz";
}};
"""


def download_contents(target: Path) -> None:
    """Fill the new directory `target` from the host's apt sources. The host's own package lists do not change."""
    target.mkdir()
    with tempfile.TemporaryDirectory(dir=target.parent) as lists:
        settings = target.with_name("apt.conf")
        settings.write_text(APT_SETTINGS.format(lists=lists))
        apt = ["apt-get", "--config-file", settings]
        run([*apt, "update"])
        for architecture in ARCHITECTURES:
            selection = f"Codename: {RELEASE}", "Origin: Debian", f"MetaKey: main/Contents-{architecture}"
            files = run([*apt, "indextargets", "--format", "$(FILENAME)", *selection]).stdout.splitlines()
            if not files:
                raise RunError(f"apt has no Contents-{architecture}; add Debian's `{RELEASE} main` to its sources")
            Path(files[0]).rename(target / f"{architecture}.gz")


def list_contents() -> list[Path]:
    directory = cached_file(f"contents-{RELEASE}", download_contents)
    return [directory / f"{architecture}.gz" for architecture in ARCHITECTURES]


def hash_contents() -> str:
    """Return the SHA-256 of the concatenated Contents files, which change with each point release."""
    return hashlib.sha256(b"".join(path.read_bytes() for path in list_contents())).hexdigest()


def write_tables(directory: Path, stride: int) -> None:
    # A line is a path, which may contain spaces, and then its owners: SECTION/PACKAGE[,SECTION/PACKAGE...]
    whole_lines = {"separator": "\0", "has_header": False, "quote_char": None, "encoding": "utf8-lossy"}
    lines = pl.concat(pl.read_csv(path, **whole_lines) for path in list_contents()).to_series().gather_every(stride)
    owners = lines.str.extract(r" ([^ ]+)$")
    rows = pl.DataFrame(
        {
            "label": owners.str.contains("devel/", literal=True).cast(pl.Int8),
            "path": lines.str.strip_suffix(owners).str.strip_chars().str.replace_all("/", " ", literal=True),
        }
    )
    rows = rows.with_columns(owners.str.replace_all(r"[^,]*/", "").alias(GROUP_COLUMN))
    # The hash function of polars changes between its versions.
    is_test = owners.is_in([name for name in owners.unique() if zlib.crc32(name.encode()) % TEST_ONE_IN == 0])
    directory.mkdir()
    rows.filter(~is_test).write_csv(directory / f"{directory.name}.train.csv")
    rows.filter(is_test).write_csv(directory / f"{directory.name}.test.csv")


def path_files(stride: int) -> tuple[Path, Path]:
    """Return the cached training file and test file, with one in `stride` of the paths."""
    name = f"paths-{hash_contents()[:12]}-{stride}-grouped"
    directory = cached_file(name, lambda path: write_tables(path, stride))
    return directory / f"{name}.train.csv", directory / f"{name}.test.csv"
