"""`FrozenNames`: the variables of the cells as one pickle, so that they cross a cut with their aliases."""

from __future__ import annotations

import io
import pickle
import sys
from collections.abc import Collection, Iterable
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple, cast

import cloudpickle
import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.serialization.memory import copied, intern_buffer

from .generators import GeneratorStates, restore_generators
from .running import Names, enter

MAX_TEXT_LENGTH = 200  #: characters of a setting
MAX_ITEMS = 30  #: of a list or dict that counts as a setting, and not as data
MAX_COLUMNS = 80  #: that a description names


class PickledValue(NamedTuple):
    """A pickle, and the bytes of its arrays."""

    data: bytes
    buffers: list[NDArray[np.uint8]]

    @classmethod
    def of(cls, value: Any) -> PickledValue:
        """Pickle a copy of a value."""
        return cls(*_pickled({}, value))

    @property
    def size(self) -> int:
        """Its size in bytes."""
        return len(self.data) + sum(map(len, self.buffers))

    def view(self) -> Any:
        """Return the value without copying its arrays, which must not be changed."""
        return load_stored(self.data, buffers=self.buffers)[1]

    def load(self) -> Any:
        """Return a new copy of the value. In an attempt, its large arrays are mapped."""
        return load_stored(self.data, buffers=map(copied, self.buffers))[1]


class _WritablePickler(cloudpickle.Pickler):  # type: ignore[misc]
    def reducer_override(self, value: Any) -> Any:
        if type(value) is np.ndarray and not value.flags.writeable:  # labels are hidden in place
            return value.copy(order="K").__reduce_ex__(5)
        return super().reducer_override(value)


class FrozenNames(NamedTuple):
    """A namespace with the states of the random generators and scikit-learn's settings.

    Attributes:
        data: The pickle.
        buffers: The bytes of its arrays.
        left_out: Why each value that cannot be pickled is missing.
    """

    data: bytes
    buffers: list[NDArray[np.uint8]]
    generators: GeneratorStates
    settings: dict[str, Any]
    left_out: dict[str, str]

    @property
    def size(self) -> int:
        """Its size in bytes."""
        return PickledValue(self.data, self.buffers).size

    def thawed(self, *, copy: bool = True) -> Names:
        """Return the namespace, and continue where it was frozen. Without `copy`, this works only once."""
        buffers = [copied(buffer) if copy or not buffer.flags.writeable else buffer for buffer in self.buffers]
        # The user's functions refer to `names` as their globals, so the values are put into that very dict.
        names, values = load_stored(self.data, buffers=buffers)
        names.update(values)
        enter(names)
        sys.modules["sklearn"].set_config(**self.settings)
        restore_generators(self.generators)
        return cast(Names, names)


def freeze_namespace(names: Names, wanted: Collection[str], generators: GeneratorStates) -> FrozenNames:
    """Freeze the `wanted` names, those that their functions read, and those that hold no data."""
    values = {name: names[name] for name in sorted({*wanted, *without_data(names, wanted)} & names.keys())}
    left_out = {}
    try:
        data, buffers = _pickled(names, values)
    except Exception:  # the owner's objects
        left_out = {name: why for name, value in values.items() if (why := _unpicklable(names, value))}
        data, buffers = _pickled(names, {name: values[name] for name in values.keys() - left_out})
    return FrozenNames(data, buffers, generators, sys.modules["sklearn"].get_config(), left_out)


def _pickled(names: Names, values: Any) -> tuple[bytes, list[NDArray[np.uint8]]]:
    file, buffers, new_globals = io.BytesIO(), list[pickle.PickleBuffer](), dict[str, Any]()
    pickler = _WritablePickler(file, protocol=5, buffer_callback=buffers.append)
    pickler.globals_ref[id(names)] = new_globals  # so that the cells' functions see the new namespace
    pickler.dump((new_globals, values))
    return file.getvalue(), [intern_buffer(buffer.raw()) for buffer in buffers]


def _unpicklable(names: Names, value: Any) -> str:
    try:
        _pickled(names, value)
    except Exception as error:  # the owner's object
        return str(error)
    return ""


def without_data(names: Names, given: Collection[str] = ()) -> set[str]:
    """Return the names of imports, of settings, and of functions and classes that read only those and the `given`."""
    plain = {name for name, value in names.items() if is_import(value) or _is_setting(name, value)}
    plain -= {"__builtins__", "__doc__"}
    helpers = {name for name, value in names.items() if is_helper(value, names)}
    return plain | {name for name in helpers if reached([name], names) <= {*plain, *helpers, *given}}


def is_import(value: Any) -> bool:
    """Return whether a value is an installed module, or one of its functions or classes."""
    if isinstance(value, type | FunctionType | BuiltinFunctionType) or type(value).__module__ == "__future__":
        value = sys.modules.get(value.__module__ or "")
    if not isinstance(value, ModuleType) or value.__name__ == "__main__":
        return False
    return value.__name__ in sys.builtin_module_names or is_library_file(getattr(value, "__file__", None) or "")


def _is_setting(name: str, value: Any, depth: int = 3) -> bool:
    if type(value) in (list, tuple, dict):
        items = value.values() if isinstance(value, dict) else value
        is_small = depth > 0 and len(value) <= MAX_ITEMS and masked(name, value) is value
        return is_small and all(_is_setting(name, item, depth - 1) for item in items)
    if isinstance(value, str):
        return len(value) <= MAX_TEXT_LENGTH and masked(name, value) is value
    return value is None or isinstance(value, int | float)


def reached(read: Iterable[str], names: Names) -> set[str]:
    """Return those of some names that exist, and the names that their functions and classes read."""
    seen, todo = set[str](), list(read)
    while todo:
        name = todo.pop()
        if name in names and name not in seen:
            seen.add(name)
            todo += [used for function in _own_functions(names[name], names) for used in _globals_of(function.__code__)]
    return seen


def is_helper(value: Any, names: Names) -> bool:
    """Return whether a value is a function or a class that the cells define."""
    return bool(_own_functions(value, names))


def _own_functions(value: Any, names: Names) -> list[FunctionType]:
    members = vars(value).values() if isinstance(value, type) else [value]
    return [member for member in members if isinstance(member, FunctionType) and member.__globals__ is names]


def _globals_of(code: CodeType) -> Iterable[str]:
    used: Iterable[str] = cloudpickle.cloudpickle._extract_code_globals(code)  # as the pickle will have them
    return used


def describe(value: Any) -> str:
    """Return the type of a value, with its shape and its columns, but none of its content."""
    kind, shape = type(value).__name__, getattr(value, "shape", None)
    if not isinstance(shape, tuple):
        return f"{kind} of {len(value):,}" if isinstance(value, list | tuple | dict | set) else kind
    text = f"{kind} {tuple(shape)}"
    if hasattr(value, "columns") and hasattr(value, "dtypes"):
        columns = [f"{column} {dtype}" for column, dtype in zip(value.columns, value.dtypes, strict=False)]
        text += f": {', '.join(columns[:MAX_COLUMNS])}{', …' * (len(columns) > MAX_COLUMNS)}"
    else:
        text += f" {getattr(value, 'dtype', '')}"
    return text + ("; has missing values" if _has_missing_values(value) else "")


def _has_missing_values(value: Any) -> bool:
    if hasattr(value, "isna"):
        return bool(np.asarray(value.isna()).any())
    return isinstance(value, np.ndarray) and value.dtype.kind == "f" and bool(np.isnan(value).any())
