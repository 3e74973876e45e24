"""Finds the configuration that jupytext applies to a file, in the places and the order in which jupytext looks.

Jupytext's own `load_jupytext_config` would run a `.jupytext.py`, and a check or a pull must not run such code.
"""

from __future__ import annotations

import ast
import json
import os
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

_VISIBLE = ("jupytext", "jupytext.toml", "jupytext.yml", "jupytext.yaml", "jupytext.json")
_NAMES = (*_VISIBLE, *(f".{name}" for name in _VISIBLE), ".jupytext.py", "pyproject.toml")
_UNREADABLE = (OSError, ValueError, LookupError, TypeError, AttributeError, SyntaxError, RecursionError, yaml.YAMLError)


def configured_formats(file: Path) -> list[str]:
    """Return the pairings of the nearest configuration, each as in "ipynb,py:percent"."""
    for path in (folder / name for folder in _folders(file) for name in _NAMES):
        with suppress(*_UNREADABLE):
            config = _read(path)
            return list(_pairings(config.get("formats") or config.get("default_jupytext_formats") or []))
    return []


def _folders(file: Path) -> Iterator[Path]:
    ceilings = [Path(path).absolute() for path in _paths_in("JUPYTEXT_CEILING_DIRECTORIES")]
    for folder in file.absolute().parents:
        yield folder
        if folder in ceilings:
            return
    of_user = _paths_in("XDG_CONFIG_HOME") or [os.path.expanduser(path) for path in ("~/.config", "~")]  # noqa: PTH111
    of_system = _paths_in("XDG_CONFIG_DIRS") or ["/usr/local/share", "/usr/share"]
    for path in (*of_user, *of_system):
        yield Path(path, "jupytext")
        yield Path(path)


def _paths_in(variable: str) -> list[str]:
    return [path for path in os.environ.get(variable, "").split(":") if path]


def _read(path: Path) -> Any:
    text = path.read_text("utf-8-sig")
    if path.name == "pyproject.toml":
        return tomllib.loads(text)["tool"]["jupytext"]
    if path.suffix in (".yml", ".yaml"):
        return yaml.safe_load(text) or {}
    if path.suffix == ".json":
        return json.loads(text)
    if path.suffix == ".py":
        return _assigned_literals(text)
    return tomllib.loads(text)


def _assigned_literals(code: str) -> dict[str, Any]:
    """Read `c.formats = "ipynb,py"` without running the file."""
    config = {}
    for statement in ast.parse(code).body:
        match statement:
            case ast.Assign(targets=[ast.Attribute(attr=name)], value=value):
                with suppress(ValueError):  # it is computed
                    config[name] = ast.literal_eval(value)
    return config


def _pairings(formats: Any) -> Iterator[str]:
    if isinstance(formats, str):
        yield from formats.split(";")
    elif isinstance(formats, dict):
        yield ",".join(f"{folder.rstrip('/')}//{ending}" for folder, ending in formats.items())
    else:
        for pairing in formats:
            yield from _pairings(pairing)
