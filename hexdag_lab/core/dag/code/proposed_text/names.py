"""Connects proposed text with the owner's names: which of them it needs, and whether it leaves them alone.

In all functions, `source` is the text that is proposed for `node`, and `module` is the module in which it will run.
`known` has the definitions of the owner, the user whose code it changes, by place: a module and a name.
"""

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
from ..source.text_nodes import distinct_sources, full_source, is_text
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
    """Return all definitions that a text needs, and its prelude: those that are not `loaded`, and must run first.

    Args:
        node: The node that gets the text.
        source: The text.
        module: The module whose names it can use.
        known: The owner's definitions.
        loaded: The names that come with the code that it replaces.
        nodes: The nodes of the graph.
        classes: The places of the classes of its parameters' values.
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
            if definers := [other for other, text in others.items() if name in bindings(text)]:
                raise SchemaError(
                    f"{node}: the name {name} is not defined; the text of {definers[0]} has it, but each text has its "
                    "own names, so repeat that definition in this text"
                )
            raise _undefined(node, name, module, known)

    places = _places_used(node, source, module, known, classes)
    to_run = {place: part for place, part in known.items() if part.module != module or part.name not in loaded}
    prelude = [part for part in needed(places, to_run) if part.kind != "module"]
    for part in (part for part in prelude if part.lacks):
        raise SchemaError(
            f"{node}: the text needs {part.name}, which is not available to it ({part.lacks}); proposed code "
            "can use the owner's functions, imports and plain constants, and gets data through its parameters"
        )

    # A name that is loaded but not known comes from old stored code, and gets a placeholder.
    lacks = "its text, which an earlier release did not store"
    stubs = [
        Definition(module, name, "data", f"{name} = ...  # as before", lacks=lacks)
        for name in required
        if (module, name) not in known
    ]
    return (*stubs, *needed(places, known)), tuple(prelude)


def _places_used(
    node: str, source: str, module: str, known: Mapping[GlobalName, Definition], classes: Iterable[GlobalName]
) -> list[GlobalName]:
    """Return the places that a text uses directly, in any of the owner's modules, and the `classes` that it can get."""
    names, tree = names_in(source), parsed(source)
    global_places = [(module, name) for name in sorted(names.used | names.mentioned)]
    complete_classes = [place for place in classes if not any(part.lacks for part in needed([place], known))]
    dotted_imports = [  # a text that uses `a` needs the owner's `import a.b`
        (home, name) for home, name in known if home == module and "." in name and package_of(name) in names.used
    ]
    imported, aliases = _own_imports(node, tree, module, known)
    aliases |= {name: origin for name in names.used if (origin := _module_behind(known.get((module, name))))}
    return [
        *global_places,
        *complete_classes,
        *dotted_imports,
        *sorted({*imported, *_members(node, tree, known, aliases)}),
    ]


def _for_type_checkers(
    source: str, module: str, known: Mapping[GlobalName, Definition], loaded: Container[str]
) -> set[str]:
    """Return the undefined names that a text may use all the same, as they seem imported under `if TYPE_CHECKING:`.

    The sign is that both the text and one of the owner's functions or classes have them in annotations only."""
    undefined = {name for name in only_in_annotations(source) if name not in loaded and (module, name) not in known}
    owner_code = [part.text for part in known.values() if part.module == module and part.kind in ("function", "class")]
    worth_parsing = [text for text in owner_code if any(name in text for name in undefined)]
    return {name for text in worth_parsing for name in only_in_annotations(text) if name in undefined}


def _undefined(
    node: str, name: str, module: str, known: Mapping[GlobalName, Definition], prefix: str = ""
) -> SchemaError:
    """Return the error for a name that a module lacks, with a similar name as a hint. `prefix` is shown before both."""
    usable = [key for (where, key), part in known.items() if where == module and part.kind != "withheld"]
    close = get_close_matches(name, usable, 1)
    fix = f"did you mean {prefix}{close[0]}?" if close else "import or define it in the text"
    return SchemaError(f"{node}: the name {prefix}{name} is not defined; {fix}")


