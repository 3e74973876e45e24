"""The two outputs of the cell of a check or a search: the live view, and a picture that a saved notebook keeps.

They are two, because without a kernel JupyterLab shows nothing of an output that has a widget.
"""

from __future__ import annotations

import ast
import secrets
import threading
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Any, cast

from IPython.display import DisplayHandle

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.views.render.study_cell import HTML, PLAIN, study_cell_pictures
from hexdag_lab.judge.views.session.study_cell import StudyCellSession
from hexdag_lab.lab.kernel import NEEDS_IPYKERNEL_7, current_shell, deaf_in_cells
from hexdag_lab.views.model.study_data import SavedPicture
from hexdag_lab.views.notebook.widget import BenchWidget

_EMPTY = {PLAIN: ""}
#: hides JupyterLab's "model not found" below the picture with a CSS class
WITHOUT_DEAD_WIDGET = (
    "<style>.jp-OutputArea-child:has(.{}) + .jp-OutputArea-child:not(:has(.hexdag-workbench))"
    " {{ display: none }}</style>"
)
_shown: dict[str, StudyOutputs] = {}  # by the id of the cell
_latest: deque[StudyOutputs] = deque(maxlen=1)  # not every host sends the id of a cell


def display_report(report: Report) -> None:
    """Show a report below the running cell, unless the call of `hx.check` in that cell has done so."""
    if any(outputs.shows(report) and outputs.show_again() for outputs in _latest):
        return
    StudyOutputs(Search.of_report(report))


class StudyOutputs:
    """Shows a search below the running cell, and keeps its picture up to date."""

    def __init__(self, search: Search) -> None:
        self._search = search
        self._shell = cast(Any, current_shell())
        self._request = self._shell.parent_header
        self._css_class = f"hexdag-study-{secrets.token_hex(4)}"
        self._handles: list[DisplayHandle] = []
        self._picture = self._draw()
        self._is_sure = True  # whether the host has got the picture
        self._lock = threading.RLock()
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        session = partial(StudyCellSession, search, update_picture=self._update_picture, warning=warning)
        self._widget = BenchWidget(session, kind="StudyCell", hides=self._css_class)
        self._display()
        self._shell.events.register("post_run_cell", self._after_cell)
        self._replace_earlier_run()

    def _replace_earlier_run(self) -> None:
        cell = self._request.get("metadata", {}).get("cellId")
        earlier = _shown.get(cell)
        if earlier is not None and earlier._request is not self._request:
            earlier._close()
            earlier._search.release()
        if cell:
            _shown[cell] = self
        _latest.append(self)

    def shows(self, report: Report) -> bool:
        """Return whether this is the view of a report."""
        return self._search.report is report

    def show_again(self) -> bool:
        """Handle a display of the result in the cell that shows it already. Return whether this is that cell."""
        if self._shell.parent_header != self._request:
            return False
        last = statements_of(self._search.cell.text)[-1:]
        if last and isinstance(last[0], ast.Expr) and isinstance(last[0].value, ast.Name):
            self._clear()  # the user names the study at the cell's end, so it stands below what the cell has printed
            self._display()
        return True

    def remove(self) -> None:
        """Take both outputs away, because no study has opened."""
        self._clear()
        self._close()

    def _display(self) -> None:
        with self._lock:
            self._handles = [DisplayHandle(), DisplayHandle()]
            self._picture = self._draw()
            self._handles[0].display(self._picture, raw=True)
            view = {"model_id": self._widget.model_id, "version_major": 2, "version_minor": 0}
            self._handles[1].display({**_EMPTY, "application/vnd.jupyter.widget-view+json": view}, raw=True)

    def _clear(self) -> None:
        with self._lock:
            handles, self._handles = self._handles, []
            for handle in handles:
                handle.update(_EMPTY, raw=True)

    def _close(self) -> None:
        with suppress(ValueError):
            self._shell.events.unregister("post_run_cell", self._after_cell)
        self._handles = []
        self._widget.close()

    def _draw(self) -> dict[str, str]:
        picture = study_cell_pictures(self._search, css_class=self._css_class)
        picture[HTML] += WITHOUT_DEAD_WIDGET.format(self._css_class)
        return picture

    def _update_picture(self) -> SavedPicture:
        with self._lock, suppress(HexdagError):  # a closed lab leaves the last picture
            before, self._picture = self._picture, self._draw()
            if self._handles and self._picture != before:
                self._is_sure = False
                self._handles[0].update(self._picture, raw=True)
        return {"css_class": self._css_class, "html": self._picture[HTML], "text": self._picture[PLAIN]}

    def _after_cell(self, _: object) -> None:
        """Send the picture again from within a cell, because nbconvert drops what arrives between two."""
        with self._lock:
            was_sure, before = self._is_sure, self._picture
            self._update_picture()
            if self._handles and not was_sure and self._picture == before:
                self._handles[0].update(self._picture, raw=True)
            self._is_sure = True
