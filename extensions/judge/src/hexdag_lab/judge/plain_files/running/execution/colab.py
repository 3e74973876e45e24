"""Stands in for `google.colab`, which needs Colab's page. A notebook from there finds its files on this machine."""

from __future__ import annotations

import ast
from pathlib import Path
from typing import Any

from .magic_rules import RULES

_WHY_PASSED_OVER = {
    "files.upload": "files are read from the notebook's folder",
    "files.download": "the file is on this machine",
    "drive.mount": "paths must be those of this machine",
    "drive.flush_and_unmount": "no drive is mounted",
    "data_table.enable_dataframe_formatter": "nothing is displayed",
    "output.enable_custom_widget_manager": "nothing is displayed",
    "output.clear": "nothing is displayed",
}


def colab_imports(node: ast.stmt) -> dict[str, ColabName]:
    """Return what a statement binds, if it is an import from Colab.

    An import inside `try` still fails, because that is how notebooks ask whether they are in Colab."""
    match node:
        case ast.ImportFrom(module=str(module)) if _is_colab(module):
            return {alias.asname or alias.name: ColabName(f"{module}.{alias.name}") for alias in node.names}
        case ast.Import(names=[ast.alias(module, str(name))]) if _is_colab(module):
            return {name: ColabName(module)}
        case ast.Import(names=[ast.alias(module)]) if _is_colab(module):
            return {"google": ColabName("google")}
    return {}


def _is_colab(module: str) -> bool:
    return f"{module}.".startswith("google.colab.")


class ColabName:
    """A module or a function of Colab."""

    def __init__(self, path: str) -> None:
        self._path = path

    def __getattr__(self, name: str) -> ColabName:
        if name.startswith("_"):
            raise AttributeError(name)
        path = f"{self._path}.{name}"
        if not any(f"google.colab.{known}.".startswith(f"{path}.") for known in _WHY_PASSED_OVER):
            raise AttributeError(f"{path} works only in Colab")
        return ColabName(path)

    def __call__(self, *_: Any, **__: Any) -> dict[str, bytes] | None:
        """Note that the call is passed over."""
        name = self._path.removeprefix("google.colab.")
        if name not in _WHY_PASSED_OVER:
            raise RuntimeError(f"{self._path} works only in Colab")
        RULES.pass_over(f"Colab's {name}()", _WHY_PASSED_OVER[name])
        return _Uploads() if name == "files.upload" else None


class _Uploads(dict[str, bytes]):
    def __missing__(self, name: str) -> bytes:
        return Path(name).read_bytes()
