"""Tools under the real frameworks. `make test-frameworks` installs those that the lock lacks."""

import inspect
import secrets
from importlib import import_module
from importlib.util import find_spec

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.tools import recipes
from tests.tools.desk import ME, lines, note, result, start, suspended, until

# The recipes leave their clients open, as the manuals do.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::ResourceWarning")]

#: The recipe, the module that it needs, and the kinds of tools that the framework takes.
FRAMEWORKS = [
    ("own_loop", "openai", "sync async"),
    ("langchain", "langchain", "sync async"),
    ("langgraph", "langgraph", "sync"),
    ("openai_agents", "agents", "sync async"),
    ("pydantic_ai", "pydantic_ai", "sync async"),
    ("autogen", "autogen_agentchat", "sync async"),
    ("smolagents", "smolagents", "sync"),
    ("crewai", "crewai", "sync async"),
    ("mcp_in_pydantic_ai", "fastmcp", "async"),
    ("mcp_in_openai_agents", "agents", "async"),
]
NO_TELEMETRY = "CREWAI_DISABLE_TELEMETRY HF_HUB_DISABLE_TELEMETRY OPENAI_AGENTS_DISABLE_TRACING OTEL_SDK_DISABLED"
TICKETS = {"ticket-A": (10, 60, 900), "ticket-B": (20, 70, 800)}


def refund_tool(kind):
    def refund(book: str, amount: int) -> str:
        """Pay money back.

        Args:
            book: The account.
            amount: In dollars.
        """
        note(book, amount)
        return f"receipt {secrets.token_hex(4)}"

    pay = refund
    if kind == "async":

        async def refund(book: str, amount: int) -> str:
            """Pay money back."""
            return pay(book, amount)

    return hx.tool(refund, approve=lambda amount: amount > 50)


def blocking(ticket, url, name, kind):
    return getattr(recipes, name)(url, refund_tool(kind), ticket)


async def awaiting(ticket, url, name, kind):
    return await blocking(ticket, url, name, kind)


@pytest.mark.parametrize(
    ("name", "module", "kind"), [(name, module, kind) for name, module, kinds in FRAMEWORKS for kind in kinds.split()]
)
def test_each_approved_call_runs_once_across_a_restart_and_a_rejection_reaches_the_model(
    restartable, book, monkeypatch, name, module, kind
):
    if find_spec(module) is None:
        pytest.skip(f"{module} is not in this environment; see make test-frameworks")
    for variable in NO_TELEMETRY.split():
        monkeypatch.setenv(variable, "true")
    monkeypatch.setenv("CREWAI_TRACING_ENABLED", "false")
    import_module(module)

    def script(prompt):
        if "receipt" not in prompt:
            amounts = next(amounts for ticket, amounts in TICKETS.items() if ticket in prompt)
            return [ToolCall("refund", {"book": book, "amount": amount}) for amount in amounts]
        answer = "heard" if "far too much" in prompt else "not heard"
        return ToolCall("final_answer", {"answer": answer}) if name == "smolagents" else answer

    def decide():
        for vote in restartable.lab.inbox():
            assert vote.step.name == "refund"
            vote.vote(ME, *(["approve"] if vote.step.arguments["amount"] < 100 else ["reject", "far too much"]))
        return run.status != "RUNNING"

    function = awaiting if inspect.iscoroutinefunction(getattr(recipes, name)) else blocking
    with ScriptedEndpoint(script) as model:
        work = hx.NodeSpec("work", function, each="tickets")
        run = start(restartable.lab, work, tickets=list(TICKETS), url=model.url, name=name, kind=kind)
        until(lambda: len(lines(book)) == 2 or (run.status == "FAILED" and result(run)))
        suspended(run)
        run = restartable.restart(run)
        until(decide)
        assert result(run) == ["heard", "heard"]
        assert sorted(lines(book)) == ["10", "20", "60", "70"]
        assert (len(model.asked), len(run.proposals)) == (4, 4)
