"""Refuses proposed text that would not take effect, or that would mean something else in the owner's file.

Each text runs in a namespace of its own, before each attempt. A file has one namespace for all nodes, and runs once.
In all functions, `source` is the text that is proposed for `node`, and `entry` is the name of its function. The owner
is the user whose code it changes, and into whose file it is "pulled" once it is approved. The owner's functions,
classes, constants and imports are each a `Definition`, whose "place" is the pair (module, name).
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Container, Iterable, Mapping

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import Function, bound_by, names_in
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import SOURCE, NodeSpec

from .names import is_same
from .statements import BUILTINS, Effects, Statement, names_pulled, names_used, statements_in

_AddedNames = dict[str, list[bytes]]
"""The names that a text would add to a file, each with the `Statement.meaning` of the statements that write it."""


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
    """Raise `SchemaError` if a text redefines one of the owner's names, but the new version would not be used.

    Args:
        node: The node that gets the text.
        source: The text.
        entry: The name of its function.
        module: The module whose names it can use.
        known: The owner's definitions.
        unaffected: Those of them that the text uses, and that keep using the owner's versions of all names.
        nodes: The nodes that get a text in the same change.
    """
    statements = statements_in(source)
    helpers = _helpers_defined(statements, entry, nodes)
    used_by_text = {*names_used(statements, entry), *names_in(source).mentioned}
    caller_by_place = {place: caller for caller in unaffected for place in caller.uses}
    for original in known.values():
        name = original.name
        if name not in helpers or original.kind in ("import", "withheld") or is_same(helpers[name].text, original):
            continue
        caller = caller_by_place.get(original.place)  # code of the owner that would keep using the original
        if original.module != module:
            takes_effect = name in used_by_text  # another module is expected to keep its own version
        else:
            # A new class always counts as used, because the node's inputs of that class are loaded as the new one.
            takes_effect = caller is None and (name in used_by_text or original.kind == "class")
        if not takes_effect:
            raise _no_effect_error(node, entry, original, caller)


def _helpers_defined(statements: Iterable[Statement], entry: str, nodes: Container[str]) -> dict[str, Statement]:
    """Return the last statement that binds each name of a text, except for imports and the functions of nodes."""
    return {
        name: statement
        for statement in statements
        if not statement.is_import
        for name in statement.binds
        if name not in nodes and name != entry
    }


def _no_effect_error(node: str, entry: str, original: Definition, caller: Definition | None) -> SchemaError:
    """Return the error for a new version of `original` that `caller` would ignore, or else that nothing uses."""
    name = original.name
    home = "the owner" if original.module == "__main__" else f"the module {original.module}"
    if caller is not None:
        why = f"{caller.name} would still use the {name} of {home}"
        fix = f"copy {caller.name} and {name} into the text under new names, and call the copy"
    else:
        why = f"nothing in the text uses it, and other code keeps the {name} of {home}"
        fix = f"use it in {entry} under a new name, or leave it out"
    return SchemaError(
        f"{node}: the new {name} would not take effect, because {why}; {fix}. To change {name} for all nodes, "
        "the owner edits it and reloads them"
    )


def check_pullable(
    node: str, source: str, entry: str, owner_names: Mapping[str, Definition], nodes: Container[str]
) -> None:
    """Raise `SchemaError` if a text would break, or affect other nodes, once it is in the owner's file.

    `owner_names` are the definitions of that file. The text may define the functions of `nodes`."""
    statements = statements_in(source)
    imported_by_owner = {name for name, definition in owner_names.items() if definition.kind == "import"}
    imported = imported_by_owner | _imported_names(statements)
    effects = Effects(statements, owner_functions=_owner_decorators(statements, owner_names))
    for statement in statements:
        _check_no_star_import(node, statement)
        _check_hides_no_builtin(node, statement, owner_names, nodes)
        _check_entry_not_used(node, statement, entry)
        if problem := shared_effect(statement, effects, entry, imported=imported, owner_names=owner_names):
            raise SchemaError(f"{node}: {problem}")
        _check_bound_once(node, statement, statements)


def _owner_decorators(statements: Iterable[Statement], owner_names: Mapping[str, Definition]) -> list[Statement]:
    """Return the owner's functions that are called when a text defines its functions and classes, as decorators are."""
    definitions = [statement for statement in statements if isinstance(statement.node, Function | ast.ClassDef)]
    called = {name for definition in definitions for name in definition.calls}
    functions = [part for name, part in owner_names.items() if name in called and part.kind == "function"]
    return [statement for function in functions for statement in statements_in(function.text)]


def _check_no_star_import(node: str, statement: Statement) -> None:
    if statement.stars:
        raise SchemaError(
            f"{node}: `from {min(statement.stars)} import *` would replace names in the owner's file; import the "
            "names that the text needs"
        )


def _check_hides_no_builtin(
    node: str, statement: Statement, owner_names: Container[str], nodes: Container[str]
) -> None:
    """Raise `SchemaError` if a statement binds the name of a builtin, unless the owner's file already hides that."""
    for name in sorted(statement.binds & BUILTINS):
        if name not in owner_names and name not in nodes:
            raise SchemaError(
                f"{node}: the text binds {name}, which would hide Python's {name} in the owner's file; "
                "choose another name, for an import with `as`"
            )


