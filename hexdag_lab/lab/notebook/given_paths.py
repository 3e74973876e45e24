"""What a cell with `%%ask` says of paths, and of texts that were meant to be paths."""

from __future__ import annotations

import os
from collections.abc import Mapping
from itertools import islice
from pathlib import Path
from typing import Any

from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.serialization.data_values import sources_in
from hexdag_lab.worker.files.given import check_path

MAX_ITEMS = 20  #: of a list or a dict that are looked up on the disk


def check_paths(variables: Mapping[str, Any], site: LabLocation) -> None:
    """Raise `Refused` if a question's variable has a path that no task may be given."""
    for variable, value in variables.items():
        for source in sources_in(value):
            if isinstance(source, Path):
                check_path(str(source), site.own, variable)


def hints_for_texts(variables: Mapping[str, Any], sandbox: Sandbox | None) -> list[str]:
    """Return a line for each variable with a text that names a file which the agent's code cannot read."""
    hints = []
    for variable, value in variables.items():
        name = next((text for text in _texts_in(value) if _is_closed_file(text, sandbox)), None)
        if name is None:
            continue
        fix = f"run {variable} = pathlib.Path({variable})" if value is name else "make it a pathlib.Path"
        hints.append(f"{variable} has the text {name!r}, which opens no file. To open it, {fix}, and ask again.")
    return hints


def _texts_in(value: Any) -> list[str]:
    items = [value]
    if isinstance(value, dict):
        items = list(islice(value.values(), MAX_ITEMS))
    elif isinstance(value, list | tuple):
        items = list(value[:MAX_ITEMS])
    return [item for item in items if isinstance(item, str)]


def _is_closed_file(text: str, sandbox: Sandbox | None) -> bool:
    is_name = any(map(str.isalnum, text))  # "." and "/" are more likely separators
    if sandbox is None or not is_name or not os.path.exists(text):  # noqa: PTH110 (`Path` raises for a long text)
        return False
    allowed = (Path(path).expanduser().resolve() for path in sandbox.read)
    return not any(map(Path(text).resolve().is_relative_to, allowed))
