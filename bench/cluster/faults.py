"""The cost of killed nodes, late nodes and lost datagrams.

kill      kills 8 of 16 nodes halfway; compares the remaining time with the ideal time for 8 nodes
join      starts a late node, with and without data; seconds until it has caught up, and until it trains
end       drops 10 % of datagrams; seconds from the decision to stop until all nodes have the final state
repair    drops 1, 10 and 30 % of datagrams; retransmitted deltas per original delta
failover  kills or suspends the coordinator of a synchronous run; seconds until rounds resume
churn     kills 8 nodes at random and restarts each after 5 s; compares the updates with the uptime

The nodes are real processes on this machine. Each run prints its own result.
"""

import concurrent.futures
import random
import re
import signal
import time

from bench.harness import (
    Node,
    RunError,
    Swarm,
    add_jobs,
    make_parser,
    make_row_file,
    scratch_directory,
    wait_for_results,
)

LEARNER = "--solver", "sgd", "--loss", "hinge", "--lambda", 1e-4
COMMON_FLAGS = "--threads", 1, "--log-level", 2  # used with --rate, so that the nodes do not compete for CPUs


def wait_for_updates(node, updates):
    """Waits until the run has at least `updates` updates, as seen by `node`. Returns the actual count."""
    while (done := node.status()["training"]["updates_total"] or 0) < updates:
        time.sleep(0.005)
    return done


def measure_kill(start_swarm, directory):
    rate, updates = 5000, 160_000
    with start_swarm(16, *COMMON_FLAGS, "--rate", rate, "--updates", updates) as nodes:
        done = wait_for_updates(nodes[0], updates / 2)
        victims = random.sample(nodes, 8)
        kill_time = time.time()
        for node in victims:
            node.process.kill()
        survivors = [node for node in nodes if node not in victims]
        result = wait_for_results(survivors, 120)[0]
        seconds = min(node.event_time("stopping") for node in survivors) - kill_time
    ideal_seconds = (updates - done) / (8 * rate)
    total = result["elapsed_seconds"]
    print(
        f"after the kill {seconds:.2f} s, ideal {ideal_seconds:.2f} s: {seconds / ideal_seconds:.2f} times; "
        f"the whole run {total / (total - seconds + ideal_seconds):.2f} times; objective {result['objective']:.5f}",
        flush=True,
    )


def measure_join(start_swarm, directory):
    with start_swarm(4, *COMMON_FLAGS, "--rate", 5000, "--epochs", 50) as nodes:
        wait_for_updates(nodes[0], 40_000)
        for title, flags in (("with the data", ["--train", directory / "train.hwd"]), ("without", [])):
            join = "--join", nodes[0].gossip, *COMMON_FLAGS, "--rate", 5000
            late = Node(nodes.hogwild, directory, title.replace(" ", "-"), *join, *flags)
            nodes.append(late)
            caught_up = None
            while not (status := late.status())["training"]["node_updates_total"]:
                if caught_up is None and status["run"]["id"] and status["replica"]["divergence"] == 0:
                    caught_up = time.monotonic() - late.start_time
                if time.monotonic() - late.start_time > 60:
                    raise RunError("the late node did not start training within 60 s")
                time.sleep(0.005)
            trains = time.monotonic() - late.start_time
            print(f"{title}: caught up after {caught_up or trains:.2f} s, trains after {trains:.2f} s", flush=True)


def measure_end(start_swarm, directory):
    for count in (4, 16):
        with start_swarm(
            count, *COMMON_FLAGS, "--rate", 10_000, "--updates", 100_000, "--fault", "drop=0.1,dup=0.05,reorder=0.1"
        ) as nodes:
            wait_for_results(nodes, 120)
            stop_time = min(node.event_time("stopping") for node in nodes)
            confirmed = max(node.event_time("final_state_confirmed") for node in nodes)
            written = max(node.event_time("result") for node in nodes)
        print(
            f"{count} nodes: all hold the final state after {confirmed - stop_time:.2f} s, have written it after "
            f"{written - stop_time:.2f} s",
            flush=True,
        )


