"""How a proposal turned out: what it did to the objective, and what that says about its voters.

Trust is computed from the journal, so after any change here, old journals must still give the same trust.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from itertools import pairwise
from math import isclose
from typing import NamedTuple

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence import digits
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.item_costs import charged_cost
from hexdag_lab.core.machine.explain import work
from hexdag_lab.core.machine.queues import watches
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Effect, Judgement, Proposal, ProposalState
from hexdag_lab.core.runs.metrics import NodeMetrics
from hexdag_lab.core.runs.result_metrics import journaled_metric
from hexdag_lab.core.runs.run import NodeRecord, NodeState, RunStatus
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.core.votes.trust import Lesson, Trust

from .lineage import first_of, turn_of

# -- Whether an applied change made the run's objective worse. It compares the same values as the change's receipt.


class ObjectiveOutcome(NamedTuple):
    """Whether a change kept or improved the objective, and why. `good` is None while nobody has measured that."""

    good: bool | None
    why: str = ""


def reaches_objective(state: RunState, change: Changeset, effect: Effect) -> bool:
    """Whether a change can make the objective of a run worse. One that only adds candidates cannot."""
    dag, objective = state.dag, work.objective_in(state, state.dag)
    touched = {name for name in (*change.touches, *effect.verbs()) if name in dag}
    judges = () if objective is None else objective.nodes
    return any(dag.nodes[name].metric or name in judges for name in touched | dag.below(*touched))


def measured(state: RunState, proposal: Proposal) -> ObjectiveOutcome | None:
    """Compare the objective before and after an applied proposal; None if it has no objective to be judged by."""
    if (evidence := proposal.evidence) is not None and evidence.adoptable:
        before, after = digits.rounded_pair(evidence.before, evidence.after, digits.margin_of(evidence.noise))
        change = f"stayed at {before}" if before == after else f"went from {before} to {after}"
        return ObjectiveOutcome(evidence.good, f"{evidence.objective} {change}, and the holdout was {evidence.verdict}")
    number = proposal.version
    if number is None or number > state.version or not state.versions[number - 1].scored:
        return None
    return _by_run_objective(state, number)


def _by_run_objective(state: RunState, number: int) -> ObjectiveOutcome | None:
    """Whether version `number` kept or improved the run's objective; None if the version before it had no score."""
    dag, earlier = state.versions[number - 1].dag, work.records_in(state, number - 1)
    old = work.objective_in(state, state.versions[number - 2].dag, number, records=earlier)
    if old is None:
        return None
    metric = old.metric
    before = _values({name: earlier[name] for name in old.nodes}, metric)
    if (was := old.top(before)) is None:
        return None
    new = work.objective_in(state, dag, number, records=work.scored_in(state, number))
    if new is None or (new.metric, new.best) != (metric, old.best):
        return ObjectiveOutcome(None)
    affected = new.nodes & work.affected_in(state, number)
    ended = work.ended_in(state, number, affected)
    if not ended.done:
        return ObjectiveOutcome(None)
    made = _values(work.current_results(dag, work.records_in(state, number), ended), metric)
    now = new.top({**{name: found for name, found in before.items() if name not in affected}, **made})
    if now is not None and (new.key(now) <= new.key(was) or isclose(now, was)):
        return ObjectiveOutcome(True, _went(metric, was, now))
    failed = {name for name, rec in ended.records.items() if rec.state in (NodeState.FAILED, NodeState.BLOCKED)}
    if affected - made.keys() - failed:  # a result is stale, unreadable, or was replaced before it was there
        return ObjectiveOutcome(None)
    return ObjectiveOutcome(False, f"{metric} could no longer be computed" if now is None else _went(metric, was, now))


def _values(records: Mapping[str, NodeRecord], metric: str) -> NodeMetrics:
    found = {name: journaled_metric(rec, metric) for name, rec in records.items() if rec.state is NodeState.SUCCEEDED}
    return {name: {metric: value} for name, value in found.items() if value is not None}


def _went(metric: str, was: float, now: float) -> str:
    return f"{metric} stayed at {was:g}" if isclose(now, was) else f"{metric} went from {was:g} to {now:g}"


