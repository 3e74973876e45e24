"""`r2_score(y_pred, y_test)` becomes `r2_score(y_test, y_pred)`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from .code import SpanEdit, UserCode, WrittenCall


def write(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Fix the call of the metric."""
    metric = calls[0]
    text = metric.text
    first, second = metric.values(2)
    between = text.text[text.end(first) : text.start(second)]
    if between.strip() == ",":
        # Only the labels move, so that another fix can still change the predictions.
        yield text.insert(text.start(first), text.code(second) + between)
        yield SpanEdit(text.key, text.end(first), text.end(second), "")
    else:
        yield text.replace(first, text.code(second))
        yield text.replace(second, text.code(first))
