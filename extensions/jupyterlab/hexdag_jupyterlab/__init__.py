"""hexdag_lab in JupyterLab: a side bar with runs and pending approvals, and dashboards in tabs.

This is the extension of the Jupyter server. It finds the user's labs on this machine by the files that their leaders
keep in Jupyter's runtime directory (`labs`). For each lab, it starts a process with the lab's own Python, which watches
the store (`client`), and forwards the browser's requests to it (`handlers`). It does not import hexdag_lab, because the
server may have another environment than the lab.
"""

from __future__ import annotations

from typing import Any

__version__ = "0.12.0"


def _jupyter_server_extension_points() -> list[dict[str, Any]]:
    from .app import HexdagLabs

    return [{"module": "hexdag_jupyterlab", "app": HexdagLabs}]
