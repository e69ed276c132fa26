"""Stores row files with their recipes, and the reports of runs."""

import hashlib
import json
import shlex
import shutil

from make_checkpoints import AMOUNT, GRADE, SOLD
from stored_files import INPUTS, write_json

from support import Swarm, hogwild, trained

# The input of each row file, with the options that convert it.
ROW_FILES = {
    "table": ("later.csv", f"{SOLD} --cross size:city"),
    "groups": ("later.csv", "--label amount --columns sold=ignored,grade=ignored,note=ignored,born=group,count=weight"),
    "sparse": ("later.svm", ""),
    "tags": ("later.jsonl", "--columns note=text"),
}
REPORTS = {
    "classes": f"train train-1.csv {GRADE} --test test.csv",
    "amounts": f"train train-1.csv {AMOUNT} --splines --cross size:city --test 20%",
    "folds": "train train-1.svm --cv 3",
    "node": f"node train-1.csv {SOLD} --test test.csv --name node-1 --gossip 127.0.0.1:0 --http 127.0.0.1:0",
}


def describe_rows(path, scratch):
    """Returns facts about a row file. A model that is trained with its recipe is tested on the original format."""
    recipe = path.with_suffix(".model")
    options = ["--recipe", recipe] if recipe.exists() else []
    model, weights, metrics = scratch / "rows.model", scratch / "weights.csv", scratch / "metrics.json"
    report = trained(path, *options, "--lambda", 0.01, "--threads", 1, "--model", model, "--weights-csv", weights)
    test = (INPUTS / ROW_FILES[path.stem][0]).with_stem("test")
    hogwild("predict", model, test, "--report", metrics)
    test_metrics = json.loads(metrics.read_text())["metrics"]

    # svmlight text cannot hold weights.
    text = "" if path.stem == "groups" else hogwild("data", "convert", path, "-").stdout
    info = json.loads(hogwild("data", "info", path, "--json").stdout)
    return {
        "text_sha256": hashlib.sha256(text.encode()).hexdigest(),
        "info": {name: info[name] for name in ["rows", "nonzeros", "features", "labels", "fingerprint"]},
        "objective": report["result"]["objective"],
        "names": sorted({line.split(",")[2] for line in weights.read_text().splitlines() if options}),
        "metrics": {
            name: value for name, value in test_metrics.items() if name in ("rows", "weight", "log_loss", "rmse")
        },
    }


def make_row_files(folder):
    """Adds the row files that `folder` lacks. NAME.model is the recipe of a table."""
    for name, (source, options) in ROW_FILES.items():
        path = folder / f"{name}.hwd"
        if path.exists():
            continue
        recipe = ["--model", path.with_suffix(".model")] if options else []
        hogwild("data", "convert", source, path, *shlex.split(options), *recipe, cwd=INPUTS)
        with Swarm() as swarm:
            write_json(path.with_suffix(".json"), describe_rows(path, swarm.directory))


def make_reports(folder):
    """Adds the reports that `folder` lacks. NAME.txt is the summary that `hogwild report` prints."""
    for name, command in REPORTS.items():
        path = folder / f"{name}.json"
        if path.exists():
            continue
        with Swarm() as swarm:
            shutil.copytree(INPUTS, swarm.directory, dirs_exist_ok=True)
            hogwild(*shlex.split(command), "--threads", 1, "--out", "out", cwd=swarm.directory)
            shutil.copyfile(swarm.directory / "out/report.json", path)
            shutil.copyfile(path, swarm.directory / "report.json")
            path.with_suffix(".txt").write_text(hogwild("report", swarm.directory).stdout)
