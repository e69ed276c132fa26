"""Adds sentence embeddings to Banking77: questions to a bank in 77 classes (Casanueva et al., 2020)."""

from pathlib import Path

import numpy as np
import onnxruntime
import polars as pl
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

from bench.data.real import find_banking77
from bench.harness import cached_file

MODEL = "Xenova/all-MiniLM-L6-v2"


def embed(texts: list[str]) -> np.ndarray:
    """Return the mean of each text's token vectors, scaled to length 1. The shape is (texts, 384)."""
    settings = Tokenizer.from_pretrained(MODEL)
    settings.padding = None  # The model gets one text at a time.
    tokenizer = settings.compile()
    session = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"))

    means = []
    for text in texts:
        ids = np.array([tokenizer.encode(text).ids], np.int64)
        inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
        (token_vectors,) = session.run(["last_hidden_state"], inputs)
        means.append(token_vectors[0].mean(axis=0))
    return means / np.linalg.norm(means, axis=1, keepdims=True)


def embedded_file(part: str) -> Path:
    """Return the cached part "train" or "test" as Parquet, with the columns text, embedding and label."""

    def write(path: Path) -> None:
        rows = pl.read_csv(find_banking77(part))
        embeddings = pl.Series(embed(rows["text"].to_list())).arr.to_list()
        rows.select("text", embedding=embeddings, label="category").write_parquet(path)

    return cached_file(f"banking77-{part}.parquet", write)
