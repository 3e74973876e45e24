"""Tells whether a script is a module of a package, and so has to run as `python -m shop.train` would run it."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

from hexdag_lab.core.dag.cells import statements_of


def package_of_script(path: Path, text: str) -> str:
    """Return the dotted name of the package that a script's folder would be; "" if it cannot be one."""
    imports = list(_imports(text))
    levels = [node.level for node in imports if isinstance(node, ast.ImportFrom)]
    depth = max([1, *levels, _depth_of_own_import(path, imports)])
    folders = list(path.parents)[:-1]
    while depth < len(folders) and (folders[depth] / "__init__.py").exists():
        depth += 1
    names = [folder.name for folder in reversed(folders[:depth])]
    return "" if any("." in name for name in names) else ".".join(names)


def root_of(path: Path, package: str) -> Path:
    """Return the folder from which a script's package is imported."""
    return path.parents[len(package.split("."))]


def has_relative_import(text: str) -> bool:
    """Return whether a script works only as a module. One that is prepared for both ways runs as a script."""
    if "__package__" in text:
        return False
    return any(isinstance(node, ast.ImportFrom) and node.level > 0 for node in _imports(text))


def imports_own_package(path: Path, text: str) -> bool:
    """Return whether a script imports from its own package by name, as shop/train.py does from `shop.features`."""
    return _depth_of_own_import(path, list(_imports(text))) > 0


def needs_root(path: Path, text: str, package: str) -> bool:
    """Return whether a script cannot run as `python train.py` does, because Python would not find its package."""
    if not package:
        return False
    if has_relative_import(text):
        return True
    if "sys.path" in text or not imports_own_package(path, text):
        return False
    with suppress(ImportError, ValueError):
        return find_spec(package.partition(".")[0]) is None
    return False


def _imports(text: str) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yield the imports that have to work. Those in a `try` need not."""
    waiting: list[ast.AST] = []
    with suppress(SyntaxError, ValueError, RecursionError):  # its run says so
        waiting += statements_of(text)
    while waiting:
        node = waiting.pop()
        if isinstance(node, ast.Import | ast.ImportFrom):
            yield node
        elif not isinstance(node, ast.Try | ast.expr):
            waiting += ast.iter_child_nodes(node)


def _depth_of_own_import(path: Path, imports: list[ast.Import | ast.ImportFrom]) -> int:
    """Return how many folders above a script its top package is; 0 if it imports from none of them."""
    names = [name.split(".") for node in imports for name in _absolute_names(node)]
    for depth, folder in enumerate(list(path.parents)[:-1], 1):
        # A folder may well be named after the library that it uses, so the imported module must be there.
        members = (folder / name[1] for name in names if name[0] == folder.name and len(name) > 1)
        if any(member.is_dir() or member.with_suffix(".py").is_file() for member in members):
            return depth
    return 0


def _absolute_names(node: ast.Import | ast.ImportFrom) -> list[str]:
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    return [] if node.level else [f"{node.module}.{alias.name}" for alias in node.names]
