"""A model of a table predicts in a child process, which the user never has to think about."""

import gc
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest
from customers import make_customers, np, pd

from hogwild import HogwildRegressor, HogwildWarning, _arrow, _data, _scorer
from support.process import hogwild, list_children, wait_until

X, Y = make_customers(600)


@pytest.fixture(scope="module")
def pickled():
    return pickle.dumps(HogwildRegressor(random_state=0).fit(X, Y))


@pytest.fixture
def model(pickled):
    """Returns an estimator that has not predicted yet."""
    return pickle.loads(pickled)


@pytest.fixture
def small_batches(monkeypatch):
    monkeypatch.setattr(_data, "_MAX_BATCH_ROWS", 50)


def read_command(pid):
    """Returns the arguments of a process, or an empty list once it has ended."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_text().split("\0")[1:-1]
    except FileNotFoundError, ProcessLookupError:
        return []


def list_scorers(parent="self"):
    return {pid for pid in list_children(parent) if "python-scorer" in read_command(pid)}


def start_scorer(model):
    """Predicts once, and returns the id of the process that this has started."""
    earlier = list_scorers()
    model.predict(X[:1])
    (pid,) = list_scorers() - earlier
    return pid


def test_one_process_answers_all_calls_and_ends_with_its_model(pickled):
    model = pickle.loads(pickled)
    pid = start_scorer(model)
    scorers = list_scorers()
    model.predict(X)
    model.predict_contributions(X[:5])
    assert pid in list_scorers() <= scorers

    del model
    gc.collect()
    assert not Path(f"/proc/{pid}").exists()


def test_a_new_fit_replaces_the_process(model):
    pid = start_scorer(model)
    model.fit(X, -Y)
    assert not Path(f"/proc/{pid}").exists()
    assert model.score(X, -Y) > 0.8


@pytest.mark.parametrize("n_jobs", [1, 3])
def test_batches_and_threads_give_the_numbers_of_the_program(model, tmp_path, small_batches, n_jobs):
    model.save(tmp_path / "model")
    X.to_csv(tmp_path / "rows.csv", index=False)
    command = ["predict", tmp_path / "model", tmp_path / "rows.csv", "--contributions", "--binary-scores"]
    expected = np.frombuffer(hogwild(*command, text=False).stdout).reshape(len(X), -1)

    assert read_command(start_scorer(model.set_params(n_jobs=n_jobs))) == ["python-scorer", str(n_jobs)]
    np.testing.assert_array_equal(model.predict(X), expected[:, 0])
    np.testing.assert_array_equal(pd.DataFrame(model.predict_contributions(X)), expected[:, 1:])


def test_a_table_gets_one_warning_for_all_its_batches_and_the_next_table_none(model, small_batches):
    with pytest.warns(HogwildWarning) as caught:
        model.predict(X.assign(zip=X["zip"].where(X.index % 2 == 0, "99999")))
    assert len(caught) == 1
    assert "300 " in str(caught[0].message)

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        model.predict(X)


def test_the_last_batch_can_show_the_order_of_day_and_month(model, small_batches):
    days = pd.Series(pd.to_datetime(["2025-03-01"] * (len(X) - 1) + ["2025-03-23"]))
    expected = model.predict(X.assign(joined=days))
    for form in "%d/%m/%Y", "%m/%d/%Y":
        np.testing.assert_array_equal(model.predict(X.assign(joined=days.dt.strftime(form))), expected)


@pytest.mark.filterwarnings("ignore:.*did not occur in training")
@pytest.mark.parametrize("rows", [slice(None), slice(13, 500), slice(7, 8)])
def test_categoricals_count_as_their_values(model, rows):
    zips = X["zip"].mask(X.index % 7 == 0)
    expected = model.predict(X.assign(zip=zips)[rows])
    np.testing.assert_array_equal(model.predict(X.assign(zip=zips.astype("category"))[rows]), expected)

    # Both the indices and the dictionary are slices of longer arrays.
    pa = pytest.importorskip("pyarrow")
    codes = pa.array(zips.tolist(), from_pandas=True).dictionary_encode()
    padded = pa.concat_arrays([pa.array(["unused"] * 11), codes.dictionary])
    column = pa.DictionaryArray.from_arrays(codes.indices, padded[11:])
    table = pa.Table.from_pandas(X.drop(columns="zip")).append_column("zip", column)
    np.testing.assert_array_equal(model.predict(table[rows]), expected)


def test_bad_input_raises_an_error_and_keeps_the_process(model, small_batches):
    pid, expected = start_scorer(model), model.predict(X)
    with pytest.raises(ValueError, match='found a list in the categorical column "zip"'):
        model.predict(X.assign(zip=[[1, 2] if row == 333 else None for row in X.index]))
    np.testing.assert_array_equal(model.predict(X), expected)
    assert pid in list_scorers()


def test_an_interrupted_table_leaves_no_reply_for_the_next(model, small_batches, monkeypatch):
    expected = model.predict(X[300:])
    encode, calls = _arrow.encode_batch, iter(range(3))

    def interrupt_fourth(*arguments):
        if next(calls, None) is None:
            raise KeyboardInterrupt
        return encode(*arguments)

    monkeypatch.setattr(_arrow, "encode_batch", interrupt_fourth)
    with pytest.raises(KeyboardInterrupt):
        model.predict(X)
    monkeypatch.setattr(_arrow, "encode_batch", encode)
    np.testing.assert_array_equal(model.predict(X[300:]), expected)


def borrow_with_interrupt(model, step):
    """Borrows a scorer, with Ctrl-C at one `step` at which Python handles signals. Returns False if there are fewer."""
    steps = count()

    def interrupt(frame, event, argument):
        if event in ("call", "c_return") and next(steps) == step:
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt):
        sys.setprofile(interrupt)
        with _scorer.use_scorer(model._model, 1):
            pass
        sys.setprofile(None)
        return False
    return True


def test_an_interrupt_at_any_step_does_not_block_later_calls(model, monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0})
    monkeypatch.setattr(_scorer, "_pool", _scorer._Pool())
    expected, finished = model.predict(X[:1]), threading.Event()

    def interrupt_each_step():
        for step in count():
            for _ in range(2):  # once for each slot
                was_interrupted = borrow_with_interrupt(model, step)
                assert model.predict(X[:1]) == expected
            if not was_interrupted:
                break
        del model._model
        finished.set()

    threading.Thread(target=interrupt_each_step, daemon=True).start()
    wait_until(finished.is_set, "the predictions after the interrupts")


def test_a_killed_process_is_replaced(model):
    pid, expected = start_scorer(model), model.predict(X)
    os.kill(pid, signal.SIGKILL)
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    np.testing.assert_array_equal(model.predict(X), expected)


def test_a_process_that_dies_during_a_table_raises_an_error(model, small_batches, monkeypatch):
    pid, encode = start_scorer(model), _arrow.encode_batch
    monkeypatch.setattr(_arrow, "encode_batch", lambda *arguments: os.kill(pid, signal.SIGKILL) or encode(*arguments))
    with pytest.raises(RuntimeError, match="killed by signal 9"):
        model.predict(X)


def test_many_models_keep_only_the_most_recent_processes(pickled, monkeypatch):
    monkeypatch.setattr(_scorer, "MAX_IDLE_PROCESSES", 3)
    models = [pickle.loads(pickled) for _ in range(5)]
    pids = [start_scorer(model) for model in models]
    assert list_scorers() == set(pids[2:])
    np.testing.assert_array_equal(models[0].predict(X), models[4].predict(X))


def test_edited_weights_apply_at_once_and_need_one_new_process(model):
    pid, before = start_scorer(model), model.predict(X)
    coef = model.coef_
    model.predict(X)
    assert pid in list_scorers()

    coef[0] += 1  # the age
    edited_pid = start_scorer(model)
    known = X["age"].notna()
    np.testing.assert_allclose((model.predict(X) - before)[known], X["age"][known], rtol=1e-5)
    assert edited_pid in list_scorers()

    coef[0] -= 1
    np.testing.assert_allclose(model.predict(X), before, atol=1e-9)


def predict_each_row(model, rows):
    return [model.predict(X[row : row + 1])[0] for row in rows]


def test_threads_get_their_own_rows(model):
    parts = np.arange(200).reshape(8, -1)
    with ThreadPoolExecutor(len(parts)) as pool:
        results = list(pool.map(predict_each_row, [model] * len(parts), parts))
    np.testing.assert_array_equal(results, model.predict(X)[parts])


@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_processes_leave_the_process_of_their_parent_alone(model):
    pid, expected = start_scorer(model), model.predict(X)

    def check(rows):
        assert predict_each_row(model, rows) == expected[rows].tolist()
        assert len(list_scorers()) == 1
        del model._model, model._coefficients  # would end the parent's process, if it still belonged to the model

    parts = np.arange(150).reshape(3, -1)
    children = [multiprocessing.get_context("fork").Process(target=check, args=[rows]) for rows in parts[1:]]
    for child in children:
        child.start()
    assert predict_each_row(model, parts[0]) == expected[parts[0]].tolist()
    for child in children:
        child.join()
    assert [child.exitcode for child in children] == [0, 0]
    assert pid in list_scorers()


def test_the_process_survives_an_interrupt_of_python_but_not_its_death(model, tmp_path):
    (tmp_path / "state").write_bytes(pickle.dumps((model, X)))
    script = f"""
import os, pickle, signal, socket, sys
socket.setdefaulttimeout(1e-6)
signal.signal(signal.SIGINT, lambda *_: None)
model, X = pickle.load(open({str(tmp_path / "state")!r}, "rb"))
for _ in sys.stdin:
    print(len(model.predict(X)), flush=True)
"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with subprocess.Popen([sys.executable, "-c", script], start_new_session=True, **pipes) as python:

        def predict():
            python.stdin.write(b"\n")
            assert int(python.stdout.readline()) == len(X)
            return list_scorers(python.pid)

        (pid,) = predict()
        os.killpg(python.pid, signal.SIGINT)
        assert predict() == {pid}
        python.kill()
    wait_until(lambda: not read_command(pid), "the end of the scorer")
