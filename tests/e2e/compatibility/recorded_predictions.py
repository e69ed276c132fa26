"""Gets the program's predictions in the form that models/VERSION/NAME.json records."""

import struct

from support import hogwild
from support.model_file import read_model


def predict(model, rows_file):
    """Returns each row's `label`, its `scores` with one per output, and any `probabilities` by class.

    The label is a number for a regression, and otherwise the printed text.
    """
    loss = read_model(model)["loss"]
    command = ["predict", model, rows_file, *(["--from", "text"] if rows_file.suffix == ".txt" else [])]
    flags = ["--probabilities"] if loss == "logistic" else []
    lines = hogwild(*command, *flags).stdout.splitlines()
    doubles = hogwild(*command, "--binary-scores", text=False).stdout
    output_count = len(doubles) // struct.calcsize("<d") // len(lines)

    predictions = []
    for line, scores in zip(lines, struct.iter_unpack(f"<{output_count}d", doubles), strict=True):
        label, *pairs = line.split(" ")  # A row without tags starts with a space.
        predictions.append(
            {
                "label": float(label) if loss in ("squared", "huber", "poisson") else label,
                "scores": list(scores),
                "probabilities": {name: float(value) for name, value in (pair.split(":") for pair in pairs)},
            }
        )
    return predictions
