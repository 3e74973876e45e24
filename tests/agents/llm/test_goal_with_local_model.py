"""A goal goes through a plan, a task with a tool, a note and a check. Only what holds for any answer is asserted.

The scripted models give the kinds of answers that a small real one may give.
"""

import warnings
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine.explain.notes import status_of_note
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.agents import local_model
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.local_model import TOOL_MODEL
from tests.agents.task_plans import NOTHING, add, plan
from tests.runtime.kit import executions, ran

GOAL = "Find the price of the heat pump Aero 7"
NOTE = "Give the price in euros."
CALLS = 3
MAX_SECONDS = 1800
NOT_INSTALLED = local_model.missing(TOOL_MODEL)

pytestmark = [NEEDS_MODELS, pytest.mark.slow]


def obedient(prompt):
    if "You plan" in prompt:
        return plan(add("researcher", "new1", "Find price", GOAL))
    if "Aero 7 costs" not in prompt:
        return ToolCall("search", {"query": "Aero 7"})
    return "8,000 euros" if NOTE in prompt else "$9,000"


def idle(prompt):
    return NOTHING if "You plan" in prompt else "Sorry, I found nothing."


def looping(prompt):
    return obedient(prompt) if "You plan" in prompt else ToolCall("search", {"query": "Aero 7"})


REAL = pytest.param(
    TOOL_MODEL,
    marks=[
        pytest.mark.local_llm,
        pytest.mark.timeout(2 * MAX_SECONDS),
        pytest.mark.skipif(bool(NOT_INSTALLED), reason=NOT_INSTALLED),
    ],
)


@pytest.fixture(params=[obedient, idle, looping, REAL])
def url(request):
    if request.param == TOOL_MODEL:
        with local_model.served(TOOL_MODEL) as url:
            yield url
    else:
        with ScriptedEndpoint(request.param) as endpoint:
            yield endpoint.url


def is_in_euros(results):
    return any("euro" in text.lower() or "€" in text for text in results.values()), "no price is in euros"


def reject_until_it_rests(run):
    """The owner wants no repair, so that the model's few calls are the only ones."""
    while proposals := run.wait_for_inbox(MAX_SECONDS):
        for proposal in proposals:
            proposal.vote("dana", "reject", reason="Leave it as it is.")
    with warnings.catch_warnings(), suppress(hx.RunFailed):
        warnings.filterwarnings("ignore", ".*(goal|planner)")
        run.wait(MAX_SECONDS)


def test_a_goal_goes_through_a_plan_a_task_with_a_tool_a_note_and_a_check(url, tmp_path):
    witness = str(tmp_path / "witness")

    @hx.tool(read_only=True)
    def search(query: str) -> str:
        """Search the web."""
        ran(witness, "search")
        return "The Aero 7 costs $9,000, or 8,000 euros."

    model = {"model": TOOL_MODEL, "url": url, "votes": False, "seconds": MAX_SECONDS, "answer_tokens": 400}
    with hx.Lab(pool="inline", store="memory://", policy=hx.OwnerDecides(), owner="dana") as lab:
        lab.add_agent(hx.LLMAgent("planner", plans=True, caps=hx.Caps(nodes=2), **model))
        lab.add_agent(hx.LLMAgent("researcher", does="Finds prices on the web", tools=[search], calls=CALLS, **model))
        run = lab.start(goal=GOAL, done_when=is_in_euros)

        plans = run.wait_for_inbox(MAX_SECONDS)
        assert run.state.calls["planner"].calls > 0
        assert not run.dag.nodes
        by_hand = hx.Changeset.on(run.dag).add_node(hx.task("researcher", GOAL))
        proposal = plans[0] if plans else run.propose(by_hand)
        if plans:
            assert all(check.ok for check in proposal.checks)
            proposal.vote("dana", "approve")
        proposal.wait(MAX_SECONDS)
        assert {task_of(spec).agent for spec in run.dag.nodes.values()} == {"researcher"}

        first = next(name for name in run.dag if not run.dag.dependencies(name))
        run.steer(first, NOTE)
        reject_until_it_rests(run)
        print(run.story(first), *(run.conversation(name) for name in run.dag), sep="\n")

        steps = [step.kind for name in run.dag for step in run.steps(name)]
        assert steps.count("tool") == executions(tmp_path / "witness").get("search", 0)
        assert 0 < run.state.calls["researcher"].calls <= CALLS * len(run.dag.nodes) + 2
        record = run.state.nodes[first]
        (note,) = record.notes.given
        assert status_of_note(record, note).startswith("read at step")
        assert NOTE in str(run.conversation(first))
        if run.status == "SUCCEEDED":
            results = {name: run.result(name) for name in run.dag}
            assert (run.goal_check.met, run.goal_check.version) == (is_in_euros(results)[0], run.state.version)
        else:
            failures = [record.failure for record in run.state.nodes.values() if record.failure is not None]
            assert failures
            assert all("NoAnswer" in str(failure) for failure in failures)
