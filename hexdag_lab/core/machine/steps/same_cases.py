"""After the answer "same cases", a scope adopts actions that are on record under another name.

It gets a copy for its own record, and the usual rules take over: an equal call is replayed, an unknown outcome is asked
about, and a call that differs from what was done needs a vote.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.runs.steps import StepGrant, StepOutcome

from .announced import AGAIN, AnnouncedStep
from .moved_actions import are_both_keyed, root_in
from .passes import ScopePass, short_digest
from .record import CaseMatch, StepEntry
from .whole_numbers import differ_only_in_types

STILL_RUNNING = StepOutcome("unknown", error="it was still running in its former place")


def adopt_action(announced: AnnouncedStep, match: CaseMatch) -> StepGrant | None:
    """Return the grant for a new action that has an earlier one; None if it has none."""
    intent, current = announced.intent, announced.current
    if current.tool(intent.key) is not None:
        return None
    equal = (entry for entry in _candidates(announced, match, intent.key, intent.digest) if _is_equal(entry, announced))
    if (found := next(equal, None)) is not None:
        return adopt(announced, found, intent.key)
    if any(entry.intent.name == intent.name for entry in current.left_out()):  # it needs a vote as it is
        return None
    if (found := next(_candidates(announced, match, intent.name), None)) is None:
        return None
    if not intent.is_quiet:  # another item may be about to make that very call
        return AGAIN
    return adopt(announced, found, found.key if current.tool(found.key) is None else found.id)


def _is_equal(entry: StepEntry, announced: AnnouncedStep) -> bool:
    old, new = entry.intent, announced.intent
    if old.subject and new.subject and not old.has_subject_of(new) and not are_both_keyed(old, new):
        return False
    return old.key == new.key or old.digest == new.digest or differ_only_in_types(old, new)


def _candidates(announced: AnnouncedStep, match: CaseMatch, *labels: str) -> Iterator[StepEntry]:
    """Yield the free actions of this tool that may be of this case: first those of its key or its position."""
    intent, current = announced.intent, announced.current
    roots = {node: root_in(current, node) for node in match.nodes}
    nearest = [*filter(None, roots.values()), repr(intent.place.item)] if intent.place.root else []
    for label in (*nearest, *labels):
        for id_ in match.actions.get(label, ()):
            if id_ in match.taken:
                continue
            entry = current.state.steps.entries[id_]
            is_adopted = _id_of_copy(current, entry) in current.state.steps.entries and not _is_equal(entry, announced)
            if entry.intent.name != intent.name or is_adopted or not entry.may_have_acted:
                continue
            place = entry.intent.place
            if entry.node == current.node and place.root not in match.causes:
                if place.root == intent.place.root and place.scope != intent.place.scope:
                    yield entry
            elif place.root == roots[entry.node] or not are_both_keyed(entry.intent, intent):
                yield entry


def _id_of_copy(current: ScopePass, entry: StepEntry, key: str = "") -> str:
    return short_digest(entry.id, current.node, current.place.scope, key)


def adopt(announced: AnnouncedStep, entry: StepEntry, key: str, *, is_same_case: bool = True) -> StepGrant:
    """Copies the action `entry` into the announced step's scope under `key`, and decides that step again.

    Unless it `is_same_case`, the copy keeps its inputs, so people are asked about it, and others may adopt it too."""
    step, current, new = announced.step, announced.current, announced.intent
    is_equal = key == new.key
    intent = replace(entry.intent, id=_id_of_copy(current, entry, key if is_equal else ""), place=new.place, key=key)
    if is_same_case:
        intent = replace(intent, inputs=new.inputs, shared_inputs=new.shared_inputs, params=new.params)
    outcome = entry.outcome or STILL_RUNNING
    copy = replace(
        entry,
        node=current.node,
        intent=intent,
        key=key,
        state=outcome.state,
        outcome=outcome,
        stamp=current.scope.stamp,
        pass_id=(0, 0, 0),
        before=(),
        asked_by="",
        previous="",
        is_superseded=False,
        version=step.state.version,
    )
    takes = entry.id if is_equal and is_same_case else ""
    step.emit(ev.ActionAdopted, node=current.node, version=copy.version, action=copy, takes=takes)
    announced.current = ScopePass.at(step.state, current.node, new.place, step.at)
    return announced.decide()
