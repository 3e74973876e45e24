"""The calls of models in a checked file."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from tests.model_calls.billing import MODELS


@pytest.mark.slow
def test_a_checked_file_has_its_calls(model, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    body = {"model": "metered", "messages": [{"role": "user", "content": "hello"}]}
    script = f"import requests\nrequests.post('{model.url}/chat/completions', json={body})"
    (tmp_path / "ask.py").write_text(script)
    with hx.Lab(pool="inline", models=MODELS) as lab:
        (call,) = hx.check("ask.py", lab=lab).calls
    assert (call.messages, call.answer.strip(), call.cost) == (body["messages"], "0", 0.01)
