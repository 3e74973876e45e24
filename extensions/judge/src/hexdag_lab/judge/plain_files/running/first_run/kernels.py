"""Tells from a notebook's metadata that it was run in another environment, which may be why a cell fails here."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path
from typing import Any

from jupyter_core.paths import jupyter_path

from hexdag_lab.core.base.safe_text import safe_line

_DEFAULT_KERNELS = ("", "python", "python3")  #: every environment has its own kernel of this name


def other_environment(notebook: Path) -> str:
    """Return the kernel and the Python that a notebook names, as far as they are not this process's; else ""."""
    kernel = _read_text(notebook, "metadata", "kernelspec", "name")
    version = re.match(r"(\d+)\.(\d+)", _read_text(notebook, "metadata", "language_info", "version"))
    differences = []
    if kernel not in _DEFAULT_KERNELS and not _is_this_environment(kernel):
        title = _read_text(notebook, "metadata", "kernelspec", "display_name")
        differences.append(f'the kernel "{safe_line(title or kernel)}"')
    if version and tuple(map(int, version.groups())) != sys.version_info[:2]:
        differences.append(f"Python {version[0]}")
    return " and ".join(differences)


def _is_this_environment(kernel: str) -> bool:
    programs = (_read_text(Path(folder, kernel, "kernel.json"), "argv", 0) for folder in jupyter_path("kernels"))
    program = next(filter(None, programs), "")
    # Not the programs themselves: those of all virtual environments are links to one.
    return Path(program).parent.resolve() == Path(sys.executable).parent.resolve()


def _read_text(file: Path, *keys: str | int) -> str:
    """The text at a place in a JSON file; "" if there is none."""
    try:
        value: Any = json.loads(file.read_bytes())
        for key in keys:
            value = value[key]
    except OSError, ValueError, LookupError, TypeError:
        return ""
    return value if isinstance(value, str) else ""
