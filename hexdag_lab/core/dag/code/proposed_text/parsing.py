"""Parses proposed text, and finds the node's function in it. Refuses text that is invalid or misleading.

A "text" is Python source that somebody proposes as the code of a node. Its "entry" is the function that the node calls.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from contextlib import suppress
from inspect import Parameter
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError, UnboundParameter
from hexdag_lab.core.base.limits import MOST_NESTING, MOST_SOURCE, TOO_DEEP
from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.syntax import Function, first_line, is_node, written_defaults
from hexdag_lab.core.dag.node import TEXT_PARAMS, NodeSpec

#: What editors and screens take as a line end while Python does not, and marks that change the order of letters.
_MISLEADING = re.compile(r"[\x0b\x0c\x1c-\x1e\x85\u2028\u2029\u202a-\u202e\u2066-\u2069]")
_FENCE = re.compile(r"\s*(`{3,})[\w+-]*[ \t]*\r?\n(.*?)(?:\r?\n)?[ \t]*\1\s*", re.DOTALL)
ENTRY = "run"  #: the function that the text defines


class TextParam(NamedTuple):
    """A parameter of a function that is text.

    Attributes:
        kind: Its `inspect.Parameter.kind`, as a number.
        default: Its default value if that is a literal; else None."""

    name: str
    kind: int
    has_default: bool
    default: Any = None


def unfenced(text: str) -> str:
    """Return a text without the Markdown fence around it, if it has one."""
    fenced = _FENCE.fullmatch(text)
    return fenced[2] if fenced else text


def checked_tree(source: str) -> ast.Module:
    """Return the syntax tree of proposed text. Raises `SchemaError` if it is too long, misleading or invalid."""
    if len(source) > MOST_SOURCE:
        raise SchemaError(f"the text has {len(source)} characters; the limit is {MOST_SOURCE}")
    if character := _MISLEADING.search(source):
        line = len(python_lines(source[: character.start()]))
        code = ord(character[0])
        raise SchemaError(
            f"line {line} has the invisible character U+{code:04X}, which makes code look different from how it runs; "
            f"remove it, or write \\u{code:04x} inside a string"
        )
    try:
        compile(source, "<text>", "exec")  # finds errors that the parser accepts, such as a return outside a function
        tree = ast.parse(source)
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        raise SchemaError(f"invalid Python: {str(error) or type(error).__name__}") from error
    if _depth_of(tree) > MOST_NESTING:
        raise SchemaError(TOO_DEEP)
    return tree


def _depth_of(tree: ast.AST) -> int:
    """Return the number of levels of a syntax tree."""
    depth = 0
    level = [tree]
    while level:
        depth += 1
        level = [child for node in level for child in ast.iter_child_nodes(node)]
    return depth


def without(source: str, functions: set[str]) -> str:
    """Return a text without the top-level functions of the given names."""
    removed = [part for part in ast.parse(source).body if isinstance(part, Function) and part.name in functions]
    removed_lines = {number for part in removed for number in range(first_line(part), (part.end_lineno or 0) + 1)}
    kept = (line for number, line in enumerate(python_lines(source), 1) if number not in removed_lines)
    return "\n".join(kept).strip("\n") + "\n" if removed else source


def _entry_names(node: str, old: NodeSpec | None) -> list[str]:
    """Return the names that a node's function may have in a text, the best first."""
    return [node, ENTRY] if old is None else [old.code.name.rpartition(".")[2], node, ENTRY]


def find_entry(tree: ast.Module, node: str, old: NodeSpec | None) -> Function | None:
    """Return the function that a text defines for a node, if any. `old` is the node before the change."""
    functions = {part.name: part for part in tree.body if isinstance(part, Function)}
    return next((functions[name] for name in _entry_names(node, old) if name in functions), None)


def entry_function(source: str, node: str, old: NodeSpec | None) -> Function:
    """Return the function that a text defines for a node. `old` is the node before the change, unless it is new.

    Raises `SchemaError` if the function is missing, or is decorated with `@node`."""
    tree = checked_tree(source)
    function = find_entry(tree, node, old)
    if function is None:
        expected = _entry_names(node, old)[0]
        unique_names = dict.fromkeys(part.name for part in tree.body if isinstance(part, Function))
        defined = f"only {', '.join(unique_names)}" if unique_names else "no function"
        raise SchemaError(f"the text must define the function {expected}(…), but it defines {defined}")
    for decorator in function.decorator_list:
        if is_node(decorator):
            raise SchemaError(
                f"leave out the decorator @{ast.unparse(decorator)} of {function.name}; the node keeps the options "
                "that it has"
            )
    return function


def checked_parameters(node: str, function: Function, values: Iterable[str]) -> list[TextParam]:
    """Return the parameters of a node's new function. `values` names those for which the node has a value.

    Raises `SchemaError` for a reserved name, and `UnboundParameter` if the function does not take one of the values."""
    parameters = parameters_of(function.args)
    names = {parameter.name for parameter in parameters}
    if reserved := TEXT_PARAMS & names:
        raise SchemaError(f"{function.name}: a parameter cannot be called {min(reserved)} here; give it another name")
    takes_any_keyword = function.args.kwarg is not None
    missing = set(values) - names
    if missing and not takes_any_keyword:
        raise UnboundParameter(
            f"{node}: the text defines {function.name}() without the parameter {min(missing)!r}, for which the node "
            "has a value; add the parameter"
        )
    return parameters


def parameters_of(args: ast.arguments) -> list[TextParam]:
    """Return the parameters in the signature of a `def`, in order. `**kwargs` is included, and `*args` is not."""
    kinds = [
        *(Parameter.POSITIONAL_ONLY for _ in args.posonlyargs),
        *(Parameter.POSITIONAL_OR_KEYWORD for _ in args.args),
        *(Parameter.KEYWORD_ONLY for _ in args.kwonlyargs),
    ]
    parameters = [
        TextParam(name, int(kind), has_default=default is not None, default=_literal(default))
        for kind, (name, default) in zip(kinds, written_defaults(args).items(), strict=True)
    ]
    if args.kwarg:
        parameters.append(TextParam(args.kwarg.arg, int(Parameter.VAR_KEYWORD), has_default=False))
    return parameters


def _literal(default: ast.expr | None) -> Any:
    """Return a default value if it is a literal; else None."""
    with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
        return None if default is None else ast.literal_eval(default)
    return None
