"""Runs statements as a notebook does, and tells a failing plot or display from a failure that matters.

It changes this process for good, so only processes that exist for these cells use it.
"""

from __future__ import annotations
import __future__

import ast
import asyncio
import builtins
import inspect
import os
import re
import sys
import traceback
from collections.abc import Callable
from functools import cache
from types import CodeType, ModuleType
from typing import Any

from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.core.dag.code.syntax import ImportStatement, attribute_chain, name_nodes, run_at_once
from hexdag_lab.judge.file_changes.history.own_calls import ENTRY_POINTS
from hexdag_lab.judge.plain_files.running.confinement.child import INSIDE
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from .colab import colab_imports
from .lazy_shell import SHELL
from .magic_rules import RULES
from .script_path import reveal_script_path
from .waiting import EndlessWait

Names = dict[str, Any]

PLOTTING = frozenset({"altair", "bokeh", "graphviz", "matplotlib", "missingno", "plotly", "pylab", "seaborn", "shap"})
_DRAWS = re.compile(r"plot.*|.*plot|hist|scatter_matrix|.*Display|display|print")


def enter(names: Names, *, check_output: Callable[[str], None] | None = None) -> None:
    """Make a namespace that of the main module, where `pickle` looks for the cells' classes.

    Shell lines and script cells run only with `check_output`, which gets the errors that they print."""

    def attribute(name: str) -> Any:
        if name not in names:
            raise AttributeError(name)
        return names[name]

    os.environ[INSIDE] = "1"  # also in a worker's sandbox, the user's `hx.check()` must not start another run
    names["__name__"] = "__main__"
    main = sys.modules["__main__"] = ModuleType("__main__")
    vars(main)["__getattr__"] = attribute
    reveal_script_path(names)
    SHELL.names = names
    RULES.check_output = check_output
    vars(builtins)["get_ipython"] = lambda: SHELL
    vars(builtins).setdefault("display", lambda *values, **_: print(*values))


def passed_over() -> list[str]:
    """Return a note for each magic or call of Colab that this process has left out, and that might matter."""
    return list(RULES.notes)


def compiled(statement: CellStatement, names: Names) -> CodeType:
    """Return the code of a statement."""
    code: CodeType = compile(ast.Module([statement.node], []), statement.filename, "exec", _flags(names), True)
    return code


def execute(statement: CellStatement, names: Names) -> None:
    """Run a statement."""
    if stand_ins := colab_imports(statement.node):
        names.update(stand_ins)
    else:
        _run(compiled(statement, names), names)


def evaluate(statement: CellStatement, names: Names) -> Any:
    """Run a statement, and return its value if it is an expression."""
    if not isinstance(statement.node, ast.Expr):
        return execute(statement, names)
    return _run(compile(ast.Expression(statement.node.value), statement.filename, "eval", _flags(names), True), names)


def _run(code: CodeType, names: Names) -> Any:
    value = eval(code, names)
    if code.co_flags & inspect.CO_COROUTINE:
        return _event_loop(os.getpid()).run_until_complete(value)
    return value


@cache
def _event_loop(_process: int) -> asyncio.AbstractEventLoop:
    """Return the event loop for all statements of a process. A fork cannot use that of its parent."""
    return asyncio.new_event_loop()


def _flags(names: Names) -> int:
    flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
    if isinstance(names.get("annotations"), __future__._Feature):
        return flags | __future__.annotations.compiler_flag
    return flags


def attempt(statement: CellStatement, names: Names) -> BaseException | None:
    """Run a statement, and return its error. A cell's figures are closed at its end, as in a notebook."""
    if _opens_lab(statement.node, names):
        return NestedImprove()
    try:
        execute(statement, names)
    except (Exception, SystemExit, EndlessWait) as error:  # the owner's code
        return error
    finally:
        if statement.is_last:
            close_figures()
    return None


def close_figures() -> None:
    """Close the figures that the user's code has opened."""
    if pyplot := sys.modules.get("matplotlib.pyplot"):
        pyplot.close("all")


def _opens_lab(node: ast.stmt, names: Names) -> bool:
    chains = (attribute_chain(part.func) for part in run_at_once(node) if isinstance(part, ast.Call))
    roots = (chain[0] for chain in chains if chain and chain[-1] in ENTRY_POINTS)
    return any(package_of_value(names.get(root)) == __package__.partition(".")[0] for root in roots)


class Leniency:
    """Decides which failures the cells below can do without."""

    def __init__(self) -> None:
        self._lacking: set[str] = set()
        self._ours: set[str] = set()

    def is_ours(self, statement: CellStatement, error: BaseException, names: Names) -> bool:
        """Return whether a statement has failed only because it calls us, or uses the result of such a call."""
        if not (isinstance(error, NestedImprove) or (isinstance(error, NameError) and error.name in self._ours)):
            return False
        bound = bound_by(statement.node)
        self._ours |= bound
        if isinstance(statement.node, ast.Assign | ast.AnnAssign):
            for name in bound:  # `report` may have held something else, which the cells below would mistake for ours
                names.pop(name, None)
        return True

    def excuses(self, statement: CellStatement, error: BaseException, names: Names) -> bool:
        """Return whether a failed statement only draws or displays, or uses what such a statement has not made."""
        node = statement.node
        if isinstance(node, ImportStatement) or isinstance(error, EOFError | SystemExit | EndlessWait):
            return False
        used = {name.id for name in name_nodes(node)}
        is_excused = draws(node, error, names) or _displays(statement, error) or bool(used & self._lacking - {*names})
        if is_excused or isinstance(error, NestedImprove):
            self._lacking |= bound_by(node)
            return True
        return False


class NestedImprove(Exception):
    """The file that is being run calls `hx.check` or another of our entry points. That statement is left out."""


def draws(node: ast.stmt, error: BaseException, names: Names) -> bool:
    """Return whether a failed statement only draws or prints."""
    modules = (frame.f_globals.get("__name__", "") for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(module.partition(".")[0] in PLOTTING for module in modules) or shows(node, names)


def shows(node: ast.stmt, names: Names) -> bool:
    """Return whether a statement draws or prints, and fits no model."""
    parts = list(ast.walk(node))
    words = {part.attr for part in parts if isinstance(part, ast.Attribute)}
    if "fit" in words:
        return False
    called = (part.func for part in parts if isinstance(part, ast.Call))
    words |= {function.id for function in called if isinstance(function, ast.Name)}
    if not isinstance(node, ast.Expr):
        words.discard("print")
    if any(map(_DRAWS.fullmatch, words)):
        return True
    return any(
        package_of_value(names.get(name.id)) in PLOTTING or name.id in ("plt", "sns") for name in name_nodes(node)
    )


def _displays(statement: CellStatement, error: BaseException) -> bool:
    """Whether a failed statement is a cell's last expression, which only displays something."""
    node = statement.node
    if not (
        statement.is_last
        and isinstance(node, ast.Expr)
        and isinstance(node.value, ast.Call | ast.Subscript | ast.Attribute)
    ):
        return False
    changes_something = re.search(r"inplace=True|\.fit\(", ast.unparse(node))
    return not changes_something and not isinstance(error, NameError | OSError | ImportError)


def package_of_value(value: Any) -> str:
    """Return the package of a module, a function, a class or an instance."""
    if isinstance(value, ModuleType):
        return value.__name__.partition(".")[0]
    owner = value if isinstance(value, type) or type(value).__name__ == "function" else type(value)
    return str(owner.__module__).partition(".")[0]
