#!/usr/bin/env python3
"""What faults cost a run: real nodes on this machine.

    bench/faults.py kill      half of 16 nodes end by SIGKILL in the middle: the time, beside that of the capacity that was there
    bench/faults.py join      a late node, with the data and without: seconds from its start until it lacks nothing
    bench/faults.py end       10 % of the datagrams lost: seconds from the order to stop until the last node holds the final state
    bench/faults.py repair    1, 10 and 30 % lost: deltas that came again, as a share of those sent first
    bench/faults.py failover  the coordinator of a synchronous run is killed, or stopped: seconds until rounds go on
    bench/faults.py churn     8 nodes are killed at random and restarted after 5 s: work in the model, beside the time that they were up

`--hogwild BIN` if it is not build/daemon/hogwild; `--runs N` prints all N.
"""

import argparse
import concurrent.futures
import pathlib
import random
import re
import signal
import tempfile
import time

from nodes import Failure, Node, Swarm, make_cache, results

SLOW = "--threads", 1, "--log-level", 2  # and each held to a rate


def wait_for_updates(node, updates):
    while (done := node.status()["training"]["updates_total"] or 0) < updates:
        time.sleep(0.005)
    return done


def kill(swarm_of, directory):
    rate, updates = 5000, 160_000
    with swarm_of(16, *SLOW, "--rate", rate, "--updates", updates) as nodes:
        done = wait_for_updates(nodes[0], updates / 2)
        victims = random.sample(nodes, 8)
        at = time.time()
        for node in victims:
            node.process.kill()
        left = [node for node in nodes if node not in victims]
        result = results(left, 120)[0]
        took = min(node.said_at("stopping") for node in left) - at
    capacity = (updates - done) / (8 * rate)
    total = result["elapsed_seconds"]
    print(
        f"after the kill {took:.2f} s, the capacity's time {capacity:.2f} s: {took / capacity:.2f} times; "
        f"the whole run {total / (total - took + capacity):.2f} times; objective {result['objective']:.5f}",
        flush=True,
    )


def join(swarm_of, directory):
    with swarm_of(4, *SLOW, "--rate", 5000, "--epochs", 50) as nodes:
        wait_for_updates(nodes[0], 40_000)
        for what, flags in (("with the data", ["--train", directory / "train.hwd"]), ("without", [])):
            late = Node(
                nodes.hogwild,
                directory,
                what.replace(" ", "-"),
                "--join",
                nodes[0].where,
                *SLOW,
                "--rate",
                5000,
                *flags,
            )
            nodes.append(late)
            equal = None
            while not (status := late.status())["training"]["node_updates_total"]:
                if equal is None and status["run"]["id"] and status["replica"]["divergence"] == 0:
                    equal = time.monotonic() - late.begun
                if time.monotonic() - late.begun > 60:
                    raise Failure("a late node does not train")
                time.sleep(0.005)
            trains = time.monotonic() - late.begun
            print(f"{what}: lacks nothing after {equal or trains:.2f} s, trains after {trains:.2f} s", flush=True)


def end(swarm_of, directory):
    for count in (4, 16):
        with swarm_of(
            count, *SLOW, "--rate", 10_000, "--updates", 100_000, "--fault", "drop=0.1,dup=0.05,reorder=0.1"
        ) as nodes:
            results(nodes, 120)
            ordered = min(node.said_at("stopping") for node in nodes)
            held = max(node.said_at("final_state_confirmed") for node in nodes)
            written = max(node.said_at("result") for node in nodes)
        print(
            f"{count} nodes: all hold the final state after {held - ordered:.2f} s, have written it after "
            f"{written - ordered:.2f} s",
            flush=True,
        )


