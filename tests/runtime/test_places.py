"""Only a few agents are called at once. Those that wait lose no time, and are not called for what is decided."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from dataclasses import replace
from operator import length_hint
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Effect, Proposal, ProposalState
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.runtime.agents import agent_runner
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions, AgentRunner, Door
from hexdag_lab.runtime.publish.run_view import RunView
from tests.runtime.kit import PATIENCE, until


def alert() -> str:
    return "down"


def report(alert: str, **findings: str) -> int:
    return len(findings)


def finding() -> str:
    return "seen"


@pytest.fixture
def released() -> Iterator[threading.Event]:
    event = threading.Event()
    yield event
    event.set()


@pytest.fixture
def one_place(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(agent_runner, "AT_ONCE", 1)


def new_lab(policy: Any) -> hx.Lab:
    return hx.Lab(pool="inline", store="memory://", owner="dana", policy=policy)


def propose(run: hx.Run, name: str) -> Any:
    return run.propose(run.dag.add_node(hx.NodeSpec(name, finding)))


def agents_in(run: hx.Run, kind: str) -> set[str]:
    return {event.agent for event in run.events() if event.kind == kind}


@pytest.mark.usefixtures("one_place")
def test_voters_are_not_called_once_the_others_have_decided() -> None:
    called: list[str] = []
    with new_lab(hx.Majority()) as lab:
        for name in "abcde":
            lab.add_agent(hx.Agent(name, vote=lambda context: called.append(context.agent) or True))
        run = lab.start(hx.Dag.of(alert))
        assert [propose(run, name).wait(PATIENCE) for name in ("first", "second")] == ["APPLIED"] * 2
    assert called == list("abcabc")


@pytest.mark.usefixtures("one_place")
def test_a_voter_that_has_waited_sees_the_run_as_it_is_by_then(released: threading.Event) -> None:
    seen: list[int] = []

    def vote(context: Any) -> bool:
        seen.append(len(context.run.proposals))
        return released.wait(PATIENCE)

    with new_lab(hx.Majority()) as lab:
        lab.add_agent(hx.Agent("critic", vote=vote))
        run = lab.start(hx.Dag.of(alert))
        propose(run, "first")
        until(lambda: seen)
        withdrawn, _, last = (propose(run, name) for name in ("second", "third", "fourth"))
        withdrawn.withdraw()
        released.set()
        last.wait(PATIENCE)
    assert seen == [1, 4, 4]


def test_an_answer_that_began_before_a_new_vote_does_not_count_for_it(released: threading.Event) -> None:
    gates = iter([released])

    def vote(context: Any) -> str:
        if (gate := next(gates, None)) is None:
            return "reject"
        gate.wait(PATIENCE)
        return "approve"

    ballots: list[Any] = []
    first = Proposal("p", "dana", hx.Changeset.on(hx.Dag.of()), 1, state=ProposalState.OPEN, effect=Effect())
    proposals = [first]

    def view(run: str) -> RunView:
        seats = FrozenDict({"critic": Seat("critic", desk="here")})
        return RunView(RunState(run, seats=seats, proposals=LayeredMap({"p": proposals[-1]})), lambda *_: None)

    async def ask_twice() -> None:
        desk = AgentRunner(Door(lambda _, said: ballots.append(said.choice), None, view, None), None, "here")
        desk.register("critic", AgentFunctions(vote))
        slow = asyncio.create_task(desk._ask("run", "p", "critic"))
        await asyncio.to_thread(until, lambda: not length_hint(gates))
        proposals.append(replace(first, effect=Effect(asked=1)))
        await desk._ask("run", "p", "critic")
        released.set()
        await slow

    asyncio.run(ask_twice())
    assert ballots == ["reject"]


def test_votes_that_fail_at_the_same_time_suspend_nobody() -> None:
    together = threading.Barrier(3)

    def vote(context: Any) -> bool:
        if "later" not in context.proposal.changeset.added:
            together.wait(PATIENCE)
            raise ConnectionError("the provider is down")
        return True

    with new_lab(hx.Majority()) as lab:
        lab.add_agent(hx.Agent("critic", vote=vote))
        run = lab.start(hx.Dag.of(alert))
        during_outage = [propose(run, name) for name in "abc"]
        assert [proposal.wait(PATIENCE) for proposal in during_outage] == ["REJECTED"] * 3
        assert propose(run, "later").wait(PATIENCE) == "APPLIED"


@pytest.mark.slow
def test_the_holds_of_24_agents_wait_until_each_has_been_called(released: threading.Event) -> None:
    thinking: set[str] = set()

    def watch(event: Any, context: Any) -> Any:
        if event.kind != "NodeSucceeded" or event.node != "alert":
            return None
        thinking.add(context.agent)
        released.wait(PATIENCE)
        return context.change().add_node(hx.NodeSpec(context.agent, finding)).add_edge(context.agent, "report")

    names = {f"a{number}" for number in range(24)}
    with new_lab(hx.HumanApproval(above=10)) as lab:
        for name in names:
            lab.add_agent(hx.Agent(name, on_event=watch, holds={"NodeSucceeded:alert"}))
        run = lab.start(hx.Dag.of(alert, report))
        until(lambda: len(thinking) == agent_runner.AT_ONCE)
        until(lambda: {hold.agent for hold in run.state.holds if hold.is_paused} == names - thinking)
        waiting = names - thinking
        released.set()
        assert run.wait(3 * PATIENCE)["report"] == 24
        assert agents_in(run, "HoldsResumed") >= waiting
