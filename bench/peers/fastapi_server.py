"""The FastAPI application that `serving` measures: a pickled scikit-learn pipeline behind hogwild's JSON interface.

The variable PIPELINE names the pickle. The handler is a coroutine and skips FastAPI's validation and encoding, which
would only add time.
"""

import os
import pickle
from pathlib import Path

import pandas as pd
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse

app = FastAPI()
pipeline = pickle.loads(Path(os.environ["PIPELINE"]).read_bytes())
classes = pipeline.classes_.tolist()
takes_table = hasattr(pipeline, "feature_names_in_")


@app.post("/v1/predict")
async def predict(request: Request) -> JSONResponse:
    rows = await request.json()
    probabilities = pipeline.predict_proba(pd.DataFrame(rows) if takes_table else [row["text"] for row in rows])
    predictions = [
        {"label": classes[row.argmax()], "probabilities": dict(zip(classes, row.tolist()))} for row in probabilities
    ]
    return JSONResponse({"predictions": predictions})
