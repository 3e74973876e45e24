"""The calls that a proposal is expected to cause, going by the calls so far.

This is worked out when it is shown. It is no part of the proposal's effect, so it rejects nothing and voids no vote.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.wording import counted, dollars
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import SOURCE, NodeSpec
from hexdag_lab.core.machine.budget.limits import counts_dollars
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.model_calls import FREE
from hexdag_lab.core.runs.run import NodeRecord, NodeState


class ExpectedCalls(NamedTuple):
    """The calls of the nodes that run because of a proposal.

    Attributes:
        cost: Dollars, if no call is replayed.
        untried: How many of these nodes have code that has not run, and so are not counted.
        may_replay: Whether a node with recorded answers runs again because of a change.
    """

    calls: int
    cost: Fraction
    is_unpriced: bool
    untried: int
    may_replay: bool


def expected_calls(state: RunState, proposal: Proposal) -> ExpectedCalls | None:
    """Return the estimate for an open proposal; None if nothing suggests that it leads to calls."""
    effect = proposal.effect
    if not state.ledger.totals.calls or effect is None or proposal.terminal or proposal.evidence is not None:
        return None
    by_code = _records_by_code(state)
    calls, cost, is_unpriced, untried, has_answers = FREE, FREE, False, 0, False
    for name in {*effect.start, *effect.restart, *effect.rerun}:
        own = state.nodes.get(name)
        spec = proposal.changeset.new_specs.get(name) or state.dag.nodes.get(name)
        is_edited = name in proposal.changeset.nodes and proposal.changeset.intent.choice is None
        asks_again = is_edited or name in proposal.changeset.notes
        if spec is not None and (proposal.is_answer or (spec.answer_code and not asks_again)):
            continue  # its code runs without a model
        if own is not None and _has_run(own):
            samples = [own]
            has_answers |= own.calls.calls > 0 and not (spec and spec.effects)
        else:
            samples = by_code.get(_code_of(spec), []) if spec else []
        untried += not samples
        for rec in samples:
            is_retry = rec is own and rec.state is NodeState.FAILED and name not in proposal.changeset.nodes
            weight = _passes(rec, only_unfinished=is_retry) / len(samples)
            if (how := proposal.changeset.handling.get(name)) and how.items and rec.items.total and not rec.why_stale:
                weight = _passes(rec, only_unfinished=False) * len(how.items) / rec.items.total
            calls += weight * rec.calls.calls
            cost += weight * rec.calls.cost
            is_unpriced |= rec.calls.unpriced > 0
    if not calls and not untried:
        return None
    models = state.ledger.models
    may_replay = has_answers and models.replay and models.text and bool(proposal.changeset.nodes)
    return ExpectedCalls(max(round(calls), calls > 0), cost, is_unpriced, untried, may_replay)


def money_left(state: RunState) -> Fraction | None:
    """What the budget has left; None without a limit of money."""
    if state.budget is None or state.budget.cost is None:
        return None
    return max(state.budget.cost - state.paid_of_budget, Fraction(0))


def calls_text(state: RunState, expected: ExpectedCalls) -> str:
    """Return "about $0.38 for 50 calls; $1.59 is left", and what that does not count."""
    untried = f"{counted(expected.untried, 'node')} with code that has not run yet"
    calls = counted(expected.calls, "call")
    left = money_left(state)
    if not expected.calls:
        parts = [f"not known for {untried}"]
    elif expected.is_unpriced:
        parts = [f"about {calls}, at an unknown price"]
    else:
        parts = [f"about {dollars(expected.cost)} for {calls}"]
    if expected.calls and expected.untried:
        parts[0] += f", not counting {untried}"
    if expected.may_replay:
        parts.append("unchanged requests are replayed for free")
    if left is not None and counts_dollars(state):
        parts.append(f"{dollars(left)} is left")
    return "; ".join(parts)


def _has_run(rec: NodeRecord) -> bool:
    if rec.calls.calls:
        return True
    return rec.state is NodeState.SUCCEEDED and not rec.reuse.origin and not rec.set_by


def _code_of(spec: NodeSpec) -> Hashable:
    return spec.code.digest, spec.agent, spec.each, spec.params.get(SOURCE) if is_text(spec) else None


def _records_by_code(state: RunState) -> dict[Hashable, list[NodeRecord]]:
    found = defaultdict(list)
    for name, rec in state.nodes.items():
        if _has_run(rec):
            found[_code_of(state.dag.nodes[name])].append(rec)
    return found


def _passes(rec: NodeRecord, *, only_unfinished: bool) -> Fraction:
    """Return how many times its calls so far a node will make. A map may have got through only some of its items."""
    items = rec.items
    ended = items.done + len(items.failed)
    if not items.total or not ended:
        return Fraction(1)
    return Fraction(items.total - items.done if only_unfinished else items.total, ended)
