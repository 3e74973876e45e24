"""*Take the code*: the cell that stands for a question from then on, with an ordinary function and its call.

    %%ask drop(sales)              # > Why did revenue fall?
    Why did revenue fall?    →     # Written by the agent analyst.
                                   @plain_result
                                   def drop(sales): …

                                   drop = drop(sales)

The name then holds the value itself, so other cells get `drop` in place of `drop.result()`. Only text is read and
written here. The agent's code is never run.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import PurePath
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.asked import with_inputs_named
from hexdag_lab.core.dag.code.references import resolved
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement, bindings, parsed, root_of
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.machine.explain.answers import exported_answer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.kernel import run_variable
from hexdag_lab.worker.databases.database import is_connection

#: the methods with which lists, dicts, sets, arrays and tables change themselves
_MUTATORS = frozenset(
    {"add", "append", "clear", "extend", "fill", "insert", "pop", "remove", "reverse", "setdefault", "sort", "update"}
)


class TakenAnswer(NamedTuple):
    cell: str  #: the new text of the question's cell
    other_cells: list[str]  #: the texts that were given, in their order; those that read the result have changed
    loses_words: bool  #: whether one of them calls `explanation()`, which a plain value does not have


def take_answer(state: RunState, name: str, other_cells: Sequence[str], variables: Mapping[str, object]) -> TakenAnswer:
    """Return the notebook's cells with an answer's code in place of its question.

    Args:
        other_cells: The notebook's other code cells, as far as they are known.
        variables: The kernel's variables. The code must not overwrite one with a helper of its own.

    Raises:
        Refused: If the question has no answer with code.
    """
    code_cells = [text for text in other_cells if not _is_question(text)]
    readers = [text for text in code_cells if _mentions(text, name)]
    entry = None
    if name in state.dag:
        is_taken = partial(_is_taken, other_cells, variables)
        entry = exported_answer(state.dag, state.inputs, name, is_taken=is_taken, for_cell=True)
    if entry is None or entry.spec.source is None:
        raise Refused(f"{name} has no code for its present question", rule="no-answer", fix="wait for its answer")
    code = entry.spec.source.definitions[-1].text

    arguments = _variables_for(entry)
    for wire in entry.wires:
        if wire.param is not None:
            arguments[wire.param] = _result_of(wire.up, state.run, code_cells, variables)
    if databases := {param: text for param in arguments if (text := _as_database(arguments[param], variables))}:
        code = f"import hexdag_lab as hx\n{code}"
        arguments |= databases
    # In the sandbox the function had copies. Here it would change the user's own tables.
    paths = {param for param, variable in arguments.items() if isinstance(variables.get(variable), PurePath)}
    if changed := _changed_parameters(code, arguments.keys() - databases.keys() - paths):
        code = f"from copy import deepcopy\n{code}"
        arguments |= {param: f"deepcopy({arguments[param]})" for param in changed}

    call = f"{name} = {name}({_spelled(arguments, _positional_parameters(code, name))})"
    result_call = re.compile(rf"(?<![\w.]){name}\.result\((timeout=)?[\w.]*\)")
    follow_up = partial(with_inputs_named, taken=name, inputs=state.dag.nodes[name].input_order, questions=state.dag)
    rewritten = [follow_up(text) if _is_question(text) else result_call.sub(name, text) for text in other_cells]
    loses_words = any(_mentions(text, f"{name}.explanation") for text in readers)
    return TakenAnswer(f"{code}\n\n\n{call}\n{name}", rewritten, loses_words)


def _is_question(cell: str) -> bool:
    return cell.lstrip().startswith("%%ask")


def _mentions(cell: str, name: str) -> bool:
    return re.search(rf"(?<![\w.]){re.escape(name)}\b", cell) is not None


def _variables_for(entry: Entry) -> dict[str, str]:
    """Return the variable for each parameter that the lab has filled. A question's inputs keep their names."""
    return {param.name: param.name for param in entry.spec.code.params if param.required}


