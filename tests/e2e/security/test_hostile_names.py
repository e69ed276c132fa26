"""Names from the data control neither a terminal nor a spreadsheet."""

import csv
import io
import json
import re

import pytest

from support import HOGWILD, hogwild
from support.terminal import Terminal

HOSTILE = "\x1b]0;title\x07\x1b[2J\x9b2J\x08\x7f"


def write_table(swarm, columns, classes, category="a"):
    """Writes a table with one categorical column and then numeric ones, all of which predict the class."""
    lines = [",".join(["label", *columns])]
    for row in range(120):
        index = row % len(classes)
        numbers = [str(index + row / 100)] * (len(columns) - 1)
        lines.append(",".join([classes[index], category + "xyzw"[index], *numbers]))
    return swarm.write("table.csv", "\n".join(lines) + "\n")


def read_column(path, name):
    with path.open(newline="") as file:
        return {row[name] for row in csv.DictReader(file)}


def test_no_command_sends_control_characters_from_the_data_to_a_terminal(swarm):
    table = write_table(swarm, [f"c{HOSTILE}", f"n{HOSTILE}"], [f"yes{HOSTILE}", "no"], HOSTILE)
    model = swarm.directory / "model"
    for code, *command in [
        (0, "train", table, "--test", table, "--model", model, "--weights-csv", "/dev/stdout"),
        (0, "predict", model, table),
        (0, "data", "info", table),
        (0, "data", "info", table, "--json"),
        (0, "local", "async", 1, "--train", table, "--test", table, "--out", swarm.directory / "out"),
        (3, "train", table, "--label", "absent"),
        (3, "train", table, "--columns", f"c{HOSTILE}=numeric"),
    ]:
        with Terminal([HOGWILD, *command], TERM="dumb") as terminal:  # so the program sends no sequences of its own
            assert terminal.end() == code, terminal.read()
            assert "title" in terminal.read(), command
            assert not re.search(r"[\0-\x08\x0b-\x1f\x7f-\x9f]", terminal.read()), command
    assert f"yes{HOSTILE}\n" in hogwild("predict", model, table).stdout  # a pipe gets the exact class


def test_names_become_no_formulas_and_numbers_stay_numbers(swarm):
    table = write_table(swarm, ["@c", "=1+1", "'=2", "-x", "-2"], ["=A1", "+cmd", "-1.5", "+"])
    model, weights, predicted = (swarm.directory / name for name in ["model", "weights.csv", "predicted.csv"])
    hogwild("train", table, "--model", model, "--weights-csv", weights)
    hogwild("predict", model, table, "--output", predicted)
    assert read_column(weights, "name") >= {"'@c=ax", "'=1+1", "''=2", "'-x", "-2"}
    assert read_column(weights, "label") == read_column(predicted, "predicted_label") == {"'=A1", "'+cmd", "-1.5", "+"}


FORMULAS = ['=HYPERLINK("http://x","y")', "=A1", "@SUM(A1)", "-2+3+cmd|' /C calc'!A0", "+СУММ (1)", "\n=NOW()"]
PLAIN_CELLS = ["@ann", "-x1", "+4912", "-1.5e3", "+1 (555) 010-0100", "-", "f(x)", "a=b|c", "'=NOW()"]


@pytest.mark.parametrize("route", ["jsonl to csv", "csv to tsv", "--keep", "server"])
def test_copied_cells_and_names_call_no_function_and_ids_stay(swarm, route):
    model, name, cells = swarm.directory / "model", "=NOW()", FORMULAS + PLAIN_CELLS
    hogwild("train", write_table(swarm, ["c"], ["no", "yes"]), "--model", model)
    text = io.StringIO()
    csv.writer(text).writerows([[name, "@id", "c"], *([cell, "7", "ax"] for cell in cells)])
    table = swarm.write("new.csv", text.getvalue())
    lines = swarm.write("new.jsonl", [json.dumps({name: cell, "@id": 7, "c": "ax"}) + "\n" for cell in cells])

    if route == "server":
        output = swarm.serve(model).text("/v1/predict?from=csv", "POST", text.getvalue().encode())
    elif route == "--keep":
        output = hogwild("predict", model, table, "--keep", f"{name},@id").stdout
    else:
        path = swarm.directory / f"out.{route[-3:]}"
        hogwild("predict", model, lines if route.startswith("jsonl") else table, "--output", path)
        output = path.read_text()

    copied = list(csv.DictReader(io.StringIO(output), delimiter="\t" if route.endswith("tsv") else ","))
    assert [row[f"'{name}"] for row in copied] == [f"'{cell}" for cell in FORMULAS] + PLAIN_CELLS
    assert {row["@id"] for row in copied} == {"7"}
