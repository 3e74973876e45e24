"""Finds the function of an answer in the code that a model has tried, and names it and its parameters."""

from __future__ import annotations

import ast
import keyword
import re
from collections.abc import Collection, Iterable, Sequence, Set
from unicodedata import normalize

from hexdag_lab.core.dag.code.slicing import NameFlow, backward_slice, bound_by, flows_of, read_by
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    first_line,
    last_line,
    lines_of,
    root_of,
    run_at_once,
    tree_or_none,
)

from .parsing import TextParam, parameters_of

#: calls that configure a library, such as `np.random.seed(0)` and `plt.style.use("ggplot")`
_SETTING = re.compile(r"seed|use|rc|set|set_\w+|filterwarnings|simplefilter")
#: what each try starts with, by the name that it binds
_USUAL_IMPORTS = {
    **dict.fromkeys(["Annotated", "Literal"], "from typing import Annotated, Literal"),
    "np": "import numpy as np",
    "pd": "import pandas as pd",
    "plt": "import matplotlib.pyplot as plt",
}


def python_name(name: str) -> str:
    """Return what code calls a node or an input: `top_shops` for "top-shops", and `class_` for "class"."""
    characters = normalize("NFKC", name)  # as Python does with each identifier
    identifier = "".join(each if f"a{each}".isidentifier() else "_" for each in characters)
    if not identifier.isidentifier():
        return f"input_{identifier}"
    return f"{identifier}_" if keyword.iskeyword(identifier) else identifier


def python_names(names: Collection[str]) -> dict[str, str]:
    """Return a different identifier for each name. A name that is one already stays as it is."""
    identifiers = {name: name for name in names if python_name(name) == name}
    for name in sorted(set(names) - identifiers.keys()):
        identifier = python_name(name)
        while identifier in identifiers.values():
            identifier += "_"
        identifiers[name] = identifier
    return identifiers


def usual_imports(code: str, inputs: Collection[str]) -> str:
    """Return the imports that a try starts with. They take time, so those that its text does not name are left out."""
    names = set(re.findall(r"\w+", code)).difference(inputs)
    lines = (f"{line}\n" for name, line in _USUAL_IMPORTS.items() if name in names)
    return "".join(dict.fromkeys(lines))


def names_defined_in(code: str) -> set[str]:
    """Return the variables, functions and modules that the top level of a try binds."""
    return set[str]().union(*map(bound_by, _statements_of(code)))


def function_in(code: str, node: str, inputs: Collection[str] = ()) -> str | None:
    """Return a node's function from a try, with the imports, helpers and constants that it uses; None if it has none.

    Models print and call their function in the try that defines it. Those lines are left out.
    """
    code = usual_imports(code, inputs) + code
    statements = sorted(_statements_of(code), key=lambda statement: not _is_future_import(statement))
    function = _definition(statements, node)
    if function is None:
        return None
    end = statements.index(function) + 1
    # This drops `answer = answer(sales)`, which would pass for the last definition.
    later = [each for each in statements[end:] if not _uses(each, function.name)]
    statements = [*statements[:end], *later]
    # A function reads its globals when it is called, so slice the try as if it ended with that call.
    call = ast.parse(f"{function.name}()").body[0]
    blind_imports = [place for place, statement in enumerate(statements) if _is_blind_import(statement)]
    places = backward_slice(_flows_of([*statements, call]), [*blind_imports, len(statements)])
    return _text_of([statement for place, statement in enumerate(statements) if place in places], code)


def tries_to_define(code: str, node: str) -> bool:
    """Whether a text has a `def` of a node's function at its top level, even if it is no valid Python."""
    return re.search(rf"^(async +)?def +{re.escape(python_name(node))}\b", code, re.MULTILINE) is not None


def parameters_in(source: str, node: str) -> list[TextParam]:
    """Return the parameters of a node's function, which a text defines."""
    function = _definition(_statements_of(source), node)
    return [] if function is None else parameters_of(function.args)


def reads_any(source: str, node: str, inputs: Iterable[str]) -> bool:
    """Whether a node's function reads one of its inputs, before it assigns that name."""
    function = _definition(_statements_of(source), node)
    if function is None:
        return False
    parameters = {parameter.name for parameter in parameters_of(function.args)}
    return not parameters.intersection(inputs).isdisjoint(read_by(function.body))


