"""We no longer extend the server stores. Their slow tests run when they, or what they import, differ from a release.

Imports are followed name by name, because nearly every module imports one that has gained an unrelated function.
"""

from __future__ import annotations

import ast
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cache
from importlib.util import resolve_name
from pathlib import Path

RELEASE = "c290a134"  #: all their tests have passed on it
LOCK = "requirements.lock"
EVERYTHING = "*"
ON_IMPORT = ""  #: stands for the statements of a module that define no name
STORE_FILES = (
    "hexdag_lab/runtime/stores/*.py",
    "hexdag_lab/testing/conformance.py",
    "tests/runtime/stores/load.py",
    "tests/servers.py",
)
#: A test of the code above the stores still runs on SQLite and Redis.
STORE_TESTS = re.compile(
    r"tests/runtime/stores/test_(server_faults|answers_lost)"
    r"|tests/(conformance|runtime|lab)/.*[\[-](valkey|etcd|consul)\b"
)


class Checkout:
    """Compares the files in a folder with a commit. Without that commit, or without git, everything differs."""

    def __init__(self, root: Path, commit: str = RELEASE) -> None:
        self._root = root
        self._commit = commit
        self._released = cache(self._read_released)
        self._has_release = self._git("merge-base", "--is-ancestor", commit, "HEAD") is not None

    def has_changed(self, path: str) -> bool:
        """Return whether a file is new or edited."""
        return self._released(path) != self._current(path)

    def difference(self, patterns: Sequence[str]) -> str:
        """Return the first thing that differs in some modules or in what they import; "" if nothing does."""
        if not self._has_release:
            return f"{self._commit} is not in the history"
        if not _pins(self._released(LOCK)) <= _pins(self._current(LOCK)):
            return LOCK
        pending = []
        for pattern in patterns:
            files = sorted(self._root.glob(pattern))
            if not files:
                return pattern
            pending += [(file.relative_to(self._root).as_posix(), EVERYTHING) for file in files]
        seen = set()
        while pending:
            path, name = pending.pop()
            if (path, name) in seen:
                continue
            seen.add((path, name))
            current = _definitions(self._current(path))[name]
            released = _definitions(self._released(path))[name]
            if list(map(ast.dump, current)) != list(map(ast.dump, released)):
                return f"{path}::{name}"
            pending.append((path, ON_IMPORT))
            for statement in current:
                pending += self._uses(path, statement)
        return ""

    def _uses(self, path: str, statement: ast.stmt) -> Iterator[tuple[str, str]]:
        package = ".".join(Path(path).parent.parts)
        for node in ast.walk(statement):
            if isinstance(node, ast.Name):
                yield path, node.id
            elif isinstance(node, ast.Import):
                for alias in node.names:
                    yield from self._in_module(alias.name, EVERYTHING)
            elif isinstance(node, ast.ImportFrom):
                module = resolve_name("." * node.level + (node.module or ""), package)
                for alias in node.names:
                    yield from self._in_module(module, alias.name)
                    yield from self._in_module(f"{module}.{alias.name}", EVERYTHING)

    def _in_module(self, module: str, name: str) -> list[tuple[str, str]]:
        stem = module.replace(".", "/")
        return [(path, name) for path in (f"{stem}.py", f"{stem}/__init__.py") if (self._root / path).is_file()]

    def _current(self, path: str) -> str:
        return (self._root / path).read_text("utf-8")

    def _read_released(self, path: str) -> str:
        return self._git("show", f"{self._commit}:./{path}") or ""

    def _git(self, *arguments: str) -> str | None:
        try:
            done = subprocess.run(["git", *arguments], cwd=self._root, capture_output=True, check=True)
        except (OSError, subprocess.CalledProcessError):
            return None
        return done.stdout.decode()


def _pins(lock: str) -> set[str]:
    return set(re.findall(r"(?m)^\S+==\S+", lock))


@cache
def _definitions(source: str) -> dict[str, list[ast.stmt]]:
    """Return the statements of a module by the name that they define."""
    statements = ast.parse(source).body
    by_name = defaultdict(list, {EVERYTHING: statements})
    for statement in statements:
        match statement:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                by_name[statement.name].append(statement)
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                by_name[name].append(statement)
            case ast.Import():
                for alias in statement.names:
                    by_name[alias.asname or alias.name.partition(".")[0]].append(ast.Import([alias]))
            case ast.ImportFrom():
                for alias in statement.names:
                    by_name[alias.asname or alias.name].append(
                        ast.ImportFrom(statement.module, [alias], statement.level)
                    )
            case ast.Expr(value=ast.Constant()):  # a docstring
                pass
            case _:
                by_name[ON_IMPORT].append(statement)
    return by_name
