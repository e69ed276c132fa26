"""Runs the shell commands of docs/clusters.md on four hosts with Slurm and ssh, and against an S3 server."""

import gzip
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

import pytest

from support import HOGWILD, REPOSITORY, SwarmTest, needs_root, scaled, synthetic_rows, wait_until
from support.markdown import parse_sections

TOOLS = pathlib.Path(os.environ.get("E2E_CLUSTER_TOOLS", REPOSITORY / "build" / "cluster-tools"))
ROWS = synthetic_rows(10000)
# Three nodes need about 13 seconds for this.
SLOW_RUN = "--train train.svm --test test.svm --epochs 5 --rate 1000"
SECTION_ON_STORES = "Parquet, web servers and object stores"

pytestmark = pytest.mark.long


def find_command(heading, prefix):
    """Returns the command that starts with `prefix` in a section of the guide."""
    blocks = parse_sections("docs/clusters.md")[heading]
    (command,) = [line for _, block in blocks for line in block.splitlines() if line.startswith(prefix)]
    return command


@needs_root
@unittest.skipUnless(TOOLS.is_dir(), "Slurm, OpenSSH and rclone are not unpacked; sh tests/run.sh long does that")
class Lab(SwarmTest):
    """Base class that starts tests/clusterlab for each test."""

    def setUp(self):
        super().setUp()
        work = self.directory / "lab"
        work.mkdir()
        self.environment = {
            "PATH": f"{pathlib.Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/usr/sbin",
            "HOME": "/run/home",
            "SLURM_CONF": str(work / "slurm.conf"),
        }
        namespaces = ["unshare", "--net", "--mount", "--uts", "--pid", "--fork", "--mount-proc", "--kill-child"]
        command = [*namespaces, "sh", REPOSITORY / "tests/clusterlab/clusterlab.sh", TOOLS, work, HOGWILD]
        lab = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=self.environment))
        self.addCleanup(lab.kill)
        self.assertEqual(lab.stdout.readline(), "up\n")
        self.first_process = pathlib.Path(f"/proc/{lab.pid}/task/{lab.pid}/children").read_text().strip()
        self.write("train.svm", ROWS[:8000])
        self.write("test.svm", ROWS[8000:])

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
            timeout=scaled(120),
            check=False,
        )

    def shell(self, script):
        """Runs a bash script on the host alpha, which must succeed, and returns its output."""
        completed = self.run_script(script)
        self.assertEqual(completed.returncode, 0, f"{script}\n{completed.stdout}")
        return completed.stdout

    def list_nodes(self, host):
        """Returns the process ids of the nodes on a host."""
        script = f'for pid in $(ip netns pids {host}); do echo "$pid $(cat /proc/$pid/comm)"; done'
        return re.findall(r"(?m)^(\d+) hogwild$", self.shell(script))

    def assert_predicts_well(self, model):
        self.shell(f"hogwild predict test.svm --model {model} --report metrics.json --output labels.txt")
        self.assertGreater(json.loads((self.directory / "metrics.json").read_text())["accuracy"], 0.9)


class Ssh(Lab):
    def test_four_hosts_train_one_model(self):
        ((_, commands),) = parse_sections("docs/clusters.md")["ssh"]
        self.shell(f"{commands}\nwait")
        report = json.loads((self.directory / "hogwild-out/alpha/report.json").read_text())
        self.assertEqual(sorted(node["name"] for node in report["nodes"]), ["alpha", "beta", "delta", "gamma"])
        self.assert_predicts_well("model.bin")

    def test_a_node_ends_with_its_ssh_process(self):
        start = f"{find_command('ssh', '(umask')}\n{find_command('ssh', 'for host')}"
        last_ssh = self.shell(f"{{ {start}; }} >ssh.log 2>&1; echo $!")
        wait_until(lambda: self.list_nodes("delta"), "the node runs")
        self.shell(f"kill -9 {last_ssh}")
        wait_until(lambda: not self.list_nodes("delta"), "the node has ended")


