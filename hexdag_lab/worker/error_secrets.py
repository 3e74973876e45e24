"""Finds the secrets that an error may quote without naming them, in the environment and the user's variables."""

from __future__ import annotations

import os
import traceback
from collections.abc import Iterator, Mapping
from itertools import islice
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.secrets import named_secrets, secrets_among
from hexdag_lab.core.dag.code.own_code import is_library_file

from . import model_settings

MAX_DEPTH = 3  #: levels of dicts and modules below a variable, as in `config["db"]["password"]`
MAX_ITEMS = 500  #: of one namespace or dict; a larger one holds data


def secrets_near(error: BaseException) -> list[str]:
    """Return the secrets in the environment, and in the variables of the user's code that an error has passed."""
    found = secrets_among(dict(os.environ))
    found += model_settings.secrets()
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    own = [frame for frame in frames if not is_library_file(frame.f_code.co_filename)]
    namespaces = {id(frame.f_globals): frame.f_globals for frame in own}
    # Of a deep recursion, the first and the last frame have all that the others have.
    for names in (*namespaces.values(), *(frame.f_locals for frame in (*own[:10], *own[-10:]))):
        found += _secrets_in(dict(names), MAX_DEPTH)
    return found


def _secrets_in(names: Mapping[Any, Any], depth: int) -> Iterator[str]:
    for name, value in list(islice(names.items(), MAX_ITEMS)):
        if type(name) is not str or name.startswith("__"):
            continue
        if type(value) is str:
            yield from named_secrets({name: value})
        elif depth and type(value) in (dict, frozendict) and len(value) <= MAX_ITEMS:
            yield from _secrets_in(value, depth - 1)
        elif depth and _is_own_module(value):
            yield from _secrets_in(vars(value), depth - 1)


def _is_own_module(value: Any) -> bool:
    if type(value) is not ModuleType:
        return False
    file = vars(value).get("__file__")
    return isinstance(file, str) and not is_library_file(file)
