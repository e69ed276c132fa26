"""Runs the ``hogwild`` program as a subprocess.

Rows go to the program as an in-memory CSR file (docs/formats.md). The model comes back in the binary model format
(sgd/model/binary_model.hpp), together with a JSON report.
"""

import io
import json
import os
import shutil
import struct
import sysconfig
import tempfile
from collections.abc import Sequence
from pathlib import Path
from subprocess import PIPE, STDOUT, Popen
from typing import Any, BinaryIO, NamedTuple

import numpy as np
from scipy import sparse

# The program reads options from HOGWILD_* variables, which could change a model unnoticed. Only these two are forwarded:
# they are needed to reach a cluster, and do not affect the model.
_FORWARDED_VARIABLES = ("HOGWILD_CLUSTER", "HOGWILD_ADVERTISE")


def write_rows(file: BinaryIO, rows: sparse.csr_matrix, labels: np.ndarray, weights: np.ndarray) -> None:
    """Write a data set in hogwild's CSR file format.

    An array is copied only if it is not contiguous or its dtype differs from that of the format.

    Parameters
    ----------
    file : binary file
        Destination. It is flushed, but not closed.
    rows : CSR matrix of shape (n_samples, n_features)
        Feature values in canonical format: sorted indices and no duplicates.
    labels : ndarray of shape (n_samples,)
        Numeric class labels or regression targets.
    weights : ndarray of shape (n_samples,)
        Sample weights. They are omitted from the file if all are 1.
    """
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


class ParsedModel(NamedTuple):
    """The parts of a model file that the estimators use.

    Attributes
    ----------
    loss : int
        0 for hinge, 1 for logistic, 2 for squared hinge, 3 for squared, 4 for Huber and 255 for an unknown loss.
    labels : ndarray of shape (n_labels,)
        Class labels, in the order of the file. Empty for a regression model.
    coef : ndarray of shape (n_outputs, n_features)
        Feature weights. Binary classifiers and regression models have one output.
    intercept : ndarray of shape (n_outputs,)
        Intercepts. They are zero if the model has none.
    alpha : float or None
        Sum of the L2 and L1 strengths that the model was trained with. None if the file does not record them.
    n_rows : int
        Number of rows that the model was trained on, counted by their sample weights. 0 if it is unknown.
    has_class_weights : bool
        Whether the model was trained with class weights.
    """

    loss: int
    labels: np.ndarray
    coef: np.ndarray
    intercept: np.ndarray
    alpha: float | None
    n_rows: int
    has_class_weights: bool


