"""Refuses proposed text that would not take effect, or that would mean something else in the owner's file.

Each text runs in a namespace of its own, before each attempt. A file has one namespace for all nodes, and runs once.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Mapping

from ....base.errors import SchemaError
from ...dag import Dag
from ...node import SOURCE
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
        if name not in nodes
    }
    redefined.pop(entry, None)
    used = {*names_used(statements, entry), *names_in(source).mentioned}
    callers = {place: part for part in unaffected for place in part.uses}
    for hers in (part for part in known.values() if part.name in redefined and part.kind not in ("import", "withheld")):
        name, caller, at_home = hers.name, callers.get(hers.place), hers.module == module
        # An input gets the class of its name in the code that reads it.
        is_used = name in used or (at_home and hers.kind == "class")
        if is_same(redefined[name].text, hers) or (is_used and not (at_home and caller)):
            continue
        if caller is not None:
            why = f"{caller.name} would still use the {name} of {_shown(hers.module)}"
            fix = f"copy {caller.name} and {name} into the text under new names, and call the copy"
        else:
            why = f"nothing in the text uses it, and other code keeps the {name} of {_shown(hers.module)}"
            fix = f"use it in {entry} under a new name, or leave it out"
        raise SchemaError(
            f"{node}: the new {name} would not take effect, because {why}; {fix}. To change {name} for all nodes, "
            "the owner edits it and reloads them"
        )


def _shown(module: str) -> str:
    return "the owner" if module == "__main__" else f"the module {module}"


def check_pullable(node: str, source: str, entry: str, hers: Mapping[str, Definition], nodes: Container[str]) -> None:
    """Raise `SchemaError` if a text could not stand in the owner's file, whose definitions are `hers`."""
    statements = statements_in(source)
    imported = {name for name, part in hers.items() if part.kind == "import"}
    imported.update(*(other.binds for other in statements if other.is_import))
    decorators = {name for other in statements if hasattr(other.node, "decorator_list") for name in other.calls}
    functions = (part.text for name, part in hers.items() if name in decorators and part.kind == "function")
    effects = Effects(statements, [other for text in functions for other in statements_in(text)])
    for statement in statements:
        shadowed = [name for name in sorted(statement.binds & BUILTINS) if name not in hers and name not in nodes]
        if statement.stars:
            what = f"`from {min(statement.stars)} import *` would replace names in the owner's file"
            raise SchemaError(f"{node}: {what}; import the names that the text needs")
        if shadowed:
            what = f"the text binds {shadowed[0]}, which would hide Python's {shadowed[0]} in the owner's file"
            raise SchemaError(f"{node}: {what}; choose another name, for an import with `as`")
        if entry in statement.needs:
            what = f"the text uses {entry} outside of a function, but in the owner's file that is a node"
            raise SchemaError(f"{node}: {what}; remove `{statement.headline}`, or write it as a decorator")
        if problem := shared_effect(statement, effects, entry, imported=imported, hers=hers):
            raise SchemaError(f"{node}: {problem}")
        for name in bound_by(statement.node):
            if len({other.meaning(name) for other in statements if name in other.binds}) > 1:
                what = f"the text binds {name} twice, but the owner's file can hold only one definition of it"
                raise SchemaError(f"{node}: {what}; bind it once, or use two names")


def shared_effect(
    statement: Statement, effects: Effects, entry: str, *, imported: Container[str], hers: Container[str]
) -> str:
    """Return why a statement of a text would reach other nodes once it is in a file, and the fix; else ""."""
    if setting := effects.setting(statement, imported):
        return f"{setting} would act once on all of the owner's file, and not on each attempt; move it into {entry}"
    for name in effects.changed(statement):
        if name in hers and name not in imported:
            what = f"`{statement.headline}` would change the owner's {name} for all nodes of her file"
            return f"{what}; change a copy with another name, such as copy.deepcopy({name})"
    return ""


def check_one_namespace(before: Dag, dag: Dag, changed: Collection[str], hers: Container[GlobalName]) -> None:
    """Raise `SchemaError` if the texts of some nodes could not stand in one file with the rest of a graph."""
    meanings = {name: _definitions(dag, name) for name, spec in dag.nodes.items() if is_text(spec) and spec.source}
    for node in sorted(meanings.keys() & changed):
        module, own_names = meanings[node]
        if node not in before and (module, node) in hers:
            raise SchemaError(f"{node}: the owner already uses the name {node}; give the new node another name")
        for name, meaning in own_names.items():
            if name in dag and not meaning[0].startswith(b"import ") and not _is_function_of(dag, name, meaning):
                raise SchemaError(f"{node}: the text binds {name}, which is the name of a node; choose another name")
        for other, (home, their_names) in meanings.items():
            if other in own_names or home != module:
                continue
            if other != node and node in their_names and not _is_function_of(dag, node, their_names[node]):
                raise SchemaError(f"{node}: the text of {other} binds {node}, too; rename it there")
            for name in (name for name in own_names if their_names.get(name, own_names[name]) != own_names[name]):
                raise SchemaError(
                    f"{node}: the text of {other} has another {name}, but the owner's file can hold only one; give "
                    "both texts the same definition, or choose another name"
                )


def _definitions(dag: Dag, node: str) -> tuple[str, dict[str, list[bytes]]]:
    """Return the module of a node's text, and the meaning of each name that the text binds and uses."""
    spec = dag.nodes[node]
    assert spec.source is not None
    statements, entry = statements_in(str(spec.params[SOURCE])), spec.code.name
    defined = {
        name
        for statement in statements
        for name in statement.binds
        if statement.is_definition or name in bound_by(statement.node)
    }
    names = [name for name in names_pulled(statements, entry) if name in defined and name != entry]
    effects, imported = (
        Effects(statements),
        {name for statement in statements if statement.is_import for name in statement.binds},
    )
    written = [
        (statement, statement.binds | statement.changes | (effects.touched(statement) - imported))
        for statement in statements
    ]
    meanings = {name: [statement.meaning(name) for statement, writes in written if name in writes] for name in names}
    return spec.source.module, {name: list(dict.fromkeys(meaning)) for name, meaning in meanings.items()}


def _is_function_of(dag: Dag, node: str, meaning: list[bytes]) -> bool:
    """Return whether a definition repeats the function in a node's text."""
    spec = dag.nodes[node]
    statements = statements_in(str(spec.params[SOURCE])) if is_text(spec) else []
    return meaning == [
        statement.meaning(spec.code.name) for statement in statements if spec.code.name in statement.binds
    ]
