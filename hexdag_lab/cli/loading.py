"""Loads FILE.py:NAME, a value from a Python file of the user."""

from __future__ import annotations

import importlib.util
import sys
import traceback
from pathlib import Path
from types import ModuleType

from hexdag_lab.core.base.errors import HexdagError


def load[T](target: str, kind: type[T], default: str) -> T:
    """Run a file and return the value of type `kind` that `target` names; `default` is used if it has no name."""
    return load_with_module(target, kind, default)[0]


def load_with_module[T](target: str, kind: type[T], default: str) -> tuple[T, ModuleType]:
    """Return the value of `load`, and the module that has it."""
    file, _, name = target.partition(":")
    path = Path(file).resolve()
    how = f"write FILE.py:NAME, where NAME is a {kind.__name__} in it"
    if not path.is_file():
        raise ValueError(f"there is no file {file!r}; {how}")
    module_name = path.stem if path.stem not in sys.modules else f"{path.stem}_file"
    spec = importlib.util.spec_from_file_location(module_name, path)
    if spec is None or spec.loader is None:
        raise ValueError(f"{file!r} is not a Python file; {how}")
    module = sys.modules[module_name] = importlib.util.module_from_spec(spec)
    sys.path.insert(0, str(path.parent))
    try:
        spec.loader.exec_module(module)
    except Exception as error:  # the user's file may raise anything
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(path)]
        if isinstance(error, SyntaxError | ValueError) and not lines:
            _check_encoding(file, path)  # of UTF-16, Python says only that it has null bytes
        where = f"{file}, line {lines[-1]}" if lines else file
        raise ValueError(f"{where}: {type(error).__name__}: {error}") from error
    found = getattr(module, name or default, None)
    if not isinstance(found, kind):
        names = ", ".join(sorted(key for key, value in vars(module).items() if isinstance(value, kind)))
        raise HexdagError(f"{file} has no {kind.__name__} named {name or default!r}; it has {names or 'none'}")
    return found, module


def _check_encoding(file: str, path: Path) -> None:
    try:
        importlib.util.decode_source(path.read_bytes())
    except (SyntaxError, UnicodeError) as error:
        problem = f"{file} is neither UTF-8 nor in an encoding that it declares, so Python cannot run it"
        raise ValueError(f"{problem}; save it as UTF-8") from error