def _statements_of(code: str) -> list[ast.stmt]:
    tree = tree_or_none(code)
    return [] if tree is None else tree.body


def _definition(statements: Sequence[ast.stmt], node: str) -> Function | None:
    functions = (statement for statement in reversed(statements) if isinstance(statement, Function))
    return next((function for function in functions if function.name == python_name(node)), None)


def _uses(statement: ast.stmt, name: str) -> bool:
    return not isinstance(statement, Function) and name in read_by([statement]) | bound_by(statement)


def _is_blind_import(statement: ast.stmt) -> bool:
    """Whether no name tells if an import is needed."""
    return _is_future_import(statement) or (isinstance(statement, ast.ImportFrom) and statement.names[0].name == "*")


def _is_future_import(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and statement.module == "__future__"


def _flows_of(statements: Sequence[ast.stmt]) -> list[NameFlow]:
    """Like `flows_of`, for a text whose top level also explores the inputs, which the function will lack there."""
    imports = [part for statement in statements for part in run_at_once(statement) if isinstance(part, ImportStatement)]
    libraries = set[str]().union(*map(bound_by, imports))
    flows = []
    for statement, flow in zip(statements, flows_of(statements), strict=True):
        # `np.sort(sales.units)` looks like `items.sort()`, but changes nothing in `np`.
        changes = (flow.changes - libraries) | _configured_by(statement, libraries) | bound_by(statement)
        reads = flow.reads | (libraries & _called_in_texts(statement))
        flows.append(NameFlow(reads, flow.binds - _packages_in(statement), changes))
    return flows


def _called_in_texts(statement: ast.stmt) -> set[str]:
    """Return the modules that formulas call. `ols("price ~ np.log(area)")` looks for `np` among the globals."""
    constants = (part.value for part in ast.walk(statement) if isinstance(part, ast.Constant))
    return {name for text in constants if isinstance(text, str) for name in re.findall(r"\b(\w+)\.\w+\(", text)}


def _configured_by(statement: ast.stmt, libraries: Set[str]) -> Set[str]:
    """Return the libraries whose settings a statement changes."""
    match statement:
        case ast.Assign(targets=targets):
            return libraries & set(map(root_of, targets))
        case ast.Expr(ast.Call(ast.Attribute(value=ast.Attribute(attr="rcParams") as owner))):
            return libraries & {root_of(owner)}
        case ast.Expr(ast.Call(ast.Attribute(value=owner, attr=method))) if _SETTING.fullmatch(method):
            return libraries & {root_of(owner)}
    return set()


def _packages_in(statement: ast.stmt) -> set[str]:
    """`import scipy.stats` adds to `scipy`, and does not replace an earlier `import scipy.optimize`."""
    if not isinstance(statement, ast.Import):
        return set()
    return {alias.name.partition(".")[0] for alias in statement.names if alias.asname is None}


def _text_of(statements: Sequence[ast.stmt], code: str) -> str:
    """Return some statements of a text as they were written, with two blank lines around each definition."""
    lines = lines_of(code)
    all_statements = _statements_of(code)
    text = ""
    follows_definition = False
    for statement in statements:
        is_definition = isinstance(statement, Function | ast.ClassDef)
        if is_definition or follows_definition:
            text += "\n\n"
        text += _as_written(statement, all_statements, lines).rstrip() + "\n"
        follows_definition = is_definition
    return text.lstrip("\n")


def _as_written(statement: ast.stmt, all_statements: Sequence[ast.stmt], lines: list[str]) -> str:
    """Return the lines of a statement, with the comments directly above it."""
    start, end = first_line(statement), last_line(statement, lines)
    spans = [(first_line(each), each.end_lineno or each.lineno) for each in all_statements]
    if sum(first <= end and start <= last for first, last in spans) > 1:  # it shares a line, as in `K = 2; print(K)`
        return ast.unparse(statement)
    previous_end = max((last for _, last in spans if last < start), default=0)
    while start - 1 > previous_end and lines[start - 2].startswith("#"):
        start -= 1
    return "".join(lines[start - 1 : end])
