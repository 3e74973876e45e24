"""The actions that a run's results do not account for, and those that a note would put at risk.

`wait()` gives each text once. So a text stays the same, and names the version that tells it from a later one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, listed, natural
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import note_restarts
from hexdag_lab.core.machine.steps.evolve_steps import has_ended
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.core.runs.steps import call_text

MAX_NAMED = 5  #: calls or nodes in a sentence

_HAS_OUTCOME = (NodeState.SUCCEEDED, NodeState.FAILED, NodeState.SKIPPED)


def action_warnings(state: RunState) -> list[str]:
    """Return a warning for unknown outcomes, and for the actions that a note has cut out."""
    if state.queue is not None:
        return []
    texts = []
    for (node, version), actions in _by_node_and_version((entry, entry.version) for entry in unknown_actions(state)):
        problem = f"{node} has ended, and the outcome of {_calls_text(state, actions)} in v{version} is still unknown"
        texts.append(f"{problem}; check whether that was done before you repeat it")
    for (node, version), actions in _by_node_and_version(forgotten_actions(state)):
        problem = f"after the note of v{version}, {node} has ended without {_calls_text(state, actions)}"
        texts.append(f"{problem}, which it had begun before. A note undoes nothing; run.actions lists what was done")
    return list(map(safe_line, texts))


def unknown_actions(state: RunState) -> list[StepEntry]:
    """Return the actions of ended nodes that may have been done or not, and about which no person has decided."""
    if not state.steps.actors:
        return []
    doubted = [entry for entry in state.steps.entries.values() if _is_in_doubt(entry) and has_ended(state, entry.node)]
    if not doubted:
        return []
    last_settled = _last_seqs(entry for entry in state.steps.entries.values() if _settles_doubt(state, entry))
    unsettled = (entry for entry in doubted if not _is_followed(entry, last_settled))
    return list({entry.call or entry.id: entry for entry in sorted(unsettled, key=lambda entry: entry.seq)}.values())


def _is_in_doubt(entry: StepEntry) -> bool:
    is_inherited = entry.seq < 0  # its own run has warned
    return entry.may_have_acted and entry.state != "done" and not (entry.is_superseded or is_inherited)


def _settles_doubt(state: RunState, entry: StepEntry) -> bool:
    """Whether a try has succeeded, or follows a person's answer to "Was it done?"."""
    question = state.questions.get(entry.request)
    return entry.intent.kind == "action" and (entry.state == "done" or bool(question and question.by))


def forgotten_actions(state: RunState) -> list[tuple[StepEntry, int]]:
    """Return the actions that an ended node has not reached since a note, each with the version of that note."""
    at_stake = [
        (state.steps.entries[id_], version)
        for node, restarts in state.steps.note_restarts.items()
        if node in state.nodes and state.nodes[node].state in _HAS_OUTCOME
        for id_, version in restarts.actions.items()
    ]
    if not at_stake:
        return []
    entries = state.steps.entries.values()
    last_reached = _last_seqs(entry for entry in entries if entry.state not in ("waiting", "rejected", "dropped"))
    begun = ((entry, version) for entry, version in at_stake if state.steps.last_action(entry.id) is entry)
    return [(entry, version) for entry, version in begun if not _is_followed(entry, last_reached)]


def _left_out_actions(state: RunState, node: str) -> list[StepEntry]:
    """Return the finished actions that an ended node has not reached since a note, or was not allowed to repeat."""
    steps = state.steps
    if node not in steps.actors:
        return []
    actions = [entry for entry, _ in forgotten_actions(state)] if node in steps.note_restarts else []
    calls = filter(None, (proposal.call for proposal in state.proposals.values()))
    for name in {call.scope for call in calls if call.node == node and call.repeat is not None}:
        scope = steps.scope(node, name)
        rejected_keys = (key for key, id_ in scope.requests.items() if steps.entries[id_].state == "rejected")
        actions += filter(None, (steps.last_action(scope.tools.get(key, "")) for key in rejected_keys))
    return [entry for entry in actions if entry.node == node and entry.state == "done"]