def _module_behind(definition: Definition | None) -> str | None:
    """Return "helpers" for the definition `import helpers`, if that is one of the owner's modules; else None."""
    if definition is None or definition.origin is None:
        return None
    module, member = definition.origin
    return None if member else module


def _own_imports(
    node: str, tree: ast.AST, home: str, known: Mapping[GlobalName, Definition]
) -> tuple[list[GlobalName], dict[str, str]]:
    """Return the places in a text's `from helpers import …`, and the modules in its `import helpers`, by local name.

    Only the owner's modules count. Raises `SchemaError` for a name that such a module does not define."""
    owner_modules, places, aliases = {where for where, name in known if name}, [], dict[str, str]()
    for part in ast.walk(tree):
        if isinstance(part, ast.ImportFrom) and part.module in owner_modules:
            for alias in part.names:
                if (part.module, alias.name) not in known:
                    raise _undefined(node, alias.name, part.module, known, f"{part.module}.")
                places.append((part.module, alias.name))
        elif isinstance(part, ast.Import):
            aliases |= {
                alias.asname or alias.name: alias.name for alias in part.names if alias.name in owner_modules - {home}
            }
    return places, {name: module for name, module in aliases.items() if "." not in module}


def _members(
    node: str, tree: ast.AST, known: Mapping[GlobalName, Definition], modules: Mapping[str, str]
) -> Iterator[GlobalName]:
    """Yield the place of each member that a text reads from one of the owner's modules, as in `helpers.clean`.

    `modules` maps the text's names for these modules to their full names. Raises `SchemaError` if one is missing."""
    for root, *attributes in filter(None, map(attribute_chain, ast.walk(tree))):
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
        if (part := known.get(place)) is None or part.kind != "withheld":
            continue
        if part.name in words:  # otherwise the text reaches it by using all of its module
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
    shown_modules = {module for (module, name), part in known.items() if name and part.kind != "withheld"}
    tree = parsed(source)
    required = set(required_imports(tree))
    for statement in (part for part in ast.walk(tree) if isinstance(part, ImportStatement)):
        is_from = isinstance(statement, ast.ImportFrom)
        for alias in statement.names:
            module = (statement.module or "") if isinstance(statement, ast.ImportFrom) else alias.name
            # A worker serves such an import from the stored definitions, and never reads the file.
            comes_from_journal = module in shown_modules and (is_from or "." not in module)
            if _has_own_file(module) and not comes_from_journal and not by_owner:
                fix = (
                    f"write `from {module} import NAME`"
                    if module in shown_modules
                    else "copy what it needs into the text"
                )
                raise SchemaError(
                    f"{node}: the text imports the project's module {module}, whose code no diff shows; {fix}"
                )
            if is_from and statement in required and module not in shown_modules and _is_missing(module, alias.name):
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
        if loaded is not None and name != "*" and not hasattr(loaded, name):
            return not spec_of_module(f"{module}.{name}")  # it may be a submodule that is not loaded yet
    return False


def check_bindings(node: str, source: str, owner_names: Mapping[str, Definition], functions: Container[str]) -> None:
    """Raise `SchemaError` if a text redefines or changes a name of the owner, other than the nodes' `functions`."""
    rebound = [
        name for name, text in bindings(source).items() if name in owner_names and not is_same(text, owner_names[name])
    ]
    assigned_with_global = sorted(names_in(source).assigned & owner_names.keys())
    for name in (*rebound, *assigned_with_global, *_modified(source, owner_names)):
        if name not in functions:
            is_withheld = name in owner_names and owner_names[name].kind == "withheld"
            fix = "choose another name" if is_withheld else f"use {name} as it is, or choose another name"
            raise SchemaError(f"{node}: the text gives {name} a new meaning, but the owner already defines it; {fix}")


