"""Says why the test score of changed code may be a leak."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ..values.labels import THREAD_TOLERANCE, Array, are_equal

USES_LABELS = (
    "The predictions change with the order of the test labels, so the changed code uses these labels to fit or "
    "to choose, or it is random in a way that no seed fixes. Let it use only the training labels."
)
NEW_LAG = "A new lag of the label cannot be checked: add it to your file yourself, and check that edit."
USES_FUTURE = (
    "The predictions for the first test rows change with the later rows, so the changed code looks into the future. "
    "Let each forecast use only its own row and earlier ones."
)
USES_ORDER = (
    "Most of the gain is lost if the test rows change places, so the changed code uses the row number or the order of "
    "the rows, which a new row does not have. Use the column by which the table is sorted."
)


def source_leak(sources: Iterable[str], loaded: Collection[str], text: str, unchanged: str) -> str:
    """Return a reason if changed code opens or newly names something that gives the true labels; else ""."""
    for name in sources:
        if name in loaded or text.count(name) > unchanged.count(name):
            source = name.removesuffix("(")
            return f"The changed code uses {source}, which also gives the test rows and their labels. Do without it."
    return ""


def agree(predictions: Array, others: Iterable[Array]) -> bool:
    """Return whether fits of the same code under one seed have predicted the same."""
    return all(are_equal(predictions, other, THREAD_TOLERANCE) for other in others)
