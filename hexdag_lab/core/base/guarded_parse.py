"""Works around a bug of CPython before 3.11.8 (gh-106905), for `ast.parse`, `ast.literal_eval` and notebooks' cells.

There, all parses share one counter. If the garbage collector runs Python code during a parse, and that code or another
thread parses too, the first fails with "SystemError: AST constructor recursion depth mismatch". A failed task of
asyncio is enough: when it is collected, its traceback is logged, and Python parses the lines to underline them.
"""

from __future__ import annotations

import ast
import gc
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")
HAS_BUG = sys.version_info < (3, 11, 8)
MAX_ATTEMPTS = 5


def guarded(parse: Callable[P, T]) -> Callable[P, T]:
    """Return a parser during which no garbage is collected."""

    def parse_uninterrupted(*args: P.args, **keywords: P.kwargs) -> T:
        if not gc.isenabled():
            return parse(*args, **keywords)
        try:
            gc.disable()
            return parse(*args, **keywords)
        finally:
            gc.enable()

    @wraps(parse)
    def guarded_parse(*args: P.args, **keywords: P.kwargs) -> T:
        # Another thread may just have enabled the collector again. A lock would hang in a forked process.
        for _ in range(MAX_ATTEMPTS - 1):
            with suppress(SystemError):
                return parse_uninterrupted(*args, **keywords)
        return parse_uninterrupted(*args, **keywords)

    return guarded_parse


def guard_cells() -> None:
    """Guard IPython's parser, which does not call `ast.parse`. In a notebook, IPython is loaded before we are."""
    module = sys.modules.get("IPython.core.compilerop")
    compiler = getattr(module, "CachingCompiler", None)
    if HAS_BUG and compiler:
        compiler.ast_parse = guarded(compiler.ast_parse)


if HAS_BUG:
    ast.parse = guarded(ast.parse)
guard_cells()
