"""How long an answer may be: as long as a model needs that reasons first, where limits and the server leave room."""

import asyncio
import json
import re
from fractions import Fraction
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import EXAMPLE, Endpoint, Mind, ModelQuestion, NoAnswer
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.agents.conftest import NEEDS_MODELS

pytestmark = NEEDS_MODELS
ROOT = Path(__file__).parents[3]


@pytest.fixture
def ask(serve):
    """Ask an endpoint one question with some limits: the lengths that were asked for, and the calls."""

    from hexdag_lab.agents.models import client

    def asked(script, **limits):
        calls, endpoint = [], script if hasattr(script, "asked") else serve(script)
        mind = Mind((Endpoint("scripted", endpoint.url, price=(1, 10)),), **limits)
        asyncio.run(client.ask(mind, ModelQuestion("vote", "p1", "Vote.", "?", str, called=calls.append)))
        return [asked.body.get("max_tokens") for asked in endpoint.asked], [call.outcome for call in calls]

    return asked


def test_a_server_of_your_own_gets_the_length_in_the_field_that_all_know(ask, serve) -> None:
    endpoint = serve("yes")
    assert ask(endpoint) == ([4000], [CallOutcome.ANSWERED])
    assert "max_completion_tokens" not in endpoint.asked[0].body


@pytest.mark.parametrize(
    ("url", "renamed"),
    [
        ("https://api.openai.com/v1", True),
        ("https://me.openai.azure.com/openai/v1", True),
        ("http://127.0.0.1/v1", False),
    ],
)
def test_only_openai_itself_gets_it_under_the_new_name(url, renamed) -> None:
    from hexdag_lab.agents.models import requests

    model, _ = requests._model(Endpoint("m", url), Mind(()))
    assert model.profile["openai_chat_supports_max_completion_tokens"] is renamed


@pytest.mark.parametrize("limits", [{"tokens": 2000}, {"cost": Fraction(3, 100)}])
def test_near_a_limit_a_short_answer_is_asked_for(limits, ask) -> None:
    assert ask("yes", **limits) == ([800], [CallOutcome.ANSWERED])


def test_a_server_with_a_short_context_is_asked_for_short_answers_from_then_on(ask, serve) -> None:
    def script(prompt):
        return Misbehaviour(status=400) if endpoint.asked[-1].body["max_tokens"] > 800 else "yes"

    endpoint = serve(script)
    assert ask(endpoint) == ([4000, 800], [CallOutcome.ANSWERED])
    assert ask(endpoint) == ([4000, 800, 800], [CallOutcome.ANSWERED])


@pytest.mark.parametrize("body", [b'{"error": {"message": "filtered", "code": "content_filter"}}', None])
def test_a_refusal_that_a_short_answer_does_not_fix_shortens_no_later_answer(body, ask, serve) -> None:
    endpoint = serve(lambda prompt: Misbehaviour(status=400, body=body) if refusing else "yes")
    refusing = True
    with pytest.raises(NoAnswer, match="HTTP 400"):
        ask(endpoint)
    refusing = False
    assert ask(endpoint)[0][-1] == 4000


def test_documentation_and_messages_name_the_same_model_of_a_provider() -> None:
    """So that it can be exchanged when the provider shuts it down."""
    texts = [*ROOT.glob("docs/**/*.md"), *ROOT.glob("hexdag_lab/**/*.py"), ROOT / "README.md"]
    found = {name for path in texts for name in re.findall(r"openai:gpt[\w.-]+", path.read_text("utf-8"))}
    for path in ROOT.glob("notebooks/*.ipynb"):
        cells = json.loads(path.read_text("utf-8"))["cells"]
        found |= {name for cell in cells for name in re.findall(r"openai:gpt[\w.-]+", "".join(cell["source"]))}
    assert found == {EXAMPLE}
    with pytest.raises(hx.SchemaError, match=EXAMPLE):
        Endpoint("")
