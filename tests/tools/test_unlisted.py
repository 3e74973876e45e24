"""Frameworks without a recipe, on the default pool. `make test-frameworks` has an environment with all of them."""

import json
import re
import subprocess
import sys
from functools import partial
from importlib.util import find_spec

import pytest

from hexdag_lab.testing.endpoint import ToolCall
from tests.tools import unlisted
from tests.tools.desk import lines
from tests.tools.offline import environment
from tests.tools.providers import Provider

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not find_spec("strands"), reason="see make test-frameworks")]

#: Dollars for one call of the local server, if the model is not gpt-4o.
PRICES = {"anthropic": 0.0045, "boto3": 0.0045, "strands": 0.0045, "google.adk": 0.00055}


def action_of(program, order):
    if program == "minisweagent":
        return ToolCall("bash", {"command": f"echo {order} >> book; printf paid-%s back"})
    if program == "langchain_community":
        return ToolCall("write_file", {"file_path": "book", "text": f"{order}\n", "append": True})
    return ToolCall("refund", {"order": order})


def answer_to(program, request):
    if program == "langchain_community" and "4242" not in request:
        return ToolCall("sql_db_query", {"query": "select 42 * 101"})
    heard = re.search("paid-back|File written|too-late", request)
    if heard is None:
        said = action_of(program, re.findall("order-[AB]", request)[-1])
    else:
        said = "no" if heard[0] == "too-late" else "yes"
    if program == "dspy" and heard:
        return ToolCall("submit", {"answer": said})
    if program == "minisweagent" and heard:
        return ToolCall("bash", {"command": f"echo COMPLETE_TASK_AND_SUBMIT_FINAL_OUTPUT; echo {said}"})
    return said


def run_script(program, code, tmp_path):
    """Return the requests that the model has got, and the warnings."""
    (tmp_path / "shop.py").write_text(unlisted.SHOP)
    (tmp_path / "desk.py").write_text(unlisted.START + code)
    with Provider(partial(answer_to, program)) as provider, Provider(lambda request: "stray") as strays:
        variables = environment(tmp_path, provider, strays)
        ended = subprocess.run(
            [sys.executable, "desk.py"], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
        )
    assert strays.asked == []
    assert ended.returncode == 0, ended.stderr[-3000:]
    return provider.asked, ended.stderr


def test_items_that_share_an_agent_fail(tmp_path):
    _, errors = run_script("minisweagent", unlisted.SHARED_AGENT + unlisted.APPROVE_UNTIL_FAILED, tmp_path)
    assert "share `agent`" in errors


@pytest.mark.parametrize("program", unlisted.PROGRAMS)
def test_votes_the_bill_and_replay_after_a_kill(program, tmp_path):
    asked, warnings = run_script(program, unlisted.PROGRAMS[program] + unlisted.END, tmp_path)
    assert not re.findall(r"(?m)^run .*Warning.*", warnings)
    report = json.loads((tmp_path / "report").read_text())
    assert (report["answers"], lines(tmp_path / "book")) == (["yes", "no"], ["order-A"])
    calls = 6 if program == "langchain_community" else 4
    assert len(asked) == calls
    assert report["bill"] == [calls, pytest.approx(calls * PRICES.get(program, 0.0035))]
    action = action_of(program, "order-A")
    name, arguments, injected = min(report["cards"], key=lambda card: "order-A" not in str(card))
    assert name == action.name
    assert f"{name}(" in report["shown"]
    if program != "minisweagent":  # its method takes the arguments as one dict
        assert arguments == action.arguments
    if program == "google.adk":
        assert injected == {"state": {"tier": "gold"}, "user_id": "ann"}
