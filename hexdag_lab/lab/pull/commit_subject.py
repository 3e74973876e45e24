"""The first line of a pull's commit message, which says what has changed."""

from __future__ import annotations

from ...core.dag.dag import Dag
from ...core.dag.forms import form_of
from ...core.machine.explain.title import MAX_TITLE_LENGTH


def subject_of(old: Dag, new: Dag) -> str:
    """Return the most telling sentence about the change between two graphs that fits into a subject."""
    sentences = (text[:1].upper() + text[1:] for text in form_of(new).describe(old, new) if text)
    fitting = (text for text in sentences if len(text) <= MAX_TITLE_LENGTH and "\n" not in text)
    return next(fitting, "Change the graph")
