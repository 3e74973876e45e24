"""Connects proposed text with the owner's names: which of them it needs, and whether it leaves them alone.

In all functions, `source` is the Python text that is proposed as the code of `node`, and `module` is the module in
which it will run. The "owner" is the user whose code it changes. `known` has the owner's functions, classes, constants
and imports, each as a `Definition` under its "place", which is a pair (module, name). `loaded` has the names that are
there when the text runs, because they come with the code that it replaces.

A definition's `lacks` says what its stored text leaves out, such as "a secret". A study "withholds" the names that lead
to its test data; their `lacks` names the node with that data.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.imported_modules import find_module
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.packages import spec_of_module
from hexdag_lab.core.dag.code.source.capture import MODEL_CLIENT
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, needed
from hexdag_lab.core.dag.code.source.pieces import identity_of
from hexdag_lab.core.dag.code.source.text_nodes import distinct_sources, full_source, is_text
from hexdag_lab.core.dag.code.syntax import (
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
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import SOURCE, NodeSpec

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
    """Return all of the owner's definitions that a text needs, and those of them that must be run before the text.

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
    for name in required:
        if name in loaded:
            continue
        if name in nodes and not _calls(source, name):  # a node's function may be called, but its name is no result
            raise SchemaError(f"{node}: {name} is a node; add a parameter named {name} to get its result")
        if (module, name) not in known:
            _check_not_from_other_text(node, name, others)
            raise _undefined(node, name, module, known)

    places = _places_used(node, source, module, known, classes)
    run_first = _definitions_to_run(places, module, known, loaded)
    _check_complete(node, run_first)
    placeholders = [_placeholder(module, name) for name in required if (module, name) not in known]
    return (*placeholders, *needed(places, known)), tuple(run_first)


def _calls(source: str, name: str) -> bool:
    """Return whether a text has the call `name(…)`."""
    return any(
        isinstance(part, ast.Call) and attribute_chain(part.func) == (name,) for part in ast.walk(parsed(source))
    )


def _check_not_from_other_text(node: str, undefined_name: str, texts: Mapping[str, str]) -> None:
    """Raise `SchemaError` if a name that a node's text lacks is defined in one of the `texts` of other nodes."""
    for other, text in texts.items():
        if undefined_name in bindings(text):
            raise SchemaError(
                f"{node}: the name {undefined_name} is not defined; the text of {other} has it, but each text has its "
                "own names, so repeat that definition in this text"
            )


def _definitions_to_run(
    places: Iterable[GlobalName], module: str, known: Mapping[GlobalName, Definition], loaded: Container[str]
) -> list[Definition]:
    """Return the definitions at `places` and all that they need, except for the `loaded` names and whole files."""
    not_loaded = {place: part for place, part in known.items() if part.module != module or part.name not in loaded}
    return [part for part in needed(places, not_loaded) if part.kind != "module"]


def _check_complete(node: str, definitions: Iterable[Definition]) -> None:
    """Raise `SchemaError` if one of the definitions that a text needs was not stored in full."""
    for definition in definitions:
        if definition.lacks.startswith(MODEL_CLIENT):
            raise SchemaError(
                f"{node}: the text needs the model client {definition.name}, which the node's present code does not "
                "name; call the helper through which that code uses it, or make a client inside the function"
            )
        if definition.lacks:
            raise SchemaError(
                f"{node}: the text needs {definition.name}, which is not available to it ({definition.lacks}); "
                "proposed code can use the owner's functions, imports and plain constants, and gets data through its "
                "parameters"
            )


def _placeholder(module: str, name: str) -> Definition:
    """Return a stand-in for a name that is loaded with old stored code, but whose definition is not known."""
    lacks = "its text, which an earlier release did not store"
    return Definition(module, name, kind="data", text=f"{name} = ...  # as before", lacks=lacks)


