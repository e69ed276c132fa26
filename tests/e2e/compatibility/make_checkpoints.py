"""Interrupts small runs, keeps their checkpoints, and records how the program that wrote them resumes them."""

import random
import shlex
import shutil
import signal
import time
from typing import NamedTuple

from checkpointed_runs import compute_updated_loss, list_passes, list_resumed_updates, resume, score, start_nodes
from stored_files import INPUTS, write_json

from support import SIGTERM, Swarm, hogwild

STAGES = ("sgd", "exact", "finished")


class Job(NamedTuple):
    ending: str  # of the files in inputs/, or "synth"
    mode: str
    options: str
    division: str = ""  # --split or --shard, which run on two nodes
    stages: tuple = STAGES
    is_update: bool = False


SOLD = "--label sold --columns grade=ignored,amount=ignored,note=text"
GRADE = "--label grade --columns sold=ignored,amount=ignored,note=text,count=weight"
AMOUNT = "--label amount --columns sold=ignored,grade=ignored,note=text,time=date@Europe/Rome"
COUNTS = "--label count --loss poisson --columns note=ignored"
JOBS = {
    "table-async": Job("csv", "async", SOLD),
    "table-sync": Job("csv", "sync", f"{GRADE} --class-weight balanced"),
    "curves": Job("csv", "async", f"{AMOUNT} --splines --cross size:city,size@3:rooms@values"),
    "text": Job("txt", "sync", "--hash 6 --ngrams 2"),
    "svm-async": Job("svm", "async", "--l1 0.001 --min-count 2"),
    "svm-sync": Job("svm", "sync", "--loss hinge --lambda 0.001 --epochs 8"),
    "counts": Job("csv", "async", COUNTS, stages=STAGES[1:]),
    "classes": Job("libsvm", "sync", "--loss logistic", stages=STAGES[:2]),
    "tags": Job("jsonl", "sync", "--columns note=text --threshold 0.4"),
    # Exact passes would hide a loss of the gradient sums.
    "only-table": Job("csv", "sync", f"{SOLD} --solver sgd --epochs 2", stages=("sgd", "finished")),
    "only-svm": Job("svm", "async", "--solver sgd --epochs 2", stages=("sgd", "finished")),
    # A finished --split run is repeated if its files are newer than the run, as those of a checkout are.
    "split-table": Job("csv", "async", SOLD, "--split", STAGES[:2]),
    "split-svm": Job("svm", "sync", "", "--split", STAGES[:2]),
    "split-synth": Job("synth", "async", "--min-count 8", "--split", STAGES[2:]),
    "shard-table": Job("csv", "sync", SOLD, "--shard"),
    "shard-svm": Job("svm", "async", "", "--shard"),
    "init-table": Job("csv", "async", SOLD, stages=STAGES[1:], is_update=True),
    "init-svm": Job("svm", "sync", "", stages=STAGES[1:], is_update=True),
}
ATTEMPTS = 50


def name_rows(job, part):
    """Returns the arguments that select a part of the inputs."""
    if job.ending == "synth":
        return "synth:rcv1?n=400" if part.startswith("train") else "synth:rcv1?n=200&part=test"
    return f"{{inputs}}/{part}.{job.ending}" + (" --from text" if job.ending == "txt" else "")


def list_node_options(name, job):
    """Returns the options of each node, with {inputs} and {folder} in place of directories."""
    common = f"--test {name_rows(job, 'test').split()[0]} --mode {job.mode}"
    if job.is_update:
        return [f"--train {name_rows(job, 'later')} --init {{folder}}/{name}.model {common}"]

    parts = {"": ["*"], "--split": ["*", "*"], "--shard": ["1", "2"]}[job.division]
    division = f"{job.division} --expect 2" if job.division else ""
    return [f"--train {name_rows(job, f'train-{part}')} {common} {job.options} {division}".strip() for part in parts]


def crash_during_sgd(swarm, start):
    """Kills slow nodes once they have saved more than an epoch."""
    for node in start("--rate", 400, "--checkpoint-interval", "100ms"):
        node.await_status(lambda s: (s["checkpoint"]["updates"] or 0) > 1000, "an epoch is saved")
    swarm.kill_nodes()


