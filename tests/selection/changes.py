"""What a checkout has changed, from git alone: how much code in each file, and which tests."""

from __future__ import annotations

import ast
import re
import subprocess
from collections import Counter, defaultdict
from pathlib import Path
from typing import NamedTuple

#: A row of `git diff --numstat -z`. A moved file has two paths, and a binary one "-" for its lines.
_ROW = re.compile(r"(?P<added>\d+|-)\t(?P<removed>\d+|-)\t(?:\0(?P<old>[^\0]+)\0)?(?P<path>[^\0]+)\0")
_CODE_BLOCK = re.compile(r"(?ms)^```.*?^```")


class Change(NamedTuple):
    """How one file has changed."""

    lines: int  #: of code; 0 if only its name, imports, comments, docstrings or prose have changed
    tests: frozenset[str] = frozenset()  #: the names of its new and changed tests


def git(root: Path, *arguments: str) -> str:
    """Return what git prints; "" if it fails or is missing, as in an unpacked archive."""
    try:
        done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, check=True)
    except OSError, subprocess.CalledProcessError:
        return ""
    return done.stdout.decode(errors="replace").rstrip("\n")


def newest_release(root: Path) -> str:
    """Return its commit, as its folder in tests/released spells it; "" without that history."""
    releases = [folder.name for folder in root.glob("tests/released/*")]
    for commit in git(root, "rev-list", "--topo-order", "HEAD").split():
        for release in releases:
            if commit.startswith(release):
                return release
    return ""


def default_base(root: Path) -> str:
    """Return where this branch has left the default one, or else the newest release."""
    fork = git(root, "merge-base", "HEAD", "origin/HEAD") or git(root, "merge-base", "HEAD", "origin/main")
    if fork and fork != git(root, "rev-parse", "HEAD"):
        return fork
    release = newest_release(root)
    return git(root, "rev-parse", release) if release else ""


def changes_since(root: Path, base: str) -> dict[str, Change]:
    """Return the changes by path, with those that are not committed yet. Without a base, there are none."""
    if not base:
        return {}
    changes = {}
    # Without -l0, git gives up looking for moved files when there are many.
    for row in _ROW.finditer(git(root, "diff", "--numstat", "-z", "--find-renames", "-l0", base, "--")):
        path = row["path"]
        lines = 1 if row["added"] == "-" else int(row["added"]) + int(row["removed"])
        if lines and path.endswith((".py", ".md")):
            before = git(root, "show", f"{base}:{row['old'] or path}")
            changes[path] = _compare(root / path, before)
        else:
            changes[path] = Change(lines)
    untracked = git(root, "ls-files", "--others", "--exclude-standard", "-z")
    for path in filter(None, untracked.split("\0")):
        changes[path] = _compare(root / path, "") if path.endswith((".py", ".md")) else Change(1)
    return changes


def _compare(file: Path, before: str) -> Change:
    after = file.read_text("utf-8", errors="replace") if file.is_file() else ""
    if file.suffix == ".md":
        return Change(_count_different_lines(_CODE_BLOCK.findall(before), _CODE_BLOCK.findall(after)))
    old, new = _code_of(before), _code_of(after)
    lines = _count_different_lines(list(old.values()), list(new.values()))
    if not lines or not file.name.startswith("test_"):
        return Change(lines)
    return Change(lines, _changed_tests(old, new))


def _count_different_lines(before: list[str], after: list[str]) -> int:
    if before == after:
        return 0
    lines = Counter("\n".join(after).splitlines())
    lines.subtract("\n".join(before).splitlines())
    return max(1, sum(map(abs, lines.values())))  # at least 1, for lines that have only changed places


def _code_of(source: str) -> dict[ast.stmt, str]:
    """Return a module's statements, each with its text in one format, without imports, comments and docstrings."""
    try:
        module = ast.parse(source)
    except SyntaxError, ValueError:  # the change may be the fix for that
        return {ast.Pass(): source}
    _keep_only_code(module)
    return {statement: ast.unparse(statement) for statement in module.body}


def _keep_only_code(node: ast.AST) -> None:
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        block = getattr(node, field, [])
        block[:] = filter(_is_code, block)
        for child in block:
            _keep_only_code(child)


def _is_code(node: ast.AST) -> bool:
    match node:
        case ast.Import() | ast.ImportFrom() | ast.Expr(ast.Constant(str())):
            return False
        case ast.If(ast.Name("TYPE_CHECKING"), orelse=[]):
            return False
    return True


def _changed_tests(old: dict[ast.stmt, str], new: dict[ast.stmt, str]) -> frozenset[str]:
    known = set(map(_without_test_name, old.values()))
    changed = set()
    uses = defaultdict[str, set[str]](set)
    for statement, text in new.items():
        for name in _names_defined(statement):
            uses[name] |= _names_used(statement)
            if _without_test_name(text) not in known:
                changed.add(name)
    # A test also changes with its table of cases, and with the helpers and fixtures in its file.
    while users := {name for name in uses.keys() - changed if uses[name] & changed}:
        changed |= users
    return frozenset(name for name in changed if name.lower().startswith("test"))


def _without_test_name(text: str) -> str:
    return re.sub(r"\bdef test_\w+", "def test", text)


def _names_defined(statement: ast.stmt) -> set[str]:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return {statement.name}
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _names_used(statement: ast.stmt) -> set[str]:
    nodes = list(ast.walk(statement))
    fixtures = {node.arg for node in nodes if isinstance(node, ast.arg)}
    return fixtures | {node.id for node in nodes if isinstance(node, ast.Name)}
