"""A small real model behind llama.cpp's own server: what it answers is valid, end to end, over real HTTP.

This proves the plumbing (requests, forms as grammars, answers, the journal), and nothing of the model's judgement,
which is poor: its ballots are valid, not right.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any
from urllib.request import Request, urlopen

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import brief, tokens_of
from hexdag_lab.core.dag.catalog import operation_of
from hexdag_lab.core.votes.ballot import CHOICES
from tests.agents import local_model
from tests.agents.conftest import NEEDS_MODELS, Room, calls, load, said
from tests.agents.reviewers import voted
from tests.agents.wide_graph import wide
from tests.runtime.kit import until

pytestmark = [
    NEEDS_MODELS,
    pytest.mark.local_llm,
    pytest.mark.slow,
    pytest.mark.timeout(300),
    pytest.mark.skipif(bool(local_model.missing()), reason=local_model.missing() or "installed"),
]


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with local_model.served() as url:
        yield url


@pytest.fixture
def planners_url() -> Iterator[str]:
    """The smaller model lets its new nodes wait for themselves, which no grammar rules out and the lab refuses."""
    if why := local_model.missing(local_model.TOOL_MODEL):
        pytest.skip(why)
    with local_model.served(local_model.TOOL_MODEL) as url:
        yield url


def agent(name: str, url: str, model: str = local_model.MODEL, **options: Any) -> hx.LLMAgent:
    return hx.LLMAgent(name, model=model, url=url, seconds=200, context_tokens=800, answer_tokens=400, **options)


def test_its_ballots_are_valid_and_counted(room: Room, url: str) -> None:
    proposal, run = voted(room, agent("reviewer", url, goal="a clean table"), timeout=250)
    choice, reason = said(proposal)
    assert choice in CHOICES
    assert reason
    (call,) = calls(run)
    assert (call.model, call.outcome) == (local_model.MODEL, "answered")
    assert min(call.tokens) > 0
    assert call.tokens[0] < 2000


def test_its_changes_are_built_from_the_catalogue_and_pass_the_checks(room: Room, planners_url: str) -> None:
    # The model never declines, so it would also answer each node that it has added.
    scout = agent(
        "scout", planners_url, local_model.TOOL_MODEL, role="executor", votes=False, proposes={"NodeSucceeded:load"},
        may="add", caps=hx.Caps(nodes=2), goal="Add one node that cleans the table.",
    )  # fmt: skip
    room.lab.add_agent(scout)
    run = room.lab.start(hx.Dag.of(load), policy=hx.OwnerDecides())  # the risky operation would need a person anyway
    [call] = until(lambda: calls(run), seconds=250)
    assert (call.purpose, call.outcome) == ("propose", "answered")
    [waiting] = until(room.lab.inbox)
    waiting.vote(room.lab.owner.id, "approve")
    run.wait(60)
    assert calls(run) == [call]
    [proposal] = run.proposals.values()
    new = [change.new for change in proposal.changeset.nodes.values()]
    assert new
    assert all(operation_of(run.view.state.operations, spec) for spec in new)
    assert all(check.ok for check in proposal.checks)


def test_it_is_told_no_more_tokens_than_were_counted(url: str) -> None:
    text = brief(wide().state, ["fit_7"], 1500)
    request = Request(url.removesuffix("/v1") + "/tokenize", json.dumps({"content": text}).encode())
    with urlopen(request, timeout=60) as answer:
        real = len(json.load(answer)["tokens"])
    assert real <= tokens_of(text) <= 1500
