"""The manual's recipes for reading notes, as they are printed, under the real frameworks."""

import re
import runpy
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.tools import recipes
from tests.tools.desk import ME, lines, request, result, start, until

# The recipes leave their clients open, as the manuals do.
pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")

PAGE = (Path(__file__).parents[2] / "docs" / "goal-reference.md").read_text("utf-8")
START = re.findall(r"(?s)```python shown: the start of each recipe\n(.*?)```", PAGE)[0]
RECIPES = dict(re.findall(r"(?ms)^### ([^\n]+)\n\n```python shown: a recipe\n(.*?)^```", PAGE))
MODULES = {
    "Your own loop": "openai",
    "pydantic-ai": "pydantic_ai",
    "OpenAI Agents SDK": "agents",
    "LangGraph": "langgraph",
}


def test_every_recipe_is_tested():
    assert RECIPES.keys() == MODULES.keys()


@pytest.mark.slow
@pytest.mark.parametrize("name", MODULES)
def test_a_note_corrects_a_request_and_an_answer_and_nothing_before_it_is_repeated(
    restartable, book, tmp_path, monkeypatch, name
):
    def script(prompt):
        receipts = prompt.count("receipt")
        if receipts == 2:
            return "Erledigt." if "In German" in prompt else "Done."
        amounts = (10, 55 if "Pay only 55" in prompt else 500)
        return ToolCall("refund", {"order": book, "amount": amounts[receipts]})

    if find_spec(MODULES[name]) is None:
        pytest.skip(f"{MODULES[name]} is not in this environment; see make test-frameworks")
    monkeypatch.setenv("OPENAI_AGENTS_DISABLE_TRACING", "true")
    import_module(MODULES[name])
    pasted = tmp_path / "pasted.py"
    last_line = "run = start(hx.node(solve))"
    pasted.write_text("\n\n".join([recipes.USER_CODE, recipes.START, START, RECIPES[name], last_line]), "utf-8")

    with ScriptedEndpoint(script, fresh_ids=True) as model:
        monkeypatch.setenv("OPENAI_BASE_URL", model.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        given = {"start": lambda solve: start(restartable.lab, solve, ticket="It is broken")}
        run = runpy.run_path(str(pasted), given, "__main__")["run"]
        assert request(restartable.lab).step.arguments["amount"] == 500
        run.steer("solve", "Pay only 55")
        until(lambda: [vote.step.arguments["amount"] for vote in restartable.lab.inbox()] == [55])
        run = restartable.restart(run)
        request(restartable.lab).vote(ME, "approve")
        assert (result(run, "solve"), len(model.asked)) == ("Done.", 4)
        run.steer("solve", "In German")
        assert (result(run, "solve"), len(model.asked)) == ("Erledigt.", 5)
    assert lines(book) == ["10", "55"]
    assert {"3", "5"} == set(re.findall(r"read at step (\d+)", str(run.story("solve"))))
