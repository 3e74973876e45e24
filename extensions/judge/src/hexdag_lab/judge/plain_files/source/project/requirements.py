"""Reads the names of the packages that a project lists, in the formats of pip, conda, Poetry, Pipenv and setuptools."""

from __future__ import annotations

import ast
import re
import tomllib
from collections.abc import Callable, Iterator, Mapping
from configparser import ConfigParser
from contextlib import suppress
from pathlib import Path
from typing import Any

from hexdag_lab.support.text_files import read_text

MAX_INCLUDES = 3  #: files that name each other with `-r`, in a row
_FILE_NAME = re.compile(
    r".*requirements?.*\.(txt|in)|(environment|env|conda).*\.ya?ml|pyproject\.toml|pixi\.toml|pipfile|setup\.(cfg|py)"
)
_PACKAGE = re.compile(r"(?:[\w-]+::)?([A-Za-z0-9][\w.-]*)(?=$|[\s\[(<>=!~;@,#\\])")
_INSTALLS = re.compile(r"(?m)^\s*[%!].*?\b(?:pip3?|conda|mamba|micromamba|uv|poetry)\s+(?:install|add)\s+([^#\n]*)")
_SCRIPT_HEADER = re.compile(r"(?ms)^# /// script\s*$(.*?)^# ///\s*$")
_TABLES = re.compile(r"(.*-)?dependencies|dependency-groups|(dev-)?packages")


def requirement_files(folder: Path) -> list[Path]:
    """Return the files of a folder that may list packages."""
    with suppress(OSError):
        named = [path for path in folder.iterdir() if _FILE_NAME.fullmatch(path.name.lower())]
        return sorted([*named, *folder.glob("requirements/*.txt")])
    return []


def requirements_in(path: Path, includes: int = MAX_INCLUDES) -> set[str]:
    """Return the packages that a file lists; none if it cannot be read."""
    readers: dict[str, Callable[[str], Iterator[str]]] = {
        ".toml": _in_toml,
        ".yml": _in_yaml,
        ".yaml": _in_yaml,
        ".cfg": _in_cfg,
        ".py": _in_setup,
    }
    reader = _in_toml if path.name.lower() == "pipfile" else readers.get(path.suffix.lower())
    try:
        text = re.sub(r"\r\n?", "\n", read_text(path)).replace("\N{NO-BREAK SPACE}", " ")
        lines = text.splitlines() if reader is None else list(reader(text))
    except Exception:  # each format has errors of its own, and a library that is not known to be listed is only named
        return set()
    packages = set(map(package_in, lines))
    for line in lines if includes else ():
        if other := re.match(r"\s*(?:-r|--requirement)[\s=]*([^\s#]+)", line):
            packages |= requirements_in(path.parent / other[1], includes - 1)
    return packages - {""}


def installed_by(code: str) -> set[str]:
    """Return the packages that a cell installs, or that the header of a script lists."""
    words = [word for line in _INSTALLS.findall(code) for word in line.split()]
    if header := _SCRIPT_HEADER.search(code):
        with suppress(tomllib.TOMLDecodeError):
            words += _in_toml(re.sub(r"(?m)^# ?", "", header[1]))
    return set(map(package_in, words)) - {""}


def package_in(line: str) -> str:
    """Return the name in a requirement, such as `lightgbm>=4`; "" for an option or a comment."""
    line = line.strip().strip("\"'")
    if line.startswith("#"):
        return ""
    match = re.search(r"[#&]egg=([\w.-]+)", line) or _PACKAGE.match(line)
    return match[1] if match else ""


def _in_toml(text: str) -> Iterator[str]:
    return _in_tables(tomllib.loads(text))


def _in_tables(table: Mapping[str, Any]) -> Iterator[str]:
    """Yield the requirements in a TOML table and in its subtables."""
    for key, value in table.items():
        if key in ("optional-dependencies", "dependency-groups"):
            yield from _texts(list(value.values()))
        elif _TABLES.fullmatch(key):
            yield from value if isinstance(value, dict) else _texts(value)
        elif isinstance(value, dict) and key != "setuptools":  # its packages are the user's own
            yield from _in_tables(value)


def _in_yaml(text: str) -> Iterator[str]:
    import yaml

    for entry in yaml.safe_load(text)["dependencies"]:
        yield from _texts(entry.get("pip") if isinstance(entry, dict) else entry)


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list):
        yield from (text for item in value for text in _texts(item))


def _in_cfg(text: str) -> Iterator[str]:
    settings = ConfigParser(interpolation=None, strict=False)
    settings.read_string(text)
    values = [settings.get("options", "install_requires", fallback="")]
    if settings.has_section("options.extras_require"):
        values += settings["options.extras_require"].values()
    return (line for value in values for line in re.split(r"[\n;]", value))


def _in_setup(text: str) -> Iterator[str]:
    """Yield the requirements of a `setup.py`, whose list may stand in the call or in a variable above it."""
    nodes = list(ast.walk(ast.parse(text)))
    variables = {ast.unparse(node.targets[0]): node.value for node in nodes if isinstance(node, ast.Assign)}
    for node in nodes:
        if isinstance(node, ast.keyword) and node.arg in ("install_requires", "extras_require"):
            values = [variables.get(part.id, part) if isinstance(part, ast.Name) else part for part in ast.walk(node)]
            lists = (part for value in values for part in ast.walk(value) if isinstance(part, ast.List | ast.Tuple))
            items = (item for sequence in lists for item in sequence.elts)
            yield from (str(item.value) for item in items if isinstance(item, ast.Constant))
