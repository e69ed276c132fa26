"""Starts the nodes of a stored checkpoint, for the script that makes it and for the test that resumes it.

checkpoints/VERSION/NAME.json describes a run, and NAME.1, NAME.2, ... are the `checkpoint` files of its nodes.
"""

import re
import shlex
import shutil
import struct

from stored_files import INPUTS

from support import hogwild, trained

SCORE_COUNT = 20


def expand(options, inputs=INPUTS, folder=""):
    """Splits the `options` of a record, and inserts the directories of the inputs and of the record."""
    return [word.format(inputs=inputs, folder=folder) for word in shlex.split(options)]


def start_nodes(swarm, record, *arguments, inputs=INPUTS, folder, **options):
    """Starts the nodes of `record`. Each has its own --state in the directory of `swarm`."""
    nodes = []
    for number, text in enumerate(record["nodes"], 1):
        own = expand(text, inputs, folder)
        join = ["--join", nodes[0].gossip] if nodes else []
        common = ["--state", swarm.directory / f"state-{number}", "--cluster", record["cluster"], "--log-level", 2]
        nodes.append(swarm.start(f"node-{number}", *own, *common, *join, *arguments, **options))
    return nodes


def resume(swarm, record, path):
    """Restores the checkpoints of the record at `path`, lets their run finish, and returns the nodes."""
    for number in range(1, len(record["nodes"]) + 1):
        (swarm.directory / f"state-{number}").mkdir()
        shutil.copyfile(path.with_suffix(f".{number}"), swarm.directory / f"state-{number}/checkpoint")

    nodes = start_nodes(swarm, record, "--on-finish", "serve", folder=path.parent)
    for node in nodes:
        node.await_finished()
        node.await_log("event=result ")
    return nodes


def list_passes(nodes):
    """Returns the ascending numbers of the exact passes that `nodes` have started."""
    return sorted(int(number) for node in nodes for number in re.findall(r"event=exact_pass pass=(\d+)", node.log))


def list_resumed_updates(nodes):
    """Returns the updates in each checkpoint that was resumed. A node may adopt the state of its peer instead."""
    return [int(count) for node in nodes for count in re.findall(r"event=run_resumed .*updates=(\d+)", node.log)]


def compute_updated_loss(model, record):
    """Returns the test loss after an update of `model` with the later rows of `record`."""
    options = [*expand(record["later"]), "--init", model, "--test", expand(record["test"])[0], "--threads", 1]
    return trained(*options)["result"]["test_loss"]


def score(model, record):
    """Returns the first scores of the test rows of `record`."""
    doubles = hogwild("predict", model, *expand(record["test"]), "--binary-scores", text=False).stdout
    return list(struct.unpack_from(f"<{SCORE_COUNT}d", doubles))
