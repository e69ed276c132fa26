"""Requests per second of `hogwild serve`, compared with FastAPI.

Both servers get the same JSON, and answer with the labels and probabilities of a logistic regression. One model is
trained on generated reviews of 60 words, and one on docs/examples/penguins.csv. FastAPI runs in uvicorn with one worker
per CPU. The load generator, wrk with one thread, shares these CPUs. The servers take turns, and the table shows the run
with the median rate. Errors are totals of all runs: failed connections, timeouts after 2 s, and statuses above 399.

Exits with 1 if hogwild had an error.

Needs: wrk, and for the peer: pip install fastapi 'uvicorn[standard]' pandas scikit-learn
"""

import argparse
import contextlib
import csv
import itertools
import json
import os
import pickle
import random
import signal
import socket
import statistics
import string
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from bench.harness import (
    REPOSITORY,
    RunError,
    fetch,
    make_parser,
    print_header,
    print_row,
    require_tool,
    run,
    scratch_directory,
    start,
    take_turns,
)

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
START_SECONDS = 60
RELOAD_INTERVAL_SECONDS = 0.2

WRK_SCRIPT = """
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = io.open("body.json"):read("*a")
function done(summary, latency)
  local e = summary.errors
  print(summary.requests / summary.duration * 1e6, latency:percentile(99) / 1000,
        e.connect + e.read + e.write + e.status + e.timeout, summary.requests)
end
"""


@dataclass(frozen=True)
class Load:
    rows_per_request: int
    clients: int
    reloads: bool = False  # True if hogwild gets SIGHUP during the measurement


@dataclass(frozen=True)
class Job:
    name: str
    table: Path
    label: str
    rows: list[dict]  # the rows to predict
    loads: list[Load]


@dataclass(frozen=True, order=True)
class Measurement:
    requests_per_second: float
    p99_ms: float
    errors: float
    requests: float


@dataclass(frozen=True)
class Server:
    process: subprocess.Popen
    url: str


