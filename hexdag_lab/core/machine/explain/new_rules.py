"""The alert that the card of new rules begins with: who decides afterwards, and who no longer does."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.catalog import HIGH
from hexdag_lab.core.machine.budget.limits import describe_amount
from hexdag_lab.core.machine.proposals import run_options
from hexdag_lab.core.machine.proposals.deciders import SayChange, absent_owners, say_changes, who_loses_a_say
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.rules import NewRules, QueueRules
from hexdag_lab.core.votes.policies.custom import OwnPolicy
from hexdag_lab.core.votes.policies.people import Owners
from hexdag_lab.core.votes.policy import Both, Either, Policy

from .alert import Alert

MAX_NODES = 5  #: in a sentence


def rules_alert(state: RunState, proposal: Proposal) -> Alert | None:
    if proposal.new_rules is None:
        return None
    old = state.rules_under(proposal)
    new = old.after(proposal.new_rules)
    changes = say_changes(state, old, new)
    losers = who_loses_a_say(changes)
    gainers = sorted({name for change in changes for name in change.after if name not in change.before})
    lines = [_describe_say(state, change) for change in changes] or ["The same members decide as before."]
    if losers:
        lines.append(f"Loses a say: {listed(losers)}.")
    if proposal.by in gainers:
        lines.append(f"{proposal.by} has proposed this, and gains a say by it.")
    lines += _describe_policies(state, old, new)
    operations = [*_describe_options(state, proposal.new_rules), *_describe_operations(old, new)]
    lines = [*lines, *operations] if changes else [*operations, *lines]
    if not proposal.terminal and (old.policy, old.tool_policy) != (new.policy, new.tool_policy):
        lines.append("Open requests go to the new deciders, and are voted on afresh.")
    headline, *details = map(safe_line, lines)
    is_grave = bool(losers) or proposal.by in gainers
    return Alert(kind="rules", tone="bad" if is_grave else "warn", headline=headline, details=details)


def _describe_say(state: RunState, change: SayChange) -> str:
    def names(deciders: tuple[str, ...], *, is_one_enough: bool) -> str:
        agents = {name for name, seat in state.seats.items() if not seat.human}
        labels = [f"{name} (an agent)" if name in agents else name for name in deciders]
        return (" or ".join(labels) if is_one_enough else listed(labels)) or "nobody"

    subject = change.subject.capitalize()
    if change.tool:
        subject += f" of the tool {change.tool}"
    elif len(change.nodes) < len(state.dag):
        subject += f" of {listed(change.nodes, most=MAX_NODES)}"
    before = names(change.before, is_one_enough=change.is_one_enough_before)
    after = names(change.after, is_one_enough=change.is_one_enough_after)
    return f"{subject} go to {after}, instead of {before}."


def _describe_policies(state: RunState, old: QueueRules, new: QueueRules) -> Iterator[str]:
    options = {"tool_policy": (old.tool_policy, new.tool_policy), "policy": (old.policy, new.policy)}
    for option, (before, after) in options.items():
        if before == after:
            continue
        yield f"{option} before: {_spell(before)}"
        yield f"{option} after: {_spell(after)}"
        if absent := absent_owners(state, after):
            yield f"It names {listed(absent)}, who cannot vote here now."


def _spell(policy: Policy) -> str:
    """Return a policy much as it is written in a program."""
    if isinstance(policy, Both | Either):
        parts = (f"({_spell(part)})" if isinstance(part, Both | Either) else _spell(part) for part in policy.parts)
        return (" & " if isinstance(policy, Both) else " | ").join(parts)
    if isinstance(policy, Owners):
        owners = {pattern: list(names) for pattern, names in policy.of.items()}
        return f"Owners({owners}, more={policy.more})" if policy.more else f"Owners({owners})"
    if isinstance(policy, OwnPolicy):
        return f"{policy.name}, whose code this card cannot show"
    return repr(policy)


def _describe_options(state: RunState, new: NewRules) -> Iterator[str]:
    if new.goal is not None:
        yield f"The goal becomes: {masked_words(new.goal)}"
    if new.done_when is not None and new.done_when.source:
        yield f"From now on, {new.done_when.name}() checks the goal:"
        yield from new.done_when.source.splitlines()
    elif new.done_when is not None:
        yield f"From now on, {new.done_when.name}() checks the goal. This card cannot show its code."
    if new.budget is not None:
        limits = run_options.with_raises(state, new.budget)
        text = "The budget is lifted" if limits.empty else f"The budget becomes {describe_amount(state, limits)}"
        yield f"{text}." if limits == new.budget else f"{text}, with the approved raises."
    if new.allow is not None:
        yield f"The dry run really sends its requests to {listed(new.allow) or 'no host'}."


def _describe_operations(old: QueueRules, new: QueueRules) -> Iterator[str]:
    for name, after in sorted(new.operations.items()):
        before = old.operations.get(name)
        risk = "high risk" if after.risk == HIGH else "low risk"
        if before is None:
            yield f"Agents may propose nodes of {name} ({risk})."
        elif before.risk != after.risk:
            yield f"The operation {name} counts as {risk}, instead of {before.risk}."
        if before is not None and (before.key, before.cost) != (after.key, after.cost):
            yield f"The operation {name} has other code or options."
    if removed := sorted(old.operations.keys() - new.operations.keys()):
        yield f"Agents may no longer propose nodes of {listed(removed)}."
