"""The program that hosts this process: a notebook's kernel, which handles clicks on widgets, or a Panel server."""

from __future__ import annotations

import sys
import threading
from itertools import pairwise
from pathlib import PurePath
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell


def current_shell() -> InteractiveShell | None:
    """Return this process's IPython shell, if it has one. IPython is not imported for this."""
    ipython = sys.modules.get("IPython")
    return ipython.get_ipython() if ipython is not None else None


def run_variable(run_id: str) -> str:
    """Return what the user can type to get a run: the notebook's variable for it, or else a call."""
    shell = current_shell()
    variables: dict[str, Any] = {} if shell is None else dict(shell.user_ns)
    for name, value in variables.items():
        if name.startswith("_"):
            continue
        # Only the type is asked, since the user's own objects may do anything for an attribute.
        is_run = any("run_stale" in vars(base) for base in type(value).__mro__)
        if is_run and getattr(value, "id", None) == run_id:
            return name
    return f"lab.attach({run_id!r})"


def deleted_cells(shell: InteractiveShell) -> list[str]:
    """Return the ids of the cells that were deleted since the last execution. JupyterLab sends them with the next."""
    request = getattr(shell, "parent_header", None) or {}
    return list(request.get("metadata", {}).get("deletedCells") or ())


def in_kernel() -> bool:
    """Whether this process is a Jupyter kernel."""
    return hasattr(current_shell(), "kernel")


def panel_serve_arguments() -> list[str] | None:
    """Return the arguments of `panel serve` if that command has started this process."""
    words = sys.orig_argv  # Panel replaces `sys.argv` while it runs an app
    for index, (program, command) in enumerate(pairwise(words)):
        if (PurePath(program).stem, command) == ("panel", "serve"):
            return words[index + 2 :]
    return None


def in_cell() -> bool:
    """Whether this is the thread that runs the cells, and not that of a screen or an agent."""
    return threading.current_thread() is threading.main_thread()


def in_main_thread() -> bool:
    """Whether this is the main thread of a Jupyter kernel, which runs the cells."""
    return in_cell() and "ipykernel" in sys.modules and in_kernel()


def deaf_in_cells() -> bool:
    """Whether the kernel handles clicks only after the running cell has ended, even if that cell awaits something.

    This is so in ipykernel 6. Later versions read requests on a thread of their own."""
    return in_kernel() and getattr(sys.modules.get("ipykernel"), "version_info", (7,))[0] < 7


NEEDS_IPYKERNEL_7 = (
    "ipykernel 6 handles buttons only while no cell runs. Upgrade to ipykernel 7 to use them at any time."
)


# -- Keeps the functions of a Panel app usable after the session that defined them has ended.
# `panel serve` runs the app's file once for each visitor, and empties that copy's globals when the visitor has left. A
# lab that is shared with `pn.state.as_cached` still calls the agents and policies of that copy.


def keep_app_globals() -> None:
    """Let the globals of the current Panel session live for as long as something refers to them."""
    state = getattr(sys.modules.get("panel"), "state", None)
    document = None if state is None else state.curdoc
    if document is None or document.session_context is None:
        return
    modules = getattr(document.modules, "_modules", [])  # Bokeh has no public way to give a module back
    names = [module.__name__ for module in modules]
    if not names:
        return
    modules.clear()

    def forget(_context: object) -> None:
        for name in names:
            sys.modules.pop(name, None)

    document.on_session_destroyed(forget)


# -- Hides plumbing from completion.
# A member is marked by `:meta private:` in its docstring, which also keeps it out of the manual.


def public_names(value: object) -> list[str]:
    """Return the names that `dir` lists for an object, without those that are marked."""
    members = {name: getattr(type(value), name, None) for name in object.__dir__(value)}
    return [name for name, member in members.items() if ":meta private:" not in (member.__doc__ or "")]
