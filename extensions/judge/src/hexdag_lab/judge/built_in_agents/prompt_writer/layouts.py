"""The edits of a prompt that need no model: its labels in a few layouts, and the form of the answer."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.studies.prompt_template import MARK

MAX_LABELS = 100  #: more are free texts, and no classes
_CUE = re.compile(r"([^\W\d_]{3,20}):\s*")


class PromptIdea(NamedTuple):
    """A new text for a prompt. Each `title` is tried once."""

    title: str
    text: str


class PromptParts(NamedTuple):
    """A prompt as its instruction, the lines with the input, and a last line such as "Topic:"."""

    instruction: str
    body: str
    cue: str

    @classmethod
    def of(cls, text: str) -> PromptParts:
        """Cut a prompt around its input. Without a placeholder, that follows an ending such as "Review: ".

        The code may append the input to such a prompt.
        """
        lines = text.split("\n")
        marked = [number for number, line in enumerate(lines) if MARK in line]
        written = [number for number, line in enumerate(lines) if line.strip()]
        if not marked and not text.rstrip().endswith(":"):
            return cls(text.rstrip(), "", text[len(text.rstrip()) :])
        first = marked[-1] if marked else written[-1]
        while first and lines[first - 1].strip() and _leads_to_input(lines[first - 1], lines[first]):
            first -= 1
        has_cue = bool(marked) and written[-1] > marked[-1] and _CUE.fullmatch(lines[written[-1]]) is not None
        end = written[-1] if has_cue else len(lines)
        return cls("\n".join(lines[:first]).rstrip(), "\n".join(lines[first:end]), "\n".join(lines[end:]))

    @property
    def noun(self) -> str:
        """What the prompt calls its answer."""
        word = self.cue.strip().removesuffix(":").lower()
        return "label" if word in ("", "answer", "output", "response", "result") else word

    def with_instruction(self, *paragraphs: str) -> str:
        """Return the prompt with another instruction."""
        instruction = "\n".join(filter(None, paragraphs))
        if not self.body:
            return instruction + self.cue
        return f"{instruction}\n\n" + "\n".join(filter(None, (self.body, self.cue)))

    def with_ending(self, paragraph: str) -> str:
        """Return the prompt with a paragraph below the input."""
        above = "\n\n".join(filter(None, (self.instruction, self.body.rstrip("\n"), paragraph)))
        return f"{above}\n\n{self.cue}" if self.cue else above


def _leads_to_input(line: str, below: str) -> bool:
    """Whether a line belongs to the input below it, as another input, a heading or an opening tag does."""
    return MARK in line or (below.lstrip().startswith((MARK, '"', "<", "`")) and len(line.split()) <= 3)


def are_classes(labels: Sequence[str], rows: int) -> bool:
    """Return whether labels are few enough to be listed."""
    return 1 < len(labels) <= min(MAX_LABELS, rows / 2)


def names_all(text: str, labels: Sequence[str]) -> bool:
    """Return whether a text has each label as a word of its own."""
    return all(re.search(rf"(?<!\w){re.escape(label)}(?!\w)", text, re.IGNORECASE) for label in labels)


def layout_ideas(text: str, labels: Sequence[str], *, has_other_answers: bool) -> Iterator[PromptIdea]:
    """Yield edits of a prompt, the likeliest first. Small models differ much in the layout that they understand.

    Args:
        labels: Empty, unless they are classes.
        has_other_answers: Whether some answers seem to be none of the labels.
    """
    parts = PromptParts.of(text)
    noun = parts.noun
    form = f"Answer with the {noun} only."
    if not labels:
        form = "Give only the answer, as briefly as you can, without an explanation."
        yield PromptIdea("Ask for the answer alone", parts.with_instruction(parts.instruction, form))
        return
    in_line = ", ".join(labels)
    as_list = "\n".join(f"- {label}" for label in labels)
    is_listed = names_all(text, labels)
    if not is_listed and has_other_answers:
        choice = f"Choose the {noun} from these: {in_line}."
        yield PromptIdea("List the labels", parts.with_instruction(parts.instruction, choice, form))
        task = f"Classify the input as one of these: {in_line}."
        yield PromptIdea("Begin with the labels", parts.with_instruction(task, parts.instruction, form))
    if MARK in parts.body:
        yield PromptIdea("List the labels below the input", parts.with_ending(f"Options:\n{as_list}"))
    elif not is_listed:
        options = f"Options:\n{as_list}"
        yield PromptIdea("List the labels line by line", parts.with_instruction(parts.instruction, options, form))
    if is_listed and (listing := _listing_in(text, labels)):
        below = text[listing.end() :].lstrip(" ").removeprefix("\n")
        relisted = f"{text[: listing.start()]}\n{as_list}\n{below}"
        yield PromptIdea("Give each label a line of its own", relisted)
    if is_listed and has_other_answers:
        form = f"Answer with the {noun} only, exactly as it is written here, and add nothing."
        yield PromptIdea("State the form of the answer", parts.with_instruction(parts.instruction, form))


def _listing_in(text: str, labels: Sequence[str]) -> re.Match[str] | None:
    """Find all labels in one line after a colon, as in ": red, green or blue."."""
    label = f"[\"'`]?(?:{'|'.join(map(re.escape, sorted(labels, key=len, reverse=True)))})[\"'`]?"
    return re.search(rf"(?<=:) +{label}(?:(?:,? or |,? and |, ){label}){{{len(labels) - 1}}}\.?", text)
