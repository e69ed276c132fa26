"""Training with nested and shared memory limits, and with a TMPDIR that is small or in memory."""

import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import REPOSITORY, SGD, clean_environment, hogwild, memory_limit, needs_root, shell

pytestmark = needs_root

MEBIBYTE = 1 << 20
HEADER = "label,a,b,c,d,e,f,g,h\n"


def make_rows(count, has_labels=True):
    """Returns `count` lines of CSV, a multiple of 1,000. Each takes 32 bytes as text, and about 80 when loaded."""
    rng = random.Random(1)
    labels = (str(rng.randrange(2)) if has_labels else "" for _ in range(1000))
    lines = (label + "".join(f",k{rng.randrange(50)}" for _ in range(8)) + "\n" for label in labels)
    return "".join(lines) * (count // 1000)


def train(source, enter, tmpdir, **options):
    """Trains briefly on a CSV file, in the cgroup of `enter`."""
    arguments = ["train", source, "--from", "csv", "--threads", 1, *SGD, "--epochs", 1]
    return hogwild(*arguments, preexec_fn=enter, env=clean_environment(TMPDIR=str(tmpdir)), **options)


def mount(swarm, *arguments):
    """Mounts a file system until the test ends, and returns its directory."""
    directory = swarm.directory / "mounted"
    directory.mkdir()
    if subprocess.run(["mount", *arguments, directory], check=False).returncode != 0:
        pytest.skip("cannot mount a file system")
    swarm.defer(subprocess.run, ["umount", "--lazy", directory], check=True)
    return directory


def mount_disk(swarm, mebibytes):
    image = swarm.directory / "image"
    shell(f"truncate -s {mebibytes}M {image} && mkfs.ext4 -q {image}")
    return mount(swarm, "-o", "loop", image)


def test_the_page_cache_of_a_nested_cgroup_counts_as_available(swarm):
    rows = swarm.write("rows.csv", [HEADER, make_rows(1000)])
    with memory_limit(60 * MEBIBYTE, is_nested=True) as enter:
        fill_cache = ["dd", "if=/dev/zero", f"of={swarm.directory}/filler", "bs=64K", "count=1200", "conv=fsync"]
        subprocess.run(fill_cache, preexec_fn=enter, check=True)
        train(rows, enter, swarm.directory)


@pytest.mark.parametrize("bits", [24, 26, 28, 31])
def test_scattered_ids_train_in_the_same_memory_whatever_their_range(swarm, bits):
    rng, width = random.Random(1), 2**bits // 20 - 1
    entries = ("".join(f" {1 + j * width + rng.randrange(width)}:1" for j in range(20)) for _ in range(28_000))
    rows = swarm.write("rows.svm", (f"{i % 2}{row}\n" for i, row in enumerate(entries)))
    with memory_limit(110 * MEBIBYTE) as enter:
        hogwild("train", rows, "--threads", 1, "--model", swarm.directory / "model", preexec_fn=enter)


@pytest.mark.parametrize(("memory", "count"), [(450, 2_000_000), (330, 1_500_000)])
def test_runs_that_share_a_limit_all_finish(swarm, memory, count):
    rows = swarm.write("rows.csv", [HEADER, make_rows(count)])
    with memory_limit(memory * MEBIBYTE) as enter, ThreadPoolExecutor(3) as pool:
        for run in [pool.submit(train, rows, enter, swarm.directory) for _ in range(3)]:
            run.result()


@pytest.mark.parametrize(("memory", "disk", "labelled"), [(250, 150, 300_000), (250, 8, 300_000), (90, 150, 600_000)])
def test_dense_first_rows_do_not_cause_a_refusal(swarm, memory, disk, labelled):
    rows = swarm.write("rows.csv", [HEADER, make_rows(labelled), make_rows(2_700_000, has_labels=False)])
    with memory_limit(memory * MEBIBYTE) as enter:
        train(rows, enter, mount_disk(swarm, disk))


def test_rows_that_cannot_fit_are_refused_with_their_size(swarm):
    rows = swarm.write("rows.csv", [HEADER, make_rows(4_000_000)])
    with memory_limit(90 * MEBIBYTE) as enter:
        assert "the rows will take about" in train(rows, enter, mount_disk(swarm, 80), code=1).stderr


@pytest.mark.parametrize("count", [1_500_000, 5_000_000], ids=["rows too large", "copy too large"])
def test_a_large_pipe_with_tmpdir_in_memory_is_an_error(swarm, count):
    tmpfs = mount(swarm, "-t", "tmpfs", "tmpfs")
    with memory_limit(150 * MEBIBYTE) as enter:
        train("-", enter, tmpfs, input=HEADER + make_rows(200_000))
        assert "a tmpfs" in train("-", enter, tmpfs, input=HEADER + make_rows(count), code=1).stderr


FIT_CATEGORIES = """
import numpy, pyarrow, {library}
from hogwild import HogwildClassifier

rng = numpy.random.default_rng(0)
names = ["Department of things number %d" % i for i in range(100)]
codes = rng.integers(0, 100, (12, 10**6), "int8")
table = pyarrow.table([pyarrow.DictionaryArray.from_arrays(column, names) for column in codes], list("abcdefghijkl"))
X, y = {conversion}, rng.random(10**6) < codes[0] / 100
assert HogwildClassifier().fit(X, y).score(X, y) > 0.7
"""


@pytest.mark.parametrize(
    ("library", "conversion"),
    [("pandas", "table.to_pandas()"), ("polars", "polars.from_arrow(table)"), ("pyarrow", "table")],
)
def test_a_frame_of_categories_is_not_expanded_in_memory(swarm, library, conversion):
    for module in ("sklearn", "pyarrow", library):
        pytest.importorskip(module)
    script = FIT_CATEGORIES.format(library=library, conversion=conversion)
    environment = clean_environment(TMPDIR=str(swarm.directory), PYTHONPATH=str(REPOSITORY / "python"))
    with memory_limit(500 * 10**6) as enter:
        subprocess.run([sys.executable, "-c", script], preexec_fn=enter, env=environment, check=True)
