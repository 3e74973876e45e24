"""The team's rules as text: which of its lines decide an assumption, how a line is added, and what has changed.

Most of the text is prose. A *decided line* has an assumption's question, its name and an option:

    - Are refunds subtracted? `refunds = "ignored"`
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from difflib import SequenceMatcher
from functools import lru_cache
from types import MappingProxyType
from typing import NamedTuple

MAX_RULES = 20_000  #: characters; each prompt has them all

_LINE = re.compile(r"[^\r\n]+")
_BULLET = re.compile(r"^\s*[-*+]\s+")
_DECIDED = re.compile(
    r"""\ufeff?\s*[-*+]\s(?P<question>[^`]+)`\s*(?P<name>\w+)\s*=\s*(?P<quote>["'])(?P<option>[^`]*)(?P=quote)\s*`"""
    r"(?P<remark>.*)"
)


class DecidedLine(NamedTuple):
    """A decided line, with the place of its option in the text."""

    name: str
    question: str
    option: str
    span: tuple[int, int]


def decided_line(name: str, question: str, option: str) -> str:
    return f'- {question} `{name} = "{option}"`'


def note_line(note: str) -> str:
    """Return a note as an item of a list."""
    return "- " + "\n".join(_BULLET.sub("", note.strip(), count=1).splitlines())


def squeezed(text: str) -> str:
    """Return a text as it is compared: with single spaces."""
    return " ".join(text.split())


def lines_that_decide(text: str) -> Iterator[DecidedLine]:
    for line in _LINE.finditer(text):
        if match := _as_decided(line[0]):
            start, end = match.span("option")
            span = line.start() + start, line.start() + end
            yield DecidedLine(match["name"], squeezed(match["question"]), match["option"], span)


@lru_cache(maxsize=64)
def decided_lines(text: str) -> MappingProxyType[tuple[str, str], str]:
    """Return the option of each decided line, by the name and the question of its assumption."""
    return MappingProxyType({(line.name, line.question): line.option for line in lines_that_decide(text)})


def _as_decided(line: str) -> re.Match[str] | None:
    match = _DECIDED.fullmatch(line)
    if match is None:
        return None
    # "- Count rows with `status = "paid"` only" is prose, but a question may have a remark after its option.
    is_prose = match["remark"].strip() and not match["question"].strip().endswith("?")
    return None if is_prose else match


def with_line(text: str, line: str) -> str:
    """Return a text with a line at its end. If it decides that assumption already, only the option there changes."""
    if "\n" not in line and (new := next(lines_that_decide(line), None)):
        old_lines = [old for old in lines_that_decide(text) if (old.name, old.question) == (new.name, new.question)]
        for start, end in reversed([old.span for old in old_lines]):
            text = text[:start] + new.option + text[end:]
        if old_lines:
            return text
    if _plain_lines(line) in _plain_lines(text):
        return text
    line_end = "\r\n" if "\r\n" in text else "\n"
    is_open = text.removeprefix("\ufeff") and not text.endswith(("\n", "\r"))
    return text + (line_end if is_open else "") + line.replace("\n", line_end) + line_end


def _plain_lines(text: str) -> str:
    """Return a text's lines without bullets, each between two line breaks, so that only whole lines match."""
    lines = (squeezed(_BULLET.sub("", line)) for line in _LINE.findall(text.removeprefix("\ufeff")))
    return "\n".join(["", *lines, ""])


def prose_of(text: str, notes: Collection[str] = ()) -> list[str]:
    """Return the lines of a text, without the decided ones and without those that remembered notes have added."""
    noted_lines = {line for note in notes for line in _plain_lines(note).split("\n")}
    lines = []
    for line in _LINE.findall(text):
        if match := _as_decided(line):
            lines.append(squeezed(match["remark"]))
        elif squeezed(_BULLET.sub("", line)) not in noted_lines:
            lines.append(squeezed(line))
    return [line for line in lines if line]


def changed_lines(old: list[str], new: list[str]) -> list[str]:
    """Return the lines that differ, each with "-" or "+". A paragraph that is only wrapped anew is the same."""
    if " ".join(old) == " ".join(new):
        return []
    changes = []
    for _, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        removed, added = old[old_start:old_end], new[new_start:new_end]
        if " ".join(removed) != " ".join(added):
            changes += [f"- {line}" for line in removed]
            changes += [f"+ {line}" for line in added]
    return changes
