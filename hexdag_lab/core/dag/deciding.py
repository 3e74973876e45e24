"""What a decision does to the answers of a graph.

Each answer records the decisions that it follows. So they are part of the graph, and a revert or a fork has its own.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict

from .answer import CodeAnswer, text_digest
from .assumptions import MAX_UNDECIDED, WrittenAssumption, assumptions_in, with_options
from .code.proposed_text.answer_function import python_names
from .rules import plain_question


class KnownAssumption(NamedTuple):
    """An assumption that a run has, as one of its tasks is told of it."""

    name: str
    question: str
    options: tuple[str, ...]
    decided: str | None = None  #: the run's decision for all answers
    own: str | None = None  #: the option that the task's node was given for itself
    unoffered: str | None = None  #: an option that its line in the rules has, and no answer lists so far


def assumptions_of(answer: CodeAnswer | None, node: str) -> dict[str, WrittenAssumption]:
    """Return the assumptions of a node's answer, by name, in the order of its signature."""
    if answer is None:
        return {}
    inputs = python_names(answer.inputs).values()
    written = [each for each in assumptions_in(answer.source, node).values() if each.name not in inputs]
    surplus = [each for each in written if each.name not in answer.decided and each.name not in answer.own]
    return {each.name: each for each in written if each not in surplus[MAX_UNDECIDED:]}


def is_decided(answer: CodeAnswer, assumption: WrittenAssumption) -> bool:
    """Whether a person has chosen the option that is in force."""
    return assumption.name in answer.own or answer.decided.get(assumption.name) == assumption.option


def options_in_force(source: str, node: str, known: Iterable[KnownAssumption]) -> dict[str, str]:
    """Return the options that people have chosen for the assumptions of a text, as far as it lists them."""
    options = {}
    for written, each in _shared(source, node, known):
        if listed := [option for option in (each.own, each.unoffered, each.decided) if option in written.options]:
            options[each.name] = str(listed[0])
    return options


def source_in_force(source: str, node: str, known: Iterable[KnownAssumption]) -> str:
    """Return a text with the options that people have chosen as its defaults."""
    return with_options(source, node, options_in_force(source, node, known))


def following(answer: CodeAnswer, node: str, known: Iterable[KnownAssumption]) -> CodeAnswer:
    """Return a new answer with the options that people have chosen, and with the record of that."""
    shared = _shared(answer.source, node, known)
    decided = {each.name: each.decided for _, each in shared if each.decided is not None}
    decided |= {each.name: str(each.unoffered) for written, each in shared if each.unoffered in written.options}
    own = {each.name for written, each in shared if each.own in written.options}
    options = options_in_force(answer.source, node, [each for _, each in shared])
    return replace(answer_with(answer, node, options), decided=FrozenDict(decided), own=tuple(sorted(own)))


def answer_with(answer: CodeAnswer, node: str, options: Mapping[str, str]) -> CodeAnswer:
    """Return an answer with other options. That is no edit of its code, but its words are for the earlier ones."""
    source = with_options(answer.source, node, options)
    if source == answer.source:
        return answer
    before = {name: each.option for name, each in assumptions_in(answer.source, node).items()}
    before.update(answer.worded_options)
    after = assumptions_in(source, node)
    worded = {name: before[name] for name in after if before[name] != after[name].option}
    digest = "" if answer.is_edited else text_digest(source)
    return replace(answer, source=source, decided_digest=digest, worded_options=FrozenDict(worded))


def _shared(
    source: str, node: str, known: Iterable[KnownAssumption]
) -> list[tuple[WrittenAssumption, KnownAssumption]]:
    written = assumptions_in(source, node)
    return [(written[name], each) for name, each in known_by_name(written, known).items()]


def known_by_name(
    written: Mapping[str, WrittenAssumption], known: Iterable[KnownAssumption]
) -> dict[str, KnownAssumption]:
    """Return what a run knows of some written assumptions. A decided line may spell its question in another way."""
    matches: dict[str, KnownAssumption] = {}
    for each in known:
        if each.name not in written or plain_question(each.question) != plain_question(written[each.name].question):
            continue
        is_exact = each.question == written[each.name].question
        other = matches.get(each.name)
        if each.decided is None:
            is_better = is_exact and other is None
        else:
            is_better = is_exact or other is None or other.decided is None
        if is_better:
            matches[each.name] = each
    return matches
