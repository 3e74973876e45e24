"""The options of `Run.report`, and the new words that `fresh=True` asks for."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from hexdag_lab.core.base.errors import NotFinished, RunFailed
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.node import NodeRef
from hexdag_lab.core.runs.run import is_set_by_hand

from .answers import renew_words
from .connection.connection import Connection


class ReportOptions(NamedTuple):
    title: str = ""  #: empty: the goal, or the only question
    answers: tuple[str, ...] | None = None  #: the nodes to show, in this order; None: all findings


ALL_FINDINGS = ReportOptions()


def checked_title(title: object) -> str:
    if not isinstance(title, str | None):
        raise TypeError(f'title must be text, such as "Churn in March", not {brief(title)}')
    return title or ""


def listed_answers(answers: NodeRef | Iterable[NodeRef]) -> list[NodeRef]:
    """Return the nodes that `answers=` names. A single one needs no list."""
    nodes = list(answers) if isinstance(answers, Iterable) and not isinstance(answers, str) else [answers]
    if not nodes:
        raise ValueError("answers names no node; name at least one, or leave answers out to show all")
    return nodes


def renew_answers(connection: Connection, run_id: str, names: tuple[str, ...] | None) -> None:
    """Renew old words and marked answers among some nodes and those above them, and wait for what follows from that."""
    dag = connection.feed(run_id).state.dag
    wanted_names = set(dag) if names is None else {*names, *dag.above(*names)}
    # From the top, since a new answer may make the words below it old.
    for name in sorted(wanted_names, key=lambda name: (dag.level(name), name)):
        record = connection.feed(run_id).state.nodes.get(name)
        if dag.nodes[name].agent is None or record is None or is_set_by_hand(record):
            continue
        with suppress(RunFailed, NotFinished):  # the report says why a node has no result
            renew_words(connection, run_id, name, None)
