"""What works inside the sandbox, and what the worker makes of the bytes that come back."""

from __future__ import annotations

import json
import os
import struct
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
import sklearn

import hexdag_lab as hx
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.files import NO_FILES
from hexdag_lab.serialization import plain
from hexdag_lab.worker.failures import with_sources
from hexdag_lab.worker.sandbox.child import CHANNEL
from hexdag_lab.worker.sandbox.job import SIZES
from hexdag_lab.worker.sandbox.libraries import well_known
from hexdag_lab.worker.surroundings.process import here
from tests.worker.sandbox.confined import LIBRARIES, MARKS, Reported, confined, modules

pytestmark = MARKS


def test_libraries_work_inside_with_the_settings_of_the_notebook() -> None:
    def fit(frame: pd.DataFrame) -> list[Any]:
        import multiprocessing

        import matplotlib.pyplot as plt
        from sklearn.ensemble import HistGradientBoostingRegressor
        from sklearn.model_selection import cross_val_score

        scores = cross_val_score(HistGradientBoostingRegressor(max_iter=2), frame[["x"]], frame.y, cv=2, n_jobs=2)
        with multiprocessing.Pool(2) as pool:
            mapped = pool.map(abs, [-1, -2])
        print("fitted")
        plt.plot(frame.x, frame.y)
        return [len(scores), mapped, pd.get_option("display.precision"), sklearn.get_config()["assume_finite"]]

    with pd.option_context("display.precision", 2), sklearn.config_context(assume_finite=True):
        around = here()
    frame = pd.DataFrame({"x": np.arange(60.0), "y": np.arange(60.0) % 7})
    reported = confined(fit, {"frame": frame}, preload=(*LIBRARIES, "no_such_module"), around=around)
    assert reported.value == [2, [1, 2], 2, True]
    printed, figure = reported.read(reported.succeeded.output)
    assert printed == {"stream": "stdout", "text": "fitted\n"}
    assert set(figure["data"]) == {"text/plain", "image/png"}


def test_a_traceback_shows_the_lines_of_the_node_and_of_own_modules() -> None:
    def uses() -> None:
        import mylib.util

        mylib.util.divide(0)

    own = modules({"mylib/__init__.py": "", "mylib/util.py": "def divide(by):\n    return 1 / by\n"})
    failure = confined(uses, modules=own).failure
    assert failure.kind == "ZeroDivisionError"
    assert "mylib.util.divide(0)" in failure.trace
    assert "return 1 / by" in failure.trace


def test_a_node_behaves_as_ever() -> None:
    def collects(first: int, /, scale: int) -> int:
        hx.context().metric("loss", 0.5, step=1)
        return first * scale

    reported = confined(collects, {"first": 2}, params={"scale": 3}, fence=-7)
    assert [(type(m), m.node, m.fence) for m in reported.said] == [(ms.Started, "n", -7), (ms.Succeeded, "n", -7)]
    assert (reported.value, reported.succeeded.files) == (6, NO_FILES)
    assert reported.read(reported.succeeded.preview)["curves"] == {"loss": [[1.0, 0.5]]}
    assert confined(lambda: 1, when=lambda: False).said[-1].why == "its condition is false"


@pytest.mark.parametrize(
    "fn", [lambda: hx.context().dag, lambda: hx.context().question("Which?"), lambda: hx.context().propose(hx.Dag.of())]
)
def test_a_node_of_a_study_cannot_talk_to_the_lab(fn: Any) -> None:
    assert "while it runs in a study" in confined(fn).failure.message


@pytest.mark.parametrize(
    ("value", "codec"), [([1, "a"], "json"), ((1, 2), "plain"), (["a" * 3000], "plain"), ([Path("a" * 3000)], "pickle")]
)
def test_a_result_has_the_simplest_codec_and_a_large_one_is_a_blob_of_its_study(value: Any, codec: str) -> None:
    one, other = (confined(lambda x: x, {"x": value}, study=study, try_plain=True) for study in ("one", "other"))
    result = one.succeeded.result
    assert (result.codec, one.value, other.value) == (codec, value, value)
    assert (result.where == "blob") == (result.sha256 != other.succeeded.result.sha256) == (len(str(value)) > 2048)


def test_an_object_fails_where_plain_data_is_required() -> None:
    failure = confined(lambda: {"model": object()}, plain=True).failure
    assert "['model']" in failure.message


def test_the_score_is_measured_and_compared() -> None:
    before = confined(lambda: {"loss": [1.0, 2.0, 3.0]}, metric="loss", paired=True)
    measure = before.succeeded.measure
    assert (measure.mean, measure.count, list(before.read(measure.values))) == (2.0, 3, [1.0, 2.0, 3.0])
    after = confined(lambda: [2.0, 2.0, 5.0], metric="", against=measure.values).succeeded.measure
    assert (after.noise, after.against, after.values) == (pytest.approx(3**-0.5), measure.values.sha256, None)
    assert confined(lambda: 0.25, metric="").succeeded.measure.mean == 0.25
    assert "not a finite number" in confined(lambda: float("nan"), metric="").failure.message


def test_a_look_has_a_long_preview_and_no_result() -> None:
    reported = confined(lambda: pd.Series(range(80)), look=True, preload=(*LIBRARIES, "no_such_module"))
    assert reported.value is None
    assert len(reported.read(reported.succeeded.preview)["data"]["rows"]) == 80


def forged(report: dict[str, Any], result: bytes = b"1", numbers: bytes = b"", **options: Any) -> Reported:
    def writes(data: bytes) -> None:
        os.write(CHANNEL, data)
        os._exit(0)

    parts = [json.dumps({"end": "succeeded", "seconds": 1e9, "codec": "json", **report}).encode(), b"[", b"{"]
    parts += [numbers, result]
    return confined(writes, {"data": struct.pack(SIZES, *map(len, parts)) + b"".join(parts)}, **options)


def test_a_forged_reply_decides_nothing_but_its_own_result() -> None:
    succeeded = forged({"node": "other", "fence": 5}).succeeded
    assert (succeeded.node, succeeded.fence, succeeded.result.inline) == ("n", -1, b"1")
    assert succeeded.seconds < 60
    assert "not valid" in forged({"end": "suspended"}).failure.message
    assert "not valid" in forged({}, b"{").failure.message
    assert "not plain data" in forged({"codec": "pickle"}, plain=True).failure.message
    with_nan = plain.dumps((np.array([1, np.nan]), "", ()))
    assert "NaN or infinite" in forged({}, numbers=with_nan, metric="").failure.message
    assert "not valid plain data" in forged({}, numbers=b"0.5", metric="").failure.message
    assert "not valid" in forged({"fingerprint": ["<script>", 0.0]}).failure.message


def test_a_forged_traceback_does_not_make_the_lab_read_a_file(tmp_path: Path) -> None:
    (secret := tmp_path / "key").write_text("dummy secret\n")
    trace = f'  File "{secret}", line 1, in f\n'
    assert "dummy secret" in with_sources(trace)
    assert "dummy secret" not in with_sources(forged({"end": "failed", "trace": trace}).failure.trace)


def test_between_changed_nodes_a_result_keeps_its_layout_in_memory() -> None:
    assert confined(lambda: (1, 2)).succeeded.result.codec == "pickle"


def test_the_server_imports_only_well_known_libraries_for_proposed_code() -> None:
    text = "import antigravity\nimport numpy.f2py\ndef f():\n    from sklearn.ensemble._forest import x"
    assert well_known(text) == ("numpy", "sklearn.ensemble")
