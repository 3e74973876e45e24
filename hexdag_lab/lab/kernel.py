"""Whether this process is a notebook's kernel, and when that kernel handles clicks on widgets."""

from __future__ import annotations

import sys
import threading
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell


def current_shell() -> InteractiveShell | None:
    """Return this process's IPython shell, if it has one. IPython is not imported for this."""
    ipython = sys.modules.get("IPython")
    return ipython.get_ipython() if ipython is not None else None


def deleted_cells(shell: InteractiveShell) -> list[str]:
    """Return the ids of the cells that were deleted since the last execution. JupyterLab sends them with the next."""
    request = getattr(shell, "parent_header", None) or {}
    return list(request.get("metadata", {}).get("deletedCells") or ())


def in_kernel() -> bool:
    """Whether this process is a Jupyter kernel."""
    return hasattr(current_shell(), "kernel")


def in_cell() -> bool:
    """Whether this is the thread that runs the cells, and not that of a screen or an agent."""
    return threading.current_thread() is threading.main_thread()


def in_main_thread() -> bool:
    """Whether this is the main thread of a Jupyter kernel, which runs the cells."""
    return in_cell() and "ipykernel" in sys.modules and in_kernel()


def deaf_in_cells() -> bool:
    """Whether the kernel handles clicks only after the running cell has ended, even if that cell awaits something.

    This is so in ipykernel 6. Later versions have subshells, on which JupyterLab sends clicks beside a busy cell."""
    return in_kernel() and getattr(sys.modules.get("ipykernel"), "version_info", (7,))[0] < 7