# -- What a run shows about its voters: how its proposals turned out, and the judgement of people.
#
# It is a fold of the run's state, computed on request: a proposal whose nodes completed may still be reverted, and a
# person can overrule the facts. Proposers earn no trust from their own proposals; see `core.votes.trust`.

WATCHED = 5  #: a change that is undone within so many versions was none to approve
COSTLY = Fraction(3, 2)  #: nor was one that cost more than this many times its estimate


def trust_now(state: RunState) -> Trust:
    """The outcomes of earlier runs when this one started, and those of this run so far."""
    return state.trust.after(lessons(state))


def lessons(state: RunState) -> tuple[Lesson, ...]:
    """The outcomes of the decided proposals, in the order of the decisions."""
    if state.dry_run is not None:  # nothing was at stake
        return ()
    changes = (p for p in state.proposals.values() if p.call is None)  # calls of tools have a credit of their own
    decided = sorted((p for p in changes if p.terminal), key=lambda p: (p.decided_at or 0.0, p.id))
    applied = {p.version: p.changeset for p in decided if p.version is not None}
    found = []
    for proposal in decided:
        if proposal.changeset.noted or proposal.changeset.unnoted:  # what a person wants is neither right nor wrong
            continue
        facts = _turned_out(state, proposal, applied) if proposal.ballots else None
        ballots, judged = proposal.ballots, proposal.judged
        if judged is not None:  # a person overrules the facts, except for their own ballot
            others = [ballot for ballot in ballots if ballot.voter != judged.by]
            found.append(Lesson.of(proposal.id, judged.good, str(judged), others))
            ballots = tuple(ballot for ballot in ballots if ballot.voter == judged.by)
        if facts is not None:
            found.append(Lesson.of(proposal.id, *facts, ballots))
    return tuple(lesson for lesson in found if lesson.yes or lesson.no)


def _turned_out(state: RunState, proposal: Proposal, applied: Mapping[int, Changeset]) -> tuple[bool, str] | None:
    """Whether a proposal was good according to the facts, and why; None while there are none."""
    if proposal.broken_cases:
        return False, f"its test broke {counted(proposal.broken_cases, 'case')}"
    if proposal.state is not ProposalState.APPLIED or proposal.version is None:
        return None
    if state.queue is not None and watches.is_watched(state.queue, proposal.version):
        return _turned_out_in_queue(state, proposal.version, proposal.changeset)
    for number in range(proposal.version + 1, proposal.version + WATCHED + 1):
        if number in applied and _undoes(applied[number], proposal.changeset):
            return False, f"reverted in v{number}"
    changed = {name: change.after for name, change in proposal.changeset.nodes.items() if change.new is not None}
    own = [n for n, digest in changed.items() if n in state.dag and state.dag.entries[n].spec.digest == digest]
    if proposal.is_answer:  # its code had run before the vote, and may only fail later because of other data
        own = []
    if failed := [name for name in own if state.nodes[name].state is NodeState.FAILED]:
        return False, f"{failed[0]} failed"
    cost = sum((charged_cost(state.dag.entries[name].spec, state.nodes[name]) for name in own), Fraction(0))
    if proposal.effect is not None and 0 < proposal.effect.cost * COSTLY < cost:
        return False, f"it cost {float(cost):g}, not {float(proposal.effect.cost):g}"
    if state.discussion.done_when is not None:
        return _turned_out_for_goal(state, proposal.version)
    if (objective := measured(state, proposal)) is not None:
        return None if objective.good is None else (objective.good, objective.why)
    if proposal.is_answer:
        return None
    if own and all(state.nodes[name].state is NodeState.SUCCEEDED for name in own):
        return True, "its nodes completed"
    return (True, "it has lasted") if _has_lasted(state, proposal.version) and not own else None


def _turned_out_for_goal(state: RunState, version: int) -> tuple[bool, str] | None:
    """A change teaches only if it alone has turned the check, which starts as unmet. Others may just ride along."""
    discussion = state.discussion
    answers = [(seq, check) for seq, check in discussion.checks if check.met is not None]
    has_rested_unmet = any(seq < discussion.rested_at for seq, _ in answers)
    if has_rested_unmet and not any(check.met for _, check in answers):
        return (False, "the goal was never met") if version == _version_of_first_plan(state) else None
    met_by_version = {1: False} | {check.version: bool(check.met) for _, check in answers}
    before = met_by_version.get(version - 1)
    after = met_by_version.get(version)
    if before is None or after is None or before == after:
        return None
    return after, "it met the goal" if after else "the goal was no longer met"


