"""What code looks up beyond the names that it loads: imports, `getattr`, `globals()[…]`, names in strings."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from importlib.util import resolve_name
from typing import NamedTuple

from .own_code import package_of
from .syntax import QUERIED, Function, attribute_access, attribute_chain, string_of

ANY_NAME = ".*"  #: the pattern of a name that is computed as a whole
IMPORTED = ("",)  #: the path of a module that is imported, whether or not anything of it is used

WORD = re.compile(r"(?<![\w.])[^\W\d]\w*")
_TABLE = re.compile(r"\b(?:from|join)\s+(\w+)", re.IGNORECASE)  # DuckDB reads frames by their variables
_CALLED = re.compile(r"(?<![\w.])(\w+)(?:\.\w+)*\(")  # a formula, such as "y ~ np.log(x)", calls functions by name
_EVALUATORS = frozenset({("pd", "eval"), ("pandas", "eval"), ("ne", "evaluate"), ("numexpr", "evaluate")})


class Import(NamedTuple):
    """A use of an imported module. `path` are the attributes that are used; empty if the whole module may be."""

    module: str
    level: int
    path: tuple[str, ...]

    def then(self, path: tuple[str, ...]) -> Import:
        return self._replace(path=self.path + path)


class Lookups(NamedTuple):
    """The lookups of a piece of code.

    Attributes:
        chains: Each use of a name with all its attributes, also by `getattr`: ("helpers", "clean").
        imports: The uses of the modules that it imports.
        names: The globals that it certainly looks up by a string.
        guesses: Other words in its strings that may be globals.
        patterns: Regular expressions for the globals whose names it computes.
        evaluates: Whether it evaluates a computed string, in which any word may be a global.
        queries: Whether it passes a computed string to `query` or `eval` of some object.
    """

    chains: tuple[tuple[str, ...], ...] = ()
    imports: tuple[Import, ...] = ()
    names: frozenset[str] = frozenset()
    guesses: frozenset[str] = frozenset()
    patterns: tuple[str, ...] = ()
    evaluates: bool = False
    queries: bool = False

    @property
    def any(self) -> bool:
        """Whether there is more than `chains`."""
        return bool(self.imports or self.names or self.guesses or self.evaluates or self.queries)


def lookups_in(tree: ast.AST) -> Lookups:
    """Return the lookups of a tree. The decorators of an outermost function do not run with it, and are left out."""
    decorators = tree.decorator_list if isinstance(tree, Function) else []
    parts = [part for child in ast.iter_child_nodes(tree) if child not in decorators for part in ast.walk(child)]
    chains = sorted(set(_chains(parts)))
    imports = {*modules_imported(parts), *_imported_by_call(parts)}
    imports |= {target.then(chain[1:]) for name, target in aliases_in(parts) for chain in chains if chain[0] == name}

    keys = list(_keys(parts))  # as in globals()[key]
    evaluated = [string_of(part) for part in _evaluated(parts)]  # None stands for a computed string
    names = {name for name in map(string_of, keys) if name is not None}
    names |= {word for text in evaluated for word in WORD.findall(text or "")}
    patterns = sorted({_pattern(key) for key in keys if string_of(key) is None})
    evaluates = bool(patterns) or None in evaluated

    docstrings = {part.value for part in parts if isinstance(part, ast.Expr)}
    strings = [text for part in parts if part not in docstrings and (text := string_of(part))]
    guesses = {word for text in strings for word in (WORD if evaluates else QUERIED).findall(text)}
    return Lookups(
        chains=tuple(chains),
        imports=tuple(
            sorted(use for use in imports if use.level or package_of(use.module) not in sys.stdlib_module_names)
        ),
        names=frozenset(names),
        guesses=frozenset({*guesses, *_in_other_languages(parts, strings)}),
        patterns=tuple(patterns),
        evaluates=evaluates,
        queries=None in map(string_of, _queried(parts)),
    )


def absolute(target: Import, package: str) -> str:
    """Return the full name of an imported module; empty if a relative import leads nowhere."""
    try:
        return resolve_name("." * target.level + target.module, package)
    except ImportError:
        return ""


def aliases_in(parts: list[ast.AST]) -> Iterator[tuple[str, Import]]:
    """Yield the names that import statements bind, with what each stands for; "*" for an import of all names."""
    for part in parts:
        if isinstance(part, ast.Import):
            for alias in part.names:
                module = alias.name if alias.asname else alias.name.partition(".")[0]
                yield alias.asname or module, Import(module, 0, ())
        elif isinstance(part, ast.ImportFrom):
            for alias in part.names:
                path = () if alias.name == "*" else (alias.name,)
                yield alias.asname or alias.name, Import(part.module or "", part.level, path)


def modules_imported(parts: list[ast.AST]) -> Iterator[Import]:
    """Yield the modules that import statements run."""
    for part in parts:
        if isinstance(part, ast.Import):
            yield from (Import(alias.name, 0, IMPORTED) for alias in part.names)
        elif isinstance(part, ast.ImportFrom):
            yield Import(part.module or "", part.level, IMPORTED)


def _imported_by_call(parts: list[ast.AST]) -> Iterator[Import]:
    for call in _calls(parts):
        name = string_of(call.args[0])
        if name and attribute_chain(call.func, by_getattr=True)[-1:] in (("import_module",), ("__import__",)):
            module = name.lstrip(".")
            yield Import(module, len(name) - len(module), ())


def _calls(parts: list[ast.AST]) -> Iterator[ast.Call]:
    return (part for part in parts if isinstance(part, ast.Call) and part.args)


def _chains(parts: list[ast.AST]) -> Iterator[tuple[str, ...]]:
    """Yield each use of a name with all its attributes: `a.b.c`, but not also `a.b`. It ends before `__dict__`."""
    owners = {access[0] for part in parts if (access := attribute_access(part, by_getattr=True))}
    for part in parts:
        if part not in owners and (chain := attribute_chain(part, by_getattr=True)):
            yield chain[: chain.index("__dict__", 1)] if "__dict__" in chain[1:] else chain


def _is_globals(node: ast.AST) -> bool:
    """Return whether an expression is `globals()` or `sys.modules[__name__]`."""
    match node:
        case ast.Call(func=ast.Name(id="globals")):
            return True
        case ast.Subscript(value=ast.Attribute(attr="modules"), slice=ast.Name(id="__name__")):
            return True
    return False


def _keys(parts: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield each `key` of `globals()[key]` and the like, and `globals()` itself where it is used as a whole."""
    handled = set()
    for part in parts:  # parents come before their children
        match part:
            case ast.Subscript(value=owner, slice=key) if _is_globals(owner):
                handled.add(id(owner))
                yield from [key] if isinstance(part.ctx, ast.Load) else []
            case (
                ast.Call(func=ast.Attribute(value=owner, attr="get"), args=[key, *_])
                | ast.Call(func=ast.Name(id="getattr"), args=[owner, key, *_])
                | ast.Compare(left=key, comparators=[owner])
            ) if _is_globals(owner):
                handled.add(id(owner))
                yield key
            case ast.Call(func=ast.Name(id="eval" | "exec"), args=[_, owner, *_]):
                handled.add(id(owner))
            case _ if _is_globals(part) and id(part) not in handled:
                yield part


