"""Connects proposed text with the owner's names: which of them it needs, and whether it leaves them alone."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches

from ....base.errors import SchemaError
from ....base.frozen import FrozenDict
from ...changeset import Changeset
from ...dag import Dag
from ...node import SOURCE
from ..identity.imported_modules import find_module
from ..own_code import package_of
from ..packages import spec_of_module
from ..source.definitions import Definition, GlobalName, needed
from ..source.pieces import identity_of
from ..source.text_nodes import full_source, is_text
from ..syntax import (
    Function,
    ImportStatement,
    attribute_chain,
    bindings,
    body_of,
    names_in,
    only_in_annotations,
    packages_in,
    parsed,
    required_imports,
    root_of,
)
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
    required = sorted(names_in(source).required - _for_type_checkers(source, module, known, loaded))
    called = {attribute_chain(part.func) for part in ast.walk(parsed(source)) if isinstance(part, ast.Call)}
    for name in (name for name in required if name not in loaded):
        if name in nodes and (name,) not in called:
            raise SchemaError(f"{node}: {name} is a node; add a parameter named {name} to get its result")
        if (module, name) not in known:
            for other in (other for other, text in others.items() if name in bindings(text)):
                raise SchemaError(
                    f"{node}: the name {name} is not defined; the text of {other} has it, but each text has its own "
                    "names, so repeat that definition in this text"
                )
            raise _undefined(node, name, module, known)

    places = _places_used(node, source, module, known, classes)
    to_run = {place: part for place, part in known.items() if place[0] != module or place[1] not in loaded}
    prelude = [part for part in needed(places, to_run) if part.kind != "module"]
    for part in (part for part in prelude if part.lacks):
        raise SchemaError(
            f"{node}: the text needs {part.name}, which is not available to it ({part.lacks}); proposed code "
            "can use the owner's functions, imports and plain constants, and gets data through its parameters"
        )

    lacks = "its text, which an earlier release did not store"
    without_text = [name for name in required if (module, name) not in known]
    stubs = [Definition(module, name, "data", f"{name} = ...  # as before", lacks=lacks) for name in without_text]
    return (*stubs, *needed(places, known)), tuple(prelude)


def _places_used(
    node: str, source: str, module: str, known: Mapping[GlobalName, Definition], classes: Iterable[GlobalName]
) -> list[GlobalName]:
    """Return the owner's names that a text uses directly, in its own module and in her other ones."""
    names, tree = names_in(source), parsed(source)
    own = [(module, name) for name in sorted(names.used | names.mentioned)]
    complete_classes = [place for place in classes if not any(part.lacks for part in needed([place], known))]
    dotted_imports = [
        (home, name) for home, name in known if home == module and "." in name and package_of(name) in names.used
    ]
    imported, modules = _own_imports(node, tree, module, known)
    modules |= {name: origin for name in names.used if (origin := _module_behind(known.get((module, name))))}
    return [*own, *complete_classes, *dotted_imports, *sorted({*imported, *_members(node, tree, known, modules)})]


def _for_type_checkers(
    source: str, module: str, known: Mapping[GlobalName, Definition], loaded: Container[str]
) -> set[str]:
    """Return the undefined names that a text only has in annotations, as the owner's code does: `if TYPE_CHECKING:`.

    Annotations of a text are never evaluated. Other such names would fail once the text is in her file."""
    missing = {name for name in only_in_annotations(source) if name not in loaded and (module, name) not in known}
    code = (part for part in known.values() if part.module == module and part.kind in ("function", "class"))
    in_her_code = (only_in_annotations(part.text) for part in code if any(name in part.text for name in missing))
    return missing & set().union(*in_her_code)


def _undefined(
    node: str, name: str, module: str, known: Mapping[GlobalName, Definition], prefix: str = ""
) -> SchemaError:
    usable = [key for (where, key), part in known.items() if where == module and part.kind != "withheld"]
    close = get_close_matches(name, usable, 1)
    fix = f"did you mean {prefix}{close[0]}?" if close else "import or define it in the text"
    return SchemaError(f"{node}: the name {prefix}{name} is not defined; {fix}")


def _module_behind(part: Definition | None) -> str:
    """Return the module that a definition imports as a whole, if that is one of the owner's; else ""."""
    return part.origin[0] if part is not None and part.origin and not part.origin[1] else ""


def _own_imports(
    node: str, tree: ast.AST, home: str, known: Mapping[GlobalName, Definition]
) -> tuple[list[GlobalName], dict[str, str]]:
    """Return what a text imports from the owner's modules, and its names for those modules.

    It gets their definitions as they are shown, and not what their files say when it runs."""
    modules, places, aliases = {where for where, name in known if name}, [], dict[str, str]()
    for part in ast.walk(tree):
        if isinstance(part, ast.ImportFrom) and part.module in modules:
            for alias in part.names:
                if (part.module, alias.name) not in known:
                    raise _undefined(node, alias.name, part.module, known, f"{part.module}.")
                places.append((part.module, alias.name))
        elif isinstance(part, ast.Import):
            aliases |= {
                alias.asname or alias.name: alias.name for alias in part.names if alias.name in modules - {home}
            }
    return places, {name: module for name, module in aliases.items() if "." not in module}


