"""Reads from a file's code which libraries it imports, and whether a fork gives it the result of a plain run."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.core.dag.code.syntax import ImportStatement
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name, statements_in
from hexdag_lab.judge.plain_files.running.confinement.preloading import CORE_LIBRARIES, FORK_SAFE_LIBRARIES, Imports
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.worker.sandbox.libraries import well_known

MAX_OWN_MODULES = 200
_SETS_VARIABLE = re.compile(r"environ\[[^\n]*\] [+|]?= |environ\.(setdefault|update|pop)\(|putenv\(|load_dotenv\(")
_ENV_MAGIC = re.compile(r"get_ipython\(\)\.run_line_magic\('(?:set_)?env', '(\w+) ?[= ] ?([^'$]*)'\)")
#: Above an import, these change which module it finds, or whether it works.
_CHANGES_IMPORTS = re.compile(
    r"sys\.path(\.insert\(|\[[^\n]*\] = | = )|sys\.modules\[[^\n]*\] = "
    r"|(simplefilter|filterwarnings)\((action=)?'error'"
)
#: Once pyplot is imported, this fails at once without a screen.
_CHOOSES_BACKEND = re.compile(r"\b(matplotlib|mpl)\.use\((?!'[Aa]gg')")
#: What a statement may call if it is to run once more, before the cells.
_HARMLESS_CALLS = frozenset({
    "cpu_count", "dict", "find_dotenv", "format", "fromkeys", "get", "getenv", "int", "items", "join", "len",
    "load_dotenv", "max", "min", "pop", "putenv", "setdefault", "split", "str", "update",
})  # fmt: skip
_HARMLESS_MODULES = ("dotenv", "multiprocessing", "os")
_ORDERLESS_CALLS = ("all", "any", "isdisjoint", "isin", "issubset", "issuperset", "len", "print", "sorted")


def file_imports(file: PlainFile, folder: str | Path, module_texts: Iterable[str] = ()) -> Imports:
    """Return how a file in `folder` loads its libraries. `module_texts` are of the own modules that a run has seen."""
    statements: list[ast.stmt] = []
    with suppress(Refused):  # its run says so
        statements = [statement.node for statement in file.statements()]
    try:
        return _imports_of(list(_with_own_modules(statements, Path(folder), Path(folder), set())), folder, module_texts)
    except RecursionError:  # a formula with hundreds of terms
        return Imports(folder=str(folder), needs_cold_start=True)


def _imports_of(statements: list[ast.stmt], folder: str | Path, module_texts: Iterable[str]) -> Imports:
    """Find the libraries that may be preloaded for this code, and whether it needs a fresh process instead."""
    everything = [*statements, *(node for text in module_texts for node in statements_in(text))]
    head = _up_to_last_import(statements)
    head_text = "\n".join(map(_text_of, head))
    sets_variables = _SETS_VARIABLE.search(head_text) is not None
    needs_cold_start = (
        sets_variables
        or _CHANGES_IMPORTS.search(head_text) is not None
        or any(_CHOOSES_BACKEND.search(ast.unparse(statement)) for statement in statements)
        or Path(folder, "matplotlibrc").exists()
        or any(map(_may_depend_on_hashes, everything))  # all forks have the same hash seed, and plain runs do not
    )
    names = (name for statement in everything for name in _imported_by(statement))
    known = well_known("\n".join(f"import {name}" for name in names))
    libraries = tuple(name for name in known if name.partition(".")[0] in FORK_SAFE_LIBRARIES)
    prologue = tuple(_prologue(head)) if sets_variables else ()
    return Imports(libraries, str(folder), needs_cold_start, prologue)


def _with_own_modules(statements: Iterable[ast.stmt], root: Path, here: Path, seen: set[Path]) -> Iterator[ast.stmt]:
    """Yield statements in the order in which they run: those of an own module come before its import."""
    for statement in statements:
        for path in _module_files(statement, root, here):
            if path not in seen and len(seen) < MAX_OWN_MODULES:
                seen.add(path)
                yield from _with_own_modules(_statements_at(path), root, path.parent, seen)
        yield statement


def _statements_at(path: Path) -> tuple[ast.stmt, ...]:
    try:
        return statements_in(path.read_text("utf-8", "replace"))
    except OSError:
        return ()


def _module_files(statement: ast.stmt, root: Path, here: Path) -> Iterator[Path]:
    """Yield the project's files that a statement imports, including the packages' `__init__.py`."""
    for node in ast.walk(statement):
        if not isinstance(node, ImportStatement):
            continue
        level = node.level if isinstance(node, ast.ImportFrom) else 0
        top = here.joinpath(*[".."] * (level - 1)).resolve() if level else root
        for name in _names_in(node):
            path = top
            for part in filter(None, name.split(".")):
                path /= part
                yield from filter(_is_file, (path / "__init__.py", path.with_suffix(".py")))


def _is_file(path: Path) -> bool:
    with suppress(OSError):
        return path.is_file()
    return False


def _names_in(node: ast.Import | ast.ImportFrom) -> list[str]:
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    return [f"{node.module or ''}.{alias.name}" for alias in node.names]


def _imported_by(statement: ast.stmt) -> Iterator[str]:
    for node in ast.walk(statement):
        if isinstance(node, ast.Import) or (isinstance(node, ast.ImportFrom) and not node.level):
            yield from _names_in(node)


def _up_to_last_import(statements: list[ast.stmt]) -> list[ast.stmt]:
    for index in reversed(range(len(statements))):
        packages = {name.partition(".")[0] for name in _imported_by(statements[index])}
        if not packages <= sys.stdlib_module_names:
            return statements[: index + 1]
    return []


def _text_of(statement: ast.stmt) -> str:
    return _ENV_MAGIC.sub(r"import os; os.environ['\1'] = '\2'", ast.unparse(statement))


def _prologue(head: list[ast.stmt]) -> Iterator[str]:
    """Yield what sets the variables, and the imports of core libraries that come too early to see some of them."""
    last = max(index for index, statement in enumerate(head) if _SETS_VARIABLE.search(_text_of(statement)))
    for statement in head[: last + 1]:
        packages = [name.partition(".")[0] for name in _imported_by(statement)]
        if isinstance(statement, ImportStatement):
            yield from (f"import {package}" for package in packages if package in CORE_LIBRARIES)
            yield from _harmless_imports(statement)
        elif _ENV_MAGIC.fullmatch(ast.unparse(statement)) or (not packages and _is_harmless(statement)):
            yield _text_of(statement)
        else:  # an outdated value must not get into a variable
            yield from (f"del {name}" for name in sorted(bound_by(statement)))


def _harmless_imports(node: ast.Import | ast.ImportFrom) -> Iterator[str]:
    if isinstance(node, ast.Import):
        yield from (f"import {ast.unparse(alias)}" for alias in node.names if alias.name in _HARMLESS_MODULES)
    elif node.module in _HARMLESS_MODULES and not node.level:
        yield ast.unparse(node)


def _is_harmless(statement: ast.stmt) -> bool:
    if not isinstance(statement, ast.Assign | ast.AnnAssign | ast.AugAssign | ast.Expr | ast.For | ast.If):
        return False
    nodes = list(ast.walk(statement))
    calls = {called_name(node) for node in nodes if isinstance(node, ast.Call)}
    return calls <= _HARMLESS_CALLS and not any(isinstance(node, ast.While) for node in nodes)


def _may_depend_on_hashes(node: ast.AST, *, is_orderless: bool = False) -> bool:
    """Whether some code hashes a value, or makes a set whose order it may use."""
    name = called_name(node) if isinstance(node, ast.Call) else ""
    is_hash = isinstance(node, ast.Name) and node.id == "hash"
    if is_hash or (_makes_set(node) and not is_orderless):
        return True
    if not isinstance(node, ast.BinOp):  # `len(a - b)` has no order, and so neither have `a` and `b`
        is_orderless = isinstance(node, ast.Compare) or name in _ORDERLESS_CALLS
    return any(_may_depend_on_hashes(part, is_orderless=is_orderless) for part in ast.iter_child_nodes(node))


def _makes_set(node: ast.AST) -> bool:
    match node:
        case ast.Set() | ast.SetComp() | ast.Call(ast.Name("set" | "frozenset")):
            return True
        case ast.BinOp(left, _, right):  # as in `row.keys() - ["label"]`
            return any(isinstance(side, ast.Call) and called_name(side) == "keys" for side in (left, right))
    return False
