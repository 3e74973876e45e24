"""`BaseCode`: the code that a file is compared with."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ....core.dag.cells import Prompts


class BaseCode(NamedTuple):
    """The code that her file is compared with.

    Attributes:
        name: As she would name it: "v2", "main" or "old.ipynb".
        cells: A notebook's code cells by position, or a script as the cell 1.
        modules: Her modules as they were, by their path from her file's folder. The others are as today.
        version: Its number in the file's history; None if it is not there.
        settings: The configuration files that had another content than today, by their absolute path.
    """

    name: str
    cells: Mapping[int, str]
    modules: Mapping[str, str]
    prompts: Prompts = ()
    version: int | None = None
    settings: Mapping[str, bytes] = {}

    @property
    def text(self) -> str:
        """All of it as one text."""
        settings = (content.decode(errors="replace") for content in self.settings.values())
        return "\n".join([*self.cells.values(), *self.modules.values(), *settings])
