"""The title of a proposal: one line that says what changes."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from ...base.safe_text import safe_line
from ...base.wording import listed
from ...dag.cells import CELLS, has_regions, place, statements_of
from ...dag.node import NodeSpec
from ...dag.regions import changed_regions, files_of, regions_in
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
    return capitalized(change_in_words(state, proposal))


def change_in_words(state: RunState, proposal: Proposal) -> str:
    """Return the title of a proposal, without making a sentence of it."""
    if proposal.evidence is None:
        return safe_line(proposal.action)
    return safe_line(_from_reasons(proposal.evidence.steps) or _from_cells(state, proposal) or proposal.action)


def change_without_reasons(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes, for a message that leaves the lab. An experiment's reason may hold orders."""
    return safe_line(_from_cells(state, proposal) or proposal.action)


def capitalized(text: str) -> str:
    """Return a text with a capital first letter, unless it begins with code such as "max_depth=3"."""
    return text[0].upper() + text[1:] if re.match(r"[^\W\d_]+(?:[ ,:]|$)", text) else text


def _from_reasons(steps: Sequence[Gain]) -> str:
    """Name all steps if they fit, or else those that gained most."""
    gains: dict[str, float] = {}
    for step in steps:
        if headline := _headline(step.reason):
            gains[headline] = gains.get(headline, 0.0) + (step.gain or 0.0)
    ranked = sorted(gains, key=lambda headline: -gains[headline])
    for count in range(len(ranked), 0, -1):
        named = [headline for headline in gains if headline in ranked[:count]]
        others = len(ranked) - count
        rest = [f"{others} more change{'s' * (others > 1)}"] if others else []
        for parts in (named, [headline.partition(" instead of ")[0] for headline in named]):
            if len(title := _joined([*parts, *rest])) <= MAX_TITLE_LENGTH:
                return title
    return _cut(ranked[0]) if ranked else ""


def _headline(reason: str) -> str:
    """Return the first sentence of a reason."""
    first_line = safe_line(reason.strip().partition("\n")[0])
    sentence = re.split(r"(?<=\w{3})\. (?=[A-Z])", " ".join(first_line.split()))[0].removesuffix(".")
    for pattern, replacement in _REWORDINGS:
        sentence = re.sub(pattern, replacement, sentence)
    return sentence


def _joined(parts: Sequence[str]) -> str:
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


def _from_cells(state: RunState, proposal: Proposal) -> str:
    """Say what the change of a file's cells does to its model; "" for a change of other nodes."""
    change = proposal.changeset.nodes.get(CELLS)
    if change is None or not has_regions(change.new):
        return ""
    sentences = about_regions(state.versions[proposal.base - 1].dag.nodes.get(CELLS), change.new)
    return _cut(next((text for text in sentences if 0 < len(text) <= MAX_TITLE_LENGTH), "change the model"))


def about_regions(old: NodeSpec | None, new: NodeSpec) -> Iterator[str]:
    """Yield sentences about a change of a file's cells and modules, the most telling first."""
    file = new.params["file"]
    keys = list(changed_regions(old, new) or regions_in(new))
    cells = [key for key in keys if isinstance(key, int)]
    where = listed(files_of(file, keys))
    yield from about_code([*regions_in(old).values()], [*regions_in(new).values()], where)
    yield f"change {where}" if len(cells) < len(keys) else f"change {place(file, cells[0], cells[-1])} of {file}"


def about_code(old: list[str], new: list[str], where: str) -> Iterator[str]:
    """Yield sentences about the classes that some code constructs, such as its model."""
    before, after = _constructed(old), _constructed(new)
    gone, added = [name for name in before if name not in after], [name for name in after if name not in before]
    if added:
        yield f"replace {listed(gone)} with {listed(added)} in {where}" if gone else ""
        yield f"use {listed(added)} in {where}"
        models = [name for name in added if name.endswith(("Classifier", "Regressor", "Regression"))]
        yield f"use {listed(models)} in {where}" if models else ""
    elif tuned := [name for name in after if before[name] != after[name]]:
        yield f"tune {listed(tuned)} in {where}"


def _constructed(texts: list[str]) -> dict[str, list[str]]:
    """Return the calls of each class that some texts do not define themselves."""
    parts: list[ast.AST] = []
    for text in texts:
        with suppress(SyntaxError):
            parts += [part for statement in statements_of(text) for part in ast.walk(statement)]
    own = {part.name for part in parts if isinstance(part, ast.ClassDef)}
    calls: dict[str, list[str]] = {}
    for call in (part for part in parts if isinstance(part, ast.Call)):
        name = getattr(call.func, "id", getattr(call.func, "attr", ""))
        if name[:1].isupper() and name not in own and not name.endswith("Error"):
            calls.setdefault(name, []).append(ast.dump(call))
    return calls