def _version_of_first_plan(state: RunState) -> int | None:
    for before, version in pairwise(state.versions):
        proposal = state.proposals[version.proposal or ""]
        turn = turn_of(state, first_of(state, proposal))
        is_first_graph = not len(before.dag) and len(version.dag)
        if is_first_graph or (turn is not None and turn.occasion == "plan"):
            return version.number
    return None


def _has_lasted(state: RunState, version: int) -> bool:
    if state.status is RunStatus.SUCCEEDED:
        return True
    if state.queue is not None and watches.is_watched(state.queue, version + WATCHED):
        return False  # the changes of release 0.8 keep their lessons, and give no further ones by growing old
    return state.version >= version + WATCHED


def _turned_out_in_queue(state: RunState, version: int, change: Changeset) -> tuple[bool, str] | None:
    """Judges a queue's change by its cases. "Worse" and the revert that follows are one lesson."""
    outcome = watches.outcome_of(state, version)
    if outcome is not None and outcome.teaches_trust and outcome.verdict == "worse":
        return False, f"it was worse: {outcome.comparison}"
    for later in state.versions[version : version + WATCHED]:
        if _reverts(state, later, version, change):
            return False, f"reverted in v{later.number}"
    if outcome is not None and outcome.teaches_trust:
        return True, f"it held: {outcome.comparison}"
    return None


def _reverts(state: RunState, later: Version, version: int, change: Changeset) -> bool:
    """Whether a later version takes back a queue's change. A revert of two suspects counts for both."""
    proposal = state.proposals[later.proposal or ""]
    if 0 < proposal.back_to < version and state.versions[proposal.back_to - 1].dag == later.dag:
        return True
    if change.nodes or change.edges:
        return _undoes(proposal.changeset, change)
    earlier = state.versions[version - 2].inputs
    return bool(change.inputs) and all(later.inputs.get(name) == earlier.get(name) for name in change.inputs)


def _undoes(later: Changeset, change: Changeset) -> bool:
    """Whether a later change reverts all changes of this one: its nodes or, if it has none, its edges."""
    if change.nodes:
        return all(name in later.nodes and later.nodes[name].after == node.old for name, node in change.nodes.items())
    return all(edge in later.edges and later.edges[edge].new == wire.old for edge, wire in change.edges.items())


def judge(step: Step, m: ms.Judge) -> None:
    """Records a person's judgement of how a decided proposal turned out, or would have."""
    seat, proposal = step.state.seats.get(m.by), step.state.proposals.get(m.proposal)
    if seat is None or not seat.human:
        text = f"only a person who is a member of this run may judge a proposal, not {m.by!r}"
        return step.reply(NotAllowed(text, rule="person", fix="lab.add_agent(hx.HumanAgent(…))"))
    if seat.role is Role.OBSERVER:  # a judgement changes the weight of votes
        text = f"{m.by} is an observer, so may not judge a proposal"
        return step.reply(NotAllowed(text, rule="observer", fix="ask an orchestrator"))
    if proposal is None:
        text = f"there is no proposal {m.proposal!r} in this run"
        return step.reply(Refused(text, rule="unknown-proposal", fix="see run.proposals"))
    if not proposal.terminal:
        return step.reply(Refused(f"proposal {m.proposal} is not decided yet", rule="not-decided", fix="vote on it"))
    if m.by == proposal.by:
        text = f"{m.by} made proposal {m.proposal}, so may not judge it"
        return step.reply(NotAllowed(text, rule="own-proposal", fix="ask somebody else"))
    judged = Judgement(m.good, m.by, m.reason, step.at)
    old = proposal.judged
    if old is None or (old.good, old.by, old.reason) != (m.good, m.by, m.reason):
        step.emit(ev.ProposalJudged, proposal=m.proposal, judged=judged)
    return step.reply(True)
