"""A node fails; an agent from elsewhere looks, proposes a fix as text, and is told what came of it."""

from __future__ import annotations

import asyncio

import pytest

import hexdag_lab as hx
from tests.agents.assistants.mcp_client import of
from tests.runtime.kit import until


@hx.node
def load():
    return {"a": 3, "b": None}


@hx.node
def fit(load):
    return sum(load.values())


@hx.node
def report(fit):
    return f"{fit} in all"


def test_an_agent_mends_a_failed_node_and_hears_what_came_of_it():
    async def chat(client):
        """What a model would do with "fit failed, mend it"."""
        seen = await client.call("node", node="fit", parts=["error", "source", "inputs"])
        assert seen["state"] == "FAILED"
        assert "TypeError" in seen["text"]
        assert "None" in seen["text"]
        source = seen["text"].partition("source: ")[2].partition("\n")[2].partition("</untrusted>")[0]
        mended = source.replace("load.values()", "value or 0 for value in load.values()")
        made = await client.call("propose_code", node="fit", source=mended, reason="a value is missing")
        deciding = asyncio.to_thread(decide, made["proposal"])
        told, _ = await asyncio.gather(client.call("outcome", proposal=made["proposal"]), deciding)
        return told

    def decide(proposal):
        until(lab.inbox)
        lab.vote(proposal, "marie", "approve")

    with hx.Lab(pool="inline", store="memory://", owner="marie") as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(hx.Dag.of(load, fit, report))
        with pytest.raises(hx.RunFailed):
            run.wait(30)
        told = of(lab, "claude")(chat)
        assert told["text"].endswith("version 2: fit succeeded, report succeeded"), told
        assert run.wait(30)["report"] == "3 in all"
        assert {name: node.attempt for name, node in run.nodes.items()} == {"load": 1, "fit": 2, "report": 1}
