"""Trains tiny models on generated rows, and records their predictions for test_old_models.py.

For a new kind of column, loss or field of the model file, add an entry to JOBS, and run make_files.py.
"""

import contextlib
import csv
import json
import math
import pathlib
import random
import shlex
import tempfile

from recorded_predictions import predict

from support import hogwild

CITIES = ["Oslo", "São Paulo", "東京", "17", "True", "NA"]
LATER_CITIES = ["Oslo", "Łódź", "Lima"]  # An update hashes the categories that the first training did not have.
WORDS = ["bad", "ÄRGER", "ПЛОХО", "it's", "x_1", "cafe\u0301", "हिन्दी", "非常好", "ΚΑΛΟΣ", "good!"]
CODES = ["CM7", "Cm7", "10³", "103", "Rome", "ROME", "NULL"]
COLUMNS = ["id", "size", "price", "wait", "rooms", "time", "born", "city", "note", "vector", "count", "years", "family"]
KINDS = "id=ignored,time=date@Europe/Rome,born=date:dmy:1930,note=text,count=weight,years=ignored,family=group"
CROSSES = "size:price,size:city,size@3:city,rooms@values,time@hour:size,time@weekday:size,time@month:size,time:rooms@2"


def make_row(rng, cities=CITIES):
    """Returns a row with all columns, and with several labels that depend on them."""
    size, city, words = rng.uniform(0, 10), rng.choice(cities), rng.choices(WORDS, k=4)
    score = math.sin(size / 2) + len(city) / 4 + sum(map(WORDS.index, words)) / 6 - 4.2 + rng.gauss(0, 0.5)
    row = {
        "id": f"r{rng.randrange(10**6)}",
        "size": round(size, 2),
        "price": f"${rng.uniform(500, 2500):,.2f}",
        "wait": f"PT{rng.randint(1, 3)}H{rng.randrange(60)}M",
        "rooms": rng.randint(1, 4),
        "time": f"2024-{rng.choice([1, 7]):02}-{rng.randint(1, 28):02}T{rng.choice([8, 23]):02}:30:00Z",
        "born": f"{rng.randint(1, 28)}/{rng.randint(3, 4)}/{rng.randint(50, 99)}",
        "city": city,
        "note": " ".join(words),
        "vector": [round(rng.gauss(mean, 1), 2) for mean in (score, 0, 5)],
        "count": rng.randint(1, 3),
        "years": rng.choice([0.5, 1, 2]),
        "family": f"f{rng.randrange(30)}",
        "sold": "yes" if score > 0 else "no",
        "grade": ["low", "so-so", "très-bon"][(score > -0.5) + (score > 0.5)],
        "amount": round(score, 2),
        "visits": round(math.exp(score / 2)),
    }
    row["shelf"] = f"{WORDS.index(words[0])}{WORDS.index(words[1])}{'ab'[row['rooms'] > 2]}"  # 200 classes
    row["code"] = f"a{row['shelf']} b{row['shelf']}x{int(row['id'][1:]) % 40}"  # words that each belong to one class
    row["depth"] = -999 if row["rooms"] == 2 else round(score + size, 2)
    row["plan"] = {1: 999, 2: -9}.get(row["rooms"], round(size))
    row["chord"] = row["gene"] = CODES[int(row["id"][1:]) % len(CODES)]
    row["brand"] = f"{words[0]}™ {row['chord']}"
    row["topics"] = [row["grade"], *(["large"] if row["rooms"] > 2 else [])]
    row["key"] = row["time"][:10].replace("-", "") if row["rooms"] > 1 else "99991231"
    if rng.random() < 0.3:
        row[rng.choice(["size", "time", "city", "vector"])] = None
    return row


def make_rows_to_predict(rng):
    """Returns ordinary rows, and rows with values that are missing, unseen, out of range or spelled differently."""
    changes = [
        *({"city": city} for city in ["Oslo", "São Paulo", "東京", "NA", "Łódź", "Lima", "17.0", "TRUE"]),
        dict.fromkeys(["size", "price", "wait", "rooms", "time", "born", "city", "vector"]) | {"note": ""},
        {"city": "Atlantis", "rooms": 7, "time": "2024-03-31T05:00:00+02:00", "note": "unheard of 🙂 goodness"},
        {"size": 12.5, "time": "2031-07-01T08:30:00Z", "born": "1/3/29", "note": "ärger Плохо GOOD good good 常好"},
        {"size": -40.0, "time": "1999-01-01T23:30:00Z", "born": "1/3/31", "price": "$(5)", "wait": "1 days 01:30:00"},
        *({"chord": each, "gene": each} for each in ["CM7", "Cm7", "cm7", "10³", "rome", "ROME", "NA", None]),
        *({"plan": plan, "key": key} for plan, key in [(999, "99991231"), (-9, "2024年7月1日"), (None, None)]),
    ]
    return [make_row(rng) | change for change in changes]


def write_rows(path, rows, columns, label=None):
    """Writes `rows` in the format of the path's ending. Only tables use `columns`."""
    columns = [*columns, label] if label else columns
    with open(path, "w", encoding="utf-8", newline="") as file:
        if path.suffix == ".csv":
            writer = csv.DictWriter(file, columns, extrasaction="ignore", lineterminator="\n")
            writer.writeheader()
            writer.writerows(rows)
        else:
            file.writelines(format_line(path.suffix, row, columns, label) + "\n" for row in rows)