def make_text_job() -> Job:
    """Write 20,000 reviews whose words follow Zipf's law, and whose label depends on their words."""
    rng = random.Random(1)
    words = ["".join(rng.choices(string.ascii_lowercase, k=rng.randint(2, 9))) for _ in range(50_000)]
    sentiment = {word: rng.gauss(0, 1) for word in words}
    cumulative = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    reviews = [rng.choices(words, cum_weights=cumulative, k=60) for _ in range(20_000)]
    scores = [sum(sentiment[word] for word in review) for review in reviews]
    median = sorted(scores)[len(scores) // 2]
    lines = [f"{' '.join(review)},{'good' if score > median else 'bad'}\n" for review, score in zip(reviews, scores)]
    table = Path("reviews.csv")
    table.write_text("text,label\n" + "".join(lines))
    rows = [{"text": " ".join(review)} for review in reviews[:100]]
    return Job("text", table, "label", rows, [Load(1, 1), Load(1, 16), Load(1, 200), Load(1, 200, True), Load(100, 16)])


def make_table_job() -> Job:
    with PENGUINS.open() as file:
        row = next(csv.DictReader(file))
    del row["species"]
    row = {name: float(value) if value[0].isdigit() else value for name, value in row.items()}
    return Job("table", PENGUINS, "species", [row], [Load(1, 16)])


def fit_pipeline(job: Job, path: Path) -> None:
    """Fit the usual scikit-learn pipeline for `job`, and pickle it."""
    import pandas as pd
    from sklearn.compose import make_column_transformer
    from sklearn.feature_extraction.text import TfidfVectorizer
    from sklearn.impute import SimpleImputer
    from sklearn.linear_model import LogisticRegression
    from sklearn.pipeline import make_pipeline
    from sklearn.preprocessing import OneHotEncoder, StandardScaler

    table = pd.read_csv(job.table)
    labels = table.pop(job.label)
    if job.name == "text":
        features, table = TfidfVectorizer(), list(table["text"])
    else:
        numeric = list(table.select_dtypes("number"))
        features = make_column_transformer(
            (make_pipeline(SimpleImputer(), StandardScaler()), numeric),
            remainder=OneHotEncoder(handle_unknown="ignore"),
        )
    path.write_bytes(pickle.dumps(make_pipeline(features, LogisticRegression()).fit(table, labels)))


def find_free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def await_prediction(server: Server, rows: list[dict]) -> None:
    """Wait until `server` answers, and check that it gives one prediction with probabilities per row."""
    request = urllib.request.Request(server.url, json.dumps(rows).encode(), {"Content-Type": "application/json"})
    deadline = time.monotonic() + START_SECONDS
    while server.process.poll() is None and time.monotonic() < deadline:
        try:
            predictions = json.loads(fetch(request, START_SECONDS))["predictions"]
        except OSError:
            time.sleep(0.1)
            continue
        if len(predictions) == len(rows) and all(each["probabilities"] for each in predictions):
            return
        break
    raise RunError(f"no valid prediction from {server.process.args}")


@contextlib.contextmanager
def run_server(command: list, port: int, job: Job, **environment: str) -> Iterator[Server]:
    with start(command, environment, stdout=subprocess.DEVNULL) as process:
        try:
            server = Server(process, f"http://127.0.0.1:{port}/v1/predict")
            await_prediction(server, job.rows)
            yield server
        finally:
            process.terminate()


def run_hogwild(hogwild: Path, job: Job) -> contextlib.AbstractContextManager[Server]:
    model, port = Path("model.bin"), find_free_port()
    run([hogwild, "train", job.table, "--label", job.label, "--loss", "logistic", "--model", model])
    command = [hogwild, "serve", model, "--http", f"127.0.0.1:{port}", "--log-file", "log"]
    return run_server(command, port, job)


def run_fastapi(job: Job) -> contextlib.AbstractContextManager[Server]:
    pipeline, port = Path("pipeline.pickle"), find_free_port()
    fit_pipeline(job, pipeline)
    command = [sys.executable, "-m", "uvicorn", "fastapi_server:app", "--port", port, "--log-level", "error"]
    command += ["--app-dir", REPOSITORY / "bench/peers", "--workers", len(os.sched_getaffinity(0))]
    return run_server(command, port, job, PIPELINE=str(pipeline), OMP_NUM_THREADS="1")


def measure(server: Server, job: Job, load: Load, seconds: int) -> Measurement:
    body, script = Path("body.json"), Path("post.lua")
    body.write_text(json.dumps(job.rows[: load.rows_per_request]))
    script.write_text(WRK_SCRIPT)
    command = ["wrk", "-t1", f"-c{load.clients}", f"-d{seconds}s", f"-s{script}", server.url]
    with start(command, stdout=subprocess.PIPE, text=True) as wrk:
        while load.reloads and wrk.poll() is None:
            server.process.send_signal(signal.SIGHUP)
            time.sleep(RELOAD_INTERVAL_SECONDS)
        output = wrk.communicate()[0]
    await_prediction(server, job.rows)  # so that no queued request slows down the next measurement
    return Measurement(*map(float, output.splitlines()[-1].split()))


def format_cells(results: list[Measurement]) -> list[str]:
    median = statistics.median_high(results)
    errors = sum(result.errors for result in results)
    return [f"{median.requests_per_second:,.0f}", f"{median.p99_ms:.2f}", f"{errors:.0f}"]


def run_job(job: Job, options: argparse.Namespace) -> float:
    """Print one table row per load of `job`. Return the number of hogwild's errors."""
    errors = 0
    with contextlib.ExitStack() as stack:
        peer = None if options.without_peer else stack.enter_context(run_fastapi(job))
        hogwild = stack.enter_context(run_hogwild(options.hogwild, job))
        for load in job.loads:
            servers = [hogwild, peer] if peer and not load.reloads else [hogwild]
            ours, *theirs = take_turns(
                lambda server: measure(server, job, load, options.seconds), servers, options.runs
            )
            name = job.name + (f", {1 / RELOAD_INTERVAL_SECONDS:.0f} reloads per second" if load.reloads else "")
            peer_cells = format_cells(theirs[0]) if theirs else ["", "", ""]
            print_row(name, load.rows_per_request, load.clients, *format_cells(ours), *peer_cells)
            errors += sum(result.errors for result in ours)
    return errors


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    parser.add_argument("--seconds", type=int, default=3, help="the length of each run")
    parser.add_argument("--without-peer", action="store_true", help="measure only hogwild")
    options = parser.parse_args()
    require_tool("wrk")
    print_header(
        "model", "rows per request", "clients", "requests/s", "p99, ms", "errors", "FastAPI", "p99, ms", "errors"
    )
    with scratch_directory():
        errors = sum(run_job(job, options) for job in [make_text_job(), make_table_job()])
    if errors:
        raise RunError(f"{errors:.0f} requests to hogwild failed")
