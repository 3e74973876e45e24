"""`AnswerOutput`: what an answer's function has warned of and drawn. It is shown with the result, and is no part of it.

It is stored as its node's `output`, in the items of `worker.cell.recording`. So it follows its result through a vote,
a fork, a revert and the cache.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from .picture import Picture

_MARK = "of_answer"  #: tells its items from what a cell has recorded, such as the display of the result


class AnswerOutput(NamedTuple):
    """The warnings and the figures of one call of an answer's function."""

    warnings: tuple[str, ...] = ()  #: a line each, which begins with its category and a colon
    figures: tuple[Picture, ...] = ()  #: those that it has not returned

    @classmethod
    def from_items(cls, items: Iterable[Mapping[str, Any]]) -> AnswerOutput:
        own_items = [item for item in items if item.get(_MARK)]
        warnings = (item["text"] for item in own_items if "text" in item)
        figures = (Picture(b64decode(item["data"]["image/png"])) for item in own_items if "data" in item)
        return cls(tuple(warnings), tuple(figures))

    def to_items(self) -> list[dict[str, Any]]:
        items: list[dict[str, Any]] = [{"stream": "stderr", "text": warning} for warning in self.warnings]
        for figure in self.figures:
            data = {"text/plain": repr(figure), "image/png": b64encode(figure.png).decode()}
            items.append({"data": data, "metadata": {}})
        return [{**item, _MARK: True} for item in items]

    def without_data(self) -> AnswerOutput:
        """Return what `preview=False` leaves of it. A figure shows values, and a warning's message may quote them."""
        categories = dict.fromkeys(warning.partition(":")[0] for warning in self.warnings)
        return AnswerOutput(tuple(f"{name}: its message is hidden, because of preview=False" for name in categories))
