"""The slow tests of some parts rest in CI while those parts are as in a commit on which all these tests have passed.

For the server stores, imports are followed name by name, because nearly every module imports one that has gained an
unrelated function. `check`, `improve`, its agents and their screens import most of the engine, so only a change in
their own files wakes their tests. Every run still tests them with the engine: in the released programs, the manual, the
tutorials and the first day in a browser.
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
from typing import NamedTuple

LOCK = "requirements.lock"
EVERYTHING = "*"
ON_IMPORT = ""  #: stands for the statements of a module that define no name


class SettledPart(NamedTuple):
    """A part whose slow `tests`, a pattern for their ids, have all passed on `commit`."""

    name: str
    commit: str
    files: tuple[str, ...]
    tests: str
    follows_imports: bool = False

    def change_in(self, root: Path) -> str:
        """Return the first thing that differs from its commit; "" if nothing does."""
        checkout = Checkout(root, self.commit)
        return checkout.difference(self.files) if self.follows_imports else checkout.changed_file(self.files)


_OF_FILES = "built_in_agents/prompt_writer file_changes/history lab/pull file_changes/tidying plain_files worker/scores"
_FILE_COMMANDS = "check_file.py file_history.py fix_file.py improve_file.py smaller.py"
_FILE_SCREENS = """model/cell_waves* model/file_* model/report_cell.py session/file_* session/followed_file.py
session/study_cell.py notebook/history_outputs.py notebook/study_outputs.py notebook/version_offers.py static/file/*
static/waves/* static/study/cell.tsx static/study/find_notebook.ts static/study/merged_edits.ts static/study/report.tsx
static/study/update.tsx"""
_ENGINE_FOLDERS = "agents core lab model_calls pickling runtime testing worker"
_ENGINE_MODULES = "__init__ blobs import_hooks json_text ports standard_types text_files"
_ENGINE = (
    *(f"hexdag_lab/{folder}/*" for folder in _ENGINE_FOLDERS.split()),
    *(f"hexdag_lab/{module}.py" for module in _ENGINE_MODULES.split()),
)
_ABOVE_THE_ENGINE = "agent_tools/ agents/ cli/ demo/ extensions/ model_calls/ notebooks/ test_rights views/ widgets/"
# A test of the code above the stores still runs on SQLite and Redis.
_TESTS_OF_SERVER_STORES = (
    r"tests/runtime/stores/test_(server_faults|answers_lost)"
    r"|tests/(conformance|runtime|lab)/.*[\[-](valkey|etcd|consul)\b"
)
_TESTS_OF_FILE_COMMANDS = (
    r"tests/cli/test_(built_in_agents|check|check_edits|fewer_parts|improve_file|improve_waits|pull_request)\.py"
)
_TESTS_OF_FILE_SCREENS = r"tests/browser/test_(check_cell|history|one_cell|parts|prompt_card)\.py"

PARTS = (
    SettledPart(
        name="the server stores",
        commit="ec3c6c02",
        files=(
            "hexdag_lab/runtime/stores/*.py",
            "hexdag_lab/testing/conformance.py",
            "tests/runtime/stores/load.py",
            "tests/servers.py",
        ),
        tests=_TESTS_OF_SERVER_STORES,
        follows_imports=True,
    ),
    SettledPart(
        name="the checks and studies of files",
        commit="98b3576f",
        files=(
            *(f"hexdag_lab/{folder}/*" for folder in _OF_FILES.split()),
            *(f"hexdag_lab/cli/{name}" for name in _FILE_COMMANDS.split()),
            "tests/plain_files/*",
            "tests/prompts/*",
        ),
        tests=rf"tests/(plain_files|prompts)/|{_TESTS_OF_FILE_COMMANDS}",
    ),
    SettledPart(
        name="the tuner and the feature finder",
        commit="564cc6a2",
        files=tuple(
            f"{folder}/{agent}/*"
            for folder in ("hexdag_lab/built_in_agents", "tests")
            for agent in ("tuner", "feature_finder")
        ),
        tests=r"tests/(tuner|feature_finder)/",
    ),
    SettledPart(
        name="the screens of files",
        commit="710dafa3",
        files=(*(f"hexdag_lab/views/{name}" for name in _FILE_SCREENS.split()), "extensions/jupyterlab/src/*"),
        tests=_TESTS_OF_FILE_SCREENS,
    ),
    SettledPart(
        name="the core, the lab and the workers",
        commit="180faa27",
        files=_ENGINE,
        tests=rf"(?!{_TESTS_OF_SERVER_STORES})tests/(core|lab|runtime|simulation|worker)/",
    ),
    SettledPart(
        name="the screens of runs",
        commit="180faa27",
        files=(*_ENGINE, "hexdag_lab/views/*", "hexdag_lab/widgets/*", "extensions/*"),
        tests=rf"(?!{_TESTS_OF_FILE_SCREENS})tests/browser/(?!test_first_day)",
    ),
    SettledPart(
        name="the commands, tools and views",
        commit="180faa27",
        files=("hexdag_lab/*", "extensions/*"),
        tests=rf"(?!{_TESTS_OF_FILE_COMMANDS})tests/({'|'.join(_ABOVE_THE_ENGINE.split())})",
    ),
)


class Checkout:
    """Compares the files in a folder with a commit. Without that commit, or without git, everything differs."""

    def __init__(self, root: Path, commit: str) -> None:
        self._root = root
        self._commit = commit
        self._released = cache(self._read_released)
        self._has_release = self._git("merge-base", "--is-ancestor", commit, "HEAD") is not None

    def has_changed(self, path: str) -> bool:
        """Return whether a file is new or edited."""
        return self._released(path) != self._current(path)

    def changed_file(self, patterns: Sequence[str]) -> str:
        """Return the first of some files that is new, edited or gone; "" if none is. A `*` also matches folders."""
        if obstacle := self._obstacle():
            return obstacle
        for pattern in patterns:
            if not self._git("ls-files", "--", pattern):
                return pattern
        edited = self._git("diff", "--name-only", self._commit, "--", *patterns)
        new = self._git("ls-files", "--others", "--exclude-standard", "--", *patterns)
        if edited is None or new is None:
            return "git has failed"
        return (edited + new).partition("\n")[0]

    def _obstacle(self) -> str:
        if not self._has_release:
            return f"{self._commit} is not in the history"
        return "" if _pins(self._released(LOCK)) <= _pins(self._current(LOCK)) else LOCK

    def difference(self, patterns: Sequence[str]) -> str:
        """Return the first thing that differs in some modules or in what they import; "" if nothing does."""
        if obstacle := self._obstacle():
            return obstacle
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
