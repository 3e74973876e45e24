"""The interface through which a notebook widget or Panel component talks to a screen's session."""

from __future__ import annotations

from typing import Protocol

from ..model.messages import ToServer


class Bench(Protocol):
    """The server's side of one open screen. It sends its messages through a function that its host gave it."""

    def receive(self, message: ToServer) -> None:
        """Handle a message of the page, on any thread."""

    def stop(self) -> None:
        """End the updates, because the page is closed."""