def format_line(suffix, row, columns, label):
    """Returns a row as JSON, as text, or in svmlight's format, where the label `tags` gives it several labels."""
    if suffix == ".jsonl":
        return json.dumps({name: row[name] for name in columns} | {"shop": {"city": row["city"]}}, ensure_ascii=False)
    if suffix == ".txt" and label == "topics":
        return " ".join([*(f"__label__{topic}" for topic in row[label]), row["note"]])
    if suffix == ".txt":
        return f"{row[label]}\t{row['note']}" if label else row["note"] or "?"

    labels = "1" if row["sold"] == "yes" else "2"
    if label == "tags" and row["rooms"] > 3:
        labels += ",30"
    features = dict(enumerate(row["vector"] or [], start=1)) | {10 * (row["rooms"] or 1): 1}
    return " ".join([labels, *(f"{feature}:{value}" for feature, value in features.items())])


# The name of each model, with its format, its columns, its label and its options.
JOBS = {
    "columns": ("csv", COLUMNS, "sold", f"--columns {KINDS} --positive no --threshold 0.1"),
    "curves": ("csv", ["size", "price", "rooms", "time", "city"], "amount", f"--splines --cross {CROSSES}"),
    "counts": ("csv", ["size", "city", "years"], "visits", "--loss poisson --columns years=exposure"),
    "robust": ("csv", ["size", "price", "vector"], "amount", "--loss huber --bias=false --l1 0.001"),
    "nested": ("jsonl", ["size", "vector", "note"], "grade", "--columns shop.city=categorical,note=text --hash 4"),
    "text": ("txt", [], "grade", "--from text --ngrams 2 --char-ngrams"),
    "words": ("txt", [], "grade", "--from text"),
    "svm": ("svm", [], "sold", "--loss hinge"),
    "tags": ("svm", [], "tags", "--loss squared-hinge"),
    "prices": ("csv", ["size", "city"], "amount", "--cross size:city"),
    "bins": ("csv", ["size", "price", "rooms"], "sold", "--splines --cross size@3:rooms@values"),
    "ngrams": ("txt", [], "sold", "--from text --ngrams 2 --char-ngrams --hash 6"),
    "digits": ("csv", ["size", "rooms"], "sold", "--columns rooms=text"),
    "placeholder": ("csv", ["size", "depth"], "amount", ""),
    "codes": ("csv", ["chord", "gene", "brand"], "amount", "--columns gene=categorical,brand=text"),
    "levels": ("csv", ["size", "plan", "key", "city"], "amount", "--splines --cross plan@3:city"),
    "topics": ("csv", ["size", "rooms", "note"], "topics", "--threshold 0.4"),
    "fasttext": ("txt", [], "topics", ""),
    # These models have over a million pairs of a word and a class, so their files list only some.
    "classes": ("csv", ["code"], "shelf", "--columns code=text"),
    "masked": ("csv", ["code"], "shelf", "--columns code=text"),
}
ROW_COUNTS = {"classes": 9000, "masked": 9000}  # The others have 200 rows.
# These models have no training state, which would take 90 KB or more. `bins`, `ngrams` and `classes` cover such updates.
EXPORTED = ["curves", "text", "masked"]
UPDATED = ["prices", "words"]  # The result of their update is kept too, as NAME-updated.model.


def record(path, model, rows_file, options):
    """Writes the predictions of `model`, and the options that it was trained with, to the JSON file `path`."""
    lines = ",\n".join(json.dumps(row, ensure_ascii=False) for row in predict(model, rows_file))
    text = f'{{"options": "{options}", "rows": "{rows_file}", "predictions": [\n{lines}\n]}}\n'
    path.write_text(text, encoding="utf-8")


def record_update(model, job, rows_file, result):
    """Updates `model` into `result`, records the rows and predictions as NAME.update.*, and returns the options."""
    ending, columns, label, _ = job
    rng, later_file = random.Random(model.stem), model.with_suffix(f".update.{ending}")
    later_count = ROW_COUNTS.get(model.stem, 150) // 5
    write_rows(later_file, [make_row(rng, LATER_CITIES) for _ in range(later_count)], columns, label)

    options = f"{later_file} --init {model}" + (" --from text" if ending == "txt" else "")
    hogwild("train", *shlex.split(options), "--threads", 1, "--model", result)
    record(model.with_suffix(".update.json"), result, rows_file, options)
    return options


def make_model(name, scratch):
    """Writes all files of the job `name` into the current directory."""
    ending, columns, label, options = job = JOBS[name]
    model, rows_file = pathlib.Path(f"{name}.model"), pathlib.Path(f"{name}.{ending}")
    train, scratch_model = scratch / f"train.{ending}", scratch / "scratch.model"
    rng = random.Random(1)
    write_rows(train, [make_row(rng) for _ in range(ROW_COUNTS.get(name, 200))], columns, label)
    write_rows(rows_file, make_rows_to_predict(rng), columns)

    # A small lambda gives every feature a weight that shows in the scores.
    options += (" --lambda 0.001" if name not in ROW_COUNTS else "") + (f" --label {label}" if columns else "")
    hogwild("train", train, *shlex.split(options), "--threads", 1, "--model", model)
    if name in EXPORTED:
        hogwild("export", model, scratch_model)
        model.write_bytes(scratch_model.read_bytes())
    record(model.with_suffix(".json"), model, rows_file, options)

    if name in UPDATED:
        updated = pathlib.Path(f"{name}-updated.model")
        update_options = record_update(model, job, rows_file, updated)
        record(updated.with_suffix(".json"), updated, rows_file, update_options)
        record_update(updated, job, rows_file, scratch_model)
    elif name not in EXPORTED:
        record_update(model, job, rows_file, scratch_model)


def make_models(folder):
    """Adds the models that `folder` lacks."""
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(folder):
        for name in JOBS:
            if not (folder / f"{name}.model").exists():
                make_model(name, pathlib.Path(directory))
