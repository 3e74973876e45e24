"""Whether CI has to run the judge's tests."""

from __future__ import annotations

from pathlib import Path

from tests.selection.changes import git
from tests.selection.imports import find_importers

JUDGE = "extensions/judge/"
#: The judge uses these without an import that can be read: its libraries, its screens, and programs that it starts.
ALSO_USED = (
    "extensions/wheel/",
    "hexdag_lab/cli/",
    "hexdag_lab/demo/datasets/",
    "hexdag_lab/views/static/",
    "hexdag_lab/worker/sandbox/",
    "pyproject.toml",
    "requirements.lock",
)


def is_judge_affected(root: Path, base: str) -> bool:
    """Return whether the judge, or a file that it or its tests import, has changed. Without a base, it may have."""
    if not base:
        return True
    changed = git(root, "diff", "--name-only", "--no-renames", "-z", base, "--")
    untracked = git(root, "ls-files", "--others", "--exclude-standard", "-z")
    affected = {*changed.split("\0"), *untracked.split("\0")} - {""}
    if any(path.startswith((JUDGE, *ALSO_USED)) for path in affected):
        return True
    importers = find_importers(root)
    while further := {importer for path in affected for importer in importers[path]} - affected:
        affected |= further
    return any(path.startswith(JUDGE) for path in affected)
