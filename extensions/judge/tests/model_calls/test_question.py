"""The prompt writer's questions reach the user's deployment."""

from __future__ import annotations

from importlib import import_module

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.lab.conftest import until
from tests.model_calls.providers import Providers


@pytest.fixture
def server():
    with Providers() as made:
        yield made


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