def _as_database(variable: str, variables: Mapping[str, object]) -> str:
    """Return the expression that gives a variable's connections as the function has got them; empty if it has none."""
    value = resolved(variables.get(variable))
    if is_connection(value):
        return f"hx.Database({variable})"
    if isinstance(value, dict) and any(map(is_connection, value.values())):
        items = (f"{key!r}: {_item_as_database(variable, key, item)}" for key, item in value.items())
        return f"{{{', '.join(items)}}}"
    if isinstance(value, list | tuple) and any(map(is_connection, value)):
        return f"[{', '.join(_item_as_database(variable, *pair) for pair in enumerate(value))}]"
    return ""


def _item_as_database(variable: str, key: object, item: object) -> str:
    expression = f"{variable}[{key!r}]"
    return f"hx.Database({expression})" if is_connection(item) else expression


def _result_of(node: str, run_id: str, cells: Sequence[str], variables: Mapping[str, object]) -> str:
    """Return the expression for the result of a node above. Its cell may have been taken, and not have run yet."""
    if any(f"\n{node} = {node}(" in text for text in cells):
        return node
    if node not in variables:
        return f"{run_variable(run_id)}.result({node!r})"
    return f"{node}.result()" if hasattr(type(variables[node]), "result") else node


def _positional_parameters(code: str, name: str) -> list[str]:
    *_, function = (part for part in parsed(code).body if isinstance(part, Function) and part.name == name)
    return [arg.arg for arg in function.args.args]


def _spelled(arguments: Mapping[str, str], positional: Sequence[str]) -> str:
    if list(arguments) == positional[: len(arguments)]:
        return ", ".join(arguments.values())
    return ", ".join(f"{param}={value}" for param, value in arguments.items())


def _is_taken(cells: Sequence[str], variables: Mapping[str, object], name: str, statement: str) -> bool:
    """Whether the notebook uses a name for something else than this statement of the answer does."""
    node = parsed(statement).body[0]
    if not isinstance(node, ImportStatement):
        return name in variables or any(_mentions(text, name) for text in cells)
    if name in variables:
        return variables[name] is not _already_imported(node)
    return any(bindings(text).get(name, statement) != statement for text in cells)


def _already_imported(statement: ImportStatement) -> object:
    """Return what an import of one name would give, if the kernel has that module. Nothing is imported for this."""
    alias = statement.names[0]
    if isinstance(statement, ast.ImportFrom):
        return getattr(sys.modules.get(statement.module or ""), "__dict__", {}).get(alias.name)
    return sys.modules.get(alias.name if alias.asname else alias.name.partition(".")[0])


def _changed_parameters(code: str, parameters: set[str]) -> set[str]:
    """Return the parameters whose values the code may change in place."""
    nodes = list(ast.walk(parsed(code)))
    changed = {root_of(target) for node in nodes if (target := _changed_by(node)) is not None}
    aliases = {name for node in nodes for name in _aliases_in(node)} - parameters
    return parameters if changed & aliases else changed & parameters


def _changed_by(node: ast.AST) -> ast.expr | None:
    match node:
        case ast.Subscript(ctx=ast.Store() | ast.Del()) | ast.Attribute(ctx=ast.Store() | ast.Del()):
            return node
        case ast.AugAssign(target=target):
            return target
        case ast.Call(func=ast.Attribute() as method, keywords=keywords):
            if method.attr in _MUTATORS or any(keyword.arg == "inplace" for keyword in keywords):
                return method
    return None


def _aliases_in(node: ast.AST) -> list[str]:
    """Return the names to which a piece of code gives an object that exists already, and so perhaps an input."""
    match node:
        case ast.arg(arg=name):
            return [name]
        case ast.Assign(targets=targets, value=value) if root_of(value) or isinstance(value, ast.Tuple):
            return [part.id for target in targets for part in _bound_names(target)]
        case ast.For(target=target):
            return [part.id for part in _bound_names(target)]
    return []


def _bound_names(target: ast.expr) -> list[ast.Name]:
    return [part for part in ast.walk(target) if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)]
