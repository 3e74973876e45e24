"""A dashboard for one person: `hexdag-lab serve` in another process."""

from __future__ import annotations

import html
import json
import os
import subprocess
import sys
import tempfile
import webbrowser
from contextlib import ExitStack
from pathlib import Path
from typing import Self


class DashboardProcess(ExitStack):
    """Serves a store to one person while it is entered. It also ends if this process is killed."""

    def __init__(self, store: str, person: str) -> None:
        super().__init__()
        self._store, self._person = store, person
        self._address: str | None = None

    def __enter__(self) -> Self:
        self._server = self.enter_context(
            subprocess.Popen(
                [sys.executable, "-m", "hexdag_lab", "serve", "--json", "--port", "0", f"--agent={self._person}"],
                env={**os.environ, "HEXDAG_STORE": self._store},  # everybody can read the arguments of a process
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
                start_new_session=True,  # Ctrl-C is for this process
            )
        )
        self.callback(self._server.kill)  # it holds nothing, and would report a gentler signal while it starts
        return self

    @property
    def is_running(self) -> bool:
        """Whether the server has not ended."""
        return self._server.poll() is None

    def address(self) -> str:
        """Wait for the address, which has a token. Empty if it could not start, which it has said itself."""
        if self._address is None:
            assert self._server.stdout is not None
            line = self._server.stdout.readline()
            self._address = str(*json.loads(line).values()) if line else ""
        return self._address

    def open_in_browser(self, address: str) -> None:
        """Open an address through a private file, as Jupyter does, so that no process list shows its token."""
        page = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="hexdag-"))) / "dashboard.html"
        page.write_text(f'<meta http-equiv="refresh" content="0;url={html.escape(address)}">', "utf-8")
        webbrowser.open(page.as_uri())
