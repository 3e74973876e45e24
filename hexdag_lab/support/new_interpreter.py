"""The command that starts a function of this package in a new interpreter. This module must stay quick to import."""

from __future__ import annotations

import sys
import sysconfig
from pathlib import Path

INSIDE = "HEXDAG_RUNS_CELLS"  #: the variable that tells the code of a file that a check or a study is running it
PACKAGE = Path(__file__).parents[1]


def command(module: str, function: str, *arguments: str, first: str = "pass") -> list[str]:
    """Return the command that calls a function of this very package in a new interpreter, after the code `first`.

    That interpreter finds the standard library, and then the packages that this one has."""
    standard = [entry for entry in sys.path if Path(entry).is_relative_to(sysconfig.get_path("stdlib"))]
    packages = [str(Path(entry).absolute()) for entry in sys.path if is_installation(entry)]
    path = [entry for entry in standard if entry not in packages] + packages
    roots = [str(Path(folder).parent) for folder in sys.modules[PACKAGE.name].__path__]
    steps = [
        f"import sys; sys.path[:] = dict.fromkeys({path!r} + sys.path)",
        first,
        f"sys.path[:0] = {roots!r}; import {PACKAGE.name}; del sys.path[:{len(roots)}]",
        f"from {module} import {function}; {function}()",
    ]
    return [sys.executable, "-P", "-c", "; ".join(steps), *arguments]


def is_installation(entry: str) -> bool:
    """Whether an entry of `sys.path` is a folder of installed packages, and not a project."""
    return Path(entry).name in ("site-packages", "dist-packages") or any(Path(entry).glob("*.dist-info"))
