"""The two outputs of a file's history in a cell: a text that a saved notebook keeps, and the live view that hides it.

They are two, because without a kernel JupyterLab shows nothing of an output that has a widget.
"""

from __future__ import annotations

import secrets
from contextlib import suppress
from functools import partial
from html import escape

from IPython.display import publish_display_data

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.plain_files.source.running_cell import RunningCell, running_notebook
from hexdag_lab.judge.views.render.study_cell import HTML, PLAIN
from hexdag_lab.judge.views.session.file_history import HistoryPart
from hexdag_lab.views.notebook.widget import BenchWidget

from .study_outputs import WITHOUT_DEAD_WIDGET


def display_history(history: FileHistory) -> None:
    """Show a history below the running cell, in the name of the lab's owner."""
    css_class = f"hexdag-history-{secrets.token_hex(4)}"
    text = str(history)
    html = f'<pre class="{css_class}">{escape(text)}</pre>{WITHOUT_DEAD_WIDGET.format(css_class)}'
    publish_display_data({PLAIN: text, HTML: html})
    part = partial(HistoryPart, lambda: history, is_here=_is_running_notebook(history), is_alone=True)
    widget = BenchWidget(part, kind="History", hides=css_class)
    view = {"model_id": widget.model_id, "version_major": 2, "version_minor": 0}
    publish_display_data({PLAIN: "", "application/vnd.jupyter.widget-view+json": view})


def _is_running_notebook(history: FileHistory) -> bool:
    with suppress(Refused, OSError):
        return running_notebook(RunningCell.now()).resolve() == history.path
    return False
