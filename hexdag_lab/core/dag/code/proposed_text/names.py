"""Connects proposed text with the owner's names: which of them it needs, and whether it leaves them alone."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from difflib import get_close_matches

from ....base.errors import SchemaError
from ....base.frozen import FrozenDict
from ...changeset import Changeset
from ...dag import Dag
from ..identity.imported_modules import find_module
from ..packages import spec_of_module
from ..source.definitions import Definition, GlobalName, needed
from ..source.pieces import identity_of
from ..source.text_nodes import SOURCE, full_source, is_text
from ..syntax import Function, bindings, names_in, only_in_annotations, packages_in, required_imports
from .reach import NameGraph


def resolved(
    node: str,
    source: str,
    module: str,
    known: Mapping[GlobalName, Definition],
    loaded: Container[str],
    nodes: Container[str],
    *,
    classes: Iterable[GlobalName] = (),
    others: Mapping[str, str] = FrozenDict(),
) -> tuple[tuple[Definition, ...], tuple[Definition, ...]]:
    """Return the definitions that a text needs, and those of them that have to be run before it.

    Args:
        node: The node that gets the text.
        source: The text.
        module: The module whose names it can use.
        known: The owner's definitions.
        loaded: The names that come with the code that it replaces.
        nodes: The nodes of the graph.
        classes: Those of the values of its parameters.
        others: The proposed texts of the other nodes.

    Raises:
        SchemaError: If it uses a name that is not defined, or that cannot be given to it.
    """
    names, tree = names_in(source), ast.parse(source)
    called = {part.func.id for part in ast.walk(tree) if isinstance(part, ast.Call) and isinstance(part.func, ast.Name)}
    required = names.required - _for_type_checkers(source, module, known, loaded)
    for name in sorted(required):
        if name not in loaded and name in nodes and name not in called:
            raise SchemaError(f"{node}: {name} is a node; add a parameter named {name} to get its result")
        if name not in loaded and (module, name) not in known:
            for other in (other for other, text in others.items() if name in bindings(text)):
                raise SchemaError(
                    f"{node}: the name {name} is not defined; the text of {other} has it, but each text has its own "
                    "names, so repeat that definition in this text"
                )
            raise _undefined(node, name, module, known)
    places = [(module, name) for name in sorted(names.used | names.mentioned)]
    places += [place for place in classes if not any(part.lacks for part in needed([place], known))]
    places += [
        place for place in known if place[0] == module and "." in place[1] and place[1].split(".")[0] in names.used
    ]
    imported, aliases = _own_imports(node, tree, module, known)
    origins = {name: part.origin for name in names.used if (part := known.get((module, name))) is not None}
    aliases |= {name: origin[0] for name, origin in origins.items() if origin and not origin[1]}
    places += sorted({*imported, *_members(node, tree, known, aliases)})
    to_run = {place: part for place, part in known.items() if place[0] != module or place[1] not in loaded}
    prelude = [part for part in needed(places, to_run) if part.kind != "module"]
    for part in prelude:
        if part.lacks:
            raise SchemaError(
                f"{node}: the text needs {part.name}, which is not available to it ({part.lacks}); proposed code "
                "can use the owner's functions, imports and plain constants, and gets data through its parameters"
            )
    lacks = "its text, which an earlier release did not store"
    untold = [name for name in sorted(required) if (module, name) not in known]
    stubs = [Definition(module, name, "data", f"{name} = ...  # as before", lacks=lacks) for name in untold]
    return (*stubs, *needed(places, known)), tuple(prelude)


def _for_type_checkers(
    source: str, module: str, known: Mapping[GlobalName, Definition], loaded: Container[str]
) -> set[str]:
    """The undefined names that a text only has in annotations, as the owner's code does: `if TYPE_CHECKING:`.

    Annotations of a text are never evaluated. Other such names would fail once the text is in her file."""
    missing = {name for name in only_in_annotations(source) if name not in loaded and (module, name) not in known}
    code = (part for part in known.values() if part.module == module and part.kind in ("function", "class"))
    hers = (only_in_annotations(part.text) for part in code if any(name in part.text for name in missing))
    return missing & set().union(*hers)


def _undefined(
    node: str, name: str, module: str, known: Mapping[GlobalName, Definition], prefix: str = ""
) -> SchemaError:
    usable = [key for (where, key), part in known.items() if where == module and part.kind != "withheld"]
    close = get_close_matches(name, usable, 1)
    fix = f"did you mean {prefix}{close[0]}?" if close else "import or define it in the text"
    return SchemaError(f"{node}: the name {prefix}{name} is not defined; {fix}")


def _is_module(part: Definition) -> bool:
    return part.origin is not None and not part.origin[1]


def _own_imports(
    node: str, tree: ast.AST, home: str, known: Mapping[GlobalName, Definition]
) -> tuple[list[GlobalName], dict[str, str]]:
    """What a text imports from the owner's modules, and its names for those modules.

    It gets their definitions as they are shown, and not what their files say when it runs."""
    modules, places, aliases = {where for where, name in known if name}, [], dict[str, str]()
    for part in ast.walk(tree):
        if isinstance(part, ast.ImportFrom) and part.module in modules:
            for one in part.names:
                if (part.module, one.name) not in known:
                    raise _undefined(node, one.name, part.module, known, f"{part.module}.")
                places.append((part.module, one.name))
        elif isinstance(part, ast.Import):
            aliases |= {one.asname or one.name: one.name for one in part.names if one.name in modules - {home}}
    return places, {name: module for name, module in aliases.items() if "." not in module}


def _members(
    node: str, tree: ast.AST, known: Mapping[GlobalName, Definition], aliases: Mapping[str, str]
) -> Iterator[GlobalName]:
    """What a text uses of the owner's other modules, as in `helpers.clean`."""
    for part in ast.walk(tree):
        if not isinstance(part, ast.Attribute):
            continue
        root, *path = ast.unparse(part).split(".")
        module = aliases.get(root)
        for name in path:
            if module is None or not name.isidentifier():
                break
            if (module, name) not in known:
                raise _undefined(node, name, module, known, f"{module}.")
            yield module, name
            found = known[module, name]
            module = found.origin[0] if found.origin and _is_module(found) else None


