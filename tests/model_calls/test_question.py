"""The prompt writer's questions suit each format, reasoning models, small servers and Azure."""

from __future__ import annotations

from importlib import import_module

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.model_calls.question import ask_model
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.lab.conftest import until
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


NODES = """
from openai import AzureOpenAI
import hexdag_lab as hx

client = AzureOpenAI(azure_endpoint="{url}", api_key="anything", api_version="2024-10-21")

@hx.node(each="texts")
def answers(text, prompt: str = "Say whether this ticket is about billing or shipping."):
    messages = [dict(role="system", content=prompt), dict(role="user", content=text)]
    return client.chat.completions.create(model="small", messages=messages).choices[0].message.content

@hx.node(metric="accuracy")
def evaluate(answers, labels, texts):
    marks = [answer == label for answer, label in zip(answers, labels)]
    return dict(accuracy=hx.score(marks, row=texts), row=texts, label=labels, answer=answers)
"""


@pytest.mark.slow
@pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox")
def test_the_writer_asks_another_deployment_as_the_shared_client_would_and_within_the_money(
    server, tmp_path, monkeypatch
):
    def questions():
        return [each for each in server.received if "/strong/" in each.target]

    (tmp_path / "on_azure.py").write_text(NODES.format(url=server.url))
    monkeypatch.syspath_prepend(tmp_path)
    nodes = import_module("on_azure")
    inputs = {"texts": [f"Where is parcel {n}?" for n in range(8)], "labels": ["billing", "shipping"] * 4}
    models = hx.Models(prices={"small": (0, 0), "strong": (0, 100)})
    with hx.Lab(workers=1, store=f"sqlite:///{tmp_path}/lab.db", models=models) as lab:
        run = lab.start(hx.Dag.of(nodes.answers, nodes.evaluate), inputs=inputs)
        run.wait(100)
        writer = hx.PromptWriter(model="strong")
        study = run.improve("evaluate", may_change=["answers"], best="max", agents=[writer], cost=0.5)
        until(lambda: questions() or not study.open, 200)
        assert questions(), study.notes
    question = questions()[0]
    assert question.target == "/openai/deployments/strong/chat/completions?api-version=2024-10-21"
    assert "anything" in str(question.headers)
    assert question.turn.body["max_tokens"] == 4000
