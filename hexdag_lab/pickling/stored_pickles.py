"""Reads pickles that an earlier release may have stored, and that name our modules as they were called then."""

from __future__ import annotations

import io
import pickle
from collections.abc import Iterable
from importlib import import_module
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.stored_names import present_member, present_module

from .lazy_types import set_function_state
from .older_python import REPLACEMENTS

_MODULE_LOADER = ("cloudpickle.cloudpickle", "subimport")  #: the function by which a pickle names a whole module
_FUNCTION_FILLER = ("cloudpickle.cloudpickle", "_function_setstate")


class StoredUnpickler(pickle.Unpickler):
    """Finds classes, functions and modules under their present names. Every reader of stored pickles builds on it."""

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) == _MODULE_LOADER:
            return import_stored
        if (module, name) == _FUNCTION_FILLER:
            return set_function_state
        if (module, name) in REPLACEMENTS:
            return REPLACEMENTS[module, name]
        return super().find_class(*present_member(module, name))


def load_stored(data: bytes, buffers: Iterable[Any] = ()) -> Any:
    """`pickle.loads` for bytes that come from a store."""
    return StoredUnpickler(io.BytesIO(data), buffers=buffers).load()


def import_stored(module: str) -> ModuleType:
    """Import a module that a pickle names."""
    return import_module(present_module(module))