def repair(swarm_of, directory):
    for share in (0.01, 0.1, 0.3):
        with swarm_of(
            8, *SLOW, "--rate", 10_000, "--updates", 400_000, "--on-finish", "serve", "--fault", f"drop={share}"
        ) as nodes:
            for node in nodes:
                while node.status()["node"]["state"] != "finished":
                    time.sleep(0.05)
            first = sum(node.status()["replica"]["published_seq"] for node in nodes) * (len(nodes) - 1)
            # What came twice, or after it was asked for, was sent again; of what was sent again a share was lost, too.
            came = sum(
                float(count)
                for node in nodes
                for count in re.findall(r"(?m)^hogwild_delta_(?:repaired|duplicate)_total (\S+)$", node.get("/metrics"))
            )
        again = came / (1 - share) / first
        print(
            f"{100 * share:.0f} % lost: {again:.4f} of {first} sent again; p/(1 - p) is {share / (1 - share):.4f}",
            flush=True,
        )


def failover(swarm_of, directory):
    for count in (4, 16):
        for way in (signal.SIGKILL, signal.SIGSTOP):
            with swarm_of(count, "--threads", 1, "--mode", "sync", "--max-time", "60s", "--log-level", 0) as nodes:

                def coordinator(node):
                    status = node.status()
                    return status["training"]["round"] or 0, status["cluster"]["coordinator"] or {"term": 0}

                while (found := coordinator(nodes[0]))[0] < 50 or not found[1]["term"]:
                    time.sleep(0.05)
                victim = next(node for node in nodes if node.name == found[1]["name"])
                watcher = next(node for node in nodes if node is not victim)
                victim.process.send_signal(way)
                begin = time.monotonic()
                seen = None  # the first round of the new term; a later one shows that rounds go on
                while seen is None or coordinator(watcher)[0] <= seen:
                    round_, leader = coordinator(watcher)
                    if seen is None and leader["term"] > found[1]["term"]:
                        seen = round_
                    if time.monotonic() - begin > 30:
                        raise Failure("no rounds after 30 s")
                    time.sleep(0.01)
                print(f"{count} nodes, {way.name}: rounds go on after {time.monotonic() - begin:.2f} s", flush=True)


def churn(swarm_of, directory):
    count, rate, seconds, pause = 8, 1000, 90, 5

    def measure(mode, lifetime):
        draw = random.Random(1)
        flags = *SLOW, "--rate", rate, "--mode", mode, "--cluster", mode, "--max-time", f"{seconds}s"
        with swarm_of(count, *flags, folder=mode) as nodes:
            wait_for_updates(nodes[0], 1)
            begin, down, failures = time.monotonic(), set(), 0
            due = [draw.expovariate(1 / lifetime) for _ in nodes]  # each node's next death or restart
            while (at := min(due)) < seconds:
                time.sleep(max(0, begin + at - time.monotonic()))
                i = due.index(at)
                due[i] += draw.expovariate(1 / lifetime)
                if i in down:
                    seeds = [word for other in set(range(count)) - down for word in ("--join", nodes[other].where)]
                    nodes[i] = Node(
                        nodes.hogwild,
                        directory / mode,
                        nodes[i].name,
                        "--train",
                        directory / "train.hwd",
                        *flags,
                        *seeds,
                    )
                    down.remove(i)
                elif (
                    at < seconds - pause - 2 and len(down) < count - 2
                ):  # all are back for the end, and some hold the state
                    nodes[i].end()
                    down.add(i)
                    due[i], failures = at + pause, failures + 1
            work = results(nodes)[0]["updates"] / (count * rate * seconds)
        return f"{mode}, a node lives {lifetime} s: {failures} failures, up {1 - failures * pause / count / seconds:.2f}, work {work:.2f}"

    for lifetime in (10, 30, 100):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            print(*pool.map(measure, ["async", "sync"], [lifetime] * 2), sep="\n", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    measures = {measure.__name__: measure for measure in (kill, join, end, repair, failover, churn)}
    parser.add_argument("what", choices=measures)
    parser.add_argument("--hogwild", default="build/daemon/hogwild")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="hogwild-faults-") as directory:
        directory = pathlib.Path(directory)
        train = make_cache(options.hogwild, "synth:rcv1", directory / "train.hwd")

        def swarm_of(count, *flags, folder=""):
            return Swarm(options.hogwild, directory / folder, count, "--train", train, *flags)

        for _ in range(options.runs):
            measures[options.what](swarm_of, directory)


if __name__ == "__main__":
    main()
