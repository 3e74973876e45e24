"""A question about a table goes to a small model. Only what holds for any answer is asserted.

The scripted models give the kinds of answers that a small real one may give.
"""

from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents import local_model
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, python, sales_of
from tests.agents.local_model import TOOL_MODEL

CALLS = 4
MAX_SECONDS = 1800
NOT_INSTALLED = local_model.missing(TOOL_MODEL)

pytestmark = [*COMPUTES, pytest.mark.slow]


def obedient(prompt):
    return "Six units." if "answer returns:" in prompt else python(TOTAL)


def talkative(prompt):
    return "About six units."


def looping(prompt):
    return python("sales['unit'].sum()")


REAL = pytest.param(
    TOOL_MODEL,
    marks=[
        pytest.mark.local_llm,
        pytest.mark.timeout(2 * MAX_SECONDS),
        pytest.mark.skipif(bool(NOT_INSTALLED), reason=NOT_INSTALLED),
    ],
)


@pytest.fixture(params=[obedient, talkative, looping, REAL])
def url(request):
    if request.param == TOOL_MODEL:
        with local_model.served(TOOL_MODEL) as url:
            yield url
    else:
        with ScriptedEndpoint(request.param) as endpoint:
            yield endpoint.url


def test_a_question_ends_in_code_in_words_or_in_a_clear_error(lab, url):
    sales = sales_of(1, 2, 3)
    model = {"model": TOOL_MODEL, "url": url, "seconds": MAX_SECONDS, "answer_tokens": 400}
    lab.add_agent(hx.LLMAgent("analyst", python=True, calls=CALLS, **model))
    run = lab.start(goal="How many units were sold in all?", inputs={"sales": sales})
    with suppress(hx.RunFailed):
        run.wait(MAX_SECONDS)
    print(run.conversation("answer"), run.source("answer"), sep="\n")

    assert sales.equals(sales_of(1, 2, 3))
    assert 0 < run.state.calls["analyst"].calls <= CALLS
    assert not run.state.open
    if run.status == "FAILED":
        assert run.state.nodes["answer"].failure.kind == "NoAnswer"
    elif not run.dag.nodes["answer"].answer_code:
        assert run.explanation("answer") == run.result("answer")
    else:
        assert "def answer(" in run.source("answer")
        assert run.explanation("answer")
        same_data = run.fork()
        same_data.rerun("answer")
        assert repr(same_data.wait(MAX_SECONDS)["answer"]) == repr(run.result("answer"))
        assert not same_data.calls
