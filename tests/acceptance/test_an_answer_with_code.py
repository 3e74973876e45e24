"""An analyst answers a question about a table with a function, and a reviewer approves it."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]


def test_a_goal_is_answered_with_words_code_and_a_result(pool):
    analyst = in_turn(python("sales.shape"), python(f"{TOTAL}print(answer(sales))"), "Six units were sold.")
    endpoint = ScriptedEndpoint(analyst, by_model={"other": lambda prompt: APPROVE})
    with endpoint, hx.Lab(pool=pool, store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        lab.add_agent(hx.LLMAgent("reviewer", model="other", url=endpoint.url))
        run = lab.start(goal="How many units were sold?", inputs={"sales": sales_of(1, 2, 3)})
        assert run.wait(100)["answer"] == 6
        assert (run.explanation("answer"), run.source("answer")) == ("Six units were sold.", TOTAL)
        assert [request.body["model"] for request in endpoint.asked] == ["scripted"] * 3 + ["other"]
