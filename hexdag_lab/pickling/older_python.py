"""Opens results that an older Python has pickled together with the user's classes.

Their attributes are plain data. Their methods are bytecode that would crash this Python, so each raises an error
instead. If the process has defined the class again, that one is used, and nothing of this shows. A node has only the
classes that its own code names, so its error has other advice.
"""

import dataclasses
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dis import opmap
from itertools import batched, dropwhile
from types import CodeType
from typing import Any, NoReturn

from cloudpickle import cloudpickle as inner

#: What may come before the first RESUME of a function.
_PREFIXES = {opmap[name] for name in ("COPY_FREE_VARS", "EXTENDED_ARG", "MAKE_CELL", "POP_TOP", "RETURN_GENERATOR")}
_fix = ContextVar("hexdag_lab_fix_for_old_code", default="define its class again, and then read the result again")


@contextmanager
def advising(fix: str) -> Iterator[None]:
    """Old methods that are read while this is active name this fix when they are called."""
    token = _fix.set(fix)
    try:
        yield
    finally:
        _fix.reset(token)


def _is_of_this_python(bytecode: bytes) -> bool:
    """A pickle does not name its Python. But older ones have another number for RESUME, or no cache after it."""
    opcodes = dropwhile(_PREFIXES.__contains__, bytecode[::2])
    return next(batched(opcodes, 2, strict=False), ()) == (opmap["RESUME"], opmap["CACHE"])


def _cannot_run(*arguments: object, **keywords: object) -> NoReturn:
    # It gets the globals of the function that it replaces, so it can only use builtins and constants.
    raise RuntimeError("_make_code replaces this text")


def _make_code(*parts: Any) -> CodeType:
    """Like `CodeType`, but bytecode of an older Python is replaced."""
    bytecode, name, free_variables = parts[6], parts[11], parts[16]
    if _is_of_this_python(bytecode):
        return CodeType(*parts)
    template = _cannot_run.__code__
    message = f"an older Python has stored this code; {_fix.get()}"
    constants = tuple(message if isinstance(value, str) else value for value in template.co_consts)
    return template.replace(co_name=name, co_freevars=free_variables, co_consts=constants)


def _builtin_type(name: str) -> Any:
    return _make_code if name == "CodeType" else inner._builtin_type(name)


def _class_of(marker: object) -> type:
    """Return a stand-in for the class of a marker that is now a `sentinel`."""
    return type("Marker", (), {"__new__": lambda cls: marker})


#: By the module and the name that a pickle has.
REPLACEMENTS: dict[tuple[str, str], Any] = {
    (inner.__name__, "_builtin_type"): _builtin_type,
    ("dataclasses", "_MISSING_TYPE"): _class_of(dataclasses.MISSING),
    ("dataclasses", "_KW_ONLY_TYPE"): _class_of(dataclasses.KW_ONLY),
    ("dataclasses", "_HAS_DEFAULT_FACTORY_CLASS"): _class_of(vars(dataclasses)["_HAS_DEFAULT_FACTORY"]),
}
