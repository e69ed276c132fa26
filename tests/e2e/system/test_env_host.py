"""Hosts that differ from ours: in their certificates, their cores and memory, their limits, and their Python."""

import json
import random
import re
import resource
import shutil
import subprocess

import pytest

from support import (
    ANY_PORTS,
    HOGWILD,
    LIMIT_SECONDS,
    REPOSITORY,
    clean_environment,
    hogwild,
    memory_limit,
    needs_root,
    needs_tool,
    run,
    shell,
    synthetic_file,
)
from support.host import control_group
from support.upload_server import Target, make_server_tls

MEBIBYTE = 1 << 20
TINY_DATA = "synth:rcv1?n=500"
MANY_THREADS = ("--threads", 64)  # the default on a host with 64 CPUs
# The commands that train, with the arguments that they need beside the job.
TRAINING_COMMANDS = {
    "train": ["train"],
    "node": ["node", *ANY_PORTS],
    "local": ["local", "async", 2, "--first-port", 0],
}


def run_command(*command, cwd=None, **variables):
    """Runs any command, which must succeed, with additional environment variables. Returns all its output."""
    completed = subprocess.run(
        list(map(str, command)),
        cwd=cwd,
        env=clean_environment(**variables),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=LIMIT_SECONDS,
        check=False,
    )
    assert completed.returncode == 0, completed.stdout
    return completed.stdout


# ---- Root certificates ----------------------------------------------------------------------------------------------

ROOT_CERTIFICATES = {
    "Debian": "etc/ssl/certs/ca-certificates.crt",
    "RedHat": "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "OlderRedHat": "etc/pki/tls/certs/ca-bundle.crt",
    "SUSE": "etc/ssl/ca-bundle.pem",
    "Alpine": "etc/ssl/cert.pem",
    "NoBundle": "etc/ssl/certs/{hash}.0",
}


class BareSystem:
    """A root directory with nothing but the program, and an HTTPS server to which that program can upload."""

    def __init__(self, swarm):
        self._root = swarm.directory / "root"
        self.install(HOGWILD, "hogwild")
        for library in re.findall(r"\s/(\S+) \(0x", shell(f"ldd {HOGWILD} || true")):  # A static program has none.
            self.install(f"/{library}", library)

        self.certificate, key = swarm.certificate()
        self.target = swarm.enter(Target(tls=make_server_tls(self.certificate, key)))

    def install(self, source, path):
        (self._root / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, self._root / path)

    def upload(self, *variables):
        """Trains and uploads, with only the given assignments in the environment. Returns the output."""
        program = ["env", "-i", *variables, shutil.which("chroot"), self._root, "/hogwild"]
        return run_command(*program, "train", TINY_DATA, "--out", "out", "--upload", self.target.url)


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
@pytest.mark.parametrize("distribution", ROOT_CERTIFICATES)
def test_an_upload_trusts_the_root_certificates_of_each_distribution(swarm, distribution):
    system = BareSystem(swarm)
    subject_hash = shell(f"openssl x509 -noout -hash -in {system.certificate}").strip()
    system.install(system.certificate, ROOT_CERTIFICATES[distribution].format(hash=subject_hash))
    output = system.upload()
    assert "report.json" in system.target.stored, output


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
def test_an_upload_refuses_a_server_that_the_chosen_roots_do_not_cover(swarm):
    system = BareSystem(swarm)
    system.install(system.certificate, ROOT_CERTIFICATES["SUSE"])
    other_certificate, _ = swarm.certificate()

    system.install(other_certificate, "own.pem")
    assert "certificate that is not trusted" in system.upload("SSL_CERT_FILE=/own.pem")
    system.install(other_certificate, ROOT_CERTIFICATES["SUSE"])
    assert "certificate that is not trusted" in system.upload()
    assert system.target.requests == []


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
def test_a_system_without_root_certificates_is_told_how_to_get_them(swarm):
    assert re.search("no root certificates.*ca-certificates.*--ca-file", BareSystem(swarm).upload())


