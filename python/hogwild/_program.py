"""Runs the program: rows go in as its CSR form (docs/formats.md), and a model comes out in its binary form."""

import io
import json
import os
import shutil
import struct
import sysconfig
import tempfile
from pathlib import Path
from subprocess import PIPE, STDOUT, Popen

import numpy as np

# The program reads any option from HOGWILD_*. These two help to reach a swarm, and cannot change a model.
_FORWARDED_VARIABLES = ("HOGWILD_CLUSTER", "HOGWILD_ADVERTISE")


def write_rows(file, rows, labels, weights):
    """Writes rows in canonical CSR form. The arrays are copied only if their types differ from the file's."""
    weights = weights if np.any(weights != 1) else []
    file.write(b"\x89HWR\r\n\x1a\n" + struct.pack("<3Q", rows.shape[0], rows.nnz, len(weights) > 0))
    for array, dtype in (
        (rows.indptr, "<u8"),
        (rows.indices, "<u4"),
        (rows.data, "<f4"),
        (labels, "<f4"),
        (weights, "<f4"),
    ):
        file.write(np.ascontiguousarray(array, dtype))
    file.flush()


def read_model(model, n_features=None):
    """Loss, labels, weights (columns × features) and intercepts of the binary form (sgd/model/binary_model.hpp)."""
    if model[:8] != b"\x89HWM\r\n\x1a\n":
        raise ValueError("expected a model in the binary form: a node's model.bin, or train --model FILE.bin")
    file = io.BytesIO(model)
    flags, loss, n_labels, n_outputs, max_feature_id, n_used = struct.unpack("<16x6I", file.read(40))

    def read_array(dtype, count):
        return np.frombuffer(file.read(count * np.dtype(dtype).itemsize), dtype, count)

    labels = read_array("<f4", n_labels)
    intercept = read_array("<f8", n_outputs).copy() if flags & 2 else np.zeros(n_outputs)
    read_array("<f8", 2 * n_outputs if flags & 4 else 0)  # sigmoids
    read_array("u1", int(read_array("<u8", 1)[0]) if flags & 8 else 0)  # the recipe for raw data
    read_array("<u8", 1 if flags & 16 else 0)  # how many rows it stands for
    coef = np.zeros((n_outputs, max_feature_id if n_features is None else n_features))
    if coef.shape[1] < max_feature_id:
        raise ValueError(f"X has {n_features} features, but the model has {max_feature_id}")
    if n_used:
        # How many features are passed over before each one that has weights: seven bits per byte, the last one below 128.
        ends = np.flatnonzero(np.frombuffer(model, "u1", offset=file.tell())[: 5 * n_used] < 128)[:n_used] + 1
        starts, digits = np.append(0, ends[:-1]), read_array("u1", ends[-1]).astype(np.int64)
        position = np.arange(len(digits)) - np.repeat(starts, ends - starts)
        features = np.cumsum(np.add.reduceat((digits & 127) << 7 * position, starts) + 1) - 1
        bits = read_array("u1", -(-n_used * n_outputs // 64) * 8)
        has_weight = np.unpackbits(bits, count=n_used * n_outputs, bitorder="little").astype(bool)
        weights = np.zeros(n_used * n_outputs)
        weights[has_weight] = read_array("<f8", np.count_nonzero(has_weight))
        coef[:, features] = weights.reshape(n_used, n_outputs).T
    return loss, labels, coef, intercept


def _run_program(arguments, verbose=False, **options):
    """Runs the program. If it fails, raises its output: as a ValueError if its options or data are wrong."""
    program = shutil.which("hogwild", path=sysconfig.get_path("scripts")) or shutil.which("hogwild")
    if not program:
        raise FileNotFoundError(
            "the program hogwild is neither in this Python environment nor on PATH; "
            "run `pip install .` in a checkout of hogwild"
        )
    environment = {k: v for k, v in os.environ.items() if k in _FORWARDED_VARIABLES or not k.startswith("HOGWILD_")}
    output = ""
    with Popen(
        [program, *arguments], env=environment, stdout=PIPE, stderr=STDOUT, text=True, errors="replace", **options
    ) as process:
        try:
            for line in process.stdout:
                output += line
                if verbose:
                    print(line, end="", flush=True)
            process.wait()
        finally:
            process.terminate()  # after Ctrl-C
    if process.returncode != 0:
        raise (ValueError if process.returncode in (2, 3) else RuntimeError)(
            output.strip() or f"exit code {process.returncode}"
        )


def validate_model_file(path):
    """Raises a ValueError if the file is damaged."""
    with tempfile.NamedTemporaryFile(buffering=0) as row:
        row.write(b"1:1\n")
        _run_program(["predict", f"--model={path}", f"--data={row.name}"])


def _has_diverged(report_path):
    """Returns True if the report of `train` or of a node exists and says that the model diverged."""
    report = json.loads(report_path.read_text()) if report_path.exists() else {}
    return report.get("result", report).get("diverged", False)


def train(rows, labels, weights, options, initial_model=None, join=None, key_file=None, verbose=False):
    """Trains on this machine, or with the nodes that `join` leads to. Returns the model's bytes and the report."""
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory, open(os.memfd_create("rows"), "wb") as file:
        write_rows(file, rows, labels, weights)
        options = [*options, f"--train=/dev/fd/{file.fileno()}", f"--log-level={int(verbose)}", "--exit-with-parent"]
        if initial_model is not None:
            Path(directory, "start.bin").write_bytes(initial_model)
            options.append(f"--init={directory}/start.bin")
        if join is None:
            command = ["train", f"--model={directory}/model.bin", f"--report={directory}/report.json"]
        else:
            command = ["node", f"--join={join}", "--join-timeout=30s", f"--out={directory}", "--http=127.0.0.1:0"]
            command += [f"--key-file={key_file}", "--gossip=0.0.0.0:0"] if key_file else ["--gossip=127.0.0.1:0"]
        report = Path(directory, "report.json")
        try:
            _run_program([*command, *options], verbose, pass_fds=[file.fileno()])
        except RuntimeError:
            if _has_diverged(report):
                raise RuntimeError(
                    "training diverged: the model fits X and y far worse than no model; "
                    "try a larger max_iter, or clip extreme values in X"
                ) from None
            raise
        return Path(directory, "model.bin").read_bytes(), json.loads(report.read_text())
