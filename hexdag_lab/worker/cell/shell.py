"""Sends what a node passes to `display` to its recording.

`display`, plotly and others need an IPython shell, so a worker gets one that runs no cells. A kernel's own
shell is used, and only the calls of nodes are diverted.
"""

from __future__ import annotations

import sys
import threading
import warnings
from collections.abc import Callable, Mapping
from contextlib import suppress
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any
from weakref import WeakSet

from IPython.core.getipython import get_ipython
from IPython.core.interactiveshell import InteractiveShell
from IPython.lib.pretty import pretty
from traitlets.config import Config

from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.stopped import Stopped
from hexdag_lab.worker.failures import message_of

from . import figures
from .recording import Recording, current

WIDGET = "application/vnd.jupyter.widget-view+json"
KERNEL_COLUMNS = 20  #: pandas' default of `display.max_columns` in a kernel
_lock = threading.Lock()
_diverted: WeakSet[InteractiveShell] = WeakSet()


class _WorkerShell(InteractiveShell):
    def init_sys_modules(self) -> None:
        """Leave `__main__` alone."""

    def init_virtualenv(self) -> None:
        """Leave `sys.path` alone."""

    def enable_gui(self, gui: str | None = None) -> None:
        """Do nothing: a worker has no windows."""


def prepare() -> None:
    """Make this process ready to record displays. Call it before a node's code is loaded."""
    # Any call of `filterwarnings` lets warnings appear again that an earlier node has caused at the same line.
    warnings.filterwarnings("default", category=DeprecationWarning, module="__main__", append=True)
    with _lock:
        shell: Any = get_ipython() or _new_shell()
        if shell not in _diverted:
            _diverted.add(shell)
            publisher = shell.display_pub
            publisher.publish = _for_nodes(_publish, publisher.publish)
            publisher.clear_output = _for_nodes(_clear, publisher.clear_output)
            shell.showtraceback = _for_nodes(_cannot_show, shell.showtraceback)
            figures.install()


def support_old_matplotlib() -> None:
    """Gives IPython 9.16 the table of windowing toolkits that the first plot of matplotlib 3.8 reads."""
    on_import("IPython.core.pylabtools", lambda module: vars(module).setdefault("backend2gui", {}))


def _new_shell() -> Any:
    support_old_matplotlib()
    # A shell needs a folder only to start. A worker may have no home folder, and is killed without a clean-up.
    with TemporaryDirectory(prefix="hexdag-ipython-", ignore_cleanup_errors=True) as folder:
        shell: Any = _WorkerShell.instance(ipython_dir=folder, config=Config({"HistoryManager": {"enabled": False}}))
    shell.display_formatter.formatters["image/png"].for_type("matplotlib.figure.Figure", figures.png_of)
    on_import("plotly.io._renderers", _render_as_in_kernel)
    on_import("pandas.core.config_init", _columns_as_in_kernel)
    on_import("pandas.io.formats.format", _cut_rows_first)
    return shell


def _columns_as_in_kernel(_: ModuleType) -> None:
    """Outside a kernel, pandas drops the columns that do not fit a terminal. Its default is changed too, because a
    worker goes back to the defaults between runs."""
    with suppress(AttributeError, KeyError):  # a release that keeps its options elsewhere
        config, key = sys.modules["pandas._config.config"], "display.max_columns"
        config._registered_options[key] = config._registered_options[key]._replace(defval=KERNEL_COLUMNS)
        if config.get_option(key) == 0:
            config.set_option(key, KERNEL_COLUMNS)


def _cut_rows_first(module: ModuleType) -> None:
    """To show a wide frame, pandas copies all rows of its outer columns, and the next node would wait for that."""
    with suppress(AttributeError):  # a release that cuts frames elsewhere
        formatter = module.DataFrameFormatter
        rows, columns = formatter._truncate_vertically, formatter._truncate_horizontally

        def truncate(self: Any) -> None:
            if self.is_truncated_vertically:
                rows(self)
            if self.is_truncated_horizontally:
                columns(self)

        formatter.truncate = truncate


def _render_as_in_kernel(module: ModuleType) -> None:
    """Outside a kernel, plotly opens a browser, or displays its whole JavaScript library with a chart."""
    if module.renderers.default in ("", "browser", "plotly_mimetype+notebook"):
        module.renderers.default = "plotly_mimetype"


def _for_nodes(in_node: Callable[..., None], elsewhere: Callable[..., Any]) -> Callable[..., Any]:
    def call(*args: Any, **kwargs: Any) -> Any:
        recording = current.get()
        return elsewhere(*args, **kwargs) if recording is None else in_node(recording, *args, **kwargs)

    return call


def _publish(
    recording: Recording,
    data: Mapping[str, Any],
    metadata: Mapping[str, Any] | None = None,
    *_: Any,
    transient: Mapping[str, Any] | None = None,
    update: bool = False,
    **__: Any,
) -> None:
    if WIDGET in data:
        _show_widget(recording, data[WIDGET]["model_id"], data.get("text/plain", ""))
    else:
        recording.display(data, metadata, id_=(transient or {}).get("display_id"), update=update)


def _show_widget(recording: Recording, id_: str, text: str) -> None:
    """Show a widget as text that follows its parts, which makes tqdm's bar move. The widget stays in this process."""
    recording.display({"text/plain": text}, id_=id_)
    widget = getattr(sys.modules.get("ipywidgets.widgets.widget"), "_instances", {}).get(id_)

    def changed(_: object) -> None:
        with suppress(Exception):  # the bar is gone
            recording.display({"text/plain": pretty(widget)}, id_=id_, update=True)

    for part in getattr(widget, "children", ()):
        part.observe(changed, "value")


def _clear(recording: Recording, wait: bool = False) -> None:
    recording.clear(wait=wait)


def _cannot_show(recording: Recording, *_: Any, **__: Any) -> None:
    """IPython reports the error of a `__repr__` in this way, and continues."""
    if (error := sys.exception()) is not None and not isinstance(error, Stopped):
        recording.write("stderr", f"a value cannot be shown: {type(error).__name__}: {message_of(error)}\n")
