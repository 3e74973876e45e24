"""A proposal as text for an agent: its thread and rivals, the vote, and how the nodes ended that it started."""

from __future__ import annotations

from typing import Any, NamedTuple

from hexdag_lab.agents.prompts.context import framed, framed_lines, steps_lines
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.code.display.hidden import NOTHING_HIDDEN, HiddenCode
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine.case_tests.review import REVIEWER, ended_test, requests_for
from hexdag_lab.core.machine.explain.conversation import previous, rivals, thread
from hexdag_lab.core.machine.explain.diffs import revision_diff
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.metrics import objective_of
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.runtime.publish.receipts import receipt
from hexdag_lab.runtime.publish.results_shown import Receipt
from hexdag_lab.runtime.publish.run_view import RunView

from .fixes import why_of
from .pages import WHOLE

MOST_NODES = 20


class OutcomeText(NamedTuple):
    """What has come of a proposal.

    Attributes:
        decided: Whether the vote is over.
        done: Whether nothing more comes of it by itself.
        text: The same in sentences, with the votes and their whole reasons.
        requests: The requests for changes, while it is open.
    """

    decided: bool
    done: bool
    text: str
    requests: tuple[Ballot, ...] = ()


def outcome_of(state: RunState, proposal: Proposal, viewer: str | None = None) -> OutcomeText:
    """The result of a proposal so far, with the ballots that `viewer` may see."""
    proposal = visible_to(state, proposal, viewer)
    ballots = [
        ballot for ballot in proposal.seen_by(viewer or proposal.by, state.policy_for(proposal)) if ballot.present
    ]
    ballots = [ballot for ballot in ballots if ballot.choice is not Choice.SEALED]
    votes = [_vote(ballot) for ballot in ballots]
    if not proposal.terminal:
        needs = ", ".join(proposal.tally(state.policy_for(proposal), state.at).needs) or "nobody in particular"
        text = f"{proposal.id} is {proposal.state}: it waits for {needs}"
        if misfit := isinstance(conflict := proposal.changeset.rebase(state.dag), Conflict):
            text += f", but does not fit version {state.version} any more: {conflict}"
        requests = tuple(ballot for ballot in ballots if ballot.choice is Choice.REQUEST_CHANGES)
        if (test := ended_test(state, proposal.id)) is not None:
            votes.append(f"its test, which `proposal` shows, says {framed(test.headline, REVIEWER)}")
            of_test = [request for request in requests_for(state, proposal) if request.by == REVIEWER]
            requests += tuple(Ballot(Choice.REQUEST_CHANGES, request.text, request.by) for request in of_test)
        return OutcomeText(False, misfit, "; ".join([text, *votes]), requests)
    plain = votes and proposal.state is ProposalState.APPLIED  # the votes say why
    why = "" if plain else f": {framed(why_of(proposal), 'the lab')}"
    text = "; ".join([f"{proposal.id} is {proposal.state}{why}", *votes])
    if proposal.state is not ProposalState.APPLIED or proposal.version is None:
        return OutcomeText(True, True, text)
    if state.version < proposal.version:  # a reader of the journal sees this between two events
        return OutcomeText(True, False, text)
    ran = [name for name in started_by(state, proposal) if not is_stage(state, name)]
    done = all(state.nodes[name].state in SETTLED for name in ran)
    if len(ran) > MOST_NODES:
        ran.sort(key=lambda name: state.nodes[name].state is not NodeState.FAILED)
    told = first_few([_node(state, name) for name in ran], MOST_NODES)
    if state.queue is not None:
        told = told or "cases that have not begun get it"
    return OutcomeText(True, done, f"{text}. It is version {proposal.version}: {told or 'nothing runs'}")


def receipt_of(outcome: OutcomeText, view: RunView, proposal: Proposal) -> Receipt | None:
    """The receipt of a proposal whose work has ended, if the run has an objective with a value."""
    number = proposal.version
    if not outcome.done or number is None or objective_of(view.version(number).dag) is None:
        return None
    found = receipt(view, number)
    return found if found.change else None


def started_by(state: RunState, proposal: Proposal) -> list[str]:
    """The nodes that run because of a proposal, and those that depend on them, in the order of the graph."""
    effect = proposal.effect
    first = [] if effect is None else [n for n in (*effect.start, *effect.restart, *effect.rerun) if n in state.dag]
    names = {*first, *state.dag.below(*first)} & state.nodes.keys()
    return sorted(names, key=lambda name: (state.dag.level(name), name))


def _vote(ballot: Ballot) -> str:
    said, reason = f"{ballot.voter} said {ballot.choice.value}", ballot.reason.strip()
    if "\n" in reason:
        return f"{said} {framed_lines(reason, ballot.voter, WHOLE + 4 * len(reason))}"
    return f"{said} {framed(reason, ballot.voter, len(reason))}" if reason else said


def _node(state: RunState, name: str) -> str:
    rec = state.nodes[name]
    said = f"{name} {rec.state.value.lower()}"
    return f"{said} {framed(rec.failure, f'error of {name}')}" if rec.state is NodeState.FAILED else said


# -- The thread and the rivals of a proposal, for an agent. What others wrote is marked as untrusted.


MOST_RIVALS = 5
LEAST_TOKENS = 80  #: of one remark with its frame


def rivals_of(state: RunState, proposal: Proposal) -> dict[str, Any]:
    """Return the ids of a proposal's rivals as part of an answer; nothing if it has none."""
    found = [rival.proposal for rival in rivals(state, proposal, MOST_RIVALS)]
    return {"rivals": found} if found else {}


def thread_text(
    state: RunState, proposal: Proposal, viewer: str, tokens: int, *, values: bool, hidden: HiddenCode = NOTHING_HIDDEN
) -> str:
    """Return the earlier revisions with their requests, and the diff since the last one; empty for a first proposal."""
    if (old := previous(state, proposal)) is None:
        return ""
    remarks = thread(state, old, viewer)
    verbs, share = {"proposal": "proposed", "request": "requested changes to"}, tokens // 2
    each = max(share // len(remarks), LEAST_TOKENS)
    lines = [f"{one.by} {verbs[one.kind]} {one.proposal}: {framed_lines(one.text, one.by, each)}" for one in remarks]
    diff = revision_diff(state, proposal, values=values, hidden=hidden, tasks_in_words=True)
    since = framed_lines("\n".join([*steps_lines(diff), diff.text]), proposal.proposer, share)
    return "\n".join(["", f"It revises {old.id}. The review so far:", *lines, f"Changes since {old.id}:", since])
