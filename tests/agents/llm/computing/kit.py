"""A team of scripted models: an analyst that computes, and reviewers."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.agents.conftest import NEEDS_MODELS

#: the marks of a test in which an agent's code runs
COMPUTES = [
    NEEDS_MODELS,
    pytest.mark.process,
    pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox"),
]
TOTAL = "def answer(sales):\n    return int(sales['units'].sum())\n"
APPROVE = {"reason": "the code fits the question", "decision": "approve"}


def sales_of(*units):
    import pandas as pd

    return pd.DataFrame({"region": ["north", *["south"] * (len(units) - 1)], "units": units})


def python(code):
    """A try, as a model's answer."""
    return ToolCall("run_python", {"code": code})


def add_analyst(lab, serve, *answers, name="analyst", **options):
    """Add an agent that computes, and return its server."""
    server = serve(in_turn(*answers))
    lab.add_agent(hx.LLMAgent(name, model="scripted", url=server.url, python=True, **options))
    return server


def add_reviewer(lab, serve, *ballots, name="reviewer", **options):
    """Add an agent that votes, and return its server."""
    server = serve(in_turn(*ballots or [APPROVE]))
    lab.add_agent(hx.LLMAgent(name, model="scripted", url=server.url, **options))
    return server
