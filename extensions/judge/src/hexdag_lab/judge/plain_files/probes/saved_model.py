"""Does the changed file save the model that it has scored?

A `clone()` that is fitted on more rows counts as that model. The two are compared by their steps, settings and number
of columns, and not by the values in them. The check fails if the saved one has under half the training rows. Files that
load the model are found only within the project.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.evidence.finding import Finding, failed, passed

from .probed_change import ProbedChange

MAX_REASON_LENGTH = 600  #: changed code has written parts of it, and a finding has to fit into an event
_FIX = "Let the change reach both: save the scored model, or fit a clone() of it on the same columns."


class ModelSave(NamedTuple):
    """A model that a run saves or logs.

    Attributes:
        name: Its variable, or else its class.
        file_name: That of the file; "" if it is not known.
        difference: What it has in place of the steps and settings of the scored model; None if it has those.
    """

    name: str
    file_name: str
    difference: str | None = None


def saved_model(change: ProbedChange) -> Iterator[Finding]:
    """Yield whether a verdict would be about the model that is saved."""
    why_not = change.why_not_saved
    if why_not:
        yield failed("saved_model", why_not[:MAX_REASON_LENGTH])
    elif why_not is not None:
        yield passed("saved_model", "The changed file saves the model that was scored")


def why_not_saved(expected: Sequence[ModelSave], saves: Sequence[ModelSave] | None, *, is_indirect: bool) -> str:
    """Return why a verdict would not be about the model that the user saves, with the fix; else "".

    Args:
        expected: The saves of the scored model in the base.
        saves: All those of the changed file.
        is_indirect: Whether the base has scored the predictions of a model as they are, and the change does not.
    """
    if not expected:
        return ""
    if saves is None or is_indirect:
        return (
            "The scored predictions are no longer those of one model, so the model that you save would not give them. "
            "Put each step that changes them into the model."
        )
    name = expected[0].name
    if not saves:
        return (
            f"The changed file was not seen to save `{name}`: it no longer does, or the code above that fails in the "
            "sandbox. Keep that line, and put it right below the score."
        )
    same = [save for save in saves if save.difference is None]
    # A checkpoint of the scored model does not make up for the file that had it before.
    lost = {save.file_name for save in expected} - {save.file_name for save in same} - {""}
    others = [save for save in saves if save.file_name in lost or not same]
    if not others:
        return ""
    other = next((save for save in others if save.name == name), others[-1])
    return f"The file saves `{other.name}`, which has {other.difference}, so it is not the scored model. {_FIX}"
