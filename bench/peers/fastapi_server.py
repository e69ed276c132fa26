"""A FastAPI application with hogwild's JSON interface, for the model of a peer.

The variable MODEL names the file: fastText's if it ends in .bin, and else that of a ScikitLearn learner. The handler is
a coroutine and skips FastAPI's validation and encoding, which would only add time.
"""

import os
from pathlib import Path

import pandas as pd
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse

from .learners import ScikitLearn
from .online import FastText

app = FastAPI()
path = Path(os.environ["MODEL"])
learner = (FastText if path.suffix == ".bin" else ScikitLearn)(class_count=0, penalty=0)
learner.load(path)


def compute_probabilities(rows: list[dict]) -> list[dict]:
    if isinstance(learner, FastText):
        return [learner.estimate_text(row["text"]) for row in rows]
    return [dict(enumerate(values)) for values in learner.estimate(pd.DataFrame(rows)).tolist()]


@app.post("/v1/predict")
async def predict(request: Request) -> JSONResponse:
    rows = await request.json()
    predictions = [{"label": max(each, key=each.get), "probabilities": each} for each in compute_probabilities(rows)]
    if "contributions" in request.query_params:
        parts = learner.explain(pd.DataFrame(rows))
        for index, prediction in enumerate(predictions):
            prediction["contributions"] = {name: float(values[index]) for name, values in parts.items()}
    return JSONResponse({"predictions": predictions})