def _pattern(node: ast.AST) -> str:
    """Return a regular expression for the values of an expression: `clean_.*` for `f"clean_{kind}"`."""
    match node:
        case ast.Constant(value=str(text)):
            return re.escape(text)
        case ast.JoinedStr(values=pieces):
            pattern = "".join(map(_pattern, pieces))
        case ast.BinOp(op=ast.Add(), left=left, right=right):
            pattern = _pattern(left) + _pattern(right)
        case _:
            return ANY_NAME
    return pattern if pattern.replace(ANY_NAME, "") else ANY_NAME


def _evaluated(parts: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the expressions for strings that are evaluated with the globals of the code."""
    for call in _calls(parts):
        called = attribute_chain(call.func, by_getattr=True)
        if called in _EVALUATORS or (called in (("eval",), ("exec",)) and all(map(_is_globals, call.args[1:2]))):
            yield call.args[0]


def _queried(parts: list[ast.AST]) -> Iterator[ast.AST]:
    """Yield the expressions for the strings that are passed to `query` or `eval` of some object."""
    for part in parts:
        match part:
            case ast.Call(func=ast.Attribute(attr="query" | "eval"), args=given, keywords=keywords):
                yield from [*given[:1], *(keyword.value for keyword in keywords if keyword.arg == "expr")]


def _in_other_languages(parts: list[ast.AST], texts: list[str]) -> Iterator[str]:
    """Yield the variables that SQL for DuckDB and formulas of models may name."""
    sql = any(getattr(part, "id", "") == "duckdb" or getattr(part, "attr", "") == "sql" for part in parts)
    for text in texts:
        yield from _TABLE.findall(text) if sql else ()
        yield from _CALLED.findall(text) if "~" in text else ()