def _places_used(
    node: str, source: str, module: str, known: Mapping[GlobalName, Definition], classes: Iterable[GlobalName]
) -> list[GlobalName]:
    """Return the places that a text uses directly, in its own module and in the owner's other modules.

    `classes` are the places of the classes of its parameters' values. Those that are stored in full count as used."""
    names = names_in(source)
    global_places = [(module, name) for name in sorted(names.used | names.mentioned)]
    complete_classes = [place for place in classes if not any(part.lacks for part in needed([place], known))]
    dotted_imports = [  # a text that uses `a` needs the owner's `import a.b`, which is known as "a.b"
        (home, name) for home, name in known if home == module and "." in name and package_of(name) in names.used
    ]
    tree = parsed(source)
    imported_members = _members_imported(node, tree, known)
    members_read = _members_read(node, tree, known, modules=_modules_by_alias(source, module, known))
    return [*global_places, *complete_classes, *dotted_imports, *sorted({*imported_members, *members_read})]


def _for_type_checkers(
    source: str, module: str, known: Mapping[GlobalName, Definition], loaded: Container[str]
) -> set[str]:
    """Return the undefined names in a text's annotations that the owner seems to import under `if TYPE_CHECKING:`.

    Such an import never runs, so it is not known. The sign is that the owner's code has the name only in
    annotations."""
    undefined = {name for name in only_in_annotations(source) if name not in loaded and (module, name) not in known}
    accepted = set()
    for definition in known.values():
        is_code_of_module = definition.module == module and definition.kind in ("function", "class")
        if is_code_of_module and any(name in definition.text for name in undefined):  # saves parsing the others
            accepted |= undefined & only_in_annotations(definition.text)
    return accepted


def _undefined(
    node: str, name: str, module: str, known: Mapping[GlobalName, Definition], prefix: str = ""
) -> SchemaError:
    """Return the error for a name that a module lacks, with a similar name as a hint. `prefix` is shown before both."""
    usable = [key for (where, key), part in known.items() if where == module and part.kind != "withheld"]
    close = get_close_matches(name, usable, 1)
    fix = f"did you mean {prefix}{close[0]}?" if close else "import or define it in the text"
    return SchemaError(f"{node}: the name {prefix}{name} is not defined; {fix}")


def _module_imported_by(definition: Definition | None) -> str | None:
    """Return "helpers" for the definition `import helpers`, if that is one of the owner's modules; else None."""
    if definition is None or definition.origin is None:
        return None
    module, member = definition.origin
    return None if member else module


def _owner_modules(known: Mapping[GlobalName, Definition]) -> set[str]:
    """Return the modules of which single definitions are known. A module's whole file has no name, and is not one."""
    return {module for module, name in known if name}


def _members_imported(node: str, tree: ast.AST, known: Mapping[GlobalName, Definition]) -> list[GlobalName]:
    """Return ("helpers", "clean") for each `from helpers import clean` in a text, if "helpers" is the owner's module.

    Raises `SchemaError` if the module does not define that name."""
    owner_modules = _owner_modules(known)
    places = []
    for statement in ast.walk(tree):
        if isinstance(statement, ast.ImportFrom) and statement.module in owner_modules:
            for alias in statement.names:
                if (statement.module, alias.name) not in known:
                    raise _undefined(node, alias.name, statement.module, known, prefix=f"{statement.module}.")
                places.append((statement.module, alias.name))
    return places


def _modules_by_alias(source: str, module: str, known: Mapping[GlobalName, Definition]) -> dict[str, str]:
    """Return the owner's modules by the names that a text has for them: {"h": "helpers"} for `import helpers as h`.

    The import may be in the text itself, or among the owner's definitions in `module`."""
    other_modules = _owner_modules(known) - {module}
    aliases = [alias for part in ast.walk(parsed(source)) if isinstance(part, ast.Import) for alias in part.names]
    imported_by_text = {alias.asname or alias.name: alias.name for alias in aliases if alias.name in other_modules}
    modules = {name: imported for name, imported in imported_by_text.items() if "." not in imported}  # no submodules
    for name in names_in(source).used:
        if imported_by_owner := _module_imported_by(known.get((module, name))):
            modules[name] = imported_by_owner
    return modules