def check_withheld(node: str, source: str, module: str, known: Mapping[GlobalName, Definition]) -> None:
    """Raise `SchemaError` if a text uses a name that its study withholds, or all of a module that has one."""
    if not any(part.kind == "withheld" for part in known.values()):
        return
    words = set(re.findall(r"\w+", source))
    for place in NameGraph(known).of_text(source, module):
        part = known.get(place)
        if part is None or part.kind != "withheld":
            continue
        if part.name in words:
            raise SchemaError(
                f"{node}: the text may not use {part.name}, because that leads to {part.lacks}; get data through the "
                f"parameters of {node}, and write any helper that it needs under a new name"
            )
        raise SchemaError(
            f"{node}: the text may not use the module {part.module} as a whole, because that leads to {part.lacks}; "
            f"name what it needs, as in `from {part.module} import NAME`"
        )


def check_imports(node: str, source: str, known: Mapping[GlobalName, Definition], *, by_owner: bool) -> None:
    """Raise `SchemaError` for an import that is known to fail, or that would run code which no diff shows."""
    shown = {where for (where, name), part in known.items() if name and part.kind != "withheld"}
    tree = ast.parse(source)
    required = set(required_imports(tree))
    for part in (part for part in ast.walk(tree) if isinstance(part, ast.Import | ast.ImportFrom)):
        for one in part.names:
            module = part.module or "" if isinstance(part, ast.ImportFrom) else one.name
            found = find_module(module, "")
            pinned = module in shown and (isinstance(part, ast.ImportFrom) or "." not in module)
            if found is not None and found.text is not None and not (pinned or by_owner):
                fix = f"write `from {module} import NAME`" if module in shown else "copy what it needs into the text"
                raise SchemaError(
                    f"{node}: the text imports the project's module {module}, whose code no diff shows; {fix}"
                )
            loaded = sys.modules.get(module) if isinstance(part, ast.ImportFrom) and part in required else None
            loaded = None if module in shown else loaded
            if (
                loaded
                and one.name != "*"
                and not (_may_have(loaded, one.name) or spec_of_module(f"{module}.{one.name}"))
            ):
                close = get_close_matches(one.name, dir(loaded), 1)
                fix = f"did you mean {close[0]}?" if close else "check its name"
                raise SchemaError(f"{node}: the name {module}.{one.name} is not defined; {fix}")


def _may_have(module: object, name: str) -> bool:
    try:
        return hasattr(module, name)
    except ImportError:  # the text may enable it first, as with scikit-learn's experimental estimators
        return True


def check_bindings(node: str, source: str, hers: Mapping[str, Definition], functions: Container[str]) -> None:
    """Raise `SchemaError` if a text gives one of the owner's names another meaning, except for `functions`."""
    rebound = [name for name, text in bindings(source).items() if name in hers and not is_same(text, hers[name])]
    for name in (*rebound, *sorted(names_in(source).assigned & hers.keys()), *_modified(source, hers)):
        if name not in functions:
            keep = "" if name in hers and hers[name].kind == "withheld" else f"use {name} as it is, or "
            raise SchemaError(
                f"{node}: the text gives {name} a new meaning, but the owner already defines it; {keep}choose another "
                "name"
            )


def check_classes(dag: Dag, changed: Iterable[str]) -> None:
    """Raise `SchemaError` if the texts of two nodes, one above the other, define different classes of one name.

    An input gets the class of its name in the code that reads it."""

    def classes(node: str) -> dict[str, str]:
        spec = dag.nodes[node]
        found = bindings(str(spec.params.get(SOURCE, ""))) if is_text(spec) else {}
        return {name: text for name, text in found.items() if isinstance(ast.parse(text).body[0], ast.ClassDef)}

    for node in sorted(changed):
        own = classes(node)
        for other in sorted(dag.above(node) | dag.below(node)) if own else ():
            for name in (name for name, theirs in classes(other).items() if own.get(name, theirs) != theirs):
                raise SchemaError(
                    f"{node}: the text of {other} has another class {name}; give both texts the same definition, or "
                    "choose another name"
                )


def _modified(source: str, hers: Mapping[str, Definition]) -> Iterator[str]:
    """The owner's objects that a text changes in place at its top level, and members of her modules that it assigns."""
    tree, own = ast.parse(source), bindings(source)
    mine = {name for name in own if name not in hers}
    top = [part for one in tree.body if not isinstance(one, Function | ast.ClassDef) for part in ast.walk(one)]
    calls = [part.value.func for part in top if isinstance(part, ast.Expr) and isinstance(part.value, ast.Call)]
    for part in ast.walk(tree):
        stored = isinstance(part, ast.Attribute | ast.Subscript) and not isinstance(part.ctx, ast.Load)
        if stored or (isinstance(part, ast.Attribute) and part in calls):
            root = re.split(r"[.\[(]", ast.unparse(part))[0]
            found = None if root in mine else hers.get(root)
            if found and ((stored and _is_module(found)) or (part in top and (found.kind != "import" or found.origin))):
                yield ast.unparse(part) if stored else root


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


def is_same(statement: str, hers: Definition) -> bool:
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
