"""What a checkout has changed, from git alone: which tests, and how many lines for each folder of tests."""

from __future__ import annotations

import ast
import re
import subprocess
from collections import Counter, defaultdict
from functools import cache
from pathlib import Path, PurePosixPath

#: The tests of `hexdag_lab/a/b` are in `tests/a/b`, or else in `tests/a`. These paths have further ones.
ALSO_TESTED_IN = {
    "extensions/": ("tests/browser", "tests/extensions"),
    "hexdag_lab/judge/built_in_agents/feature_finder/": ("tests/judge/feature_finder",),
    "hexdag_lab/judge/built_in_agents/prompt_writer/": ("tests/judge/prompts",),
    "hexdag_lab/judge/built_in_agents/tuner/": ("tests/judge/tuner",),
    "hexdag_lab/command_agents/": ("tests/agents",),
    "hexdag_lab/core/": ("tests/lab", "tests/laws"),
    "hexdag_lab/lab/notebook/": ("tests/notebooks",),
    "hexdag_lab/llm": ("tests/agents",),
    "hexdag_lab/mcp": ("tests/agents",),
    "hexdag_lab/pickling/": ("tests/worker",),
    "hexdag_lab/judge/plain_files/prompts/": ("tests/judge/prompts",),
    "hexdag_lab/runtime/": ("tests/conformance",),
    "hexdag_lab/views/": ("tests/browser",),
}
#: A row of `git diff --numstat -z`. A moved file has two paths, and a binary one "-" for its lines.
_ROW = re.compile(r"(?P<added>\d+|-)\t(?P<removed>\d+|-)\t(?:\0(?P<old>[^\0]+)\0)?(?P<path>[^\0]+)\0")


def git(root: Path, *arguments: str) -> str:
    """Return what git prints; "" if it fails or is missing, as in an unpacked archive."""
    try:
        done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return ""
    return done.stdout.decode(errors="replace").rstrip("\n")


def default_base(root: Path) -> str:
    """Return where this branch has left the default one, or else the latest release; "" without that history.

    A clone of the default branch cannot tell how many of its commits have arrived together."""
    fork = git(root, "merge-base", "HEAD", "origin/HEAD") or git(root, "merge-base", "HEAD", "origin/main")
    if fork and fork != git(root, "rev-parse", "HEAD"):
        return fork
    releases = tuple(folder.name for folder in root.glob("tests/released/*"))
    for commit in git(root, "rev-list", "--topo-order", "HEAD").split():
        if commit.startswith(releases):
            return commit
    return ""


class Changes:
    """How the files differ from a commit, with those that are not committed yet. Without a base, nothing differs."""

    def __init__(self, root: Path, base: str) -> None:
        self._root = root
        self._base = base
        self._old_paths: dict[str, str] = {}
        self.lines = Counter[str]()  #: by the folder of their tests
        self.tests_in = cache(self._find_changed_tests)
        if not base:
            return
        for row in _ROW.finditer(git(root, "diff", "--numstat", "-z", "--find-renames", base, "--")):
            lines = 1 if row["added"] == "-" else int(row["added"]) + int(row["removed"])
            self._add(row["path"], row["old"] or row["path"], lines)
        untracked = git(root, "ls-files", "--others", "--exclude-standard", "-z")
        for path in filter(None, untracked.split("\0")):
            self._add(path, path, lines=1)

    def _add(self, path: str, old_path: str, lines: int) -> None:
        self._old_paths[path] = old_path
        for folder in self._test_folders(path):
            self.lines[folder] += lines

    def _test_folders(self, path: str) -> set[str]:
        found = {folder for start, folders in ALSO_TESTED_IN.items() if path.startswith(start) for folder in folders}
        mirror = PurePosixPath("tests", path.removeprefix("hexdag_lab/").removeprefix("tests/"))
        nearest = next(folder for folder in mirror.parents if (self._root / folder).is_dir())
        return {*found, str(nearest)}

    def _find_changed_tests(self, file: str) -> set[str]:
        if file not in self._old_paths:
            return set()
        before = _definitions(git(self._root, "show", f"{self._base}:{self._old_paths[file]}"))
        after = _definitions((self._root / file).read_text("utf-8"))
        changed = {name for name in after if list(map(ast.dump, after[name])) != list(map(ast.dump, before[name]))}
        # A test also changes with its table of cases, and with the helpers and fixtures in its file.
        uses = {name: _names_in(statements) for name, statements in after.items()}
        while users := {name for name in uses.keys() - changed if uses[name] & changed}:
            changed |= users
        return changed


def _definitions(source: str) -> defaultdict[str, list[ast.stmt]]:
    """Return a module's statements by the name that they define. Imports are left out, since a move changes many."""
    by_name = defaultdict[str, list[ast.stmt]](list)
    try:
        statements = ast.parse(source).body
    except SyntaxError:  # the change may be the fix for that
        return by_name
    for statement in statements:
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            by_name[statement.name].append(statement)
            continue
        for node in ast.walk(statement):
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                by_name[node.id].append(statement)
    return by_name


def _names_in(statements: list[ast.stmt]) -> set[str]:
    nodes = [node for statement in statements for node in ast.walk(statement)]
    fixtures = {node.arg for node in nodes if isinstance(node, ast.arg)}
    return fixtures | {node.id for node in nodes if isinstance(node, ast.Name)}
