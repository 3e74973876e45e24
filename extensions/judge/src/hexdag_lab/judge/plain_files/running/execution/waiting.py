"""Code that waits for a person: a question, a server or a window. Nobody is there while a file is being checked.

Other waits, such as a loop that sleeps, are not recognised.
"""

from __future__ import annotations

import io
import sys
from collections.abc import Callable
from typing import Any, Literal

from hexdag_lab.core.dag.code.own_code import package_of

WaitKind = Literal["asks for input", "starts a server", "waits for a window"]

_QT = {"PyQt5", "PyQt6", "PySide2", "PySide6"}
#: By the name of a function that returns only when a person ends it, the packages that have one.
_SERVERS = {
    "launch": {"gradio"},
    "run": {"bottle", "dash", "flask", "flask_socketio", "nicegui", "uvicorn"},
    "run_app": {"aiohttp", "shiny"},
    "run_server": {"dash"},
    "run_simple": {"werkzeug"},
    "serve": {"panel", "waitress"},
    "serve_forever": {"gevent", "socketserver", "werkzeug"},
}
_WINDOWS = {
    "MainLoop": {"wx"},
    "exec": _QT,
    "exec_": _QT,
    "mainloop": {"customtkinter", "tkinter", "turtle"},
    "wait_window": {"tkinter"},
}


class EndlessWait(BaseException):
    """Ends a loop that waits again and again. It is no `Exception`, since such a loop catches those and asks again."""


def wait_of(function: Any, name: str) -> WaitKind | None:
    """Return what a library's function would wait for; None if it returns by itself."""
    # A compiled method has no module of its own.
    module = getattr(function, "__module__", None) or type(getattr(function, "__self__", None)).__module__
    package = package_of(module)
    if package in _SERVERS.get(name, ()):
        return "starts a server"
    if package in _WINDOWS.get(name, ()) or name == "waitKey":  # of OpenCV
        return "waits for a window"
    if (module, name) == ("matplotlib.pyplot", "show") and _opens_windows():
        return "waits for a window"
    return None


def _opens_windows() -> bool:
    """Whether matplotlib's backend opens windows, as after `matplotlib.use("TkAgg")` in the file."""
    backend = sys.modules["matplotlib"].get_backend().lower()
    return bool(backend.startswith(("gtk", "macosx", "qt", "tk", "webagg", "wx")))


def watch_input(on_read: Callable[[], None]) -> None:
    """Report each read of the empty standard input, as by `input` or `getpass`."""
    sys.stdin = io.TextIOWrapper(io.BufferedReader(_NoInput(on_read)), "utf-8")


class _NoInput(io.RawIOBase):
    def __init__(self, on_read: Callable[[], None]) -> None:
        self._on_read = on_read
        self.name = "<stdin>"

    def readable(self) -> bool:
        return True

    def fileno(self) -> int:
        return 0

    def readinto(self, _buffer: Any) -> int:
        self._on_read()
        return 0
