"""Collects the files of the user's own modules that some code imports, so that they can be sent with it."""

from __future__ import annotations

import dis
import json
import sys
import zlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from importlib.util import decode_source, resolve_name
from types import CodeType
from typing import NamedTuple

from hexdag_lab.core.dag.code.own_code import THIS, is_library_file
from hexdag_lab.core.dag.code.packages import file_of, place_of, spec_of_module
from hexdag_lab.core.dag.code.references import codes_in
from hexdag_lab.core.runs.settings import SettingPlace

from .settings.module_state import state_of

NEVER_OWN = frozenset({"__main__", THIS, *sys.stdlib_module_names})
_IMPORT = dis.opmap["IMPORT_NAME"]


class ModuleFile(NamedTuple):
    """A module's text, its path on the user's machine, and its folders if it is a package.

    `state` has its plain variables: see `module_state`."""

    text: str
    path: str
    folders: list[str] | None
    state: str = ""


def imports_in(code: CodeType, package: str) -> Iterator[str]:
    """The modules that the import statements of some code may load. `package` is the base of relative ones."""
    for inner in codes_in(code):
        if _IMPORT not in inner.co_code[::2]:
            continue
        steps = [step for step in dis.get_instructions(inner) if step.opcode != dis.EXTENDED_ARG]
        for level, members, step in zip(steps, steps[1:], steps[2:], strict=False):
            if step.opcode == _IMPORT:
                with suppress(ImportError):  # a relative import that leads nowhere
                    name = resolve_name("." * level.argval + step.argval, package)
                    yield from (name, *(f"{name}.{member}" for member in members.argval or ()))


def collect(names: Iterable[str], known: Mapping[str, ModuleFile]) -> dict[str, ModuleFile]:
    """The own modules among `names`, with their packages and all that they import. `known` files come before the disk.

    A package is left out if one of these modules has no Python text, because workers need all of it installed."""
    found: dict[str, ModuleFile] = {}
    todo, seen, compiled = [*names], set[str](), set[str]()
    while todo:
        name = todo.pop()
        top, parent = name.partition(".")[0], name.rpartition(".")[0]
        if name in seen or top in NEVER_OWN or not top:
            continue
        if parent and parent not in seen:
            todo += [name, parent]
            continue
        seen.add(name)
        try:
            file = known.get(name) or (_read(name) if not parent or parent in found else None)
        except SyntaxError, ValueError:
            compiled.add(top)
            continue
        if file is not None:
            found[name] = file
            todo += imported_by(file.text, parent if file.folders is None else name)
    return {name: file for name, file in sorted(found.items()) if name.partition(".")[0] not in compiled}


def with_state(
    files: Mapping[str, ModuleFile], assigned: Callable[[], Collection[SettingPlace]]
) -> dict[str, ModuleFile]:
    """Add the state of those modules that are imported. `assigned` returns the places that the program assigns."""
    return {name: file._replace(state=file.state or state_of(name, assigned)) for name, file in files.items()}


def _read(name: str) -> ModuleFile | None:
    """The file of an own module; None for any other name. Raises `ValueError` if it has no Python text."""
    spec = spec_of_module(name)
    if spec is None or is_library_file(place_of(spec)):
        return None
    folders = None if spec.submodule_search_locations is None else list(spec.submodule_search_locations)
    if spec.origin is None:
        return ModuleFile("", "", folders) if folders and not any(map(is_library_file, folders)) else None
    data = file_of(spec) if spec.origin.endswith(".py") else None
    if data is None:
        raise ValueError(name)
    return ModuleFile(decode_source(data), spec.origin, folders)


@lru_cache(maxsize=8192)  # a package that does not fit is compiled again each time
def imported_by(text: str, package: str) -> tuple[str, ...]:
    """The modules that a text may import."""
    try:
        return tuple(imports_in(compile(text, "<module>", "exec", dont_inherit=True), package))
    except SyntaxError, ValueError:  # it is reported when the module is imported
        return ()


def dumps(files: Mapping[str, ModuleFile]) -> bytes:
    """Files as bytes; empty if there are none."""
    rows = {name: file if file.state else file[:-1] for name, file in files.items()}
    return zlib.compress(json.dumps(rows).encode()) if files else b""


def loads(data: bytes) -> dict[str, ModuleFile]:
    """The inverse of `dumps`."""
    return {name: ModuleFile(*file) for name, file in json.loads(zlib.decompress(data)).items()} if data else {}
