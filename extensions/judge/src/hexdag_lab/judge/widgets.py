"""The widgets of a notebook or script: its cells in waves, and its history."""

from __future__ import annotations

from collections.abc import Mapping
from html import escape
from os import PathLike
from pathlib import Path
from typing import Any, ClassVar

from hexdag_lab.agents import Agent
from hexdag_lab.judge.file_changes.histories import history_lab, open_history
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.views.session.file_history import CellWavesPart, HistoryPart
from hexdag_lab.lab import Lab
from hexdag_lab.views.component import Component
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.workbench import SendToPage
from hexdag_lab.widgets.deciding import WidgetVoter

FileRef = str | PathLike[str] | FileHistory


class FileComponent(Component):
    """A widget of one file. It starts no worker, and records nothing."""

    __abstract = True

    def __init__(self, file: FileRef, *, lab: Lab | None = None, **params: Any) -> None:
        name = type(self).__name__
        if not isinstance(file, str | PathLike | FileHistory):
            raise TypeError(f'{name} shows a file, not {type(file).__name__}; name one, as in {name}("churn.ipynb")')
        if lab is not None and not isinstance(lab, Lab):
            raise TypeError(f"lab must be a Lab, as in hx.Lab(store=…), not {lab!r}")
        self._history = file if isinstance(file, FileHistory) else _history_of(Path(file).expanduser(), lab)
        super().__init__(**params)


def _history_of(path: Path, lab: Lab | None) -> FileHistory:
    if lab is None:
        with history_lab() as default:
            return _history_of(path, default)
    history = open_history(lab, path)
    if not history and not path.is_file():
        raise FileNotFoundError(f"there is no file {path}, and no history of one; name a notebook or a script")
    return history


class CellWaves(FileComponent):
    """The cells of a notebook, or the blocks of a script, in waves.

    The picture marks the findings and the changed cells of the latest version. It fills while `hx.check` or
    `hx.improve` runs the file, in any of your processes on this machine.

    Args:
        file: The notebook or script, or its `hx.history`.
        lab: The lab that has its history. Defaults to the one in this folder.
        **params: Panel's parameters.
    """

    _constants: ClassVar = {"kind": "CellWaves"}

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return CellWavesPart(lambda: self._history, send, viewer="", is_alone=True, is_live=True)


class History(FileComponent):
    """The versions of a notebook or script, with their scores, verdicts and diffs.

    Only the file's owner can restore one. Without `by` or a login, it only shows.

    Args:
        file: The notebook or script, or its `hx.history`.
        lab: The lab that has its history. Defaults to the one in this folder.
        by: Who acts, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: Panel's parameters.
    """

    _constants: ClassVar = {"kind": "History"}

    def __init__(
        self,
        file: FileRef,
        *,
        lab: Lab | None = None,
        by: Agent | str | None = None,
        logins: Mapping[str, str] | None = None,
        **params: Any,
    ) -> None:
        self._voter = WidgetVoter(by, logins)
        super().__init__(file, lab=lab, **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served)
        viewer = "" if identity is None else identity.agent
        return HistoryPart(lambda: self._history, send, viewer=viewer, is_alone=True, is_live=True)

    def _saved(self) -> str:
        return f"<pre>{escape(str(self._history))}</pre>"