def _members_read(
    node: str, tree: ast.AST, known: Mapping[GlobalName, Definition], modules: Mapping[str, str]
) -> Iterator[GlobalName]:
    """Yield ("helpers", "clean") for each `h.clean` in a text, if `modules` is {"h": "helpers"}.

    Raises `SchemaError` if the module does not define that name."""
    for expression in ast.walk(tree):
        chain = attribute_chain(expression)  # ("h", "io", "read") for `h.io.read`
        if not chain or chain[0] not in modules:
            continue
        module = modules[chain[0]]
        for member in chain[1:]:
            if (module, member) not in known:
                raise _undefined(node, member, module, known, prefix=f"{module}.")
            yield module, member
            inner_module = _module_imported_by(known[module, member])
            if not inner_module:  # further attributes belong to an ordinary object
                break
            module = inner_module


def check_withheld(node: str, source: str, module: str, known: Mapping[GlobalName, Definition]) -> None:
    """Raise `SchemaError` if a text uses a withheld name, or uses a module that has one as a whole."""
    withheld = {place: definition for place, definition in known.items() if definition.kind == "withheld"}
    if not withheld:
        return
    words_in_text = set(re.findall(r"\w+", source))
    for place in NameGraph(known).of_text(source, module):
        if place not in withheld:
            continue
        definition = withheld[place]
        if definition.name in words_in_text:
            raise SchemaError(
                f"{node}: the text may not use {definition.name}, because that leads to {definition.lacks}; get data "
                f"through the parameters of {node}, and write any helper that it needs under a new name"
            )
        # The text reaches the name without spelling it out, as `vars(helpers)` does.
        raise SchemaError(
            f"{node}: the text may not use the module {definition.module} as a whole, because that leads to "
            f"{definition.lacks}; name what it needs, as in `from {definition.module} import NAME`"
        )


def check_imports(node: str, source: str, known: Mapping[GlobalName, Definition], *, by_owner: bool) -> None:
    """Raise `SchemaError` if an import in a text is sure to fail, or would run a file that reviewers do not see.

    The owner, however, may import any file."""
    stored_modules = {module for (module, name), part in known.items() if name and part.kind != "withheld"}
    tree = parsed(source)
    required = set(required_imports(tree))  # not those in a `try`, which may fail
    for statement in ast.walk(tree):
        if not isinstance(statement, ImportStatement):
            continue
        if not by_owner:
            _check_runs_no_file(node, statement, stored_modules)
        if isinstance(statement, ast.ImportFrom) and statement in required and statement.module not in stored_modules:
            _check_members_exist(node, statement)


def _check_runs_no_file(node: str, statement: ImportStatement, stored_modules: Container[str]) -> None:
    """Raise `SchemaError` if an import would run a file of the project, whose code no diff shows.

    A worker builds the `stored_modules` from the owner's stored definitions, so it does not run their files."""
    if isinstance(statement, ast.ImportFrom):
        modules = [statement.module or ""]
    else:
        modules = [alias.name for alias in statement.names]
    for module in modules:
        is_stored = module in stored_modules
        is_dotted_import = isinstance(statement, ast.Import) and "." in module  # `import a.b` always runs the file
        if _has_own_file(module) and (is_dotted_import or not is_stored):
            fix = f"write `from {module} import NAME`" if is_stored else "copy what it needs into the text"
            raise SchemaError(
                f"{node}: the text imports the project's module {module}, whose code no diff shows; {fix}"
            )


def _check_members_exist(node: str, statement: ast.ImportFrom) -> None:
    """Raise `SchemaError` if `from module import name` is sure to fail, with a similar name as a hint."""
    module = statement.module or ""
    for alias in statement.names:
        if _is_missing(module, alias.name):
            close = get_close_matches(alias.name, dir(sys.modules[module]), n=1)
            fix = f"did you mean {close[0]}?" if close else "check its name"
            raise SchemaError(f"{node}: the name {module}.{alias.name} is not defined; {fix}")


def _has_own_file(module: str) -> bool:
    """Return whether an import would load a file of the project. This package is none, even if it runs from a clone."""
    return package_of(module) != THIS and getattr(find_module(module, ""), "text", None) is not None


def _is_missing(module: str, name: str) -> bool:
    """Return whether `from module import name` is sure to fail. That is only known of a module that is loaded."""
    loaded = sys.modules.get(module)
    with suppress(ImportError):  # the text may enable it first, as with scikit-learn's experimental estimators
        if loaded is not None and name != "*" and not hasattr(loaded, name):
            return not spec_of_module(f"{module}.{name}")  # it may be a submodule that is not loaded yet
    return False