def check_classes(dag: Dag, changed: Iterable[str]) -> None:
    """Raise `SchemaError` if the texts of two nodes, one above the other, define different classes of one name.

    An object that one node passes to the other would be loaded as the other's class."""

    def classes(node: str) -> dict[str, str]:
        spec = dag.nodes[node]
        statements = bindings(str(spec.params.get(SOURCE, ""))) if is_text(spec) else {}
        return {name: text for name, text in statements.items() if isinstance(ast.parse(text).body[0], ast.ClassDef)}

    for node in filter(classes, sorted(changed)):
        own = classes(node)
        for other in sorted(dag.above(node) | dag.below(node)):
            if clashes := [name for name, text in classes(other).items() if name in own and own[name] != text]:
                raise SchemaError(
                    f"{node}: the text of {other} has another class {clashes[0]}; give both texts the same definition, "
                    "or choose another name"
                )


def _modified(source: str, owner_names: Mapping[str, Definition]) -> Iterator[str]:
    """Yield what a text changes of the owner's: "A.b" for `A.b = …`, and "A" for a statement such as `A.append(…)`.

    Her objects only count outside of functions and classes. Assignments to her own modules count anywhere."""
    tree = parsed(source)
    at_top = {part for node in tree.body if not isinstance(node, Function | ast.ClassDef) for part in ast.walk(node)}
    bare_calls = {part.value.func for part in at_top if isinstance(part, ast.Expr) and isinstance(part.value, ast.Call)}
    for part in (part for part in ast.walk(tree) if isinstance(part, ast.Attribute | ast.Subscript)):
        is_assigned = not isinstance(part.ctx, ast.Load)
        is_method_call = isinstance(part, ast.Attribute) and part in bare_calls
        definition = owner_names.get(root_of(part, through_calls=True))
        if definition is None or not (is_assigned or is_method_call):
            continue
        is_package = definition.kind == "import" and definition.origin is None
        sets_module_member = is_assigned and _module_behind(definition)
        if sets_module_member or (part in at_top and not is_package):
            yield ast.unparse(part) if is_assigned else definition.name


def new_packages(dag: Dag, change: Changeset) -> set[str]:
    """Return the packages that the texts of a change import, and that workers are not known to have."""
    new_sources = [full_source(node.new) for node in change.nodes.values() if node.new and is_text(node.new)]
    packages = {name for source in new_sources if source for name in _packages_imported_by(source.definitions)}
    packages -= sys.stdlib_module_names
    old_sources = distinct_sources(dag.nodes.values()) if packages else ()
    for source in old_sources:  # workers have what the graph already imports or defines
        packages -= _packages_imported_by(part for part in source.definitions if part.kind == "import")
        packages -= {package_of(part.module) for part in source.definitions}
    return {name for name in packages if not _has_own_file(name)}


def _packages_imported_by(parts: Iterable[Definition]) -> set[str]:
    return {name for part in parts if part.origin is None for name in packages_in(ast.parse(part.text))}


def is_same(statement: str, definition: Definition) -> bool:
    """Return whether a statement repeats a definition. A package may offer one thing in several of its modules."""
    match body_of(statement), body_of(definition.text):
        case [ast.Import() | ast.ImportFrom() as mine, *_], [ast.Import() | ast.ImportFrom() as other, *_]:
            return _package_and_member(mine) == _package_and_member(other)
        case [first, *_], [second, *_]:
            return identity_of(first, definition.name) == identity_of(second, definition.name)
    return False


def _package_and_member(statement: ImportStatement) -> tuple[str, str]:
    """Return the first and the last name of what a statement imports: ("a", "c") for `from a.b import c`."""
    path = f"{getattr(statement, 'module', None) or ''}.{statement.names[0].name}".strip(".").split(".")
    return path[0], path[-1]
