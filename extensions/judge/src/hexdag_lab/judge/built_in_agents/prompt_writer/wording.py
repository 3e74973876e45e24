"""Asks a model how to mend the wrong rows, and makes a prompt of whatever it answers."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import zip_longest

from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.studies.prompt_template import MARK, PromptTemplate, flattened
from hexdag_lab.judge.file_changes.experiments.prompt_rules import copies_row
from hexdag_lab.lab.study.wrong_rows import WrongRow

from .layouts import PromptParts, names_all

MAX_SHOWN_ROWS = 12
MAX_SHOWN_LENGTH = 400  #: characters of an input, a label or an answer
MIN_WORDS = 4  #: a weak model answers with a label, or with a word or two
MAX_ADDED_LENGTH = 4000  #: characters; each call pays for them
_TAGGED = re.compile(r"<prompt>(.*?)</prompt>|```[\w-]*\n(.*?)```", re.DOTALL)
_THOUGHTS = re.compile(r"<think>.*?</think>", re.DOTALL)
_TASK = (
    "Write a better prompt, which gets such rows right. Say what tells the cases apart, in general words, and copy "
    "none of the rows. Keep the form of the answer, since code reads it. A short prompt is better than a long one."
)
_REPLY = "Reply with the whole new prompt between <prompt> and </prompt>."


def question_about(
    prompt: PromptTemplate, wrong: Sequence[WrongRow], labels: Sequence[str], goal: str, turn: int
) -> str:
    """Return the question for a better wording. Each `turn` shows other rows, as far as there are any."""
    parts = [f"A language model gets this prompt:\n<prompt>\n{prompt.with_placeholders()}\n</prompt>"]
    if labels:
        parts.append(f"The possible labels: {', '.join(labels)}")
    mixed = _one_label_after_another(wrong)
    first = turn * MAX_SHOWN_ROWS % len(mixed)
    shown = [*mixed[first:], *mixed[:first]][:MAX_SHOWN_ROWS]
    parts += ["It gets these rows wrong:", *map(_describe_row, shown), _TASK]
    if prompt.placeholders:
        parts.append(f"Keep {listed(prompt.placeholders)} exactly as written: code puts the input there.")
    if goal.strip():
        parts.append(f"The prompt's owner says: {goal}")
    return "\n\n".join([*parts, _REPLY])


def _one_label_after_another(wrong: Sequence[WrongRow]) -> list[WrongRow]:
    by_label: dict[str, list[WrongRow]] = {}
    for row in wrong:
        by_label.setdefault(row.label, []).append(row)
    return [row for rows in zip_longest(*by_label.values()) for row in rows if row is not None]


def _describe_row(row: WrongRow) -> str:
    texts = {"Input": row.row, "Right answer": row.label, "Its answer": row.answer}
    return "\n".join(f"{name}: {shortened(text, MAX_SHOWN_LENGTH)}" for name, text in texts.items() if text)


def prompt_from(
    answer: str, old: PromptTemplate, labels: Sequence[str], inputs: Sequence[str]
) -> PromptTemplate | None:
    """Return the prompt that an answer proposes; None if it is useless. One without placeholders is an instruction."""
    text = _proposed_text(answer)
    text = "\n".join(line for line in text.split("\n") if not copies_row(old.text, line, inputs)).strip()
    is_echo = flattened(text) in flattened(f"{old.with_placeholders()} {_TASK} {_REPLY}") or _REPLY in text
    if len(text.split()) < MIN_WORDS or is_echo or len(text) > len(old.text) + MAX_ADDED_LENGTH:
        return None
    pattern = "|".join(map(re.escape, old.placeholders))
    found = re.findall(pattern, text) if pattern else []
    if not found:
        parts = PromptParts.of(old.text)
        keeps_old = MARK in parts.instruction or (names_all(parts.instruction, labels) and not names_all(text, labels))
        if not pattern and flattened(text).endswith(flattened(parts.body)):  # it has kept a last "Review:"
            text = PromptParts.of(text).instruction
        return old._replace(text=parts.with_instruction(parts.instruction if keeps_old else "", text))
    if Counter(found) != Counter(old.placeholders):
        return None
    ending = old.text[len(old.text.rstrip()) :]
    return PromptTemplate(old.style, re.sub(pattern, MARK, text) + ending, tuple(found))


def _proposed_text(answer: str) -> str:
    answer = _THOUGHTS.sub("", answer).replace(MARK, "").replace("\r\n", "\n")
    tagged = ["".join(groups) for groups in _TAGGED.findall(answer)]
    if tagged:
        return max(tagged, key=len)
    return "" if "<prompt>" in answer else answer  # its token limit has cut it off