def read_model(model: bytes, n_features: int | None = None) -> ParsedModel:
    """Parse a model in the binary model format.

    The checksum is not verified. Call `validate_model_file` first if the file may be corrupt.

    Parameters
    ----------
    model : bytes
        Contents of the model file.
    n_features : int, default=None
        Number of columns of `coef`. None uses the model's maximum feature id.

    Returns
    -------
    model : ParsedModel
        Weights and settings of the model.

    Raises
    ------
    ValueError
        If `model` is not in the binary format, or has more than `n_features` features.
    """
    if model[:8] != b"\x89HWM\r\n\x1a\n":
        raise ValueError("not a binary model file; use a node's model.bin, or run `hogwild train --model FILE.bin`")
    file = io.BytesIO(model)
    flags, loss, n_labels, n_outputs, max_feature_id, n_used = struct.unpack("<16x6I", file.read(40))

    def read_array(dtype, count):
        return np.frombuffer(file.read(count * np.dtype(dtype).itemsize), dtype, count)

    labels = read_array("<f4", n_labels)
    intercept = read_array("<f8", n_outputs).copy() if flags & 2 else np.zeros(n_outputs)
    read_array("<f8", 2 * n_outputs if flags & 4 else 0)  # skip the calibration sigmoids
    read_array("u1", int(read_array("<u8", 1)[0]) if flags & 8 else 0)  # skip the recipe
    n_rows = int(read_array("<u8", 1)[0]) if flags & 16 else 0
    alpha, class_weights = None, b""
    if flags & 64:
        alpha = float(read_array("<f8", 2).sum())
        class_weights = file.read(int(read_array("<u8", 1)[0]))
    coef = np.zeros((n_outputs, max_feature_id if n_features is None else n_features))
    if coef.shape[1] < max_feature_id:
        raise ValueError(f"X has {n_features} features, but the model has {max_feature_id}")
    if n_used:
        # Feature ids are stored as gaps, in LEB128 varints. A byte below 128 ends a varint.
        ends = np.flatnonzero(np.frombuffer(model, "u1", offset=file.tell())[: 5 * n_used] < 128)[:n_used] + 1
        starts, digits = np.append(0, ends[:-1]), read_array("u1", ends[-1]).astype(np.int64)
        position = np.arange(len(digits)) - np.repeat(starts, ends - starts)
        features = np.cumsum(np.add.reduceat((digits & 127) << 7 * position, starts) + 1) - 1
        # A bitmap marks the nonzero weights, and their values follow it.
        bits = read_array("u1", -(-n_used * n_outputs // 64) * 8)
        has_weight = np.unpackbits(bits, count=n_used * n_outputs, bitorder="little").astype(bool)
        weights = np.zeros(n_used * n_outputs)
        weights[has_weight] = read_array("<f8", np.count_nonzero(has_weight))
        coef[:, features] = weights.reshape(n_used, n_outputs).T
    return ParsedModel(loss, labels, coef, intercept, alpha, n_rows, bool(class_weights))


def _run_program(arguments, verbose=False, **options):
    """Run the program and wait for it to exit. `options` are passed to Popen.

    On failure, raise an exception with the program's output: ValueError for invalid options or data (exit codes 2
    and 3), and RuntimeError otherwise.
    """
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
            process.terminate()  # stops the program after a KeyboardInterrupt
    if process.returncode != 0:
        raise (ValueError if process.returncode in (2, 3) else RuntimeError)(
            output.strip() or f"exit code {process.returncode}"
        )


def validate_model_file(path: str | os.PathLike) -> None:
    """Check a model file by letting the program predict one row with it.

    Parameters
    ----------
    path : str or path-like
        Model file.

    Raises
    ------
    ValueError
        If the program rejects the file, for example because of a wrong checksum.
    """
    with tempfile.NamedTemporaryFile(buffering=0) as row:
        row.write(b"1:1\n")
        _run_program(["predict", f"--model={path}", f"--data={row.name}"])


def _has_diverged(report_path):
    """Return True if the report of `hogwild train` or of a node exists and marks the model as diverged."""
    report = json.loads(report_path.read_text()) if report_path.exists() else {}
    return report.get("result", report).get("diverged", False)


def train(
    rows: sparse.csr_matrix,
    labels: np.ndarray,
    weights: np.ndarray,
    options: Sequence[str],
    initial_model: bytes | None = None,
    join: str | None = None,
    key_file: str | os.PathLike | None = None,
    verbose: bool = False,
) -> tuple[bytes, dict[str, Any]]:
    """Train a model with `hogwild train`, or with `hogwild node` if `join` is given.

    Parameters
    ----------
    rows : CSR matrix of shape (n_samples, n_features)
        Feature values in canonical format.
    labels : ndarray of shape (n_samples,)
        Numeric class labels or regression targets.
    weights : ndarray of shape (n_samples,)
        Sample weights.
    options : sequence of str
        Additional command-line flags.
    initial_model : bytes, default=None
        Binary model to continue from.
    join : str, default=None
        ``HOST:PORT`` of a node of the cluster to train with.
    key_file : str or path-like, default=None
        Key file of that cluster. Without a key, the node listens on loopback only.
    verbose : bool, default=False
        Whether to print the program's output while it runs.

    Returns
    -------
    model : bytes
        Trained model in the binary model format.
    report : dict
        Contents of report.json. A node's report has its results under the key ``"result"``.

    Raises
    ------
    FileNotFoundError
        If the program is not installed.
    ValueError
        If the program rejects the options or the data.
    RuntimeError
        If training diverges or fails for another reason.
    """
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