# ---- Many cores with little memory ----------------------------------------------------------------------------------

# The model of write_topics() fits into this memory with a few threads, but not with as many as may read the rows.
SMALL_MEMORY = 400 * MEBIBYTE
TOPICS_JOB = ("--loss", "logistic", "--lambda", 0.01, "--epochs", 1)


def write_topics(swarm, seed=1):
    """Writes rows with 80 classes and 16,000 features. Each thread's copies of their model take 20 MiB."""
    rng = random.Random(seed)
    lines = []
    for row in range(4000):
        features = [row % 80 + 1, *range(100 + 4 * row, 104 + 4 * row)]
        lines.append(f"{row % 80} {' '.join(f'{feature}:{rng.uniform(0.9, 1):.2f}' for feature in features)}\n")
    return swarm.write(f"topics-{seed}.svm", lines)


def assert_threads_were_fitted_to_the_model(output):
    """Checks for two reductions: from 64 threads for reading, and from that number for training."""
    reductions = re.findall(r"using at most \d+ threads? instead of (\d+), to stay within the available memory", output)
    assert "64" in reductions, output
    assert len(set(reductions)) == 2, output


@pytest.mark.parametrize(
    ("command", "processes"),
    [
        pytest.param(["train"], 1, id="train", marks=pytest.mark.smoke),
        pytest.param(["train", "--cv", 3], 1, id="cv"),
        pytest.param(TRAINING_COMMANDS["local"], 2, id="local"),
    ],
)
def test_many_cores_train_with_the_threads_that_fit_into_memory(swarm, command, processes):
    job = ["--train", write_topics(swarm), *TOPICS_JOB, *MANY_THREADS]
    with memory_limit(processes * SMALL_MEMORY) as enter:
        completed = hogwild(*command, *job, cwd=swarm.directory, preexec_fn=enter)
    assert_threads_were_fitted_to_the_model(completed.stdout + completed.stderr)


@pytest.mark.parametrize("route", ["own rows", "downloaded rows", "--split", "--shard"])
def test_a_member_with_many_cores_trains_with_the_threads_that_fit_into_memory(swarm, route):
    job = [*TOPICS_JOB, "--expect", 2, *([route] if route.startswith("--") else [])]
    first_rows = write_topics(swarm)
    own_rows = write_topics(swarm, seed=2) if route == "--shard" else first_rows
    own_job = [] if route == "downloaded rows" else [own_rows, *job]

    enter = swarm.enter(memory_limit(SMALL_MEMORY))
    first = swarm.start("first", first_rows, *job)
    small = swarm.start("small", *own_job, *MANY_THREADS, "--join", first.gossip, preexec_fn=enter)
    assert swarm.assert_same_result([first, small], accuracy=None)["result"]["outcome"] == "complete"
    assert_threads_were_fitted_to_the_model(small.log)


def test_many_cores_predict_in_little_memory(swarm):
    model = swarm.directory / "model.bin"
    hogwild("train", TINY_DATA, "--model", model)
    predict = ["predict", model, synthetic_file(60000)]
    with memory_limit(40 * MEBIBYTE) as enter:
        assert hogwild(*predict, *MANY_THREADS, preexec_fn=enter).stdout == hogwild(*predict).stdout


# ---- Limits on threads and on virtual memory ------------------------------------------------------------------------


def task_limit(count):
    """Returns a control_group() that may have `count` threads and processes."""
    return control_group("pids", v1={"pids.max": count}, v2={"pids.max": count})


def run_many_threads(swarm, command, preexec_fn):
    """Runs one of TRAINING_COMMANDS on rows that give several threads work."""
    job = ["--train", synthetic_file(20000), "--lambda", 1e-3, "--epochs", 1, *MANY_THREADS]
    return run(*TRAINING_COMMANDS[command], *job, cwd=swarm.directory, preexec_fn=preexec_fn)


