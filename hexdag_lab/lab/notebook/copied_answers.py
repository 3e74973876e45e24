"""Finds the answer that another notebook of the store has for a new question, as in a copy for the next month.

The store lists the runs in which each question was asked, so a cell reads no journal in vain. The question joins its
run with the code and the notes of that answer. `agents.llm.computing.computes` then tries the code before it asks a
model.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.answer import OFFERED_NOTES, CodeAnswer, notes_digest, text_digest
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import question_digest
from hexdag_lab.core.machine.answers import inherited_answer, is_untried_copy
from hexdag_lab.core.machine.discussion.follow_ups import version_of_answer
from hexdag_lab.core.machine.notes.older import dated_notes
from hexdag_lab.core.machine.proposals.answer_reviews import hidden_nodes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.sandbox import arguments_of
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policies.for_answers import is_asked
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.ports import CommitRefused, Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import values_of
from hexdag_lab.serialization.column_digests import columns_digest

from .headless import HEADLESS
from .own_run import originals_of

_columns: dict[tuple[str, str], str] = {}  # by the hash of a stored value and a folder; many questions take one table


class CopiedAnswer(NamedTuple):
    """What a new question takes from another notebook. `at` is when the answer was given there, in unix seconds."""

    answer: CodeAnswer | None  # None for words without code, which were about other data
    notes: tuple[NodeNote, ...]
    at: float


class NewQuestion(NamedTuple):
    """A question, the run that it is to join, and the values of its variables, by the names of its own inputs."""

    spec: NodeSpec
    inputs: Mapping[str, ValueRef]
    state: RunState
    notebook: str


def copied_answer(connection: Connection, question: NewQuestion) -> CopiedAnswer | None:
    """Record that a notebook asks a question. If it is new there, return the latest answer of another one."""
    spec, state = question.spec, question.state
    notebooks = connection.in_store(partial(_record, key_of(spec), state.run, question.notebook))
    if spec.name in state.dag or spec.name in state.gone:  # who removes a question wants to begin again
        return None
    notebooks = originals_of(connection, state.run) | notebooks  # a notebook of an earlier release is not listed
    others = {run: name for run, name in notebooks.items() if _file(name) != _file(question.notebook)}
    others.pop(state.run, None)
    latest = None
    for changed_at, run in _latest_first(connection, list(others)):
        if latest is not None and latest.at >= changed_at:
            break
        with suppress(HexdagError, OSError):  # a run or an input that cannot be read only costs a model's calls
            copy = _copy_from(connection, connection.read(run), others[run], question)
            if copy is not None and (latest is None or copy.at > latest.at):
                latest = copy
    return latest


def key_of(spec: NodeSpec) -> str:
    """Return the store's key for a question's name, text and agent, and the names of its inputs."""
    return store_schema.asked(text_digest(f"{spec.name} {question_digest(Entry(spec, ()))}"))


async def _record(key: str, run: str, notebook: str, store: Store) -> dict[str, str]:
    """Add a run to those that ask a question. Return the notebooks of all, by run."""
    while True:
        entry = await store.get(key)
        notebooks: dict[str, str] = json.loads(entry.data) if entry else {}
        if notebooks.get(run) == notebook:
            return notebooks
        notebooks[run] = notebook
        while len(data := json.dumps(notebooks).encode()) > store.limits.value:
            del notebooks[next(iter(notebooks))]
        if not isinstance(await store.commit({key: entry.rev if entry else 0}, {key: data}), CommitRefused):
            return notebooks


def _latest_first(connection: Connection, runs: list[str]) -> list[tuple[float, str]]:
    """Return the runs that still exist, each with the time of its latest event."""
    if not runs:
        return []
    summaries = connection.in_store(lambda store: values_of(store, [store_schema.summary(run) for run in runs]))
    pairs = zip(runs, summaries, strict=True)
    return sorted(((json.loads(summary.data)["at"], run) for run, summary in pairs if summary), reverse=True)


def _file(notebook: str) -> Path:
    return Path(notebook.replace(f"{HEADLESS}.ipynb", ".ipynb"))


def _copy_from(connection: Connection, source: RunState, notebook: str, question: NewQuestion) -> CopiedAnswer | None:
    """Return the answer of the run `source` as the question takes it; None if that run has none that fits."""
    spec = question.spec
    if not _answers(source, spec):
        return None
    answer = inherited_answer(source, source, spec.name)
    if not _may_take(connection, source, answer, question):
        return None

    columns = {}
    for parameter, stored in _inputs_of(source, spec.name):
        if stored is None:
            return None
        columns[parameter] = _stored_columns(connection, stored, notebook)
    for parameter, key in spec.inputs.items():
        if key not in question.inputs:
            continue  # a node's result may be yet to come, so the worker compares it
        if columns.pop(parameter) != _stored_columns(connection, question.inputs[key], question.notebook):
            return None

    texts = source.nodes[spec.name].notes.texts
    notes = _corrections(texts)
    copy = replace(
        answer,
        sandbox=arguments_of(question.state.seats[spec.agent or ""].sandbox),
        inputs_text="",  # these are the other notebook's rows
        actions=(),
        conversation="",
        copied_from=_file(notebook).name,
        columns=FrozenDict(columns),
    )
    read_notes = (texts[:count] for count in range(len(texts) + 1) if notes_digest(texts[:count]) == answer.notes)
    if notes in map(_corrections, read_notes):  # otherwise a note is still to be answered, here as well
        copy = replace(copy, notes=notes_digest(notes), note_texts=tuple(map(masked_words, notes)))
    given_at = source.versions[version_of_answer(source, spec.name) - 1].at
    dated = (note for note in dated_notes(source, spec.name).given if note.text in notes)
    new_notes = tuple(NodeNote(note.text, is_older=note.is_older) for note in dated)
    return CopiedAnswer(copy if copy.source else None, new_notes, given_at)


def _answers(source: RunState, spec: NodeSpec) -> bool:
    """Whether a run has an answer to a question of this name, text and agent, with inputs of the same names."""
    entry = source.dag.entries.get(spec.name)
    if entry is None or entry.spec.answer is None or is_untried_copy(source, spec.name):
        return False
    return entry.spec.answer.question == question_digest(entry) == question_digest(Entry(spec, ()))


def _may_take(connection: Connection, source: RunState, answer: CodeAnswer, question: NewQuestion) -> bool:
    """Whether an answer is by the present model, and a copy would neither skip a review nor show what was hidden."""
    spec = question.spec
    state = question.state
    agent = question.spec.agent or ""
    if agent not in state.seats or agent not in source.seats:
        return False
    model = answer.model or source.seats[agent].family.partition("/")[2]  # answers of 0.11 do not name their model
    if model != getattr(connection.agents[agent].run, "model", None):
        return False
    has_reviewer = any(is_asked(seat) for seat in state.seats.values() if seat.id != agent)
    if has_reviewer and not answer.approved_by:
        return False
    # Its words quote the result, and its code may quote rows.
    was_hidden = answer.is_private or bool(hidden_nodes(source, spec.name))
    upstreams = (node for node in spec.inputs.values() if node in state.dag)
    is_hidden = not connection.shipping.previews or any(hidden_nodes(state, node) for node in upstreams)
    return is_hidden or not was_hidden


def _inputs_of(state: RunState, name: str) -> Iterator[tuple[str, ValueRef | None]]:
    """Yield each parameter of a question with its present value; None for a node without a result."""
    for parameter, source in state.dag.nodes[name].inputs.items():
        yield parameter, state.nodes[source].result if source in state.dag else state.inputs.get(source)


def _stored_columns(connection: Connection, stored: ValueRef, notebook: str) -> str:
    key = stored.sha256, _folder(notebook)
    if key not in _columns or not stored.sha256:
        _columns[key] = columns_digest(connection.shipping.read(stored), _folder(notebook))
    return _columns[key]


def _folder(notebook: str) -> str:
    """Return where a notebook's relative paths start. Without a known file, that is the working folder."""
    return str(Path(notebook).parent) if notebook.endswith(".ipynb") else ""


def _corrections(notes: tuple[str, ...]) -> tuple[str, ...]:
    """Leave out the requests for new words or a repair, which were about the other notebook's data."""
    return tuple(note for note in notes if note not in OFFERED_NOTES)
