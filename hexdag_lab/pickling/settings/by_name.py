"""`ByName`: decides for one pickle which objects are a library's globals, and names them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

import cloudpickle

from hexdag_lab.core.runs.settings import SettingPlace

from .assignments import Assignments
from .library_globals import home_of, imported, is_library, is_rebound
from .origins import NameOrigins
from .values import CONTAINERS, SCALARS, value_at

_NO_STATE = (*SCALARS, tuple, frozenset, type, ModuleType, FunctionType, BuiltinFunctionType, MethodType)


class _Reference:
    def __init__(self, place: SettingPlace) -> None:
        self._place = place

    def __reduce__(self) -> tuple[Any, ...]:
        return imported, tuple(self._place)


def _can_be_copied(value: Any) -> bool:
    try:
        cloudpickle.dumps(value)
    except Exception:  # pickles run users' code
        return False
    return True


class ByName:
    """`own_modules` is called only if the pickle has such an object."""

    def __init__(self, own_modules: Callable[[], Mapping[str, ModuleType]]) -> None:
        self._own_modules = own_modules
        self._origins = NameOrigins({})
        self.ids: set[int] = set()  #: of the objects that were named so far

    @cached_property
    def _assignments(self) -> Assignments:
        return Assignments(self._own_modules())

    def assigned(self) -> list[SettingPlace]:
        """Return the places that the program has assigned."""
        return [place for place, how in self._assignments.places.items() if how.has_run]

    def reduced(self, value: Any) -> tuple[Any, ...] | None:
        """Return how to pickle a library's global; None for any other value."""
        place = home_of(value)
        if place is None or issubclass(type(value), _NO_STATE) or self._is_users(value):
            return None
        self.ids.add(id(value))
        return imported, tuple(place)

    def among(self, variables: Mapping[str, Any], names: dict[str, Any]) -> dict[str, Any]:
        """Return stand-ins for those globals of a function that were imported from a library.

        The class of a dict or a namespace does not tell whose it is, but the import in the text of `names` does."""
        references = {}
        for name, value in variables.items():
            place = None if issubclass(type(value), _NO_STATE) else self._origins.of(name, names)
            if place is None or len(place.path) != 1 or not is_library(place.module):
                continue
            if is_rebound(place.module, place.name) or self._is_users(value):
                continue
            # A copy of data that is only read is as good, and has the program's changes on any worker.
            if type(value) not in CONTAINERS or self._is_written(place):
                references[name] = _Reference(place)
                self.ids.add(id(value))
        return references

    def _is_users(self, value: Any) -> bool:
        """Whether the program has put this object there, as in `litellm.cache = Cache()`, or filled it by calls.

        Only a copy has the effect of those calls. The run warns that the library's own object lacks it."""
        is_filled = is_written = False
        for place, how in self._assignments.places.items():
            if how.has_run and not how.in_place and value_at(place) is value:
                return True
            if value_at(place._replace(path=place.path[:-1])) is value:
                is_filled |= how.is_call and how.has_run
                is_written |= how.by_function or how.by_setup
        return is_filled and not is_written and _can_be_copied(value)

    def _is_written(self, container: SettingPlace) -> bool:
        places = self._assignments.places.items()
        return any(how.by_function and SettingPlace(place.module, place.path[:1]) == container for place, how in places)
