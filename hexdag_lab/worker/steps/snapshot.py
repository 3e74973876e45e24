"""`ArgumentSnapshot`: keeps the arguments of an action as they were announced.

While a call waits for the lab, other items go on, and may fill in the dict that it was given.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from copy import deepcopy
from typing import Any

from .arguments import Undescribable, describe

_MISSING = object()


class ArgumentSnapshot:
    """Copies those of some arguments that can change. `shown` has them all as they were described."""

    def __init__(self, arguments: Mapping[str, Any], shown: Mapping[str, Any]) -> None:
        self._shown = dict(shown)
        self._live = {name: value for name, value in arguments.items() if not isinstance(value, str | int | float)}
        self._copies: dict[str, Any] = {}
        self._lent: dict[str, Any] = {}
        for name, value in self._live.items():
            with suppress(Exception):  # copying runs the code of any class
                describe(value)  # a connection must not be copied
                self._copies[name] = deepcopy(value)
                if name not in shown:  # MCP's `call_tool` has all that is shown in one dict
                    self._shown[name] = describe(value)

    def _is_as_shown(self, name: str, value: Any) -> bool:
        try:
            return name not in self._shown or describe(value, is_strict=False) == self._shown[name]
        except Undescribable:  # only its class was shown
            return True
        except RuntimeError:  # another thread is changing its size
            return False

    def changed(self) -> list[str]:
        """Return the names of the arguments that are no longer as they were shown."""
        return [name for name, value in self._live.items() if not self._is_as_shown(name, value)]

    def can_restore(self, name: str) -> bool:
        return name in self._copies and self._is_as_shown(name, self._copies[name])

    def lend(self, names: list[str]) -> dict[str, Any]:
        """Return copies of some arguments as they were shown."""
        self._lent = {name: deepcopy(self._copies[name]) for name in names}
        return self._lent

    def hand_back(self) -> None:
        """Do to the caller's objects what the tool has done to their copies, such as appending to a log."""
        for name, copy in self._lent.items():
            _merge(self._copies[name], copy, self._live[name])


def _merge(before: Any, after: Any, live: Any) -> Any:
    """Apply the change from `before` to `after` to `live`, in place if possible, and return the result."""
    if describe(before, is_strict=False) == describe(after, is_strict=False):
        return live
    if not type(before) is type(after) is type(live):
        return after
    if isinstance(live, list):
        live.extend(after[len(before) :])
    elif isinstance(live, set):
        live.update(after - before)
    elif isinstance(live, dict):
        for key, value in after.items():
            merged = _merge(before.get(key, _MISSING), value, live.get(key, _MISSING))
            if merged is not _MISSING:
                live[key] = merged
    elif type(live) in (int, float) and live != before:  # a counter
        return live + after - before
    elif isinstance(describe(live, is_strict=False), dict) and hasattr(live, "__dict__"):
        _merge(vars(before), vars(after), vars(live))
    else:
        return after
    return live
