"""Approved work runs, or its proposer is asked again, or a warning names it: among edits, reverts and kills."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from random import Random

import pytest

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.catalog import key_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.function_code import Param
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.discussion import turns
from hexdag_lab.core.machine.explain import turns as explained
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.testing import crowd
from hexdag_lab.testing.world import World
from tests.core.machine.team import generated, with_params
from tests.depth import either

SEEDS = range(either(12, 600))
MODELS = ("ida", "jon", "kit", "lou")
PEOPLE = (crowd.OWNER, "dan")


class TeamWorld(World):
    """A world with six more proposers, of which four can be asked again. People edit their proposals, and reload."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed, policy=Majority() & Deadline(15, "accept"), holds=seed % 2 == 0, second_thoughts=3)
        self.team = Random(f"{seed}/team")
        models = (Seat(name, Role.EXECUTOR, replies="here") for name in MODELS)
        self.seats = (*models, Seat("max", Role.EXECUTOR), Seat("ned", Role.EXECUTOR), *self.seats)
        for number in range(14):
            self.later(self.team.uniform(1, 40), partial(self._propose, f"idea{number}"))
        for number in range(4):
            self.later(self.team.uniform(3, 50), partial(self._edit, f"edit{number}"))
        for number in range(2):
            self.later(self.team.uniform(3, 50), partial(self._reload, f"reload{number}"))

    def _probe(self, name: str, revision: int = 0):
        spec = crowd.spec(Random(f"probe {revision}"), name)
        params = (Param("a", False), Param("b", False), *spec.code.params)
        return spec.but(code=replace(spec.code, name="gather", params=params), always=False, requires=frozenset())

    def _probes(self, dag) -> list[str]:
        return [name for name in dag if name.startswith("probe_")]

    def _idea(self, dag) -> Changeset:
        change, rng = Changeset.on(dag), self.team
        with suppress(DagError, IndexError):
            if self._probes(dag) and rng.random() < 0.4:
                return with_params(change, self._probes(dag)[0], **{rng.choice("ab"): rng.randrange(3)})
            for _ in range(rng.choice((1, 2))):
                name = next(name for number in range(1, 99) if (name := f"probe_{number}") not in change.target)
                change = change.add_node(self._probe(name).but(params={"a": rng.randrange(3)}).after(min(dag)))
                change = change.add_edge(name, max(name for name in dag if name.startswith("n")))
        return generated(change)

    def _send_change(self, id_: str, change: Changeset, by: str, then=None, **options) -> None:
        self.ask(lambda: ms.Propose(self.now, id_, change, by, "because", **options), then)

    def _propose(self, id_: str) -> None:
        if self.state.versions:
            change = self._idea(self.team.choice(self.state.versions[-2:]).dag)
            by, moment = self.team.choice((*MODELS, "max", "ned")), crowd.moment(self.team, self.names)
            self._send_change(id_, change, by, apply_from=moment, priority=self.team.randrange(3))

    def _edit(self, id_: str) -> None:
        candidates = [proposal for proposal in self.state.open_proposals() if proposal.changes_graph]
        if candidates:
            original = self.team.choice(candidates)
            self._send_change(id_, self._idea(self.state.dag), self.team.choice(PEOPLE), edits=original.id)

    def _reload(self, id_: str) -> None:
        change = Changeset.on(self.state.dag)
        reloads = {}
        for name in self._probes(self.state.dag):
            old = self.state.dag.nodes[name]
            new = old.but(code=self._probe(name, int(id_[-1]) + 1).code)
            if new.digest != old.digest:
                change = change.replace_node(name, new, running="finish_old", finished="keep")
                reloads[key_of(old)] = Reload(key_of(old), key_of(new), old, new)
        if reloads:
            self._send_change(id_, replace(change, reloads=tuple(reloads.values())), crowd.OWNER)

    def _perform(self, effects) -> None:
        super()._perform(effects)
        for _, effect in effects:
            if isinstance(effect, ef.AskReply):
                self.later(self.team.uniform(0.5, 8), partial(self._reply, effect.turn, effect.agent))

    def _reply(self, id_: int, agent: str) -> None:
        """An agent revises, repeats itself, has nothing to say, or fails."""
        turn, kind = self.state.discussion.open_turn(id_, agent), self.team.random()
        if turn is None:
            return

        def finish(_=None) -> None:
            self.tell(ms.Replied(self.now, agent, id_, "no change", "it crashed" if kind > 0.9 else ""))

        if kind > 0.75:
            finish()
            return
        change = self._idea(self.state.dag) if kind < 0.6 else self.state.proposals[turn.proposal].changeset
        self._send_change(f"{agent}-{id_}", change, agent, finish, in_reply_to=turn.proposal, turn=id_)


