"""A study reaches the built-in agents through the registry, and never by their modules' names."""

from __future__ import annotations

import re
from pathlib import Path

import hexdag_lab.lab


def test_the_lab_hides_no_import_of_ours_from_the_contracts() -> None:
    hidden = re.compile(r"""(import_module|__import__)\(\s*f?["'](hexdag_lab|\.)""")
    files = Path(hexdag_lab.lab.__file__).parent.rglob("*.py")
    assert [file.name for file in files if hidden.search(file.read_text("utf-8"))] == []
