"""The HTTP API for the browser. It acts for the user who is logged in to the Jupyter server, and who may do so there.

GET  hexdag-lab/state?after=TAG    labs with their runs and open decisions; waits for changes. With &known=KEY,KEY
                                   cards come without the long diffs that the browser has
POST hexdag-lab/vote               {"lab", "proposal", "choice", "reason", "seen", "renew", "most_lost"}
POST hexdag-lab/act                {"lab", "message"}: what another button of a card sends
POST hexdag-lab/withdraw           {"lab", "proposal", "reason"}
GET  hexdag-lab/dashboard?lab=ID   {"url"}: the dashboard, as that user
POST hexdag-lab/invite             {"lab", "agent", "write"} -> {"change"}: see `Client.invite`
"""

from __future__ import annotations

import json
from importlib.util import find_spec
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from jupyter_server.auth.decorator import authorized
from jupyter_server.auth.identity import IdentityProvider, PasswordIdentityProvider
from jupyter_server.base.handlers import APIHandler
from jupyter_server.utils import url_path_join
from tornado.web import authenticated

from .client import ClientError, Clients

TIMEOUT = 20.0  #: seconds after which a waiting request is answered without changes
WORDS = ("proposal", "choice", "reason", "seen")


def routes(clients: Clients) -> list[Any]:
    """The handlers, by their paths below the server's base URL."""
    handlers = {"state": _State, "vote": _Vote, "withdraw": _Withdraw, "dashboard": _Dashboard, "invite": _Invite}
    handlers["act"] = _Act
    return [(f"/hexdag-lab/{name}", handler, {"clients": clients}) for name, handler in handlers.items()]


class _Handler(APIHandler):
    auth_resource = "hexdag-lab"  # for servers that let some users only read

    def initialize(self, clients: Clients) -> None:
        self.clients = clients

    def agent(self) -> str:
        """The user's agent in a lab; "" means the lab's owner.

        A server with a single token or password belongs to one user, who is the owner. If the server knows its users by
        name, as behind JupyterHub, that name is the agent."""
        if type(self.identity_provider) in (IdentityProvider, PasswordIdentityProvider):
            return ""
        return str(self.current_user.username)

    def tell(self, data: Any, status: int = 200) -> None:
        self.set_status(status)
        self.set_header("Cache-Control", "no-store")
        self.finish(json.dumps(data))

    def refuse(self, error: ClientError) -> None:
        self.tell({"error": error.error, "fix": error.fix}, error.status if 400 <= error.status < 600 else 503)


class _State(_Handler):
    @authenticated
    @authorized
    async def get(self) -> None:
        state = await self.clients.news(self.agent(), self.get_query_argument("after", ""), TIMEOUT)
        known = set(self.get_query_argument("known", "").split(",")) - {""}
        for lab in state["labs"]:
            for part in ("inbox", "expired"):
                lab[part] = [card | {"source": None} if card.get("source_key") in known else card for card in lab[part]]
        self.tell(state)


class _Vote(_Handler):
    @authenticated
    @authorized
    async def post(self) -> None:
        try:
            asked = self.get_json_body() or {}
            body = {word: str(asked.get(word, "")) for word in WORDS}
            client = await self.clients.client(str(asked.get("lab", "")), self.agent())
            flags = {flag: asked.get(flag) is True for flag in ("renew", "in_bulk")}
            options = {name: asked[name] for name in ("edits", "for_all", "most_lost") if name in asked}
            self.tell(await client.ask("/api/vote", {**body, **flags, **options}))
        except ClientError as error:
            self.refuse(error)


class _Act(_Handler):
    @authenticated
    @authorized
    async def post(self) -> None:
        try:
            asked = self.get_json_body() or {}
            client = await self.clients.client(str(asked.get("lab", "")), self.agent())
            self.tell(await client.ask("/api/act", asked.get("message", {})))
        except ClientError as error:
            self.refuse(error)


class _Withdraw(_Handler):
    @authenticated
    @authorized
    async def post(self) -> None:
        try:
            asked = self.get_json_body() or {}
            body = {word: str(asked.get(word, "")) for word in ("proposal", "reason")}
            client = await self.clients.client(str(asked.get("lab", "")), self.agent())
            self.tell(await client.ask("/api/withdraw", body))
        except ClientError as error:
            self.refuse(error)


class _Invite(_Handler):
    @authenticated
    @authorized
    async def post(self) -> None:
        try:
            asked = self.get_json_body() or {}
            client = await self.clients.client(str(asked.get("lab", "")), self.agent())
            change = await client.invite(str(asked.get("agent", "")), self._folder(), asked.get("write") is True)
            self.tell({"change": change})
        except ClientError as error:
            self.refuse(error)

    def _folder(self) -> str:
        """The folder that the chat's agents work in."""
        return str(Path(self.settings["server_root_dir"]).expanduser())


class _Dashboard(_Handler):
    @authenticated
    @authorized("write")  # its address has a token to vote with
    async def get(self) -> None:
        try:
            client = await self.clients.client(self.get_query_argument("lab", ""), self.agent())
            self.tell({"url": self._reached(await client.opened())})
        except ClientError as error:
            self.refuse(error)

    def _reached(self, address: str) -> str:
        """The address for the browser, which may run on another machine: through this server if it can forward
        ports."""
        if find_spec("jupyter_server_proxy") is None:
            return address
        parts = urlsplit(address)
        return url_path_join(self.base_url, "proxy", str(parts.port), f"/?{parts.query}")
