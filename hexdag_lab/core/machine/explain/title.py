"""The title of a proposal: one line that says what changes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.evidence.evidence import Gain
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import prompts_of
from hexdag_lab.core.proposals.proposal import Proposal

from .parts import parts_of

MAX_TITLE_LENGTH = 72  #: the first line of a commit message
EDITED = " (edited)"
_SENTENCE_END = re.compile(r"(?<=[.!?])\s|\n")


def title_of(state: RunState, proposal: Proposal) -> str:
    """Return the title that its proposer gave, or else what it changes. A study's is what its experiments recorded."""
    spec = proposal.changeset.new_specs.get(proposal.node or "") if proposal.is_answer else None
    task = None if spec is None else task_of(spec)
    if task is not None and task.title == proposal.title:
        return task.shown_title
    return proposal.title or _capitalize(change_in_words(state, proposal))


def title_of_edit(original: Proposal) -> str:
    """Return the title for a person's edit. The original's generated title may name steps that the edit leaves out."""
    title = original.title or first_sentence(original.reason) or f"Proposal by {original.proposer}"
    return _cut(safe_line(title).removesuffix(EDITED)) + EDITED


def first_sentence(reason: str) -> str:
    """Return the start of a reason, which stands in for a title."""
    return _SENTENCE_END.split(reason.strip(), maxsplit=1)[0].removesuffix(".")


def change_in_words(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes, whatever title it was given, without making a sentence of it."""
    if proposal.evidence is None:
        return safe_line(proposal.action)
    steps = proposal.evidence.steps
    of_steps = _from_steps(steps, keeps_user_model=proposal.keeps_user_model)
    if any(_lacks_its_summary(state, step) for step in steps):
        return safe_line(_from_code(state, proposal) or of_steps or proposal.action)
    return safe_line(of_steps or _from_code(state, proposal) or proposal.action)


def change_without_reasons(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes, for a message that leaves the lab. An experiment's reason may hold orders."""
    return safe_line(_from_code(state, proposal) or proposal.action)


def _capitalize(text: str) -> str:
    """Return a text with a capital first letter, unless it begins with code such as "max_depth=3"."""
    return text[0].upper() + text[1:] if re.match(r"[^\W\d_]+(?:[ ,:]|$)", text) else text


def _lacks_its_summary(state: RunState, step: Gain) -> bool:
    """Built-in agents recorded none up to 0.4. Their reasons tell of single tries, so the code says more."""
    seat = state.seats.get(step.by)
    return step.summary is None and seat is not None and seat.no_foreign_code


def _from_steps(steps: Sequence[Gain], *, keeps_user_model: bool) -> str:
    """Name all parts if they fit, or else those that gained most."""
    parts = [part for part in parts_of(steps) if part.summary.title.strip()]
    if keeps_user_model:
        parts = [part._replace(summary=part.summary.as_addition()) for part in parts]
    ranked = sorted(parts, key=lambda part: -part.gain)
    for count in range(len(ranked), 0, -1):
        named = [part.summary for part in parts if part in ranked[:count]]
        others = len(ranked) - count
        rest = [counted(others, "more change")] if others else []
        for titles in ([summary.title for summary in named], [summary.short_title for summary in named]):
            if len(title := safe_line(_join([*titles, *rest]))) <= MAX_TITLE_LENGTH:
                return title
    return _cut(safe_line(ranked[0].summary.title)) if ranked else ""


def _join(parts: Sequence[str]) -> str:
    first, *others = parts
    others = [part[0].lower() + part[1:] if re.match(r"[A-Z][a-z]* ", part) else part for part in others]
    if not others:
        return first
    return ", ".join([first, *others[:-1], f"and {others[-1]}"])


def _cut(text: str) -> str:
    """Shorten a sentence after a clause if it has one, or else after a word."""
    if len(text) <= MAX_TITLE_LENGTH:
        return text
    start = text[:MAX_TITLE_LENGTH]
    if clause := re.match(r"(.{20,})[,;:] ", start):
        return clause[1]
    return (start.rpartition(" ")[0] or start[:-1]) + "…"


def _from_code(state: RunState, proposal: Proposal) -> str:
    if not proposal.changeset.nodes:
        return ""
    base = state.versions[proposal.base - 1].dag
    titles = form_of(base).titles(base, proposal.changeset, prompts_of(state, proposal))
    return next((title for title in titles if 0 < len(title) <= MAX_TITLE_LENGTH), "")
