"""Runs the shell commands of docs/how-to/clusters.md on four hosts with Slurm and ssh, and mounts a bucket."""

import gzip
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest

from support import HOGWILD, LIMIT_SECONDS, REPOSITORY, needs_root, synthetic_rows, wait_until
from support.markdown import parse_examples, parse_sections, shows

TOOLS = pathlib.Path(os.environ.get("E2E_CLUSTER_TOOLS", REPOSITORY / "build" / "cluster-tools"))
ROW_COUNT = 10000
# Three nodes need about 13 seconds for this.
SLOW_RUN = "--train train.svm --test test.svm --epochs 5 --rate 1000"
SUBMIT = "sbatch --nodes 3 docs/examples/train.sbatch"
GUIDE = parse_sections("docs/how-to/clusters.md")

pytestmark = [
    pytest.mark.long,
    needs_root,
    pytest.mark.skipif(
        not TOOLS.is_dir(), reason="Slurm, OpenSSH and rclone are not unpacked; sh tests/run.sh long does that"
    ),
]


class Lab:
    """The four hosts of tests/clusterlab, which share `directory` with the input files of the guide."""

    def __init__(self, swarm):
        self.directory = swarm.directory
        work = self.directory / "lab"
        work.mkdir()
        self.environment = {
            "PATH": f"{pathlib.Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/usr/sbin",
            "HOME": "/run/home",
            "SLURM_CONF": str(work / "slurm.conf"),
        }
        namespaces = ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "--mount-proc", "--kill-child"]
        command = [*namespaces, "sh", REPOSITORY / "tests/clusterlab/clusterlab.sh", TOOLS, work, HOGWILD]
        lab = swarm.enter(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=self.environment))
        swarm.defer(lab.kill)
        assert lab.stdout.readline() == "up\n"
        self.first_process = pathlib.Path(f"/proc/{lab.pid}/task/{lab.pid}/children").read_text().strip()
        self.rows = synthetic_rows(ROW_COUNT)
        swarm.write("train.svm", self.rows[:8000])
        swarm.write("test.svm", self.rows[8000:])
        (self.directory / "docs").symlink_to(REPOSITORY / "docs")
        (self.directory / "days").mkdir()

    def run_script(self, script):
        """Runs a bash script on the host alpha."""
        enter = ["nsenter", "--target", self.first_process, "--net", "--mount", "--uts", "--pid"]
        return subprocess.run(
            [*enter, "bash", "-ec", f"cd {self.directory}\n{script}"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=self.environment,
            timeout=LIMIT_SECONDS,
            check=False,
        )

    def shell(self, script):
        """Runs a bash script on the host alpha, which must succeed, and returns its output."""
        completed = self.run_script(script)
        assert completed.returncode == 0, f"{script}\n{completed.stdout}"
        return completed.stdout

    def list_nodes(self, host):
        """Returns the process ids of the nodes on a host."""
        script = f'for pid in $(ip netns pids {host}); do echo "$pid $(cat /proc/$pid/comm)"; done'
        return re.findall(r"(?m)^(\d+) hogwild$", self.shell(script))

    def assert_predicts_well(self, model):
        self.shell(f"hogwild predict test.svm --model {model} --report metrics.json --output labels.txt")
        assert json.loads((self.directory / "metrics.json").read_text())["accuracy"] > 0.9


@pytest.fixture
def lab(swarm):
    return Lab(swarm)


# ---- ssh ------------------------------------------------------------------------------------------------------------


def test_four_hosts_train_one_model(lab):
    key, others, first = parse_examples(GUIDE["ssh"])
    lab.shell(f"{key.command}\n{others.command}\n{first.command}\nwait")
    report = json.loads((lab.directory / "hogwild-out/alpha/report.json").read_text())
    assert sorted(node["name"] for node in report["nodes"]) == ["alpha", "beta", "delta", "gamma"]
    assert shows(lab.shell("hogwild report hogwild-out/alpha"), first.output)
    assert (lab.directory / "model.bin").exists()


def test_a_node_ends_with_its_ssh_process(lab):
    key, others, _ = parse_examples(GUIDE["ssh"])
    last_ssh = lab.shell(f"{key.command}\n{others.command}\necho $!")
    wait_until(lambda: lab.list_nodes("delta"), "the node runs")
    lab.shell(f"kill -9 {last_ssh}")
    wait_until(lambda: not lab.list_nodes("delta"), "the node has ended")


# ---- Slurm ----------------------------------------------------------------------------------------------------------


def submit(lab, command):
    """Runs an sbatch command, and returns the id of its job."""
    return re.search(r"Submitted batch job (\d+)", lab.shell(command))[1]


def read_output(lab, job):
    path = lab.directory / f"slurm-{job}.out"
    return path.read_text() if path.exists() else ""


def await_end(lab, job):
    """Returns the final state of a job."""
    pattern = "JobState=(COMPLETED|FAILED)"
    return wait_until(lambda: re.search(pattern, lab.shell(f"scontrol show job {job}")), "the job ends", 180)[1]


def await_first_epoch(lab, job):
    wait_until(lambda: re.search(r"event=evaluation .*epoch=1\b", read_output(lab, job)), "an epoch has passed")


def assert_completes(lab, job, task=0):
    """Checks that a job completes with a good model, and returns the report of a task."""
    assert await_end(lab, job) == "COMPLETED", read_output(lab, job)
    lab.assert_predicts_well(f"hogwild-{job}/model.bin")
    report = json.loads((lab.directory / f"hogwild-{job}/node-{task}/report.json").read_text())
    assert report["result"]["outcome"] == "complete"
    return report


@pytest.mark.parametrize(("option", "cpus"), [("--exclusive", 2), ("--cpus-per-task 2", 2), ("", 1)])
def test_a_node_uses_all_cpus_that_the_job_has_on_its_host(lab, option, cpus):
    job = submit(lab, f"sbatch --nodes 1 --nodelist beta {option} docs/examples/train.sbatch {SLOW_RUN}")
    await_first_epoch(lab, job)
    [node] = lab.list_nodes("beta")
    assert lab.shell(f"python3 -c 'import os; print(len(os.sched_getaffinity({node})))'") == f"{cpus}\n"


def test_the_command_of_the_guide_trains_on_all_hosts(lab):
    sbatch, summary = parse_examples(GUIDE["Slurm"])
    job = submit(lab, sbatch.command)
    assert await_end(lab, job) == "COMPLETED", read_output(lab, job)
    assert shows(lab.shell(summary.command), summary.output)
    report = json.loads((lab.directory / f"hogwild-{job}/node-0/report.json").read_text())
    assert len(report["nodes"]) == 3


def test_the_job_completes_although_its_first_task_is_killed(lab):
    job = submit(lab, f"{SUBMIT} {SLOW_RUN}")
    await_first_epoch(lab, job)
    lab.shell(f"kill -9 {lab.list_nodes('beta')[0]}")
    nodes = assert_completes(lab, job, task=1)["nodes"]
    assert [node["name"] for node in nodes if node["state"] == "dead"] == [f"beta-{20000 + int(job)}"]


def test_a_requeued_job_resumes(lab):
    job = submit(lab, f"{SUBMIT} {SLOW_RUN}")
    await_first_epoch(lab, job)
    lab.shell(f"scontrol requeue {job}")
    report = assert_completes(lab, job)
    assert report["run"]["resumed_updates"] >= 8000
    assert report["result"]["stop_reason"] == "epochs"


def test_two_jobs_share_the_same_hosts(lab):
    jobs = [submit(lab, f"{SUBMIT} {SLOW_RUN} --loss {loss}") for loss in ["hinge", "logistic"]]
    wait_until(lambda: len(lab.list_nodes("beta")) == 2, "both jobs run")
    assert [assert_completes(lab, job)["settings"]["loss"] for job in jobs] == ["hinge", "logistic"]


def test_a_job_with_invalid_data_fails(swarm, lab):
    swarm.write("invalid.svm", "1 2:x\n")
    job = submit(lab, f"{SUBMIT} --train invalid.svm")
    assert await_end(lab, job) == "FAILED"
    assert "invalid.svm:1" in read_output(lab, job)


# ---- Stores ---------------------------------------------------------------------------------------------------------


@pytest.mark.skipif(not (TOOLS / "usr/bin/rclone").exists(), reason="this version of Debian has no rclone")
def test_a_bucket_is_read_through_a_mount(swarm, lab):
    for day in range(4):
        swarm.write(f"days/day-{day}.svm.gz", gzip.compress("".join(lab.rows[day::4]).encode()))
    lab.environment.update(
        AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test", RCLONE_S3_ENDPOINT="http://localhost:5000"
    )
    lab.shell("moto_server --port 5000 >s3.log 2>&1 &")
    wait_until(lambda: "Running on" in lab.shell("cat s3.log || true"), "the S3 server listens")
    lab.shell("rclone copy days :s3,env_auth:BUCKET/days && mkdir bucket")

    (mount,) = parse_examples(parse_sections("docs/reference/deployment.md")["Mounted buckets"])
    lab.shell(mount.command)
    node = "hogwild node --split --train bucket/days/ --expect 2 --epochs 2"
    lab.shell(f"{node} --name first & {node} --gossip localhost:0 --http localhost:0 --join localhost; wait $!")
    report = json.loads((lab.directory / "hogwild-out/first/report.json").read_text())
    assert report["run"]["rows"] == ROW_COUNT
