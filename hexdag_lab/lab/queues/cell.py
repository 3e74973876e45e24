"""The cell of a queue runs again: makes, revises or withdraws its proposal, and says which version runs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import AlreadyDecided, DagError, HexdagError
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import FunctionText
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.queues.cell_merge import (
    CELL,
    INPUT,
    CellMerge,
    QueueContent,
    change_of,
    content_after,
    merge_cell,
)
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import AS_IN, Proposal, ProposalState
from hexdag_lab.core.runs.pinned import SETTINGS
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.last_call import LastCall, load_last_call, note_bare_digests, save_last_call
from hexdag_lab.lab.connection.owner_names import namespaces_of
from hexdag_lab.lab.connection.pinning import pin_changes
from hexdag_lab.lab.connection.same_nodes import bare_digests, with_stored_nodes
from hexdag_lab.lab.kernel import in_cell
from hexdag_lab.lab.notebook.graph_update import content
from hexdag_lab.lab.notebook.live_graph import edit_status
from hexdag_lab.lab.notebook.live_inputs import value_digest
from hexdag_lab.lab.proposal import ProposalHandle, submit
from hexdag_lab.lab.source_change import stored_functions
lazy from hexdag_lab.lab.connection.engines import give_engines
lazy from hexdag_lab.worker.databases.database import with_databases


class CellStatus(NamedTuple):
    """What a call of `Lab.queue` has found.

    Attributes:
        text: Which version runs, and what has become of the cell's edits.
        proposal: The id of the proposal with these edits; empty if there is none.
        conflicts: The nodes that both the cell and the queue have changed.
        behind: The nodes that only the queue has changed, or has taken back.
        differs: Whether the queue runs anything other than the cell's code and inputs.
    """

    text: str
    proposal: str = ""
    conflicts: tuple[str, ...] = ()
    behind: tuple[str, ...] = ()
    differs: bool = False


class CellsBehind(NamedTuple):
    """The nodes for which a notebook is offered *Take this version*. Its graph lacks the `unlisted` ones."""

    state: RunState
    nodes: tuple[str, ...]
    earlier: FunctionText
    unlisted: tuple[str, ...] = ()
    user: str = ""


def propose_edits(connection: Connection, name: str, dag: Dag | None, inputs: Mapping[str, Any] | None) -> CellStatus:
    """Propose what has changed since this user's last call. Without `dag` or `inputs`, the queue keeps its own."""
    state = connection.feed(name).state
    last = load_last_call(connection, state)
    own = [proposal for proposal in state.proposals.values() if proposal.follows == CELL]
    kept: Mapping[str, ValueRef] = state.inputs
    if inputs is not None:
        kept = {key: _keep(connection, state, own, key, value) for key, value in inputs.items()}
    # A call without the graph may come from another program, whose settings are no edit.
    settings = state.inputs if dag is None else pin_changes(connection, name, state, dag)
    kept = {key: value for key, value in kept.items() if key != SETTINGS}
    if SETTINGS in settings:
        kept = {**kept, SETTINGS: settings[SETTINGS]}
    turned_down = [proposal for proposal in own if _is_turned_down(proposal, last)]
    bare = {} if dag is None else bare_digests(dag)
    stored = [version.dag for version in reversed(state.versions)]
    stored += [content_after(state, one).dag for one in own if not one.terminal or _is_turned_down(one, last)]
    cell = QueueContent(state.dag if dag is None else with_stored_nodes(dag, bare, stored, last.bare), kept)
    merge = merge_cell(state, cell, last.agreed, last.pulled, turned_down, user=connection.owner.id)
    lines = list(_describe(name, merge))
    try:  # half of an edit could break real cases, so a conflict holds back all of it
        change = change_of(state, cell, [] if merge.conflicts else merge.edited)
    except DagError as error:
        change = Changeset.on(state.dag)
        lines.append(f"Nothing is proposed, because your edits do not fit the rest of the queue: {error}.")
    id_ = _update_proposal(connection, name, change, own)
    given = [part for part in merge.same if (inputs if part.startswith(INPUT) else dag) is not None]
    agreed = last.agreed | dict.fromkeys(given, state.version)
    is_still_refused = last.proposal in merge.rejected.values()
    save_last_call(connection, name, last._replace(agreed=agreed, proposal=last.proposal if is_still_refused else id_))
    note_bare_digests(connection, name, state.dag, {node: bare[node] for node in merge.same if node in bare})
    connection.names.share(name, namespaces_of((state.dag if dag is None else dag).nodes.values()))
    state = connection.feed(name).state
    if dag is None:
        lines += _describe_dropped_code(state, own)
    if id_:
        proposed = content_after(state, state.proposals[id_]).dag
        note_bare_digests(connection, name, proposed, {node: bare[node] for node in merge.edited if node in bare})
        lines.insert(0, f"You have changed {listed(merge.edited)}: {edit_status(state, state.proposals[id_])}.")
    conflicts = _nodes(merge.conflicts)
    behind = _nodes([*merge.behind, *merge.reverted])
    has_button = False
    if (conflicts or behind) and in_cell():
        unlisted = tuple(node for node in behind if node in state.dag and node not in cell.dag)
        earlier = stored_functions(connection.shipping)
        offer = CellsBehind(state, conflicts + behind, earlier, unlisted, connection.owner.id)
        has_button = screens.show(offer, "cell")
    if (merge.conflicts or merge.behind) and not has_button:
        lines.append(f"lab.queue({name!r}).pull(FILE) writes the queue's version into a file.")
    text = "\n".join([describe_version(state), *lines])
    return CellStatus(text, id_, conflicts, behind, bool(lines))


