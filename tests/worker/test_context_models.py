"""A run warns if it starts while a context variable holds a model or a client, which its nodes do not get."""

import decimal
import warnings
from contextvars import ContextVar, copy_context
from types import SimpleNamespace

import httpx
import numpy as np
import pytest

import hexdag_lab as hx

MODEL = SimpleNamespace(_model="large")
CLIENT = SimpleNamespace(_base_url=httpx.URL("http://127.0.0.1:1"))


class WebRequest(SimpleNamespace):
    pass


def warnings_with(value, name="current"):
    def run():
        ContextVar(name).set(value)
        with hx.Lab(pool="inline", store="memory://") as lab:
            lab.start(hx.Dag.of(hx.NodeSpec("solve", lambda: 1))).wait(60)

    with warnings.catch_warnings(record=True, action="always") as said:
        copy_context().run(run)
    return [str(each.message) for each in said if "context variable" in str(each.message)]


@pytest.mark.parametrize(
    ("name", "value"), [("chat", MODEL), ("client", CLIENT), ("overrides", {"lm": MODEL}), ("model", "large")]
)
def test_a_model_or_a_client_gets_one_warning(name, value):
    [warning] = warnings_with(value, name)
    assert repr(name) in warning
    assert "into the node's function" in warning


@pytest.mark.parametrize("value", [None, "asyncio", {"content": {"model_id": "a1"}}, WebRequest(base_url="/")])
def test_ordinary_variables_stay_quiet(value):
    with decimal.localcontext(), np.errstate(), np.printoptions():
        assert warnings_with(value) == []
