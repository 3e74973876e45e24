"""Finds the data of a node's code that its text does not show, such as an array. Only digests tell if those change."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.references import plain_function
from hexdag_lab.core.dag.node import NodeSpec

from .capture import Capture


class _CaptureWithData(Capture):
    """Also lists the held values that cannot be written out. They are hidden, as secrets are."""

    def held_text(self, name: str, value: Any) -> str | None:
        text = super().held_text(name, value)
        is_code = hasattr(type(value), "__get__")  # a method, a property, or the field of a named tuple
        if text is None and not is_code:
            return HIDDEN
        return text


def names_with_unshown_data(spec: NodeSpec) -> set[str]:
    """Return the names that stand for such data, or hold some, in a node whose function is loaded.

    After `helper.weights = np.ones(3)`, these are "weights" and the function that reads it. No name has a dot."""
    function = plain_function(spec.fn)
    capture = _CaptureWithData(as_written(function), spec.data, setup=spec.setup and spec.setup.fn)
    definitions = capture.definitions(capture.expression(spec.code.module, function).uses)
    names = {part.name for part in definitions if part.lacks}
    for value in capture.held_by(definitions):
        if HIDDEN in value.text:
            names |= {value.owner, value.name}
    for part in definitions:  # each comes after what it uses
        may_be_alias = part.kind in ("import", "constant")
        if may_be_alias and any(name in names for _, name in part.uses):
            names.add(part.name)
    return {name.rpartition(".")[2] for name in names}
