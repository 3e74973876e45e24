"""The title of a proposal: one line that says what changes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...base.safe_text import safe_line
from ...dag.forms import form_of
from ...votes.evidence import Gain
from ...votes.proposal import Proposal
from ..state import RunState

MAX_TITLE_LENGTH = 72  #: the first line of a commit message
_SETTINGS = r"(?: with its usual settings| with \w+=[^ ,]+(?:, \w+=[^ ,]+)*)"
#: An experiment tries something, and a proposal does it. Its settings are in the diff.
_REWORDINGS = (
    (r": \w+=.*", ""),
    (r"^(?:Try|Explore|Tune) (.+?)" + _SETTINGS + r"?, in place of ", r"Use \1 instead of "),
    (r"^Try (.+?)" + _SETTINGS + r"(?: again)?(?=,|$)", r"Use \1"),
    (r"^Explore the ", "Tune the "),
)


def title_of(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes. That of a study says it in the words of its experiments."""
    return _capitalize(change_in_words(state, proposal))


def change_in_words(state: RunState, proposal: Proposal) -> str:
    """Return the title of a proposal, without making a sentence of it."""
    if proposal.evidence is None:
        return safe_line(proposal.action)
    return safe_line(_from_reasons(proposal.evidence.steps) or _from_code(state, proposal) or proposal.action)


def change_without_reasons(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes, for a message that leaves the lab. An experiment's reason may hold orders."""
    return safe_line(_from_code(state, proposal) or proposal.action)


def _capitalize(text: str) -> str:
    """Return a text with a capital first letter, unless it begins with code such as "max_depth=3"."""
    return text[0].upper() + text[1:] if re.match(r"[^\W\d_]+(?:[ ,:]|$)", text) else text


def _from_reasons(steps: Sequence[Gain]) -> str:
    """Name all steps if they fit, or else those that gained most."""
    gains = _gains_by_headline(steps)
    ranked = sorted(gains, key=lambda headline: -gains[headline])
    for count in range(len(ranked), 0, -1):
        named = [headline for headline in gains if headline in ranked[:count]]
        others = len(ranked) - count
        rest = [f"{others} more change{'s' * (others > 1)}"] if others else []
        for parts in (named, [headline.partition(" instead of ")[0] for headline in named]):
            if len(title := _join([*parts, *rest])) <= MAX_TITLE_LENGTH:
                return title
    return _cut(ranked[0]) if ranked else ""


def _gains_by_headline(steps: Sequence[Gain]) -> dict[str, float]:
    """The built-in agents take turns, but all steps of one make one change: of the model, or of the features."""
    gains: dict[str, float] = {}
    for step in steps:
        own = [_headline(other.reason) for other in steps if other.by == step.by]
        headline = _headline(step.reason)
        if step.by == "tuner":
            headline = _net_change_of_model(own)
        elif step.by == "features" and len(own) > 1:
            headline = "Add features"
        if headline:
            gains[headline] = gains.get(headline, 0.0) + (step.gain or 0.0)
    return gains


def _net_change_of_model(headlines: Sequence[str]) -> str:
    swaps = [swap for headline in headlines if (swap := re.fullmatch("Use (.+) instead of (.+)", headline))]
    if not swaps:  # her model stays
        return re.sub("^Use ", "Tune ", re.sub("^Use an? ", "Use the ", headlines[-1]))
    hers = swaps[0][2]
    last = swaps[-1][1]
    return f"Tune {last}" if last == hers else f"Use {last} instead of {hers}"


def _headline(reason: str) -> str:
    """Return the first sentence of a reason."""
    first_line = safe_line(reason.strip().partition("\n")[0])
    sentence = re.split(r"(?<=\w{3})\. (?=[A-Z])", " ".join(first_line.split()))[0].removesuffix(".")
    for pattern, replacement in _REWORDINGS:
        sentence = re.sub(pattern, replacement, sentence)
    return sentence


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
    titles = form_of(base).titles(base, proposal.changeset)
    return next((title for title in titles if 0 < len(title) <= MAX_TITLE_LENGTH), "")