def stop_during_exact_passes(swarm, start):
    """Sends SIGTERM after a few passes. A pass takes microseconds, so the nodes run in short steps until then."""
    nodes, passes = start("--rate", 4000), random.randint(3, 14)
    while len(list_passes(nodes)) < passes and all(node.process.poll() is None for node in nodes):
        for number in (signal.SIGCONT, signal.SIGSTOP):
            for node in nodes:
                node.signal(number)
            time.sleep(0.0001)

    for number in (SIGTERM, signal.SIGCONT):
        for node in nodes:
            node.signal(number)
    for node in nodes:
        node.end()


def finish(swarm, start):
    for node in start():
        node.assert_ends(0)


def interrupt(record, path):
    """Runs the nodes of `record` up to its stage, and copies their checkpoints beside `path`."""
    with Swarm() as swarm:
        # Relative paths keep this machine's directories out of the files.
        (swarm.directory / "inputs").symlink_to(INPUTS)
        (swarm.directory / "stored").symlink_to(path.parent)

        def start(*arguments):
            return start_nodes(swarm, record, *arguments, inputs="inputs", folder="stored", cwd=swarm.directory)

        {"sgd": crash_during_sgd, "exact": stop_during_exact_passes, "finished": finish}[record["stage"]](swarm, start)
        for number in range(1, len(record["nodes"]) + 1):
            shutil.copyfile(swarm.directory / f"state-{number}/checkpoint", path.with_suffix(f".{number}"))


def observe_resumption(record, path):
    """Resumes the checkpoints beside `path`, and returns the facts that later versions are compared with."""
    with Swarm() as swarm:
        nodes = resume(swarm, record, path)
        report = nodes[0].report()
        return {
            "run": report["run"]["id"],
            "resumed_updates": list_resumed_updates(nodes),
            "first_pass": min(list_passes(nodes), default=None),
            "result": {name: report["result"][name] for name in ["updates", "exact_passes", "test_loss"]},
            "scores": score(nodes[0].out / "model.bin", record),
            "updated_loss": compute_updated_loss(nodes[0].out / "model.bin", record),
        }


def find_stage(facts, path):
    """Returns the stage that a run was in, or None if it had ended SGD but some node had saved no pass."""
    if max(facts["resumed_updates"]) < facts["result"]["updates"]:
        return "sgd"
    if facts["first_pass"] is None:
        return "finished"

    # A saved pass has all weights, so a checkpoint without it is clearly smaller.
    sizes = [file.stat().st_size for file in path.parent.glob(f"{path.stem}.[0-9]")]
    return "exact" if facts["first_pass"] > 1 and min(sizes) > 0.95 * max(sizes) else None


def make_checkpoint(record, path):
    """Writes the checkpoints of `record`, and then the record. A signal can miss its stage, so this may retry."""
    for _ in range(ATTEMPTS):
        interrupt(record, path)
        facts = observe_resumption(record, path)
        if find_stage(facts, path) == record["stage"]:
            write_json(path, record | facts)
            return
    raise RuntimeError(f"{path}: no attempt has stopped the run in its stage")


def make_checkpoints(folder):
    """Adds the runs that `folder` lacks."""
    for name, job in JOBS.items():
        initial_model = folder / f"{name}.model"
        if job.is_update and not initial_model.exists():
            options = [*shlex.split(job.options), "--threads", 1, "--model", initial_model]
            hogwild("train", f"train-*.{job.ending}", *options, cwd=INPUTS)

        for stage in job.stages:
            path = folder / f"{name}-{stage}.json"
            # Each run has its own cluster name, so that tests can resume them in parallel.
            record = {"stage": stage, "cluster": f"{folder.name}-{path.stem}"}
            record |= {part: name_rows(job, part) for part in ["test", "later"]}
            if not path.exists():
                make_checkpoint(record | {"nodes": list_node_options(name, job)}, path)