def measure_repair(start_swarm, directory):
    for loss_rate in (0.01, 0.1, 0.3):
        flags = *COMMON_FLAGS, "--rate", 10_000, "--updates", 400_000, "--on-finish", "serve"
        with start_swarm(8, *flags, "--fault", f"drop={loss_rate}") as nodes:
            for node in nodes:
                while node.status()["node"]["state"] != "finished":
                    time.sleep(0.05)
            first = sum(node.status()["replica"]["published_seq"] for node in nodes) * (len(nodes) - 1)
            # Duplicates and repairs are the retransmissions that arrived. The division below adds those that were lost.
            received = sum(
                float(count)
                for node in nodes
                for count in re.findall(r"(?m)^hogwild_delta_(?:repaired|duplicate)_total (\S+)$", node.get("/metrics"))
            )
        retransmitted = received / (1 - loss_rate) / first
        print(
            f"{100 * loss_rate:.0f} % lost: {retransmitted:.4f} of {first} retransmitted; p/(1 - p) is {loss_rate / (1 - loss_rate):.4f}",
            flush=True,
        )


def measure_failover(start_swarm, directory):
    for count in (4, 16):
        for signum in (signal.SIGKILL, signal.SIGSTOP):
            with start_swarm(count, "--threads", 1, "--mode", "sync", "--max-time", "60s", "--log-level", 0) as nodes:

                def read_round(node):
                    status = node.status()
                    return status["training"]["round"] or 0, status["cluster"]["coordinator"] or {"term": 0}

                while (found := read_round(nodes[0]))[0] < 50 or not found[1]["term"]:
                    time.sleep(0.05)
                victim = next(node for node in nodes if node.name == found[1]["name"])
                watcher = next(node for node in nodes if node is not victim)
                victim.process.send_signal(signum)
                begin = time.monotonic()
                seen = None  # the first round of the new term; a later round shows that rounds have resumed
                while seen is None or read_round(watcher)[0] <= seen:
                    round_, coordinator = read_round(watcher)
                    if seen is None and coordinator["term"] > found[1]["term"]:
                        seen = round_
                    if time.monotonic() - begin > 30:
                        raise RunError("no rounds after 30 s")
                    time.sleep(0.01)
                print(f"{count} nodes, {signum.name}: rounds resume after {time.monotonic() - begin:.2f} s", flush=True)


def measure_churn(start_swarm, directory):
    count, rate, seconds, pause = 8, 1000, 90, 5

    def measure(mode, lifetime):
        rng = random.Random(1)
        flags = *COMMON_FLAGS, "--rate", rate, "--mode", mode, "--cluster", mode, "--max-time", f"{seconds}s"
        with start_swarm(count, *flags, folder=mode) as nodes:
            wait_for_updates(nodes[0], 1)
            begin, down, failures = time.monotonic(), set(), 0
            due = [rng.expovariate(1 / lifetime) for _ in nodes]  # time of each node's next kill or restart
            while (event_time := min(due)) < seconds:
                time.sleep(max(0, begin + event_time - time.monotonic()))
                i = due.index(event_time)
                due[i] += rng.expovariate(1 / lifetime)
                if i in down:
                    seeds = [
                        argument for other in set(range(count)) - down for argument in ("--join", nodes[other].gossip)
                    ]
                    data = "--train", directory / "train.hwd"
                    nodes[i] = Node(nodes.hogwild, directory / mode, nodes[i].name, *data, *flags, *seeds)
                    down.remove(i)
                elif event_time < seconds - pause - 2 and len(down) < count - 2:
                    # The conditions ensure that all nodes are back before the end, and that two always keep the state.
                    nodes[i].kill()
                    down.add(i)
                    due[i], failures = event_time + pause, failures + 1
            work = wait_for_results(nodes)[0]["updates"] / (count * rate * seconds)
        return f"{mode}, a node lives {lifetime} s: {failures} failures, up {1 - failures * pause / count / seconds:.2f}, work {work:.2f}"

    for lifetime in (10, 30, 100):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            print(*pool.map(measure, ["async", "sync"], [lifetime] * 2), sep="\n", flush=True)


JOBS = {
    "kill": measure_kill,
    "join": measure_join,
    "end": measure_end,
    "repair": measure_repair,
    "failover": measure_failover,
    "churn": measure_churn,
}


def main():
    parser = make_parser(__doc__, runs=3)
    add_jobs(parser, JOBS)
    options = parser.parse_args()
    with scratch_directory() as directory:
        train = make_row_file(options.hogwild, "synth:rcv1?n=23149", directory / "train.hwd")

        def start_swarm(count, *flags, folder=""):
            return Swarm(options.hogwild, directory / folder, count, "--train", train, *LEARNER, *flags)

        for name in options.jobs:
            for _ in range(options.runs):
                JOBS[name](start_swarm, directory)
