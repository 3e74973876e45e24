"""What screens, stories and warnings say about notes."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.dag.notes import NodeNote, how_to_look
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.budget.item_costs import expected_cost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.model_calls import FREE, dollars
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState

from . import alert as alert_text
from . import forgotten_actions

MAX_NAMED = 5  #: nodes in a sentence
MAX_QUOTED = 80  #: characters of a note in a sentence


def status_of_note(rec: NodeRecord, note: NodeNote) -> str:
    """Return "read at step 4", "not read yet" or "not read"."""
    will_start_afresh = rec.notes.is_outdated and rec.state not in SETTLED and not rec.is_under_way
    step = rec.notes.step_of(note)
    if step and not will_start_afresh:
        return f"read at step {step}"
    if rec.state not in SETTLED:
        return "not read yet"
    return "not read" if is_unread(rec, note) else "taken over with its result"


def is_unread(rec: NodeRecord, note: NodeNote) -> bool:
    """Whether a node has ended without a note. A fork does not know that of a result that it has taken over."""
    is_from_fork = note.version == 1 and rec.state is NodeState.SUCCEEDED and not rec.started
    return rec.state in SETTLED and not rec.notes.step_of(note) and not is_from_fork


def describe_note(rec: NodeRecord, note: NodeNote) -> str:
    """Return a note in one line, with its author and status."""
    return safe_line(f"the note of {note.by}, {excerpt(note.text)}: {status_of_note(rec, note)}")


def excerpt(text: str) -> str:
    """Return the beginning of a note or a reason in quotes, without secrets."""
    return f'"{shortened(masked_words(text), MAX_QUOTED)}"'


def unread_notes(state: RunState) -> list[str]:
    """Return a warning for each node that has made its result without a look at a note."""
    warnings = []
    for name, rec in state.nodes.items():
        if not rec.notes.given or rec.state is not NodeState.SUCCEEDED or rec.set_by:
            continue
        for note in rec.notes.given:
            if is_unread(rec, note):
                problem = f"the note for {name}, {excerpt(note.text)}, was not read"
                warnings.append(safe_line(f"{problem}, because {_why_unread(state, name, note)}"))
    return warnings


def _why_unread(state: RunState, node: str, note: NodeNote) -> str:
    """Return why a node's result was made without a note, and the fix."""
    if _is_restored_from_before(state, node, note):
        return f"a revert has restored a result from before that note; to have it read, call run.rerun({node!r})"
    return f"that node has not looked at its notes; {how_to_look(node, state.dag.nodes[node].agent)}"


def _is_restored_from_before(state: RunState, node: str, note: NodeNote) -> bool:
    made_in = state.versions[state.nodes[node].version - 1]
    outcome = state.proposals[made_in.proposal].changeset.results.get(node) if made_in.proposal else None
    return outcome is not None and 0 < outcome.version < note.version


def about_look(event: ev.NotesRead | ev.NoteMissed) -> str:
    """Return an event in one line; empty for a look that has found nothing new."""
    if isinstance(event, ev.NoteMissed):
        return f"{event.node} starts again to read a note, because {event.why} without it"
    if not event.first_read:
        return ""
    versions = listed([f"v{version}" for version in dict.fromkeys(event.first_read)])
    if len(event.first_read) > 1:
        return f"the notes of {versions} for {event.node} are read at step {event.next_step}"
    return f"the note of {versions} for {event.node} is read at step {event.next_step}"


def note_alert(state: RunState, proposal: Proposal) -> alert_text.Alert | None:
    """Say what may run again for an open note, and what that costs."""
    change = proposal.changeset
    if (
        proposal.terminal
        or proposal.effect is None
        or not (change.noted or change.unnoted)
        or not all(name in state.dag for name in change.notes)
    ):
        return None
    if change.unnoted:
        return _removal_alert(state, change.unnoted, {*proposal.effect.restart, *proposal.effect.rerun})
    texts = [masked_words(note.text) for of_node in change.notes.values() for note in of_node.added]
    details = [safe_line(f"The note says: {text}") for text in texts if text != proposal.reason]
    names = listed(change.noted)
    again = {*proposal.effect.restart, *proposal.effect.rerun}
    restarted = again.intersection(change.noted)
    is_map = any(state.dag.nodes[name].each is not None for name in restarted)
    # A result from the cache or from another run has no looks, and those of a stale one are outdated.
    is_afresh = is_map or any(not state.nodes[name].notes.own.reached or state.nodes[name].stale for name in restarted)
    if is_map:
        headline = f"All items of {names} run again."
    elif is_afresh:
        headline = f"{names} runs again from its start."
    elif again:
        headline = f"{names} starts again from its last look at its notes."
    else:
        headline = f"{names} starts again if it ends, or waits for a person, before it has read this."
    below = state.dag.below(*change.noted)
    if below:
        details.append(f"The nodes below it follow: {listed(sorted(below), most=MAX_NAMED)}.")
    if is_afresh:
        details.append("Its first look gets the note, so it may pay for all its model calls again.")
    else:
        details.append("Its finished actions, and the calls before the note, are not repeated.")
    details += [risk for name in change.noted for risk in forgotten_actions.risks_of_note(state, name)]
    details.append(_cost_of_rerun(state, [*change.noted, *below]))
    return alert_text.Alert(kind="note", tone="warn", headline=headline, details=details)


def _removal_alert(state: RunState, nodes: tuple[str, ...], again: set[str]) -> alert_text.Alert | None:
    if not again:
        return None
    details = ["Its finished actions stand, and are not repeated. It may pay for all its model calls again."]
    if below := again.difference(nodes):
        details.append(f"The nodes below it follow: {listed(sorted(below), most=MAX_NAMED)}.")
    details += [risk for name in nodes for risk in forgotten_actions.risks_of_note(state, name)]
    headline = f"{listed(nodes)} runs again from its start."
    return alert_text.Alert(kind="note", tone="warn", headline=headline, details=details)


def _cost_of_rerun(state: RunState, names: list[str]) -> str:
    declared = sum(expected_cost(state, state.dag.nodes[name]) for name in names)
    totals = [state.nodes[name].calls for name in names]
    costs = [f"a declared {float(declared):g}"] if declared else []
    if any(each.unpriced for each in totals):
        costs.append("model calls of unknown price")
    elif spent := sum((each.cost for each in totals), FREE):
        costs.append(f"the model calls after the note; all so far have cost {dollars(spent)}")
    return f"Running again costs {', and '.join(costs) or 'only the model calls after the note, if any'}."


def unfinished_nodes(state: RunState, agent: str) -> list[str]:
    """Return the nodes that an agent has yet to finish, those at work first. A message to it does not reach them."""
    if state.queue is not None:
        return []
    own = (name for name, spec in state.dag.nodes.items() if spec.agent == agent)
    unfinished = [name for name in own if state.nodes[name].state not in SETTLED]
    return sorted(unfinished, key=lambda name: (not state.nodes[name].is_under_way, name))


def how_to_steer(state: RunState, agent: str) -> str:
    """Say how to reach an agent's work; empty if it has none left."""
    nodes = unfinished_nodes(state, agent)
    if not nodes:
        return ""
    way = f"run.steer({nodes[0]!r}, TEXT), or hexdag-lab steer {state.run} {nodes[0]} TEXT"
    return f"to reach its work on {listed(nodes, most=MAX_NAMED)}, use {way}"