def describe_version(state: RunState) -> str:
    if state.status is RunStatus.RUNNING:
        return f"Queue {state.run} runs v{state.version}."
    return f"Queue {state.run} is {state.status}, at v{state.version}."


def _nodes(parts: list[str]) -> tuple[str, ...]:
    return tuple(part for part in parts if not part.startswith(INPUT))


def _is_turned_down(proposal: Proposal, last: LastCall) -> bool:
    if proposal.state is ProposalState.WITHDRAWN:
        return proposal.id == last.proposal
    return proposal.state is ProposalState.REJECTED and bool(proposal.ballots)  # a failed check may pass next time


def _keep(connection: Connection, state: RunState, own: list[Proposal], name: str, value: Any) -> ValueRef:
    """Store an input, or find an equal one. The pickle of an unchanged set differs after a restart."""
    kept = connection.shipping.keep_input(value)
    if kept.servers:
        give_engines(connection, state.run, name, value)
    value = with_databases(value, checks_again=False) if kept.is_database else value
    earlier = [version.inputs.get(name) for version in reversed(state.versions)]
    earlier += [proposal.changeset.inputs.get(name) for proposal in own]
    if kept in earlier:
        return kept
    digest = value_digest(value)
    for old in dict.fromkeys(filter(None, earlier)):
        with suppress(HexdagError):  # it was pruned, or its class is gone
            if old.codec == kept.codec and value_digest(connection.shipping.read(old)) == digest:
                return old
    return kept


def _update_proposal(connection: Connection, name: str, change: Changeset, own: list[Proposal]) -> str:
    """Return the id of the cell's one open proposal, which then has this change; empty if there is no change."""
    owner = connection.owner.id
    waiting = next((proposal for proposal in own if not proposal.terminal and proposal.by == owner), None)
    if change.empty:
        if waiting is not None:
            with suppress(AlreadyDecided):
                ProposalHandle(connection, name, waiting.id).withdraw(reason="the cell no longer has this change")
        return ""
    candidates = connection.feed(name).state.open_proposals() if waiting is None else [waiting]
    for proposal in candidates:  # `reload` may have proposed the same
        if content(proposal.changeset) == content(change):
            return proposal.id
    shipped = connection.shipping.changeset(change)
    revises = "" if waiting is None else waiting.id
    return submit(connection, name, shipped, by=owner, reason=AS_IN + CELL, in_reply_to=revises, notebook=CELL).id


def _describe_dropped_code(state: RunState, before: list[Proposal]) -> Iterator[str]:
    """Yield a note for each edit of nodes whose proposal has just ended."""
    # The cell has one open proposal, so a call with only `inputs` takes the place of one with the graph.
    for proposal in before:
        if proposal.changeset.nodes and not proposal.terminal and state.proposals[proposal.id].terminal:
            nodes = listed(sorted(proposal.changeset.nodes))
            yield f"Your edit of {nodes} is no longer proposed. To propose it again, pass the graph too."


def _describe(name: str, merge: CellMerge) -> Iterator[str]:
    """Sentences on what the cell does not propose: conflicts, and approved, rejected or reverted changes."""
    queue = f"lab.queue({name!r})"
    if merge.conflicts:
        yield f"Nothing is proposed, because both you and the queue have changed {listed(merge.conflicts)}."
        yield "Undo your edit, take the queue's version, run this again, and then repeat your edit."
        yield f"{queue}.reload(NODE) proposes yours instead."
    if merge.behind:
        yield f"It has an approved change of {listed(merge.behind)}, which your code lacks."
    for id_ in dict.fromkeys(merge.rejected.values()):
        parts = listed([part for part, proposal in merge.rejected.items() if proposal == id_])
        again = f"{queue}.propose(lab.proposal({id_!r}).changeset)"
        yield f"Your change of {parts} was turned down in {id_}. To propose it again, call {again}."
    for number in dict.fromkeys(merge.reverted.values()):
        parts = listed([part for part, version in merge.reverted.items() if version == number])
        yield f"Your change of {parts} was reverted. To bring it back, call {queue}.revert(to={number})."
