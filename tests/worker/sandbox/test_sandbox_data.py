"""`hx.Sandbox`, and the checks of previews and output. None of these tests starts a process."""

from __future__ import annotations

import json
import pickle
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.core.base import serial
from hexdag_lab.serialization.preview import PENDING_TEXT, Preview, preview_of
from hexdag_lab.worker.sandbox.displays import checked_output, checked_preview


def test_a_sandbox_takes_what_people_write() -> None:
    sandbox = hx.Sandbox(read=[Path("data"), "a.csv", "data"], env="SEED", network=True, memory="1.5 GB")
    assert sandbox == hx.Sandbox(read=("data", "a.csv"), env=["SEED"], network=True, memory=1_500_000_000)
    assert sandbox.allows() == ("reads data, a.csv", "sees the variable SEED", "uses the network", "1.5 GB of memory")
    assert serial.loads(serial.dumps(sandbox)) == pickle.loads(pickle.dumps(sandbox)) == sandbox
    assert hx.Sandbox(memory="2GiB").memory == 2**31


@pytest.mark.parametrize(
    "given",
    [
        {"read": 3},
        {"read": [""]},
        {"env": {"TOKEN": "secret"}},
        {"env": "TOKEN=secret"},
        {"network": "no"},
        {"memory": "much"},
        {"memory": 4},
        {"memory": float("nan")},
    ],
)
def test_a_bad_argument_is_named(given: dict[str, Any]) -> None:
    with pytest.raises(hx.SchemaError, match=f"Sandbox: {next(iter(given))}") as raised:
        hx.Sandbox(**given)
    assert "secret" not in str(raised.value)


FRAME = pd.DataFrame({"a": [1, None], "b": ["x", "y"], "c": [True, False], "d": [2**62, 1]}, index=["i", "j"])


@pytest.mark.parametrize(
    "value",
    [1.5, 2**70, None, "text", b"bytes", {"a": 1}, [Path()], FRAME, FRAME.a, FRAME[:0], np.eye(2), {"x": [FRAME, 1]}],
    ids=lambda value: type(value).__name__,
)
def test_an_honest_preview_passes_unchanged(value: Any) -> None:
    data = json.dumps(preview_of(value)._asdict()).encode()
    assert checked_preview(data) == json.loads(data)


@pytest.mark.parametrize(
    "shown",
    [
        Preview("table", "t", {"rows": 3}),
        Preview("table", "t", {"shape": [1], "rows": [], "columns": [{"name": "a", "type": "b", "min": 1}]}),
        Preview("image", "t", {"type": "text/html", "base64": "PGI+"}),
        Preview("chart", "a chart", {"type": "vega-lite", "specification": {"data": {"url": "data.csv"}}}),
        Preview("number", "1", 1.0, {"loss": "text"}),
        Preview("none", PENDING_TEXT, {"since": "never"}),
    ],
)
def test_a_preview_of_another_shape_is_dropped(shown: Preview) -> None:
    found = Preview(**checked_preview(json.dumps(shown._asdict()).encode()))
    assert (found.kind, found.data) == ("none", None)
    assert found.text != PENDING_TEXT


def test_output_keeps_only_text_and_pictures_within_limits() -> None:
    items = [{"stream": "stdout", "text": "\x1b[2Ja"}, {"data": {"text/plain": "b", "text/html": "<script>"}}]
    assert checked_output(json.dumps(items).encode()) == [
        {"stream": "stdout", "text": "a"},
        {"data": {"text/plain": "b"}, "metadata": {}},
    ]
    many = checked_output(json.dumps([{"stream": "stdout", "text": f"{n:>1000}"} for n in range(200)]).encode())
    assert [item["text"].strip() for item in (many[0], *many[-2:])] == ["0", "199", "143 more outputs are not shown"]
    assert "not valid" in checked_output(b'[{"stream": 1}]')[0]["text"]