def fate_of(world: TeamWorld, proposal) -> str:
    """What has become of an approved change. This reads the journal, apart from the warnings that it checks."""
    state = world.state
    if proposal.state == "APPLIED":
        return "applied"
    if any(sentence.startswith(f"{proposal.id} by ") for sentence in explained.lost_work(state)):
        return "named"
    if proposal.state in ("SUPERSEDED", "WITHDRAWN"):  # the graph has it, or somebody has chosen otherwise
        return "needless"
    if proposal.broken is None and any(ballot.choice == "reject" for ballot in proposal.ballots_of_people):
        return "rejected by a person"
    if any(turn.proposed for turn in state.discussion.revisions_of(proposal.id)):
        return "revised"
    later = [event for event in world.events if event.kind == "VersionCommitted" and event.at >= proposal.decided_at]
    if any(other.in_reply_to == proposal.id for other in state.proposals.values()):
        return "revised"
    if any({*proposal.changeset.touches} & {*event.changeset.touches} for event in later[1:] or later):
        return "made up for"
    return "lost in silence"


@cache
def fates(seed: int) -> Counter:
    world = TeamWorld(seed)
    world.run()
    approved = {event.proposal for event in world.events if event.kind == "ProposalApproved"}
    changes = [proposal for id_ in sorted(approved) if (proposal := world.state.proposals[id_]).changes_graph]
    for proposal in changes:
        has_no = proposal.edited_by or any(ballot.choice == "reject" for ballot in proposal.ballots_of_people)
        if proposal.by in MODELS and (proposal.conflict or proposal.broken) and not has_no:
            is_ending = any(event.kind == "RunEnding" for event in world.events)
            assert world.state.discussion.revisions_of(proposal.id) or is_ending, f"{proposal.by} was not asked again"
    for edit in world.state.proposals.values():
        if edit.edits and edit.state == "APPLIED":
            assert world.state.proposals[edit.edits].state != "APPLIED", f"{edit.edits} was applied beside its edit"
    seen = Counter(fate_of(world, proposal) for proposal in changes)
    return seen + Counter(event.kind for event in world.events) + Counter(crashes=world.seen.counts["crashes"])


@pytest.mark.parametrize("seed", SEEDS)
def test_no_approved_change_is_lost_in_silence(seed):
    assert not fates(seed)["lost in silence"]


@pytest.mark.slow
def test_the_worlds_reach_every_fate():
    seen = sum(map(fates, range(16)), Counter())
    assert {"applied", "named", "revised", "ProposalConflicted", "ProposalRevised", "crashes"} <= seen.keys()


@pytest.mark.slow
def test_a_lab_that_asks_nobody_again_is_found_out(monkeypatch):
    monkeypatch.setattr(turns, "ask_again", lambda step, proposal: None)
    with pytest.raises(AssertionError, match="was not asked again"):
        [fates.__wrapped__(seed) for seed in range(40)]


@pytest.mark.slow
def test_a_lab_that_warns_of_nothing_is_found_out(monkeypatch):
    monkeypatch.setattr(explained, "lost_proposals", lambda state: [])
    assert any(fates.__wrapped__(seed)["lost in silence"] for seed in range(40))
