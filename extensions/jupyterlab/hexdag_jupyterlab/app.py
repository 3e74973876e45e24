"""The extension as an application of the Jupyter server, which starts it and tells it when to stop."""

from __future__ import annotations

from jupyter_server.extension.application import ExtensionApp

from .client import Clients
from .handlers import routes


class HexdagLabs(ExtensionApp):
    """Shows the labs of this user on this machine."""

    name = "hexdag_jupyterlab"

    def initialize_handlers(self) -> None:
        """Add the API for the browser, and tell the page that it is there."""
        self.clients = Clients(self.log)
        self.handlers.extend(routes(self.clients))
        assert self.serverapp is not None
        self.serverapp.web_app.settings.setdefault("page_config_data", {})["hexdagSideBar"] = True

    async def stop_extension(self) -> None:
        """End the processes of all labs."""
        await self.clients.close()
