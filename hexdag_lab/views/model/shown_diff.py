"""A diff as screens show it. Cards are made again at every update, so each diff is computed once and sent once.

Voters approve what they see, so no screen may fold or cut a line of a diff, or parse it as markup.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from hashlib import sha256
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.display.text_diff import TextDiff
from hexdag_lab.core.dag.code.display.worded_steps import WordedStep
from hexdag_lab.core.machine.explain.diffs import proposal_diff, revision_diff, versions_diff
from hexdag_lab.core.machine.explain.review import ObjectiveNote, new_code, objective_note
from hexdag_lab.core.machine.proposals.signatures import origin
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import prompts_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab.pull.preview import diff_on_screen, file_stamp

from .boxes.data import GraphPicture
from .boxes.pictures import proposal_picture
from .review_data import DiffData, WordedStepData

LONG = 2000  #: characters; a page gets a longer diff only once
MOST_KEPT = 256

_kept: dict[Hashable, Any] = {}
_computing = threading.Lock()


class ShownDiff(NamedTuple):
    """The lines of a diff, a sentence for each part that it cannot show, and a key if the diff is long.

    With `steps`, the lines have only what these leave out: code that somebody has written, and long values."""

    lines: tuple[str, ...]
    unseen: tuple[str, ...]
    key: str
    steps: tuple[WordedStep, ...] = ()
    is_in_file: bool = False

    @property
    def with_steps(self) -> tuple[str, ...]:
        """The lines of each step, and then those of the diff."""
        return (*(line for step in self.steps for line in (str(step), *step.quotes)), *self.lines)

    def as_data(self) -> DiffData:
        """The data of the component `Diff`."""
        steps = [_step_data(step) for step in self.steps]
        return {"source": self.lines, "unseen": self.unseen, "source_key": self.key, "steps": steps}


def _step_data(step: WordedStep) -> WordedStepData:
    return {
        "sign": step.sign,
        "name": step.name,
        "operation": step.operation,
        "doc": step.doc,
        "settings": [
            {"kind": kind, "name": name, "value": value, "old_value": old_value}
            for kind, name, value, old_value in step.settings
        ],
        "has_code": step.has_code,
        "agent": step.agent,
        "title": step.title,
    }


class Review(NamedTuple):
    """What a reviewer reads of a proposal: its diff, the nodes with new code, and how it touches the objective.

    `since` is the diff against the revision before."""

    diff: ShownDiff
    new_code: tuple[str, ...]
    objective: ObjectiveNote | None
    since: ShownDiff


def shown(diff: TextDiff) -> ShownDiff:
    """Split a diff into lines. Only a newline ends one, as in Python."""
    text = diff.text.removesuffix("\n")
    content = text + "".join(map(repr, diff.steps))
    key = sha256(content.encode(errors="replace")).hexdigest()[:32] if len(content) > LONG else ""
    return ShownDiff(tuple(text.split("\n")) if text else (), tuple(diff.unseen), key, diff.steps, diff.is_in_file)


def review(state: RunState, proposal: Proposal) -> Review:
    """The review of a proposal."""
    key = origin(state), proposal.id, proposal.changeset.digest
    file = proposal.state if proposal.terminal else file_stamp(state)
    # The diff is against the proposal's own base. A later version must not repeat its merge, which the header awaits.
    diff = _once((*key, file), lambda: shown(diff_on_screen(state, proposal, prompts_of(state, proposal))))
    found: Review = _once(
        (*key, file, proposal.checked if proposal.terminal else state.dag.digest),
        lambda: Review(
            diff,
            new_code(state, proposal),
            objective_note(state, proposal),
            shown(revision_diff(state, proposal, prompts=prompts_of(state, proposal), in_words=True)),
        ),
    )
    return found


def card_picture(state: RunState, proposal: Proposal) -> GraphPicture | None:
    """The picture of an open proposal, for a list of many."""
    key = "picture", origin(state), proposal.id, proposal.changeset.digest, state.version
    pictures: tuple[GraphPicture | None] = _once(key, lambda: (proposal_picture(state, proposal),))
    return pictures[0]


def whole_diff(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """The lines of a diff that needs no steps beside it, for programs and for the text of a pull request."""
    diff = review(state, proposal).diff
    if not diff.steps or diff.is_in_file:
        return diff.lines
    key = "whole", origin(state), proposal.id, proposal.changeset.digest
    lines: tuple[str, ...] = _once(key, lambda: shown(proposal_diff(state, proposal, names_known=True)).lines)
    return lines


def between(state: RunState, old: int, new: int) -> ShownDiff:
    """The diff of two versions."""
    prompts = prompts_of(state)
    key = origin(state), old, new, prompts
    diff: ShownDiff = _once(key, lambda: shown(versions_diff(state, old, new, prompts=prompts, in_words=True)))
    return diff


def _once(key: Hashable, compute: Callable[[], Any]) -> Any:
    if (found := _kept.get(key)) is not None:
        return found
    with _computing:  # pages that open meanwhile wait for this diff, and do not slow it down with their own
        if (found := _kept.get(key)) is None:
            if len(_kept) >= MOST_KEPT:
                del _kept[next(iter(_kept))]  # only the oldest, since one card asks for its diff several times
            found = _kept[key] = compute()
    return found


def without_known(data: Any, known: set[str]) -> Any:
    """Copy a page's data without the long diffs whose keys are `known`, and add the keys of the others."""
    if isinstance(data, list) and data and isinstance(data[0], dict):
        return [without_known(item, known) for item in data]
    if not isinstance(data, dict):
        return data
    if not (key := data.get("source_key")) or "source" not in data:
        return {name: without_known(value, known) for name, value in data.items()}
    if key in known:
        return {**data, "source": None, "steps": []}
    known.add(key)
    return data
