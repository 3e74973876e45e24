"""The code that voters have run on the data of an answer, and what came of it. `trials.checks` runs that code."""

from __future__ import annotations

import json
from typing import NamedTuple

from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.ballot import Ballot

from .answer_reviews import answer_in, objections_to

HIDDEN_ERROR = "Its error is not shown, because of preview=False."


class VoteCheck(NamedTuple):
    """One try of a voter on the inputs and the result of a proposed answer."""

    trial: str  #: its id
    voter: str
    code: str
    printed: str = ""
    error: str = ""  #: what the code has raised, or why it has not run to its end
    seconds: float = 0.0
    is_running: bool = False
    is_sandboxed: bool = True
    has_other_files: bool = False  #: the answer's files have changed, so this has no outcome; `error` says how

    @property
    def has_worked(self) -> bool:
        return not self.is_running and not self.error

    @property
    def output(self) -> str:
        return "\n".join(filter(None, [self.printed, self.error]))


def check_in(state: RunState, trial_id: str) -> VoteCheck:
    """Return the check that a trial is, with all that it has printed."""
    trial, voter_code = state.trials[trial_id], state.trial_records[trial_id].plan.check
    assert voter_code is not None
    check = VoteCheck(trial_id, trial.by, masked_code(voter_code.code))
    (tried,) = trial.nodes.values()
    if not trial.over:
        return check._replace(is_running=True)
    if tried.state is not NodeState.SUCCEEDED or tried.result is None or tried.result.inline is None:
        return check._replace(error=tried.why or "it has left no output")
    return check._replace(**json.loads(tried.result.inline))


def check_ids(state: RunState, proposal: str, voter: str) -> list[str]:
    """Return the trials in which a voter has checked an answer, the latest last."""
    plans = ((id_, record.plan) for id_, record in state.trial_records.items())
    ids = [id_ for id_, plan in plans if plan.check is not None and plan.check.proposal == proposal]
    return sorted((id_ for id_ in ids if state.trials[id_].by == voter), key=lambda id_: state.trials[id_].number)


def checks_of(state: RunState, proposal: Proposal, voter: str) -> tuple[VoteCheck, ...]:
    """Return a voter's checks as screens may show them: those behind its ballot, or all while it has cast none."""
    ballot = proposal.cast().get(voter)
    if ballot is not None and ballot.present:
        checks = _checks_behind(state, proposal, ballot)
    else:
        checks = [check_in(state, id_) for id_ in check_ids(state, proposal.id, voter)]
    if checks and _is_hidden(state, proposal):
        checks = [check._replace(printed="", error=check.error and HIDDEN_ERROR) for check in checks]
    return tuple(checks)


def has_checked(state: RunState, proposal: Proposal, ballot: Ballot) -> bool:
    """Whether a ballot rests on a try that has seen the proposed result, and has ended without an error."""
    return any(check.has_worked for check in _checks_behind(state, proposal, ballot))


def objections_with_checks(state: RunState, proposal: Proposal) -> str:
    """Return the reasons with which an answer was sent back, and the objectors' checks; empty if it was not."""
    if not (objections := objections_to(proposal)):
        return ""
    parts = [objections]
    ballots = (ballot for ballot in proposal.ballots if ballot.overrules)
    for check in (check for ballot in ballots for check in _checks_behind(state, proposal, ballot)):
        output = check.output or "nothing"
        parts.append(f"{check.voter} has run this on the inputs and your result:\n{check.code}\nIt gave:\n{output}")
    return "\n\n".join(parts)


def _checks_behind(state: RunState, proposal: Proposal, ballot: Ballot) -> list[VoteCheck]:
    """A ballot names the checks that its voter has seen. Those of an interrupted vote are not among them."""
    if not ballot.checks:
        return []
    return [check_in(state, id_) for id_ in check_ids(state, proposal.id, ballot.voter) if id_ in ballot.checks]


def _is_hidden(state: RunState, proposal: Proposal) -> bool:
    node = proposal.answered_node
    dag = state.dag if node in state.dag else state.versions[proposal.base - 1].dag
    is_hidden_now = any(state.hides_result(name) or dag.nodes[name].hides_result for name in (node, *dag.above(node)))
    present = dag.nodes[node].answer
    return is_hidden_now or answer_in(proposal).is_private or (present is not None and present.is_private)
