"""A model adds a map from the catalog."""

from __future__ import annotations

import asyncio

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS, Serve


def papers() -> list[str]:
    return ["voting", "trust"]


@hx.node(each="papers")
def read(paper: str, pages: int = 1) -> int:
    """Count the letters of a paper."""
    return pages * len(paper)


def test_an_agent_cannot_fill_the_parameter_of_the_item() -> None:
    assert list(hx.Operation(read).model.model_fields) == ["pages"]


@NEEDS_MODELS
@pytest.mark.slow
@pytest.mark.parametrize("after", [[], ["papers"]])
def test_a_model_is_told_of_a_map_and_adds_it(serve: Serve, after: list[str]) -> None:
    step = {"do": "add read", "name": "new1", "after": after, "params": {"pages": 2}}
    endpoint = serve({"reason": "nobody has read them", "steps": [step]})
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(read)) as lab:
        scout = lab.add_agent(hx.LLMAgent("scout", model="scripted", url=endpoint.url, votes=False))
        run = lab.start(hx.Dag.of(papers))
        run.wait(60)
        run.propose(asyncio.run(scout.suggest("read the papers", run))).wait(60)
        assert run.wait(60)["read_1"] == [12, 10]
    assert "for each item of the node or input `papers`" in endpoint.asked[0].prompt