def describe_left_out(state: RunState, node: str) -> str:
    """Say which of its earlier actions a node's outcome does not account for; empty if there are none."""
    actions = _left_out_actions(state, node)
    return safe_line(f"It has called {_tools_text(actions)} earlier, and that was not undone.") if actions else ""


def _names_of(entry: StepEntry) -> Iterator[tuple[str, ...]]:
    """Yield what a step shares with its replays, its other wordings and its further tries."""
    yield "origin", entry.origin
    yield "key", entry.node, entry.intent.place.scope, entry.key
    # A replayed error says nothing of the try that had followed it.
    if entry.call and (entry.may_have_acted or not entry.is_replay):
        yield "call", entry.call


def _last_seqs(entries: Iterable[StepEntry]) -> dict[tuple[str, ...], int]:
    return {name: entry.seq for entry in sorted(entries, key=lambda entry: entry.seq) for name in _names_of(entry)}


def _is_followed(entry: StepEntry, last_seqs: dict[tuple[str, ...], int]) -> bool:
    return any(last_seqs.get(name, entry.seq) > entry.seq for name in _names_of(entry))


def _by_node_and_version(actions: Iterable[tuple[StepEntry, int]]) -> list[tuple[tuple[str, int], list[StepEntry]]]:
    groups = defaultdict[tuple[str, int], list[StepEntry]](list)
    for entry, version in sorted(actions, key=lambda pair: pair[0].seq):
        groups[entry.node, version].append(entry)
    return list(groups.items())


def _calls_text(state: RunState, actions: list[StepEntry]) -> str:
    """Name the calls of one node: the first few with their arguments, and the others by their tools."""
    node = actions[0].node
    has_hidden_input = node not in state.dag or any(is_hidden(state.nodes[up]) for up in state.dag.above(node))
    texts = []
    for entry in actions[:MAX_NAMED]:
        is_private = has_hidden_input or entry.intent.is_private
        texts.append(call_text(entry.intent.name, "" if is_private else entry.arguments))
    if others := actions[MAX_NAMED:]:
        texts.append(f"{counted(len(others), 'more call')} of {_tools_text(others)}")
    return listed(texts)


def _tools_text(actions: Iterable[StepEntry]) -> str:
    return listed(sorted({entry.intent.name for entry in actions}))


def risks_of_note(state: RunState, node: str) -> list[str]:
    """Say which nodes a note for `node` may make repeat their effects, or end without their actions."""
    nodes = sorted(_nodes_that_follow(state, node), key=natural)
    risks = []
    if repeating := [name for name in nodes if note_restarts.has_had_effects(state, name)]:
        names = listed(repeating, most=MAX_NAMED)
        risks.append(f"The lab will ask before it runs {names} again, because that repeats effects.")
    actors = [
        name
        for name in nodes
        if name in state.steps.actors and not (name == node and note_restarts.keeps_actions(state, node))
    ]
    tools_by_node = {name: _tools_text(note_restarts.actions_at_stake(state, name)) for name in actors}
    if calls := [f"{name} has called {tools}" for name, tools in tools_by_node.items() if tools]:
        risks.append(f"{listed(calls, most=MAX_NAMED)}. A note undoes nothing, but the new result may leave that out.")
    if any(tools for name, tools in tools_by_node.items() if name != node):
        risks.append("If a node below makes such a call again, the lab will ask whether to keep it, or to do it again.")
    return list(map(safe_line, risks))


def _nodes_that_follow(state: RunState, node: str) -> set[str]:
    """Return a node, those below it, and those above it whose effects a clean-up has undone."""
    nodes = {node, *state.dag.below(node)}
    cleanups = [name for name in state.cleanups if state.nodes[name].state in SETTLED]
    if not cleanups:
        return nodes
    undone = state.dag.above(*cleanups) & state.dag.above(*nodes)
    return nodes | {name for name in undone if note_restarts.has_had_effects(state, name)}
