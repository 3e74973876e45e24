"""Real Jupyter kernels, and what a front end sees of them: outputs of cells, and workbenches that can be clicked.

Kernels of ipykernel 7, which the lock has, and of ipykernel 6, which `.ci/ipykernel-6` installs beside it.
"""

from __future__ import annotations

import os
import queue
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from jupyter_client.manager import KernelManager

ROOT = Path(__file__).parents[2]
SIX = ROOT / ".venv-ipykernel-6"
PATIENCE = 60.0  #: seconds that anything in a kernel may take


@dataclass
class Cell:
    """A cell that was sent: what it has printed, what it shows by type, its error, and whether it has ended."""

    id: str
    text: str = ""
    shown: dict[str, Any] = field(default_factory=dict)
    error: str = ""
    ended: bool = False


class Kernel:
    """One kernel, in a folder. With a `notebook`, it is told that file's name, as by JupyterLab.

    `python` and `path`, its PYTHONPATH, choose another installation than this checkout."""

    def __init__(
        self,
        folder: Path,
        six: bool = False,
        notebook: str = "",
        *,
        python: str = sys.executable,
        path: str = str(ROOT),
    ) -> None:
        folders = [str(SIX), path] if six else [path]
        self._environment = {**os.environ, "PYTHONPATH": os.pathsep.join(folders)}
        self._environment |= {"JPY_SESSION_NAME": str(folder / notebook)} if notebook else {}
        self._manager = KernelManager(kernel_name="python3")
        self._manager.kernel_spec.argv[0] = python
        self.folder = folder
        self._cells: dict[str, Cell] = {}
        self.pages: dict[str, dict[str, Any]] = {}  # what each workbench shows, by its widget
        self._undrawn: list[str] = []  # the workbenches that no output or other widget holds yet
        self._manager.start_kernel(cwd=str(folder), env=self._environment)
        self._client = self._manager.blocking_client()
        self._client.start_channels()
        self._client.wait_for_ready(timeout=PATIENCE)

    def close(self) -> None:
        self._client.stop_channels()
        self._manager.shutdown_kernel(now=True)

    def restart(self) -> None:
        """As *Restart Kernel* does: the process is given a moment to end, and another one takes its place."""
        self._manager.restart_kernel()
        self._client.wait_for_ready(timeout=PATIENCE)
        self.pages.clear()

    def interrupt(self) -> None:
        """As *Interrupt Kernel* does: SIGINT to the kernel's whole process group."""
        self._manager.interrupt_kernel()

    # -- cells

    def start(self, code: str) -> Cell:
        """Send a cell; it goes on while the test does something else."""
        cell = Cell(self._client.execute(code))
        self._cells[cell.id] = cell
        return cell

    def run(self, code: str) -> Cell:
        """A cell that has ended well."""
        cell = self.ended(self.start(code))
        assert not cell.error, f"{cell.error} in:\n{code}"
        return cell

    def fails(self, code: str) -> str:
        """The error that a cell ends with."""
        return self.ended(self.start(code)).error

    def completions(self, code: str) -> list[str]:
        """What Tab offers at the end of a cell's text."""
        request = self._client.complete(code)
        while (reply := self._client.get_shell_msg(timeout=PATIENCE))["parent_header"]["msg_id"] != request:
            continue
        return list(reply["content"]["matches"])

    def ended(self, cell: Cell) -> Cell:
        self.until(lambda: cell.ended, f"the cell has ended; it printed {cell.text!r}")
        return cell

    def until(self, met: Any, what: str = "") -> Any:
        """The first true value of `met`, while what the kernel sends is taken in."""
        give_up = time.monotonic() + PATIENCE
        while not (found := met()):
            assert time.monotonic() < give_up, f"not within {PATIENCE:g} s: {what}"
            try:
                self._heard(self._client.get_iopub_msg(timeout=0.05))
            except queue.Empty:
                continue
        return found

    def _heard(self, message: dict[str, Any]) -> None:
        content, kind = message["content"], message["msg_type"]
        cell = self._cells.get(message["parent_header"].get("msg_id", ""), Cell(""))
        if kind == "stream":
            cell.text += content["text"]
        elif kind in ("execute_result", "display_data"):
            cell.shown |= content["data"]
        elif kind == "error":
            cell.error = f"{content['ename']}: {content['evalue']}"
        elif kind == "status":
            cell.ended = cell.ended or content["execution_state"] == "idle"
        elif kind == "comm_open":
            if "_esm" in content["data"].get("state", {}):  # a workbench
                self.pages[content["comm_id"]] = {}
                self._undrawn.append(content["comm_id"])
        elif kind == "comm_msg" and content["comm_id"] in self.pages:  # else it is one of an earlier test
            self.pages[content["comm_id"]] |= content["data"].get("content", {}).get("parts", {})
        self._draw_widgets_of(content)

    def _draw_widgets_of(self, content: dict[str, Any]) -> None:
        """A page says hello when it is drawn. When its comm opens, the widget does not listen yet."""
        for comm in list(self._undrawn):
            if comm != content.get("comm_id") and comm in str(content):
                self._undrawn.remove(comm)
                self._send(comm, {"t": "hello"})

    # -- workbenches

    def clear(self) -> None:
        """All outputs leave the screen, as those of cells that run again."""
        for comm in self.pages:
            self._send(comm, {"t": "bye"})
        self.pages.clear()
        self._cells = {id_: cell for id_, cell in self._cells.items() if not cell.ended}

    def page(self, part: str) -> Any:
        """What the newest workbench shows in a part of its page: "run", "decisions", …"""
        return next((parts[part] for parts in reversed(self.pages.values()) if part in parts), {})

    def waiting(self) -> list[dict[str, Any]]:
        """The cards of that page whose buttons wait for this person."""
        return [card for card in self.page("decisions") or () if card["needs_you"]]

    def vote(self, choice: str, subshell: str | None = None) -> None:
        """Press a button of the first card, as soon as it is there. JupyterLab 4.6 does so over a subshell."""
        (card, *_) = self.until(self.waiting, "a card that can be decided")
        act = {"t": "do", "n": 1, "act": "vote", "choice": choice, "proposal": card["id"], "seen": card["seen"]}
        self._send(next(reversed(self.pages)), act, subshell)

    def press(self, button: str) -> None:
        """Press a button of ipywidgets, by the id of its model."""
        self._send(button, {"event": "click"})

    def _send(self, widget: str, content: dict[str, Any], subshell: str | None = None) -> None:
        data = {"method": "custom", "content": content}
        message = self._client.session.msg("comm_msg", {"comm_id": widget, "data": data})
        if subshell is not None:
            message["header"]["subshell_id"] = subshell
        self._client.shell_channel.send(message)

    def subshell(self) -> str:
        """A new subshell, in a kernel that has them."""
        self._client.control_channel.send(self._client.session.msg("create_subshell_request"))
        while (answer := self._client.get_control_msg(timeout=PATIENCE))["msg_type"] != "create_subshell_reply":
            continue
        return str(answer["content"]["subshell_id"])
