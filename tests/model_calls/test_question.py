"""The prompt writer's questions suit each format, reasoning models, small servers and Azure."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.model_calls.question import ask_model
from tests.model_calls.providers import ANSWER, Providers, Reply

CHAT = "/v1/chat/completions"


@pytest.fixture
def server():
    with Providers() as made:
        yield made


def ask(server, path=CHAT):
    return ask_model(ModelRoute(server.url + path, "ours"), {}, "Hello", 8000)


@pytest.mark.parametrize(
    "path", [CHAT, "/v1/responses", "/v1/messages", "/v1beta/models/ours:generateContent", "/api/chat"]
)
def test_a_question_is_answered_in_each_format(server, path):
    assert ask(server, path) == ANSWER


@pytest.mark.parametrize(
    ("status", "message", "limit"),
    [
        (400, "Unsupported parameter: 'max_tokens'", {"max_completion_tokens": 8000}),
        (400, "'max_tokens' or 'max_completion_tokens' is too large", {"max_tokens": 4000}),
        (413, "Request too large", {"max_tokens": 4000}),
    ],
)
def test_a_refused_token_limit_is_renamed_or_lowered(server, status, message, limit):
    server.faults.append(lambda reply: Reply.of({"message": message}, status))
    assert ask(server) == ANSWER
    assert {name: value for name, value in server.turns[-1].body.items() if "tokens" in name} == limit


def test_an_answer_that_was_all_reasoning_says_so(server):
    server.faults.append(lambda reply: Reply.of({"choices": [{"message": {"content": ""}, "finish_reason": "length"}]}))
    with pytest.raises(hx.HexdagError, match="all 8,000 tokens"):
        ask(server)
