"""`BaseCode`: the code that a file is compared with."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.settings import UNKNOWN, FileSettings, text_of


class BaseCode(NamedTuple):
    """The code that the user's file is compared with.

    Attributes:
        name: As the user would name it: "v2", "main" or "old.ipynb".
        cells: A notebook's code cells by position, or a script as the cell 1.
        modules: The user's modules as they were, by their path from the file's folder. The others are as today.
        version: Its number in the file's history; None if it is not there.
        settings: Those of its settings files that today's run has not read with that content, by absolute path.
        all_settings: All that is known of its settings.
        has_only_other_seeds: Whether its `settings` differ from today's in nothing but seeds.
        uncompared: Why it can have no verdict: something differs that it cannot run with. Else empty.
    """

    name: str
    cells: Mapping[int, str]
    modules: Mapping[str, str]
    prompts: Prompts = ()
    version: int | None = None
    settings: Mapping[str, bytes] = {}
    all_settings: FileSettings = UNKNOWN
    has_only_other_seeds: bool = False
    uncompared: str = ""

    @property
    def text(self) -> str:
        """All of it as one text."""
        return "\n".join([*self.cells.values(), *self.modules.values(), *map(text_of, self.settings.values())])

    def as_file(self, path: Path) -> FileCode:
        """Return it as a version of the file at a path."""
        return FileCode(path, self.cells, self.modules, self.prompts, settings=self.all_settings)
