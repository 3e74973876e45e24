"""`ByName`: decides for one pickle which objects are a library's globals, and names them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

from ...core.runs.settings import Place
from .assignments import Assignments, Origins, value_at
from .library_globals import home_of, imported, is_library, is_rebound
from .values import CONTAINERS, SCALARS

_NO_STATE = (*SCALARS, tuple, frozenset, type, ModuleType, FunctionType, BuiltinFunctionType, MethodType)


class _Reference:
    def __init__(self, place: Place) -> None:
        self._place = place

    def __reduce__(self) -> tuple[Any, ...]:
        return imported, tuple(self._place)


class ByName:
    """`own_modules` is called only if the pickle has such an object."""

    def __init__(self, own_modules: Callable[[], Mapping[str, ModuleType]]) -> None:
        self._own_modules = own_modules
        self._origins = Origins({})

    @cached_property
    def _assignments(self) -> Assignments:
        return Assignments(self._own_modules())

    def assigned(self) -> list[Place]:
        """Return the places that the program has assigned."""
        return [place for place, how in self._assignments.places.items() if how.has_run]

    def reduced(self, value: Any) -> tuple[Any, ...] | None:
        """Return how to pickle a library's global; None for any other value."""
        place = home_of(value)
        if place is None or issubclass(type(value), _NO_STATE) or self._is_users(value):
            return None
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
        return references

    def _is_users(self, value: Any) -> bool:
        """Whether the program has put this object there, as in `litellm.cache = Cache()`."""
        places = self._assignments.places.items()
        return any(how.has_run and not how.in_place and value_at(place) is value for place, how in places)

    def _is_written(self, container: Place) -> bool:
        places = self._assignments.places.items()
        return any(how.by_function and Place(place.module, place.path[:1]) == container for place, how in places)
