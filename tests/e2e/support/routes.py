"""Trains on the same rows by each route, for tests of rules that must not depend on how the rows are divided."""

from . import hogwild

ROUTES = ["train", "--split", "--shard", "python"]


def train_by_route(swarm, route, parts, loss, kinds=None):
    """Trains on `parts`, which are DataFrames with a column "label". Returns the path of the model.

    With --shard, each part is the shard of one node. `kinds` declares the kinds of columns.
    """
    model = swarm.directory / f"{route.strip('-')}.model"
    if route == "python":
        import pandas as pd

        from hogwild import HogwildRegressor

        rows = pd.concat(parts, ignore_index=True)
        estimator = HogwildRegressor({"squared": "squared_error"}.get(loss, loss), column_kinds=kinds, random_state=0)
        estimator.fit(rows.drop(columns="label"), rows.label).save(model)
        return model

    files = [swarm.write(f"part-{i}.csv", part.to_csv(index=False)) for i, part in enumerate(parts)]
    all_files = swarm.directory / "part-*.csv"
    job = ["--loss", loss, *(f"--columns={name}={kind}" for name, kind in (kinds or {}).items())]
    if route == "train":
        hogwild("train", all_files, *job, "--model", model)
        return model

    sources = files if route == "--shard" else [all_files] * len(files)
    nodes = swarm.start_together(*([route, "--train", source, *job] for source in sources))
    for node in nodes:
        node.assert_ends()
    return nodes[0].out / "model.bin"


def predict_numbers(swarm, model, rows):
    """Returns the predictions of a regression `model` for the DataFrame `rows`."""
    table = swarm.write("predicted.csv", rows.to_csv(index=False))
    return [float(number) for number in hogwild("predict", model, table).stdout.split()]
