"""Explains the error of an item that has taken a dict by key for its own value.

In `settle(match, extract)` with `each="match"`, only `match` is the item's own. `extract` is a dict by key.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from traceback import walk_tb
from typing import Any

from hexdag_lab.core.base.errors import SchemaError

from .outcomes import MapItem

_ABOUT_A_DICT = re.compile(r"\bdict\b|valid dictionary|'slice'|values to unpack")


def advice_on_whole_dicts(
    error: BaseException, fn: Callable[..., Any], arguments: Mapping[str, Any], item: MapItem, *, is_map: bool
) -> str:
    """Return the lines that take the item's own values; empty unless the error is about such a dict."""
    names = []
    with suppress(Exception):  # looking at a value runs the code of any class
        name_of_fn = getattr(fn, "__name__", "")
        frames = [frame for frame, _ in walk_tb(error.__traceback__) if frame.f_code.co_name == name_of_fn]
        at_error = frames[0].f_locals if frames else arguments
        for name, given in arguments.items():
            if type(given) is not dict or given is item.value or item.key not in given:
                continue
            own_value = given[item.key]
            if at_error.get(name) is given and _fails_on(error, item.key, own_value):
                names.append(name)
    if not names:
        return ""
    what = f"{names[0]} is a dict by key" if len(names) == 1 else f"{' and '.join(names)} are dicts by key"
    if not is_map:
        return f'{what}. To get the value of one case, write: @hx.node(each="{names[0]}")'
    lines = "; ".join(f"{name} = {name}[hx.context().item]" for name in names)
    start = "begin" if frames else "leave out in_model=, which is checked first, and begin"
    return f"{what}. To get the value of {item.key!r}, {start} the function with: {lines}"


def _fails_on(error: BaseException, key: Any, own: Any) -> bool:
    """Return whether the item's `own` value may have worked where the dict has not."""
    text = str(error)
    if isinstance(error, AttributeError):
        if error.obj is None:  # as from `extract.get("invoice").total`
            return isinstance(own, Mapping) and "NoneType" in text
        return type(error.obj) is dict and hasattr(own, error.name or "")
    if isinstance(error, KeyError):
        (missing,) = error.args
        if isinstance(own, Sequence):
            return isinstance(missing, int | slice)
        return missing in own if hasattr(own, "keys") else hasattr(own, str(missing))
    if not isinstance(error, TypeError | ValueError | SchemaError):
        return False
    if "Field required" in text or f"keyword argument {key!r}" in text:  # as from `Invoice(**extract)`
        return True
    if isinstance(own, Mapping):
        return "NoneType" in text  # as from `extract.get("total")`
    return _ABOUT_A_DICT.search(text) is not None