def _check_entry_not_used(node: str, statement: Statement, entry: str) -> None:
    """Raise `SchemaError` if a statement reads the node's function when it runs, as `fit = cache(fit)` does."""
    if entry in statement.needs:
        raise SchemaError(
            f"{node}: the text uses {entry} outside of a function, but in the owner's file that is a node; "
            f"remove `{statement.headline}`, or write it as a decorator"
        )


def _check_bound_once(node: str, statement: Statement, all_statements: Collection[Statement]) -> None:
    """Raise `SchemaError` if a name that a statement defines has a different definition elsewhere in the text."""
    for name in bound_by(statement.node):
        distinct_definitions = {other.meaning(name) for other in all_statements if name in other.binds}
        if len(distinct_definitions) > 1:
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

    It does if it configures an `imported` package, as `np.random.seed(0)` does, or changes the object of one of the
    `owner_names`, as `FEATURES.append("age")` does. `effects` finds both for the statements of this text."""
    if setting := effects.setting(statement, imported):
        return f"{setting} would act once on all of the owner's file, and not on each attempt; move it into {entry}"
    for name in effects.changed(statement):
        if name in owner_names and name not in imported:
            return (
                f"`{statement.headline}` would change the owner's {name} for all nodes of that file; change a copy "
                f"with another name, such as copy.deepcopy({name})"
            )
    return ""


def check_one_namespace(before: Dag, dag: Dag, changed: Collection[str], owner_names: Container[GlobalName]) -> None:
    """Raise `SchemaError` if a name in a changed text would clash with a node or with another text in one file.

    `before` and `dag` are the graph before and after the change of the `changed` nodes."""
    module_of_text = {name: spec.source.module for name, spec in dag.nodes.items() if is_text(spec) and spec.source}
    names_of_text = {name: _names_added(dag.nodes[name]) for name in module_of_text}
    for node in sorted(module_of_text.keys() & changed):
        module = module_of_text[node]
        if node not in before and (module, node) in owner_names:
            raise SchemaError(f"{node}: the owner already uses the name {node}; give the new node another name")
        own_names = names_of_text[node]
        _check_hides_no_node(node, own_names, dag)
        for other, other_names in names_of_text.items():
            is_in_same_file = module_of_text[other] == module
            is_checked = other in own_names  # by `_check_hides_no_node`
            if other != node and is_in_same_file and not is_checked:
                _check_texts_agree(dag, node, own_names, other, other_names)


def _check_hides_no_node(node: str, names: _AddedNames, dag: Dag) -> None:
    """Raise `SchemaError` if one of the `names` of a text is that of a node, and no import or copy of its function."""
    for name, fingerprints in names.items():
        if name in dag and not _is_import(fingerprints) and not _repeats_function_of(dag.nodes[name], fingerprints):
            raise SchemaError(f"{node}: the text binds {name}, which is the name of a node; choose another name")


def _check_texts_agree(dag: Dag, node: str, own_names: _AddedNames, other: str, other_names: _AddedNames) -> None:
    """Raise `SchemaError` if the text of the `other` node defines `node`, or one of `own_names`, in another way."""
    if node in other_names and not _repeats_function_of(dag.nodes[node], other_names[node]):
        raise SchemaError(f"{node}: the text of {other} binds {node}, too; rename it there")
    for name in own_names:
        if name in other_names and other_names[name] != own_names[name]:
            raise SchemaError(
                f"{node}: the text of {other} has another {name}, but the owner's file can hold only one; "
                "give both texts the same definition, or choose another name"
            )


def _names_added(spec: NodeSpec) -> _AddedNames:
    """Return the helpers, constants and imports that a node's text would add to a file, by name.

    Each has a fingerprint of every statement that binds or changes it: two for `SIZES = [1]` and `SIZES.append(2)`.
    Two texts agree on a name if these lists are equal."""
    statements = statements_in(str(spec.params[SOURCE]))
    entry = spec.code.name
    defined = {name for statement in statements for name in _names_defined(statement)}
    added: _AddedNames = {name: [] for name in names_pulled(statements, entry) if name in defined and name != entry}
    effects = Effects(statements)
    imported = _imported_names(statements)
    for statement in statements:
        changed_indirectly = effects.touched(statement) - imported  # through an alias, a function or a method
        written = statement.binds | statement.changes | changed_indirectly
        for name in written.intersection(added):
            fingerprint = statement.meaning(name)
            if fingerprint not in added[name]:
                added[name].append(fingerprint)
    return added


def _names_defined(statement: Statement) -> frozenset[str]:
    """Return the names that a `def`, `class`, import or assignment binds. A loop or a branch defines none."""
    if statement.is_definition:
        return statement.binds
    return statement.binds.intersection(bound_by(statement.node))


def _is_import(fingerprints: list[bytes]) -> bool:
    """Return whether a name is first bound by an import, whose fingerprint is like b"import numpy"."""
    return fingerprints[0].startswith(b"import ")


def _repeats_function_of(spec: NodeSpec, fingerprints: list[bytes]) -> bool:
    """Return whether the `fingerprints` of a name in another text are those of the function in this node's text."""
    statements = statements_in(str(spec.params[SOURCE])) if is_text(spec) else []
    entry = spec.code.name
    return fingerprints == [statement.meaning(entry) for statement in statements if entry in statement.binds]
