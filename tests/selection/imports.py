"""Which files import which. It reads text, so it also finds the imports in pages, and in the cells that tests run."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from functools import cache
from pathlib import Path

JUDGE_SOURCES = "extensions/judge/src/"
SOURCES = ("hexdag_lab/**/*.py", "tests/**/*.py", "extensions/judge/**/*.py", "docs/*.md", "README.md")
_FROM = re.compile(r"\bfrom (\.*)([\w.]*) import (\([^)]*\)|.*)")
_IMPORT = re.compile(r"(?m)^\s*import (\w+\.[\w.]+)")
_PUBLIC_NAME = re.compile(r"\bhx\.(\w+)")
_FIRST_WORD = re.compile(r"(?:^|[,(])\s*(\w+)")


def find_importers(root: Path) -> defaultdict[str, set[str]]:
    """Return, for the path of each module, the paths of the files that import it."""
    paths = [file.relative_to(root).as_posix() for pattern in SOURCES for file in root.glob(pattern)]
    files = {path.removeprefix(JUDGE_SOURCES): path for path in paths}  # by where an import looks for them
    texts = {file: (root / path).read_text("utf-8", errors="replace") for file, path in files.items()}
    imports = {file: set(_imports_in(file, text)) for file, text in texts.items()}

    @cache
    def home_of(module: str, name: str) -> str:
        """Follow a name through the packages that hand it on: `hx.Lab` leads to the file of that class."""
        package = f"{module}/__init__.py"
        for file in (f"{module}/{name}.py", f"{module}.py"):
            if file in files:
                return file
        for origin, imported in sorted(imports.get(package, ())):
            if imported == name and origin.startswith(f"{module}/"):
                return home_of(origin, name)
        subpackage = f"{module}/{name}/__init__.py"
        return subpackage if subpackage in files else package

    importers = defaultdict[str, set[str]](set)
    for file, pairs in imports.items():
        for module, name in pairs:
            home = home_of(module, name)
            importers[files.get(home, home)].add(files[file])
    return importers


def _imports_in(file: str, text: str) -> Iterator[tuple[str, str]]:
    """Yield pairs such as ("hexdag_lab/lab", "Lab")."""
    for dots, module, names in _FROM.findall(text):
        parts = file.split("/")[: -len(dots)] if dots else []
        parts += filter(None, module.split("."))
        for name in _FIRST_WORD.findall(re.sub("#.*", "", names)):
            yield "/".join(parts), name
    for module in _IMPORT.findall(text):
        package, _, name = module.rpartition(".")
        yield package.replace(".", "/"), name
    for name in _PUBLIC_NAME.findall(text):
        yield "hexdag_lab", name