class Slurm(Lab):
    def setUp(self):
        super().setUp()
        shutil.copy(REPOSITORY / "docs/examples/train.sbatch", self.directory)

    def submit(self, command):
        """Runs an sbatch command, and returns the id of its job."""
        return re.search(r"Submitted batch job (\d+)", self.shell(command))[1]

    def read_output(self, job):
        path = self.directory / f"slurm-{job}.out"
        return path.read_text() if path.exists() else ""

    def await_end(self, job):
        """Returns the final state of a job."""
        pattern = "JobState=(COMPLETED|FAILED)"
        return wait_until(lambda: re.search(pattern, self.shell(f"scontrol show job {job}")), "the job ends", 180)[1]

    def await_first_epoch(self, job):
        wait_until(lambda: re.search(r"event=evaluation .*epoch=1\b", self.read_output(job)), "an epoch has passed")

    def assert_completes(self, job, task=0):
        """Checks that a job completes with a good model, and returns the report of a task."""
        self.assertEqual(self.await_end(job), "COMPLETED", self.read_output(job))
        self.assert_predicts_well(f"hogwild-{job}/model.bin")
        report = json.loads((self.directory / f"hogwild-{job}/node-{task}/report.json").read_text())
        self.assertFalse(report["result"]["partial"])
        return report

    def test_the_command_of_the_guide_trains_on_all_hosts(self):
        report = self.assert_completes(self.submit(find_command("Slurm", "sbatch")))
        self.assertEqual(len(report["nodes"]), 3)

    def test_the_job_completes_although_its_first_task_is_killed(self):
        job = self.submit(f"sbatch --nodes 3 train.sbatch {SLOW_RUN}")
        self.await_first_epoch(job)
        self.shell(f"kill -9 {self.list_nodes('beta')[0]}")
        nodes = self.assert_completes(job, task=1)["nodes"]
        self.assertEqual([node["name"] for node in nodes if node["state"] == "dead"], [f"beta-{20000 + int(job)}"])

    def test_a_requeued_job_resumes(self):
        job = self.submit(f"sbatch --nodes 3 train.sbatch {SLOW_RUN}")
        self.await_first_epoch(job)
        self.shell(f"scontrol requeue {job}")
        report = self.assert_completes(job)
        self.assertGreaterEqual(report["run"]["resumed_updates"], 8000)
        self.assertEqual(report["result"]["stop_reason"], "epochs")

    def test_two_jobs_share_the_same_hosts(self):
        jobs = [
            self.submit(f"sbatch --nodes 3 train.sbatch {SLOW_RUN} --loss {loss}") for loss in ["hinge", "logistic"]
        ]
        wait_until(lambda: len(self.list_nodes("beta")) == 2, "both jobs run")
        self.assertEqual([self.assert_completes(job)["settings"]["loss"] for job in jobs], ["hinge", "logistic"])

    def test_a_job_with_invalid_data_fails(self):
        self.write("invalid.svm", "1 2:x\n")
        job = self.submit("sbatch --nodes 3 train.sbatch --train invalid.svm")
        self.assertEqual(self.await_end(job), "FAILED")
        self.assertIn("invalid.svm:1", self.read_output(job))


class Stores(Lab):
    def setUp(self):
        super().setUp()
        (self.directory / "days").mkdir()

    def count_trained_rows(self, command):
        self.shell(f"set -o pipefail\n{command} --report report.json")
        return json.loads((self.directory / "report.json").read_text())["rows"]

    def test_parquet_files_pass_through_duckdb(self):
        for day in [1, 2]:
            table = "select 'site-' || i % 7 as site, (i % 7 < 2)::int as clicked from range(500) as numbers(i)"
            self.shell(f"duckdb -c \"copy ({table}) to 'days/day-{day}.parquet'\"")
        self.assertEqual(self.count_trained_rows(find_command(SECTION_ON_STORES, "duckdb")), 1000)

    def test_a_download_passes_through_curl(self):
        self.write("days/day-1.csv.gz", gzip.compress(b"site,clicked\n" + b"news,0\nshop,1\n" * 250))
        self.shell("python -u -m http.server 8000 --directory days >web.log 2>&1 &")
        wait_until(lambda: "Serving" in self.shell("cat web.log || true"), "the web server listens")
        command = find_command(SECTION_ON_STORES, "curl").replace("https://example.org", "http://localhost:8000")
        self.assertEqual(self.count_trained_rows(command), 500)

    def test_a_bucket_is_read_through_a_pipe_and_through_a_mount(self):
        for day in range(4):
            self.write(f"days/day-{day}.svm.gz", gzip.compress("".join(ROWS[day::4]).encode()))
        self.environment.update(
            AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test", RCLONE_S3_ENDPOINT="http://localhost:5000"
        )
        self.shell("moto_server --port 5000 >s3.log 2>&1 &")
        wait_until(lambda: "Running on" in self.shell("cat s3.log || true"), "the S3 server listens")
        self.shell("rclone copy days :s3,env_auth:BUCKET/days && mkdir bucket")
        self.assertEqual(self.count_trained_rows(find_command(SECTION_ON_STORES, "rclone cat")), len(ROWS))

        self.shell(find_command(SECTION_ON_STORES, "rclone mount"))
        node = "hogwild node --split --train bucket/days/ --expect 2 --epochs 2"
        self.shell(f"{node} --name first & {node} --gossip localhost:0 --join localhost; wait $!")
        report = json.loads((self.directory / "hogwild-out/first/report.json").read_text())
        self.assertEqual(report["run"]["rows"], len(ROWS))
