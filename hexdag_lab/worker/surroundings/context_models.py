"""Notices a model or a client in a context variable, where `with SomeModel(…):` puts it. Nodes do not get it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from contextvars import copy_context

from hexdag_lab.core.dag.code.identity.clients.unpicklable import is_instance
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.pickling.global_objects import ObjectPart, parts_of

MAX_PARTS = 500  #: of one variable
MAX_DEPTH = 2  #: as in `overrides["lm"].model`
_OF_A_MODEL = re.compile(r"_*(model(_name)?|base_url|api_base)|model_id", re.IGNORECASE)


def context_notices() -> Iterator[RunNotice]:
    """Yield a notice for each such variable of the caller."""
    for variable, value in copy_context().items():
        if variable.name.startswith(THIS):
            continue
        with suppress(RuntimeError):  # another thread changes the value at this moment
            parts = parts_of(ObjectPart("", variable.name, value), _is_entered, MAX_PARTS)
            if model := next(filter(_names_model_or_server, parts), None):
                yield _notice(variable.name, model)


def _is_entered(part: ObjectPart) -> bool:
    """Whether to look inside `part`: not too deep, nor in a web app's request, which has a `base_url` too."""
    return part.depth < MAX_DEPTH and not type(part.value).__name__.endswith("Request")


def _names_model_or_server(part: ObjectPart) -> bool:
    """Plain data, such as a kernel's current message, may have any keys."""
    is_setting = part.holder is None or is_instance(part.holder.value)
    return is_setting and type(part.value).__name__ in ("str", "URL") and bool(_OF_A_MODEL.fullmatch(part.name))


def _notice(variable: str, part: ObjectPart) -> RunNotice:
    held = "value" if part.holder is None else type(part.holder.value).__name__
    text = f"nodes do not get the {held} in the context variable {variable!r}"
    risk = "their calls may go to the default model and server"
    fix = "move the `with` block or the call that sets it into the node's function"
    return RunNotice(f"context variable {variable}", f"{text}, so {risk}; {fix}")
