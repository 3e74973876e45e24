"""Refuses proposed text that would not take effect, or that would mean something else in the owner's file.

Each text runs in a namespace of its own, before each attempt. A file has one namespace for all nodes, and runs once.
In all functions, `source` is the text that is proposed for `node`, and `entry` is the name of its function. The owner
is the user whose code it changes, and into whose file it is "pulled" once it is approved.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Mapping

from ....base.errors import SchemaError
from ...dag import Dag
from ...node import SOURCE, NodeSpec
from ..source.definitions import Definition, GlobalName
from ..source.text_nodes import is_text
from ..syntax import bound_by, names_in
from .names import is_same
from .statements import BUILTINS, Effects, Statement, names_pulled, names_used, statements_in


def check_takes_effect(
    node: str,
    source: str,
    entry: str,
    module: str,
    known: Mapping[GlobalName, Definition],
    *,
    unaffected: Iterable[Definition],
    nodes: Container[str],
) -> None:
    """Raise `SchemaError` if a text has a new version of one of the owner's definitions that would be passed over.

    Args:
        node: The node that gets the text.
        source: The text.
        entry: The name of its function.
        module: The module whose names it can use.
        known: The owner's definitions.
        unaffected: Those of them that the text reaches, and that do not see its names.
        nodes: The nodes that get a text in the same change.
    """
    statements = statements_in(source)
    redefined = {
        name: statement
        for statement in statements
        if not statement.is_import
        for name in statement.binds
        if name not in nodes and name != entry
    }
    used = {*names_used(statements, entry), *names_in(source).mentioned}
    callers = {place: part for part in unaffected for place in part.uses}
    for original in known.values():
        name, caller, in_same_module = original.name, callers.get(original.place), original.module == module
        if name not in redefined or original.kind in ("import", "withheld") or is_same(redefined[name].text, original):
            continue
        # A new class counts as used, because the node's inputs of that class are loaded as the new one.
        is_used = name in used or (in_same_module and original.kind == "class")
        if is_used and (caller is None or not in_same_module):  # no code of its module keeps using the original
            continue
        home = "the owner" if original.module == "__main__" else f"the module {original.module}"
        if caller is not None:
            why = f"{caller.name} would still use the {name} of {home}"
            fix = f"copy {caller.name} and {name} into the text under new names, and call the copy"
        else:
            why = f"nothing in the text uses it, and other code keeps the {name} of {home}"
            fix = f"use it in {entry} under a new name, or leave it out"
        raise SchemaError(
            f"{node}: the new {name} would not take effect, because {why}; {fix}. To change {name} for all nodes, "
            "the owner edits it and reloads them"
        )


def check_pullable(
    node: str, source: str, entry: str, owner_names: Mapping[str, Definition], nodes: Container[str]
) -> None:
    """Raise `SchemaError` if a text would break, or affect other nodes, once it is in the owner's file.

    `owner_names` are the definitions of that file. The text may define the functions of `nodes`."""
    statements = statements_in(source)
    imported = {name for name, part in owner_names.items() if part.kind == "import"} | _imported_names(statements)
    called_by_defs = {name for other in statements if hasattr(other.node, "decorator_list") for name in other.calls}
    decorators = [part for name, part in owner_names.items() if name in called_by_defs and part.kind == "function"]
    effects = Effects(statements, [statement for part in decorators for statement in statements_in(part.text)])
    for statement in statements:
        shadowed = [
            name for name in sorted(statement.binds & BUILTINS) if name not in owner_names and name not in nodes
        ]
        if statement.stars:
            raise SchemaError(
                f"{node}: `from {min(statement.stars)} import *` would replace names in the owner's file; import the "
                "names that the text needs"
            )
        if shadowed:
            raise SchemaError(
                f"{node}: the text binds {shadowed[0]}, which would hide Python's {shadowed[0]} in the owner's file; "
                "choose another name, for an import with `as`"
            )
        if entry in statement.needs:
            raise SchemaError(
                f"{node}: the text uses {entry} outside of a function, but in the owner's file that is a node; "
                f"remove `{statement.headline}`, or write it as a decorator"
            )
        if problem := shared_effect(statement, effects, entry, imported=imported, owner_names=owner_names):
            raise SchemaError(f"{node}: {problem}")
        for name in bound_by(statement.node):
            if len({other.meaning(name) for other in statements if name in other.binds}) > 1:
                raise SchemaError(
                    f"{node}: the text binds {name} twice, but the owner's file can hold only one definition of it; "
                    "bind it once, or use two names"
                )


def _imported_names(statements: Iterable[Statement]) -> set[str]:
    return {name for statement in statements if statement.is_import for name in statement.binds}


def shared_effect(
    statement: Statement, effects: Effects, entry: str, *, imported: Container[str], owner_names: Container[str]
) -> str:
    """Return a message, with the fix, if a statement would affect other nodes once it is in a file; else "".

    It does if it configures an `imported` package, or changes the object of one of the `owner_names`."""
    if setting := effects.setting(statement, imported):
        return f"{setting} would act once on all of the owner's file, and not on each attempt; move it into {entry}"
    for name in effects.changed(statement):
        if name in owner_names and name not in imported:
            return (
                f"`{statement.headline}` would change the owner's {name} for all nodes of her file; change a copy "
                f"with another name, such as copy.deepcopy({name})"
            )
    return ""


def check_one_namespace(before: Dag, dag: Dag, changed: Collection[str], owner_names: Container[GlobalName]) -> None:
    """Raise `SchemaError` if a name in a changed text would clash with a node or with another text in one file.

    `before` and `dag` are the graph before and after the change of the `changed` nodes."""
    modules = {name: spec.source.module for name, spec in dag.nodes.items() if is_text(spec) and spec.source}
    meanings = {name: _meanings(dag.nodes[name]) for name in modules}
    for node in sorted(modules.keys() & changed):
        own = meanings[node]
        if node not in before and (modules[node], node) in owner_names:
            raise SchemaError(f"{node}: the owner already uses the name {node}; give the new node another name")
        for name, meaning in own.items():
            if name in dag and not _is_import(meaning) and not _is_function_of(dag.nodes[name], meaning):
                raise SchemaError(f"{node}: the text binds {name}, which is the name of a node; choose another name")
        for other, theirs in meanings.items():
            if other in own or modules[other] != modules[node]:  # checked above, or in another file
                continue
            if other != node and node in theirs and not _is_function_of(dag.nodes[node], theirs[node]):
                raise SchemaError(f"{node}: the text of {other} binds {node}, too; rename it there")
            if clashes := [name for name in own if name in theirs and theirs[name] != own[name]]:
                raise SchemaError(
                    f"{node}: the text of {other} has another {clashes[0]}, but the owner's file can hold only one; "
                    "give both texts the same definition, or choose another name"
                )


def _meanings(spec: NodeSpec) -> dict[str, list[bytes]]:
    """Return the helpers, constants and imports that a node's text would add to a file, by name.

    Each has the `Statement.meaning` of all statements that bind or change it, in their order."""
    statements, entry = statements_in(str(spec.params[SOURCE])), spec.code.name
    defined = {
        name
        for statement in statements
        for name in statement.binds
        if statement.is_definition or name in bound_by(statement.node)
    }
    effects, imported = Effects(statements), _imported_names(statements)
    meanings: dict[str, list[bytes]] = {
        name: [] for name in names_pulled(statements, entry) if name in defined and name != entry
    }
    for statement in statements:
        written = statement.binds | statement.changes | (effects.touched(statement) - imported)
        for name in written.intersection(meanings):
            if (meaning := statement.meaning(name)) not in meanings[name]:
                meanings[name].append(meaning)
    return meanings


def _is_import(meaning: list[bytes]) -> bool:
    return meaning[0].startswith(b"import ")


def _is_function_of(spec: NodeSpec, meaning: list[bytes]) -> bool:
    """Return whether one of the `_meanings` of another text only repeats the function in this node's text."""
    statements = statements_in(str(spec.params[SOURCE])) if is_text(spec) else []
    entry = spec.code.name
    return meaning == [statement.meaning(entry) for statement in statements if entry in statement.binds]
