"""A diary in which a node puts calls of tools to the vote. Not a test."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.tool_votes import open_tool_vote
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policy import Policy
from tests.core.machine.diary import Diary, graph

REFUND = ProposedCall("solve", 3, "scope", "refund", '{"order": "A", "amount": 900}', "digest", "code")
OWNER = Seat("dana", human=True, implicit=True)
REVIEWER = Seat("reviewer", votes="here")
BYSTANDERS = (Seat(EXECUTOR, Role.EXECUTOR), Seat("solver", votes="here"), Seat("obi", Role.OBSERVER, human=True))


class ToolDiary(Diary):
    """dana owns the run, and the agent solver runs its node."""

    def __init__(self, tool_policy: Policy | None, *voters: Seat, policy: Policy | None = None, **start: Any) -> None:
        super().__init__(graph("solve", solve={"agent": "solver"}), policy)
        self.start(seats=(OWNER, *BYSTANDERS, *voters), owner="dana", by="dana", tool_policy=tool_policy, **start)
        self.begins("solve")

    def calls(self, **changes: Any) -> str:
        step = Step(self.state, self.now)
        id_ = open_tool_vote(step, replace(REFUND, **changes))
        self.state = step.state
        self.events += step.events
        self.effects += step.effects
        return id_

    def decides(self, votes: str, id_: str = "") -> str:
        """Return the state of a call after votes such as "reviewer:absent dana:approve"."""
        id_ = id_ or self.calls()
        for vote in votes.split():
            self.now += 1
            voter, _, choice = vote.partition(":")
            if vote == "deadline":
                self.tick(3600)
            elif choice == "absent":
                self.send(ms.VoterAbsent(self.now, id_, voter, "it is down"))
            elif choice == "bulk":
                self.send(ms.CastBallot(self.now, id_, voter, Choice.APPROVE, in_bulk=True))
            else:
                assert self.vote(id_, voter, choice) is True
        return self.state.proposals[id_].state.value

    def asked(self) -> list[str]:
        return [effect.agent for effect in self.effects if isinstance(effect, ef.AskVote)]
