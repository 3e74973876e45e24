"""The nodes that run an agent's code inside the sandbox, and describe its files there. Only `scratch` uses them."""

from __future__ import annotations

import ast
import linecache
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import Any

from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.serialization import plain
from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.open_figures import close
from hexdag_lab.worker.cell import figures
from hexdag_lab.worker.cell.recording import current
from hexdag_lab.worker.failures import FRAME, ExplainedFailure, failure_of, frames_in

from .function_output import FigureLog, WarningLog
from .job import PlainResult
from .scratch_results import encode_result
lazy from . import secret_columns

FILE = "<code>"
CODE_ERROR = "CodeError"  #: the kind of a failure whose message is an error of the code, as its model gets it
MAX_TRACE, MAX_MESSAGE = 3000, 3000  #: characters
#: Without a terminal, pandas would show only the columns that fit into 80 characters.
_PANDAS_OPTIONS = {"max_rows": 60, "min_rows": 10, "max_columns": 40, "width": 240, "max_colwidth": 80}
#: Polars would show ten rows and eight columns, and its borders would take the room of values.
_POLARS_OPTIONS = {
    "tbl_rows": 60,
    "tbl_cols": 40,
    "tbl_width_chars": 4000,
    "fmt_str_lengths": 80,
    "fmt_table_cell_list_len": 20,
    "tbl_formatting": "NOTHING",
}


def run_cell(source: str, imports: str, inputs: dict[str, Any]) -> PlainResult:
    """Run a text like a notebook's cell, after some `imports`, and show the value of its last line."""
    on_import("pandas", _widen_pandas)
    on_import("polars", lambda polars: polars.Config(**_POLARS_OPTIONS))
    with _describing_errors():
        tree = _parse(source)
        last_line = tree.body.pop() if tree.body and isinstance(tree.body[-1], ast.Expr) else None
        variables = {**inputs, "__name__": "__main__"}
        exec(imports, variables)
        exec(_compile(tree, "exec"), variables)
        if isinstance(last_line, ast.Expr):
            _show(eval(_compile(ast.Expression(last_line.value), "eval"), variables))
    return PlainResult(plain.dumps(None))


def call_function(source: str, name: str, inputs: dict[str, Any]) -> PlainResult:
    """Call the function that a text defines. The inputs exist only as its parameters.

    Its warnings become the lines of stderr, and the figures that it does not return are displayed."""
    recording = current.get()
    assert recording is not None
    WarningLog(recording, FILE).install()
    figure_log = FigureLog(recording)
    figure_log.install()
    with _describing_errors():
        variables: dict[str, Any] = {"__name__": "__main__"}
        exec(_compile(_parse(source), "exec"), variables)
        result = encode_result(variables[name](**inputs))
        figure_log.show(result)
    return PlainResult(result)


def describe_sources(inputs: dict[str, Any]) -> PlainResult:
    """Describe the listed "files" and the "databases" of one input."""
    from .file_text import describe_files

    files, databases = inputs["files"], inputs["databases"]
    room = inputs["room"] // (bool(files) + len(databases)) - 1
    with _describing_errors():
        parts = [describe_files(files, room)] if files else []
        for database in databases:
            heading = f"{database!r}:\n" if files or len(databases) > 1 else ""
            parts.append(heading + database.describe(room - len(heading)))
    return PlainResult(plain.dumps("\n".join(parts)))


def find_suspects(inputs: dict[str, Any]) -> PlainResult:
    with _describing_errors():
        return PlainResult(plain.dumps(secret_columns.find_suspects(**inputs)))


def read_secrets(inputs: dict[str, Any]) -> PlainResult:
    with _describing_errors():
        return PlainResult(plain.dumps(secret_columns.read_secrets(**inputs)))


def _widen_pandas(pandas: ModuleType) -> None:
    for option, value in _PANDAS_OPTIONS.items():
        pandas.set_option(f"display.{option}", value)


def _parse(source: str) -> ast.Module:
    linecache.cache[FILE] = (len(source), None, source.splitlines(keepends=True), FILE)  # for tracebacks
    return ast.parse(source, FILE)


def _compile(tree: ast.Module | ast.Expression, mode: str) -> Any:
    return compile(tree, FILE, mode, dont_inherit=True)  # or the code would get this module's `__future__` import


def _show(value: Any) -> None:
    figure, recording = figures.figure_of(value), current.get()
    if figure is not None and recording is not None:  # pyplot may not know it, and then would not show it
        if not figures.was_shown(figure, recording):
            figures.show(figure, recording)
        close(figure)
    elif value is not None:
        print(_bounded_repr(value))


def _bounded_repr(value: Any) -> str:
    """Tables and arrays shorten themselves, but the text of a long list could exceed what the code may print."""
    text = repr(value)
    if len(text) <= 2 * MAX_MESSAGE:
        return text
    return f"{text[:MAX_MESSAGE]}\n… {len(text) - 2 * MAX_MESSAGE:,} characters are cut …\n{text[-MAX_MESSAGE:]}"


@contextmanager
def _describing_errors() -> Iterator[None]:
    """Mark what the code raises as its own error. Any other failure of this process is a fault of the machine."""
    try:
        yield
    except BaseException as error:
        raise ExplainedFailure(_describe(error)) from None


def _describe(error: BaseException) -> Failure:
    """Return an error with the lines of the agent's own code that have led to it."""
    failure = failure_of(error)
    own_parts = [part for part in frames_in(failure.trace) if f'"{FILE}"' in part or not FRAME.match(part)]
    trace = "".join(own_parts)[-MAX_TRACE:]
    if isinstance(error, SyntaxError) and error.filename == FILE and error.text:
        trace += f'  File "{FILE}", line {error.lineno}\n    {error.text.strip()[:MAX_MESSAGE]}\n'
    if isinstance(error, SystemExit):
        message = f"SystemExit: the code has called exit({failure.message[:100]}); let it run to its end instead"
    elif isinstance(error, MemoryError):
        message = f"MemoryError: {failure.message[:MAX_MESSAGE] or 'the code has run out of memory'}; use less"
    else:
        message = str(failure)[:MAX_MESSAGE]
    return Failure(CODE_ERROR, message, trace)
