"""Tables with very many columns, or in very many files."""

import gzip
import json
import random
import re
import subprocess
import sys

import pytest

from support import HOGWILD

pytestmark = pytest.mark.slow


def train(*arguments, launcher=()):
    command = [*launcher, HOGWILD, "train", *arguments, "--threads", "2"]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def measure_peak_mib(*arguments):
    # A child inherits its parent's peak RSS, so start it from a small process.
    measure = (
        "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:]);"
        "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
    )
    done = train(*arguments, launcher=[sys.executable, "-S", "-c", measure])
    assert done.returncode == 0, done.stdout
    return int(done.stdout.split()[-1]) / 1024


def write_numbers(directory, files, rows, columns):
    rng = random.Random(1)
    numbers = [f"{i / 100:.2f}" for i in range(1000)]
    header = "label," + ",".join(f"x{i}" for i in range(columns)) + "\n"
    for file in range(files):
        lines = (f"{row % 2},{','.join(rng.choices(numbers, k=columns))}\n" for row in range(rows))
        (directory / f"{file:04}.csv").write_text(header + "".join(lines))


@pytest.mark.parametrize(("files", "rows", "columns", "max_mib"), [(1, 200, 20_000, 350), (4000, 3, 120, 100)])
def test_memory_does_not_grow_with_chunks_times_columns(tmp_path, files, rows, columns, max_mib):
    write_numbers(tmp_path, files, rows, columns)
    assert measure_peak_mib(tmp_path, "--lambda", "1") < max_mib


def test_small_files_in_a_partition_directory_take_no_more_memory(tmp_path):
    (plain := tmp_path / "plain").mkdir()
    write_numbers(plain, files=3000, rows=2, columns=100)
    plain_mib = measure_peak_mib(plain, "--lambda", "1")
    assert measure_peak_mib(plain.rename(tmp_path / "day=1"), "--lambda", "1") < 1.3 * plain_mib


def test_error_in_one_of_many_small_files_has_its_place(tmp_path):
    write_numbers(tmp_path, files=400, rows=2, columns=1)
    (tmp_path / "0350.csv").write_text("label,x0\n0,1.5\n1,2.5\n1,2,3\n")
    done = train(tmp_path)
    assert done.returncode != 0
    assert "0350.csv:4:" in done.stdout


def write_rows(path, rows):
    if path.suffix == ".parquet":
        table = pytest.importorskip("pyarrow").Table.from_pylist(rows)
        pytest.importorskip("pyarrow.parquet").write_table(table, path, use_dictionary=False)
    elif path.suffix == ".jsonl":
        path.write_text("".join(json.dumps(row) + "\n" for row in rows))
    else:
        text = "".join(",".join(map(str, line)) + "\n" for line in [rows[0], *(row.values() for row in rows)]).encode()
        path.write_bytes(gzip.compress(text, compresslevel=1) if path.suffix == ".gz" else text)


@pytest.mark.parametrize("extension", ["csv", "csv.gz", "jsonl", "parquet"])
def test_small_files_give_the_same_features_as_one_file(tmp_path, extension):
    """The table is too large to be its own sample, and 64 of its files have too few rows to show the cross."""
    rng = random.Random(1)
    chances = {(f"s{shop}", f"i{item}"): rng.uniform(0.3, 0.7) for shop in range(20) for item in range(20)}
    rows = [
        {"label": int(rng.random() < chances[shop, item]), "shop": shop, "item": item, "padding": "x" * 450}
        for shop, item in rng.choices(list(chances), k=40_000)
    ]

    whole, parts = tmp_path / f"whole.{extension}", tmp_path / "parts"
    write_rows(whole, rows)
    parts.mkdir()
    for first in range(0, len(rows), 16):
        write_rows(parts / f"{first:05}.{extension}", rows[first : first + 16])

    for data in whole, parts:
        output = train(data, "--columns", "padding=ignored", "--auto-features").stdout
        assert re.search("chosen features.*--cross shop:item", output), output
