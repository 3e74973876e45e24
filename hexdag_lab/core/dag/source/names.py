"""Connects proposed text with the owner's names: which of them it needs, and whether it leaves them alone."""

from __future__ import annotations

import ast
import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from difflib import get_close_matches

from ...base.errors import SchemaError
from ..changeset import Changeset
from ..code.module_text import find_module
from ..code_text import full_source, is_text
from ..dag import Dag
from .definitions import Definition, GlobalName, needed
from .pieces import identity_of
from .proposed import bindings, names_in, packages_in


def resolved(
    node: str,
    source: str,
    module: str,
    known: Mapping[GlobalName, Definition],
    loaded: Container[str],
    nodes: Container[str],
) -> tuple[tuple[Definition, ...], tuple[Definition, ...]]:
    """Return the definitions that a text needs, and those of them that have to be run before it.

    Args:
        node: The node that gets the text.
        source: The text.
        module: The module whose names it can use.
        known: The owner's definitions.
        loaded: The names that come with the code that it replaces.
        nodes: The nodes of the graph.

    Raises:
        SchemaError: If it uses a name that is not defined, or that cannot be given to it.
    """
    names, tree = names_in(source), ast.parse(source)
    called = {part.func.id for part in ast.walk(tree) if isinstance(part, ast.Call) and isinstance(part.func, ast.Name)}
    for name in sorted(names.required):
        if name not in loaded and name in nodes and name not in called:
            raise SchemaError(f"{node}: {name} is a node; add a parameter named {name} to get its result")
        if name not in loaded and (module, name) not in known:
            close = get_close_matches(name, [key for where, key in known if where == module], 1)
            fix = f"did you mean {close[0]}?" if close else "import or define it in the text"
            raise SchemaError(f"{node}: the name {name} is not defined; {fix}")
    places = [(module, name) for name in sorted(names.used | names.mentioned)]
    places += [
        place for place in known if place[0] == module and "." in place[1] and place[1].split(".")[0] in names.used
    ]
    places += sorted(set(_members(node, tree, module, known, names.used)))
    to_run = {place: part for place, part in known.items() if place[0] != module or place[1] not in loaded}
    prelude = [part for part in needed(places, to_run) if part.kind != "module"]
    for part in prelude:
        if part.lacks:
            raise SchemaError(
                f"{node}: the text needs {part.name}, which cannot be given to it ({part.lacks}); proposed code "
                "can use the owner's functions, imports and plain constants, and gets data through its parameters"
            )
    lacks = "its text, which an earlier release did not store"
    untold = [name for name in sorted(names.required) if (module, name) not in known]
    stubs = [Definition(module, name, "data", f"{name} = ...  # as before", lacks=lacks) for name in untold]
    return (*stubs, *needed(places, known)), tuple(prelude)


def _members(
    node: str, tree: ast.AST, module: str, known: Mapping[GlobalName, Definition], used: Container[str]
) -> Iterator[GlobalName]:
    """What a text uses of the owner's other modules, as in `helpers.clean`."""
    for part in ast.walk(tree):
        root, *path = ast.unparse(part).split(".") if isinstance(part, ast.Attribute) else ("",)
        found = known.get((module, root)) if root in used else None
        for name in path:
            if found is None or found.origin is None or found.origin[1] or not name.isidentifier():
                break
            if (place := (found.origin[0], name)) not in known:
                raise SchemaError(f"{node}: the name {'.'.join(place)} is not defined; import or define it in the text")
            yield place
            found = known[place]


def check_bindings(node: str, source: str, hers: Mapping[str, Definition], functions: Container[str]) -> None:
    """Raise `SchemaError` if a text gives one of the owner's names another meaning, except for `functions`."""
    rebound = [name for name, text in bindings(source).items() if name in hers and not _is_same(text, hers[name])]
    for name in (*rebound, *sorted(names_in(source).assigned & hers.keys())):
        if name not in functions:
            raise SchemaError(
                f"{node}: the text gives {name} another meaning, but it is a name of the owner's; use {name} as it is, "
                "or choose another name"
            )


def new_packages(dag: Dag, change: Changeset) -> set[str]:
    """Return the packages that the texts of a change import, and that workers are not known to have."""
    new = [full_source(one.new) for one in change.nodes.values() if one.new is not None and is_text(one.new)]
    wanted = {name for source in filter(None, new) for name in _packages(source.definitions)}
    wanted -= sys.stdlib_module_names
    for source in {id(spec.source): spec.source for spec in dag.nodes.values() if spec.source and wanted}.values():
        wanted -= _packages(part for part in source.definitions if part.kind == "import")
        wanted -= {part.module.partition(".")[0] for part in source.definitions}
    return {name for name in wanted if (found := find_module(name, "")) is None or found.text is None}


def _packages(parts: Iterable[Definition]) -> set[str]:
    return {name for part in parts if part.origin is None for name in packages_in(ast.parse(part.text))}


def _is_same(statement: str, hers: Definition) -> bool:
    """Whether a statement repeats a definition. A package may offer one thing in several of its modules."""
    try:
        mine, other = ast.parse(statement).body[0], ast.parse(hers.text).body[0]
    except (SyntaxError, IndexError):
        return False
    if isinstance(mine, ast.Import | ast.ImportFrom) and isinstance(other, ast.Import | ast.ImportFrom):
        return _imported(mine) == _imported(other)
    return identity_of(mine, hers.name) == identity_of(other, hers.name)


def _imported(statement: ast.Import | ast.ImportFrom) -> tuple[str, str]:
    path = f"{getattr(statement, 'module', None) or ''}.{statement.names[0].name}".strip(".").split(".")
    return path[0], path[-1]