def _members(
    node: str, tree: ast.AST, known: Mapping[GlobalName, Definition], modules: Mapping[str, str]
) -> Iterator[GlobalName]:
    """Yield what a text uses of the owner's other modules, as in `helpers.clean`. `modules` has them by local name."""
    chains = (attribute_chain(part) for part in ast.walk(tree))
    for root, *attributes in filter(None, chains):
        module = modules.get(root)
        for name in attributes:
            if not module:
                break
            if (module, name) not in known:
                raise _undefined(node, name, module, known, f"{module}.")
            yield module, name
            module = _module_behind(known[module, name])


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
    shown = {module for (module, name), part in known.items() if name and part.kind != "withheld"}
    tree = parsed(source)
    required = set(required_imports(tree))
    for statement in (part for part in ast.walk(tree) if isinstance(part, ImportStatement)):
        is_from = isinstance(statement, ast.ImportFrom)
        for alias in statement.names:
            module = (statement.module or "") if isinstance(statement, ast.ImportFrom) else alias.name
            comes_from_journal = module in shown and (is_from or "." not in module)
            if _has_own_file(module) and not comes_from_journal and not by_owner:
                fix = f"write `from {module} import NAME`" if module in shown else "copy what it needs into the text"
                raise SchemaError(
                    f"{node}: the text imports the project's module {module}, whose code no diff shows; {fix}"
                )
            if is_from and statement in required and module not in shown and _is_missing(module, alias.name):
                close = get_close_matches(alias.name, dir(sys.modules[module]), 1)
                fix = f"did you mean {close[0]}?" if close else "check its name"
                raise SchemaError(f"{node}: the name {module}.{alias.name} is not defined; {fix}")


def _has_own_file(module: str) -> bool:
    """Return whether an import would load a file of the project."""
    return getattr(find_module(module, ""), "text", None) is not None


def _is_missing(module: str, name: str) -> bool:
    """Return whether `from module import name` is sure to fail. That is only known of a module that is loaded."""
    loaded = sys.modules.get(module)
    with suppress(ImportError):  # the text may enable it first, as with scikit-learn's experimental estimators
        return bool(loaded) and name != "*" and not hasattr(loaded, name) and not spec_of_module(f"{module}.{name}")
    return False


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
        statements = bindings(str(spec.params.get(SOURCE, ""))) if is_text(spec) else {}
        return {name: text for name, text in statements.items() if isinstance(ast.parse(text).body[0], ast.ClassDef)}

    for node in sorted(changed):
        own = classes(node)
        for other in sorted(dag.above(node) | dag.below(node)) if own else ():
            for name in (name for name, theirs in classes(other).items() if own.get(name, theirs) != theirs):
                raise SchemaError(
                    f"{node}: the text of {other} has another class {name}; give both texts the same definition, or "
                    "choose another name"
                )


def _modified(source: str, hers: Mapping[str, Definition]) -> Iterator[str]:
    """Yield the owner's objects that a text changes at its top level, and members of her modules that it assigns."""
    tree = parsed(source)
    statements = [part for part in tree.body if not isinstance(part, Function | ast.ClassDef)]
    at_top = {part for statement in statements for part in ast.walk(statement)}
    bare_calls = {part.value.func for part in at_top if isinstance(part, ast.Expr) and isinstance(part.value, ast.Call)}
    for part in (part for part in ast.walk(tree) if isinstance(part, ast.Attribute | ast.Subscript)):
        is_assigned = not isinstance(part.ctx, ast.Load)
        is_method_call = isinstance(part, ast.Attribute) and part in bare_calls
        definition = hers.get(root_of(part, through_calls=True))
        if definition is None or not (is_assigned or is_method_call):
            continue
        is_package = definition.kind == "import" and definition.origin is None
        if (is_assigned and _module_behind(definition)) or (part in at_top and not is_package):
            yield ast.unparse(part) if is_assigned else definition.name


def new_packages(dag: Dag, change: Changeset) -> set[str]:
    """Return the packages that the texts of a change import, and that workers are not known to have."""
    new = [full_source(node.new) for node in change.nodes.values() if node.new is not None and is_text(node.new)]
    wanted = {name for source in filter(None, new) for name in _packages(source.definitions)}
    wanted -= sys.stdlib_module_names
    for source in {id(spec.source): spec.source for spec in dag.nodes.values() if spec.source and wanted}.values():
        wanted -= _packages(part for part in source.definitions if part.kind == "import")
        wanted -= {part.module.partition(".")[0] for part in source.definitions}
    return {name for name in wanted if not _has_own_file(name)}


def _packages(parts: Iterable[Definition]) -> set[str]:
    return {name for part in parts if part.origin is None for name in packages_in(ast.parse(part.text))}


def is_same(statement: str, hers: Definition) -> bool:
    """Return whether a statement repeats a definition. A package may offer one thing in several of its modules."""
    match body_of(statement), body_of(hers.text):
        case [ast.Import() | ast.ImportFrom() as mine, *_], [ast.Import() | ast.ImportFrom() as other, *_]:
            return _imported(mine) == _imported(other)
        case [first, *_], [second, *_]:
            return identity_of(first, hers.name) == identity_of(second, hers.name)
    return False


def _imported(statement: ImportStatement) -> tuple[str, str]:
    path = f"{getattr(statement, 'module', None) or ''}.{statement.names[0].name}".strip(".").split(".")
    return path[0], path[-1]