def check_bindings(node: str, source: str, owner_names: Mapping[str, Definition], functions: Container[str]) -> None:
    """Raise `SchemaError` if a text redefines one of the `owner_names`, or changes its object.

    It may repeat a definition unchanged, and it may redefine `functions`, which are the functions of nodes."""
    redefined = [
        name for name, text in bindings(source).items() if name in owner_names and not is_same(text, owner_names[name])
    ]
    assigned_with_global = sorted(names_in(source).assigned & owner_names.keys())
    for name in (*redefined, *assigned_with_global, *_changed_in_place(source, owner_names)):
        if name not in functions:
            is_withheld = name in owner_names and owner_names[name].kind == "withheld"  # then it cannot be used either
            fix = "choose another name" if is_withheld else f"use {name} as it is, or choose another name"
            raise SchemaError(f"{node}: the text gives {name} a new meaning, but the owner already defines it; {fix}")


def check_classes(dag: Dag, changed: Iterable[str]) -> None:
    """Raise `SchemaError` if a `changed` node's text defines a class differently from a text upstream or downstream.

    An object that one node passes to the other would be loaded as the other's class of that name."""
    for node in sorted(changed):
        own_classes = _classes_in_text(dag.nodes[node])
        if not own_classes:
            continue
        for other in sorted(dag.above(node) | dag.below(node)):
            for name, text in _classes_in_text(dag.nodes[other]).items():
                if name in own_classes and own_classes[name] != text:
                    raise SchemaError(
                        f"{node}: the text of {other} has another class {name}; give both texts the same definition, "
                        "or choose another name"
                    )


def _classes_in_text(spec: NodeSpec) -> dict[str, str]:
    """Return the source of each class in a node's proposed text, by name; {} if the node has an ordinary function."""
    if not is_text(spec):
        return {}
    statements = bindings(str(spec.params.get(SOURCE, "")))
    return {name: text for name, text in statements.items() if isinstance(ast.parse(text).body[0], ast.ClassDef)}


def _changed_in_place(source: str, owner_names: Mapping[str, Definition]) -> Iterator[str]:
    """Yield the owner's objects that a text changes: "A.b" for `A.b = …`, and "A" for the statement `A.append(…)`.

    Only code outside of functions and classes counts, except that assigning into the owner's modules always does."""
    tree = parsed(source)
    plain_statements = [statement for statement in tree.body if not isinstance(statement, Function | ast.ClassDef)]
    top_level = {part for statement in plain_statements for part in ast.walk(statement)}
    unused_values = [part.value for part in top_level if isinstance(part, ast.Expr)]
    called_for_effect = {value.func for value in unused_values if isinstance(value, ast.Call)}
    for access in ast.walk(tree):
        if not isinstance(access, ast.Attribute | ast.Subscript):
            continue
        definition = owner_names.get(root_of(access, through_calls=True))  # that of `A`, for `A.b[0]`
        if definition is None:
            continue
        is_library = definition.kind == "import" and definition.origin is None  # `pullable` checks their settings
        is_top_level_object = access in top_level and not is_library
        if isinstance(access.ctx, ast.Store | ast.Del):
            if is_top_level_object or _module_imported_by(definition):
                yield ast.unparse(access)
        elif is_top_level_object and isinstance(access, ast.Attribute) and access in called_for_effect:
            yield definition.name


def new_packages(dag: Dag, change: Changeset) -> set[str]:
    """Return the third-party packages that the texts in a change import, and that the graph does not use yet.

    Workers may not have these installed."""
    packages = set()
    for spec in change.new_specs.values():
        if is_text(spec) and (source := full_source(spec)):
            packages |= _packages_imported_by(source.definitions)
    packages -= sys.stdlib_module_names
    if packages:  # saves reading the code of the whole graph
        packages -= _packages_used_by(dag)
    return {name for name in packages if not _has_own_file(name)}


def _packages_used_by(dag: Dag) -> set[str]:
    """Return the packages that the owner's code in a graph imports, or is defined in."""
    definitions = [part for source in distinct_sources(dag.nodes.values()) for part in source.definitions]
    imported = _packages_imported_by(part for part in definitions if part.kind == "import")
    return imported | {package_of(part.module) for part in definitions}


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
