"""A conversation with tools: its limits hold over all turns, it can be stopped, and it can be replayed."""

from __future__ import annotations

from itertools import count
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import Endpoint, Mind, ModelQuestion, NoAnswer, ToolImage
from hexdag_lab.agents.models.recordings import NotRecorded
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS, Room, Serve, calls
from tests.agents.models.short_conversation import CALL, SQUARE, converse
from tests.runtime.kit import until

pytestmark = NEEDS_MODELS


def mind_of(*endpoints: Any, **options: Any) -> Mind:
    return Mind(tuple(Endpoint("scripted", each.url, price=(1000, 1000)) for each in endpoints), **options)


@pytest.mark.slow
def test_a_model_calls_tools_until_it_answers(serve: Serve) -> None:
    endpoint = serve(in_turn(CALL, [ToolCall("square", {"n": 4}), ToolCall("square", {"n": 5})], "done"))
    assert converse(mind_of(endpoint)) == ("answered", 3, "done")
    assert endpoint.asked[-1].prompt.split("\n\n") == ["Use the tools.\nBegin.", "it is 9", "it is 16\nit is 25"]
    (tool,) = endpoint.asked[0].body["tools"]
    assert (tool["function"]["description"], tool["function"]["parameters"]["required"]) == ("Square a number.", ["n"])


@pytest.mark.slow
def test_a_tool_may_return_images(serve: Serve) -> None:
    endpoint = serve(in_turn(CALL, "done"))
    converse(mind_of(endpoint), SQUARE._replace(function=lambda arguments: ["a plot", ToolImage(b"png")]))
    assert "a plot" in endpoint.asked[1].prompt
    assert "data:image/png;base64,cG5n" in str(endpoint.asked[1].body)


def refuse(arguments: dict[str, Any]) -> str:
    raise hx.SchemaError("n is too large")


@pytest.mark.parametrize(
    ("call", "sentence"),
    [
        (ToolCall("cube"), "there is no such tool; use one of square"),
        (ToolCall("square", "{n"), "the arguments must be a JSON object"),
        (ToolCall("square", {"n": 1, "m": 2}), "square has no argument m; it takes n"),
        (ToolCall("square"), "square needs the argument n"),
        (CALL, '<untrusted from="square">n is too large</untrusted>'),
    ],
)
def test_the_model_is_told_what_is_wrong_with_a_call(serve: Serve, call: ToolCall, sentence: str) -> None:
    endpoint = serve(in_turn(call, "done"))
    assert converse(mind_of(endpoint), SQUARE._replace(function=refuse)).reason == "answered"
    assert endpoint.asked[1].prompt.endswith(f"Error: {sentence}")


@pytest.mark.parametrize("answer", [CALL, [CALL, CALL, CALL]])
def test_nothing_is_asked_or_called_after_the_stop(serve: Serve, answer: Any) -> None:
    endpoint, done = serve(answer), list[Any]()
    tool = SQUARE._replace(function=lambda arguments: done.append(arguments) or "ok")
    end = converse(mind_of(endpoint), tool, stop=lambda: len(done) >= 2)
    assert (end.reason, end.turns, len(done)) == ("stopped", len(endpoint.asked), 2)


def test_it_ends_after_the_most_turns(serve: Serve) -> None:
    assert converse(mind_of(serve(CALL)), turns=3) == ("out of turns", 3, "")


def test_a_rate_limit_or_a_failed_endpoint_does_not_end_it(serve: Serve) -> None:
    first = serve(in_turn(CALL, Misbehaviour(status=429), CALL, Misbehaviour(status=500)))
    spare, booked = serve("done"), list[Any]()
    question = ModelQuestion("study", "s1", "Use the tools.", "Begin.", called=booked.append)
    assert converse(mind_of(first, spare), question=question) == ("answered", 3, "done")
    assert [(call.outcome, call.requests) for call in booked] == [
        ("answered", 1),
        ("answered", 2),
        ("server error", 1),
        ("answered", 1),
    ]
    assert spare.asked[0].prompt.count("it is 9") == 2


@pytest.mark.slow
@pytest.mark.parametrize("limit", [{"tokens": 2000}, {"cost": 2}])
def test_limits_hold_over_all_turns_and_conversations(room: Room, serve: Serve, limit: dict[str, int]) -> None:
    endpoint, agent = serve(CALL), room.lab.add_agent(hx.Agent("scout"))
    run, mind = room.start(), mind_of(endpoint, answer_tokens=50, **limit)
    context = agent.context(run)
    question = ModelQuestion(
        "study",
        "s1",
        "",
        "Begin.",
        spending=lambda: run.view.state.spending("scout"),
        called=context.called,
        link=context.link,
    )
    tool = SQUARE._replace(function=lambda arguments: "word" * 100)
    for conversation in range(1, 4):
        with pytest.raises(NoAnswer, match="limit of 2"):
            converse(mind, tool, question)
        until(lambda n=conversation: len(calls(run)) == len(endpoint.asked) + n)
    used = run.view.state.calls["scout"]
    assert 1000 < sum(used.tokens) == used.cost * 1000 <= 2000
    room.end(run)


@pytest.mark.slow
def test_a_recording_is_replayed_although_results_differ(serve: Serve, tmp_path: Path) -> None:
    endpoint, tape = serve(in_turn(CALL, CALL, "done")), str(tmp_path / "answers.jsonl")
    numbers = count()
    tool = SQUARE._replace(function=lambda arguments: f"experiment {next(numbers)}")
    assert converse(mind_of(endpoint, record=tape), tool) == converse(mind_of(endpoint, rehearse=tape), tool)
    assert (len(endpoint.asked), next(numbers)) == (3, 4)
    with pytest.raises(NotRecorded):
        converse(mind_of(endpoint, rehearse=tape), question=ModelQuestion("study", "s1", "Use the tools.", "Other."))
