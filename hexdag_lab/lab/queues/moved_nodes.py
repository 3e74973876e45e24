"""Recognizes the nodes of a moved or copied project whose code has its folder, as by `Path(__file__).parent`.

Such a node is the stored one if it has that digest once the folder has its old path again. Its versions then run with
the program's code, and nothing is proposed. A path that is written out has not changed, and so stays as it is.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from functools import partial
from pathlib import PurePath
from typing import Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.code.identity.reading import Plain, Reading, is_plain
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import NodeSource
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.queues.cell_merge import CELL, content_after
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.last_call import load_last_call, note_bare_digests
from hexdag_lab.lab.connection.same_nodes import bare_digests
from hexdag_lab.lab.results import warn_user
from hexdag_lab.runtime.artifacts.moved_project import (
    FolderMove,
    moves_of,
    read_moved_code,
    store_files,
    write_moved_code,
)


class _ReadingBeforeMove(Reading):
    """Reads texts and paths as they were before a move."""

    def __init__(self, move: FolderMove, left_out: frozenset[tuple[str, str]], *, skips_reruns: bool) -> None:
        super().__init__(left_out, skips_reruns=skips_reruns)
        self._old = str(move.old)
        self._new = _pattern_of(move.new)

    def plain(self, value: Any) -> Plain | None:
        return super().plain(self._as_before(value) if is_plain(value) else value)

    def _as_before(self, value: Any) -> Any:
        if type(value) is str:
            return self._new.sub(lambda _: self._old, value)
        if type(value) is dict:
            return dict(map(self._as_before, value.items()))
        if type(value) in (list, tuple, set, frozenset):
            return type(value)(map(self._as_before, value))
        return value


def follow_moved_nodes(connection: Connection, state: RunState, dag: Dag) -> None:
    """Let the stored nodes that differ from this graph only in the project's folder run with its code."""
    files, _ = connection.in_store(store_files)
    if not files:
        return
    key = connection.shipping.key
    moved = connection.in_store(lambda store: read_moved_code(store, state.run, key))
    known = load_last_call(connection, state).bare
    now = bare_digests(dag)
    before = [bare_digests(dag, partial(_ReadingBeforeMove, move)) for move in moves_of(files)]
    graphs = [version.dag for version in state.versions]
    graphs += [content_after(state, one).dag for one in state.open_proposals() if one.follows == CELL]

    matches: list[tuple[Dag, str]] = []
    for graph in graphs:
        for name in graph.nodes.keys() & dag.nodes.keys():
            stored, live = graph.nodes[name], dag.nodes[name]
            digests = set(known.get(stored.digest.hex(), "").split())
            is_same = not digests.isdisjoint(now[name].split())
            was_same = any(not digests.isdisjoint(bare[name].split()) for bare in before)
            may_have_new_key = is_same and live.code.has_keys and stored.blob in moved
            if stored.blob and ((was_same and not is_same) or may_have_new_key):
                moved[stored.blob] = str(connection.shipping.spec(live).blob)
                matches.append((graph, name))

    if matches:
        connection.in_store(lambda store: write_moved_code(store, state.run, key, moved))
    for graph, name in matches:  # last, because a repeat after a crash would not find these nodes again
        note_bare_digests(connection, state.run, graph, {name: now[name]})
    _warn_of_old_folders(state, dag, moved, moves_of(files))


def _warn_of_old_folders(state: RunState, dag: Dag, moved: Collection[str], moves: list[FolderMove]) -> None:
    """Name the running nodes that cannot follow, because the program has other code for them, as after a revert."""
    for name in sorted(state.dag.nodes.keys() & dag.nodes.keys()):
        stored = state.dag.nodes[name]
        if stored.source is None or stored.blob in moved:
            continue
        for old, new in moves:
            has_only_old = old != new and _has_folder(stored.source, old) and not _has_folder(stored.source, new)
            if has_only_old and _has_folder(source_of_node(dag.nodes[name]), new):
                text = f"{name} still works in {old}, because your code of it differs from that of v{state.version}"
                fix = f"approve your change, or take the queue's code with lab.queue({state.run!r}).pull(FILE)"
                warn_user(safe(f"{text}. To move it to {new}, {fix} and run that"), UserWarning)
                break


def _has_folder(source: NodeSource, folder: PurePath) -> bool:
    texts = [part.text for part in source.definitions] + [value.text for value in source.held]
    return any(map(_pattern_of(folder).search, texts))


def _pattern_of(folder: PurePath) -> re.Pattern[str]:
    return re.compile(rf"{re.escape(str(folder))}(?![\w.-])")
