"""The results of over 200 real jobs, compared with the recorded table in bench/recorded/results.txt.

The command prints the largest gains and losses, and the geometric mean of the change. Its exit code is 1 if a loss has
moved by over 0.5 %, or if the kind of a column or a warning has changed. The generated jobs in `large` also fail if
their traffic changes by a tenth, or their passes by two fifths. With --write, it records the new results instead of
failing. A line of the table has these fields:

  job       the kind of job and its data. Each series of `updates` is followed by training on its rows `at-once`
  loss      on the test rows: the RMSE, the mean absolute error for the Huber loss, the Poisson deviance, or for
            classes the loss of the job. After a refused update, it is that of a new model on all rows so far
  passes    the exact passes of all runs of the job
  digest    the start of the last model's digest. It depends on --instructions, and may depend on the compiler and the
            host. To prove that models keep their bits, first use --write with the old program on the same host
  columns   their kinds in the order of the file: numeric, categorical, date, text, embedding, eXposure, or - if the
            model does not read the column. n3 stands for nnn
  warnings  the first words of each warning and advice, without numbers and names. *3 means three times
  traffic   of a large job: the megabytes that it has read and written, which do not depend on the host

Each job has one split, so a gain or a loss of a few percent on a small table can be chance.

Needs: pip install --requirement tests/requirements-extended.txt; apt-get install wordnet-base
"""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.harness import REPOSITORY, RunError, make_parser
from bench.recorded.jobs import Job, list_jobs
from bench.recorded.results import Comparison, Results, read_results, write_results
from bench.recorded.runner import run_job

MISMATCH_ADVICE = (
    "the results differ from the recorded table. If your change is meant to have these effects, run "
    "`build/venv/bin/python -m bench table --write`, and commit the table with it. "
    "CONTRIBUTING.md says how to judge the differences"
)


def run_jobs(hogwild: Path, jobs: dict[str, Job], instructions: str) -> Results:
    """Return the result of each job. Each CPU runs one job at a time."""
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        futures = {name: pool.submit(run_job, hogwild, job, instructions) for name, job in jobs.items()}
        results = {}
        try:
            for name, future in futures.items():
                results[name] = future.result()
        except RunError as error:
            raise RunError(f"{name}: {error}") from error
        finally:
            pool.shutdown(cancel_futures=True)
    return results


def main() -> None:
    parser = make_parser(__doc__)
    parser.add_argument("parts", nargs="*", metavar="TEXT", help="run only the jobs whose names contain such a text")
    parser.add_argument("--write", action="store_true", help="record the results of the jobs that were run")
    parser.add_argument("--instructions", default="auto", help="the value for this option of hogwild")
    parser.add_argument("--table", type=Path, default=REPOSITORY / "bench/recorded/results.txt", help="the table")
    options = parser.parse_args()

    jobs = list_jobs()
    if unknown := [part for part in options.parts if not any(part in name for name in jobs)]:
        parser.error(f"no job has '{unknown[0]}' in its name; {options.table} lists the jobs")
    skipped = {name for name in jobs if options.parts and not any(part in name for part in options.parts)}
    recorded = read_results(options.table) if options.table.exists() else {}

    selected = {name: job for name, job in jobs.items() if name not in skipped}
    measured = run_jobs(options.hogwild, selected, options.instructions)
    comparison = Comparison({name: result for name, result in recorded.items() if name not in skipped}, measured)
    print(comparison.describe(), flush=True)

    if options.write:
        results = recorded | measured
        write_results(options.table, {name: results[name] for name in jobs if name in results})
    elif not comparison.matches():
        raise RunError(MISMATCH_ADVICE)