@pytest.mark.smoke
@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_a_limit_on_the_tasks_of_a_container_reduces_the_threads(swarm, command):
    with task_limit(40) as enter:
        completed = run_many_threads(swarm, command, enter)
    assert completed.returncode == 0, completed.stderr
    assert re.search("instead of 64, .*pids.max", completed.stderr)


@needs_root
@pytest.mark.smoke
def test_a_limit_on_the_processes_of_a_user_reduces_the_threads(swarm):
    swarm.directory.chmod(0o755)
    unused_user = ["setpriv", "--reuid=54321", "--regid=54321", "--clear-groups"]
    program = ["prlimit", "--nproc=21", *unused_user, shutil.copy(HOGWILD, swarm.directory)]
    output = run_command(*program, "train", TINY_DATA, *MANY_THREADS)
    assert re.search("at most 4 threads instead of 64, .*ulimit -u", output)


@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_too_few_tasks_give_an_error_that_names_the_limit(swarm, command):
    for count in range(1, 40):
        with task_limit(count) as enter:
            completed = run_many_threads(swarm, command, enter)
        if completed.returncode == 0:
            return
        assert completed.returncode == 1, completed.stderr
        assert "raise the limit on processes" in completed.stdout + completed.stderr
    pytest.fail("no limit was enough")


@pytest.mark.default
@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_a_limit_on_virtual_memory_reduces_the_threads(swarm, command):
    completed = run_many_threads(swarm, command, lambda: resource.setrlimit(resource.RLIMIT_AS, (500 * MEBIBYTE,) * 2))
    assert completed.returncode == 0, completed.stderr
    assert re.search("instead of 64, .*ulimit -v", completed.stderr)


# ---- Other builds of Python -----------------------------------------------------------------------------------------

CONDA_PYTHON = REPOSITORY / "build/conda-python/bin/python"


@pytest.mark.default
def test_the_package_works_in_a_python_without_memfd_create(monkeypatch):
    pandas = pytest.importorskip("pandas")
    pytest.importorskip("sklearn")
    from hogwild import HogwildClassifier

    table, labels = pandas.DataFrame({"colour": ["red", "blue"] * 10}), [0, 1] * 10
    monkeypatch.delattr("os.memfd_create", raising=False)
    assert list(HogwildClassifier().fit(table, labels).predict(table)) == labels

    # Before glibc 2.27, the C library lacks the function too.
    monkeypatch.setattr("hogwild._program._LIBC", object())
    assert list(HogwildClassifier().fit(table, labels).predict(table)) == labels


@pytest.mark.engines
@pytest.mark.skipif(not CONDA_PYTHON.exists(), reason="the engines tier creates this Python if it finds micromamba")
def test_the_python_of_conda_forge_fits_predicts_and_reads_parquet(swarm):
    script = f"""
import dask.dataframe, dask.distributed, pandas
from hogwild import HogwildClassifier

X = pandas.read_csv("{REPOSITORY}/docs/examples/penguins.csv")
X.to_parquet("penguins.parquet")
y = X.pop("species")
assert HogwildClassifier().fit(X, y).score(X, y) > 0.95

with dask.distributed.Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None):
    X, y = (dask.dataframe.from_pandas(part, npartitions=2) for part in (X, y))
    assert HogwildClassifier().fit(X, y).score(X, y) > 0.95
"""
    run_command(CONDA_PYTHON, "-c", script, cwd=swarm.directory, PYTHONPATH=str(REPOSITORY / "python"))

    # The program reads Parquet with the Python on its PATH.
    train = [HOGWILD, "train", "penguins.parquet", "--label", "species", "--report", "-"]
    report = json.loads(run_command(*train, cwd=swarm.directory, PATH=str(CONDA_PYTHON.parent)))
    assert report["result"]["train_accuracy"] > 0.95
